/** `sherd import` from a server that lies: what it can make the importer write, hold in memory and print. */
import { expect, test } from "bun:test";
import { zipSync } from "fflate";
import { copyIdentities } from "#app/migration/identities.ts";
import { ImportTally } from "#app/migration/report.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { listKey, listKeys } from "#base/remote/copy/listing.ts";
import { listBuckets, type RemotePrefix } from "#base/remote/copy/server.ts";
import { partsOf } from "#base/remote/copy/version-details.ts";
import { realClock } from "#base/sys/clock.ts";
import type { Transport } from "#base/sys/net/transport.ts";

/** A source that gives `respond(n)` to its n-th request. It gives up where the importer would go on for ever. */
function sourceWith(respond: (count: number) => string | Uint8Array, prefix = ""): RemotePrefix {
  let count = 0;
  const transport: Transport = () => {
    if (count === 100) return Promise.resolve({ status: 400, headers: new Map(), body: sourceOf(Buffer.of()) });
    return Promise.resolve({ status: 200, headers: new Map(), body: sourceOf(Buffer.from(respond(count++))) });
  };
  const credentials = { accessKey: "key", secretKey: "secret", sessionToken: "" };
  const client = new RemoteClient({ origin: "http://old", region: "", credentials }, { transport, clock: realClock() });
  return { name: "old", client, kind: "minio", signal: new AbortController().signal, bucket: "bucket", prefix };
}

function page(key: string, { size = "1", next = "" } = {}): string {
  const version = `<Key>${key}</Key><LastModified>2024-01-01T00:00:00Z</LastModified><Size>${size}</Size>`;
  const more = `<IsTruncated>${next !== ""}</IsTruncated><NextKeyMarker>${next}</NextKeyMarker>`;
  return `<ListVersionsResult><Version>${version}</Version>${more}</ListVersionsResult>`;
}

const listAll = (source: RemotePrefix) => Array.fromAsync(listKeys(source, "versions"));

test("a key outside of the prefix is refused, in a listing and after an event", async () => {
  const source = sourceWith(() => page("private/report"), "public/");
  await expect(listAll(source)).rejects.toThrow("outside of its prefix");
  await expect(listKey(source, "versions", "private/report")).rejects.toThrow("outside of its prefix");
});

test.each(["-1", "0.5", "many", "1e18"])("a version with the size %s is refused", async (size) => {
  await expect(listAll(sourceWith(() => page("a", { size })))).rejects.toThrow("impossible size");
});

test("parts with a negative size are not used, although their sum is right", async () => {
  const parts = [-5, 15].map((size, i) => `<Part><PartNumber>${i + 1}</PartNumber><Size>${size}</Size></Part>`);
  const listing = `<ObjectParts><PartsCount>2</PartsCount>${parts.join("")}</ObjectParts>`;
  const source = sourceWith(() => `<GetObjectAttributesResponse>${listing}</GetObjectAttributesResponse>`);
  const headers = new Map(Object.entries({ etag: '"0-2"', "content-length": "10" }));
  expect(await partsOf(source, "a", undefined, headers)).toBeNull();
});

test("lists that go round in a circle end", async () => {
  await expect(listAll(sourceWith((n) => page("a", { next: `m${n % 3}` })))).rejects.toThrow("does not advance");

  const token = (n: number): string => `<ContinuationToken>t${n % 3}</ContinuationToken>`;
  const source = sourceWith((n) => `<ListAllMyBucketsResult>${token(n)}</ListAllMyBucketsResult>`);
  await expect(listBuckets(source)).rejects.toThrow("does not end");
});

test("a key with endless versions is refused [slow]", async () => {
  // White space may precede a document, and costs nothing to parse.
  const padding = Buffer.alloc(16_000_000, " ");
  const source = sourceWith((n) => Buffer.concat([padding, Buffer.from(page("a", { next: `m${n}` }))]));
  await expect(listAll(source)).rejects.toThrow("too many versions");
});

test("an export of identities whose members are too large together is refused", async () => {
  const member = Buffer.from("{}");
  const archive = Buffer.from(
    zipSync({ "iam-assets/users.json": member, "iam-assets/groups.json": member }, { level: 0 }),
  );
  // Each entry of the central directory claims 200 MB.
  for (let at = archive.indexOf("PK\x01\x02"); at >= 0; at = archive.indexOf("PK\x01\x02", at + 1))
    archive.writeUInt32LE(200_000_000, at + 24);

  const source = sourceWith(() => archive);
  const tally = new ImportTally({ found: () => undefined, progressed: () => undefined });
  const copied = copyIdentities(source, source, { isInUse: false, revokes: false }, tally);
  await expect(copied).rejects.toThrow("cannot be read");
});

test("an export of identities cannot understate a member", async () => {
  const archive = Buffer.from(zipSync({ "iam-assets/users.json": Buffer.from("{}".padEnd(100_000)) }));
  const source = sourceWith(() => archive);
  const tally = new ImportTally({ found: () => undefined, progressed: () => undefined });
  const copy = () => copyIdentities(source, source, { isInUse: false, revokes: false }, tally);
  await copy();

  archive.writeUInt32LE("{}".length, archive.lastIndexOf("PK\x01\x02") + 24);
  await expect(copy()).rejects.toThrow("cannot be read");
});
