/** What the server records for the console, and the text functions behind its metadata form and policy history. */
import { expect, test } from "bun:test";
import { customPolicyOf, pageHeadersOf } from "#api/console/browser-settings.ts";
import { metadataHeaders, metadataOf } from "#api/console/web/api/metadata.ts";
import { diffLines } from "#api/console/web/pages/policies/line-diff.ts";
import { toWire } from "#api/s3/call/headers.ts";
import { decodeMetadata } from "#base/core/formats/rfc2047.ts";
import { bucketSizeRecorder, readBucketSizes } from "#base/observe/history/bucket-sizes.ts";
import { KeyUse } from "#domain/iam/key-use.ts";
import { MemoryDocuments } from "../../../support/memory-documents.ts";

const DAY_MS = 86_400_000;
const START_MS = 20_000 * DAY_MS;

/** Without a KMS, sealing changes nothing. */
class Documents extends MemoryDocuments {
  readonly read = this.readDocument;
  readonly write = this.writeDocument;
  readonly change = this.changeDocument;
  readonly remove = this.removeDocument;
}

test("two nodes record the largest buckets once a day, in a ring of 31 documents", async () => {
  const documents = new Documents();
  let day = 0;
  const measure = async () => Array.from({ length: 1200 }, (_, i) => ({ bucket: `b${i}`, bytes: i + day }));
  const nodes = [bucketSizeRecorder(documents, measure), bucketSizeRecorder(documents, measure)];
  for (; day < 40; day++) for (const record of [...nodes, ...nodes]) await record(START_MS + day * DAY_MS);
  expect([documents.writes, documents.size]).toEqual([40, 31]);
  // After five days without a server, five documents of the ring are too old.
  const sizes = await readBucketSizes(documents, START_MS + 44 * DAY_MS);
  expect([sizes.size, sizes.has("b199")]).toEqual([1000, false]);
  expect(sizes.get("b200")?.map(([, bytes]) => bytes)).toEqual(Array.from({ length: 26 }, (_, i) => 214 + i));
});

test("the last use of a key is saved once a day, survives a failed save, and goes with the key", async () => {
  const documents = new Documents();
  const existing = new Set(["daily", "once", "late"]);
  const [one, other] = [0, 1].map(() => new KeyUse(documents, (key) => existing.has(key))) as [KeyUse, KeyUse];
  one.note("once");
  for (const hours of [0, 1, 2, 24]) {
    one.note("daily");
    await one.save(START_MS + hours * 3_600_000);
  }
  expect(documents.writes).toBe(2);
  other.note("late");
  documents.isOffline = true;
  await expect(other.save(START_MS + DAY_MS)).rejects.toThrow();
  documents.isOffline = false;
  expect((await one.read(START_MS + DAY_MS)).of("once")).toBe(START_MS);
  existing.delete("once");
  await other.save(START_MS + 2 * DAY_MS);
  const uses = await one.read(START_MS + 9 * DAY_MS);
  expect([uses.sinceMs, ...["daily", "late", "once"].map(uses.of)]).toEqual([
    START_MS,
    START_MS + DAY_MS,
    START_MS + 2 * DAY_MS,
    null,
  ]);
});

test("the defaults that MinIO stores do not weaken the page's headers, and no value can add a header", () => {
  const stored = new Map([
    [
      "csp_policy",
      "default-src 'self' 'unsafe-eval' 'unsafe-inline'; script-src 'self' https://unpkg.com;  connect-src 'self' https://unpkg.com;",
    ],
    ["hsts_seconds", "0"],
    ["referrer_policy", "strict-origin-when-cross-origin"],
  ]);
  expect(pageHeadersOf(stored)).toEqual(pageHeadersOf(new Map()));
  expect(customPolicyOf(new Map([["csp_policy", "default-src 'self' 'unsafe-eval' 'unsafe-inline';"]]))).toBeNull();
  expect(pageHeadersOf(new Map([...stored.keys()].map((key) => [key, "1\r\nSet-Cookie: a"])))).toEqual(
    pageHeadersOf(new Map()),
  );
});

test.each(["plain", "Zoë_? = 日本", "two\nlines", ""])(
  "the metadata value %j survives the way to the server and back",
  (value) => {
    const stored = decodeMetadata(metadataHeaders([["note", value]])["x-amz-meta-note"] ?? "");
    expect([stored, metadataOf({ "x-amz-meta-note": toWire(stored) })]).toEqual([value, [["note", value]]]);
  },
);

test("a difference shows separate changes with two lines around each", () => {
  const lines = diffLines([..."abcdefghijkl"].join("\n"), [..."aXbcdefghijl"].join("\n"));
  const signs = { same: "", added: "+", removed: "-", skipped: "" };
  expect(lines.map(({ kind, text }) => signs[kind] + text).join(" ")).toBe("a +X b c … i j -k l");
});
