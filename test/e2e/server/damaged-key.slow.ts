/** A change of a key whose xl.meta is damaged succeeds, and destroys no older version and no other key. ADR 0018. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { STATUS_SUMMARY } from "#base/observe/status/status-summary.ts";
import { PROGRAM } from "../../support/program.ts";
import {
  type Answer,
  beginUpload,
  completeDocument,
  enableVersioning,
  type S3Server,
  startServer,
} from "../../support/server.ts";
import { shardFilesIn } from "../../support/shard-files.ts";
import { sha256 } from "../../support/signer.ts";
import { waitFor } from "../../support/wait-for.ts";

/** No part of the content repeats, so that shards in the wrong order change the content. */
const OLD = Array.from({ length: 30_000 }, (_, index) => `old ${index}`.padEnd(12)).join("");
const MARK = "MARKMARK";
const BUCKETS = ["plain", "versioned", "suspended", "locked"];

/** Writes the key `key` into each bucket, and returns the id of its version in the bucket `versioned`. */
async function writeKeys(s3: S3Server): Promise<string> {
  for (const bucket of BUCKETS) {
    await s3.call("PUT", `/${bucket}`, { headers: { "x-amz-bucket-object-lock-enabled": `${bucket === "locked"}` } });
  }
  await enableVersioning(s3, "versioned");
  await enableVersioning(s3, "suspended");

  for (const bucket of BUCKETS)
    await s3.call("PUT", `/${bucket}/key`, { body: OLD, headers: { "x-amz-meta-a": MARK } });
  await enableVersioning(s3, "suspended", "Suspended");
  return (await s3.call("HEAD", "/versioned/key")).headers.get("x-amz-version-id") ?? "";
}

function damageKey(s3: S3Server, bucket: string, drives: readonly string[]): void {
  for (const drive of drives) {
    const path = join(s3.root, drive, bucket, "key/xl.meta");
    writeFileSync(path, readFileSync(path, "latin1").replace(MARK, "MARKMARJ"), "latin1");
  }
}

/** Damages a key's xl.meta and empties its shards. With intact shards, a heal could recover the key. */
function destroyKey(s3: S3Server, bucket: string, drives: readonly string[]): void {
  damageKey(s3, bucket, drives);

  const shards = drives.flatMap((drive) => shardFilesIn(join(s3.root, drive, bucket, "key")));
  for (const shard of shards) writeFileSync(shard, "");
}

/** The ways to store the content "new" under a path. */
const WRITES = {
  put: (s3: S3Server, path: string) => s3.call("PUT", path, { body: "new" }),
  copy: copyFromOtherKey,
  multipart: uploadInParts,
};

async function copyFromOtherKey(s3: S3Server, path: string): Promise<Answer> {
  await s3.call("PUT", "/plain/source", { body: "new" });
  return await s3.call("PUT", path, { headers: { "x-amz-copy-source": "/plain/source" } });
}

async function uploadInParts(s3: S3Server, path: string, headers: Record<string, string> = {}): Promise<Answer> {
  const query = `uploadId=${await beginUpload(s3, path)}`;
  const part = await s3.call("PUT", path, { query: `partNumber=1&${query}`, body: "new" });

  const body = completeDocument([{ number: 1, etag: part.headers.get("etag") ?? "" }]);
  return await s3.call("POST", path, { query, body, headers });
}

async function damageAndOverwrite(s3: S3Server, drives: readonly string[], write: keyof typeof WRITES): Promise<void> {
  await s3.halt(); // applies the commit log
  await s3.restart();

  for (const bucket of BUCKETS) {
    damageKey(s3, bucket, drives);

    expect((await WRITES[write](s3, `/${bucket}/key`)).code).toBeUndefined();
    expect((await s3.call("GET", `/${bucket}/key`)).text).toBe("new");
  }
}

/** Returns the buckets in which a version of `key` can be downloaded with the old content. */
async function bucketsWithOldVersion(s3: S3Server): Promise<readonly string[]> {
  const found = new Set<string>();
  for (const bucket of BUCKETS) {
    const listing = await s3.call("GET", `/${bucket}`, { query: "versions=" });

    for (const [, versionId] of listing.text.matchAll(/<VersionId>(.*?)</g)) {
      const { text } = await s3.call("GET", `/${bucket}/key`, { query: `versionId=${versionId}` });
      if (text === OLD) found.add(bucket);
    }
  }
  return [...found];
}

/** Returns the shards in the first drive's quarantine, each with the bucket that the shard came from. */
function quarantinedShards(s3: S3Server): readonly { readonly bucket: string; readonly bytes: Buffer }[] {
  const quarantine = join(s3.root, "d1/.minio.sys/sherd/quarantine");
  const paths = new Bun.Glob("*/data/part.1").scanSync({ cwd: quarantine, absolute: true });

  return Array.from(paths, (path) => {
    const { bucket } = JSON.parse(readFileSync(join(path, "../../version.json"), "utf8"));
    return { bucket, bytes: readFileSync(path) };
  });
}

async function problemsOf(s3: S3Server): Promise<string> {
  const text = await admin(s3, "GET", "sherd/summary");
  return JSON.stringify(STATUS_SUMMARY.parse(JSON.parse(text)).problems);
}

test.each([
  ["put", "./d1", ["d1"]],
  ["put", "./d{1...4}", ["d1", "d2", "d3"]],
  ["put", "./d{1...4}", ["d1", "d2", "d3", "d4"]],
  ["copy", "./d1", ["d1"]],
  ["multipart", "./d1", ["d1"]],
  ["multipart", "./d{1...4}", ["d1", "d2", "d3"]],
  ["multipart", "./d{1...4}", ["d1", "d2", "d3", "d4"]],
] as const)("a %s on %s with damage on %p quarantines and reports older versions", async (write, endpoints, drives) => {
  const s3 = await startServer({}, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), endpoints);
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await writeKeys(s3);
  const shardOf = (bucket: string): Buffer => readFileSync(shardFilesIn(join(s3.root, "d1", bucket, "key"))[0] ?? "");
  const shards = new Map(["versioned", "suspended", "locked"].map((bucket) => [bucket, shardOf(bucket)]));

  await damageAndOverwrite(s3, drives, write);
  await s3.restart();

  // The unversioned object was overwritten as the client asked, so its bucket has no remains.
  const kept = quarantinedShards(s3);
  expect(kept.map(({ bucket }) => bucket)).not.toContain("plain");

  // If one xl.meta is intact, a background heal can recover a key before the write, which then quarantines nothing.
  const recovered = await bucketsWithOldVersion(s3);
  for (const [bucket, shard] of shards) {
    const isKept = kept.filter((one) => one.bucket === bucket).map(({ bytes }) => bytes.equals(shard));
    const isRecoveredInstead = isKept.length === 0 && recovered.includes(bucket);
    if (!isRecoveredInstead) expect({ bucket, isKept }).toEqual({ bucket, isKept: [true] });
  }
  expect(await problemsOf(s3)).toContain(`The quarantine holds the remains of ${kept.length} object version`);
});

test("a conditional multipart upload leaves a damaged key alone, because its condition cannot be checked", async () => {
  const s3 = await startServer({}, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), "./d1");
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await writeKeys(s3);
  await s3.halt();
  await s3.restart();
  damageKey(s3, "plain", ["d1"]);

  expect((await uploadInParts(s3, "/plain/key", { "if-none-match": "*" })).code).toBeDefined();
  expect(shardFilesIn(join(s3.root, "d1/plain/key"))).toHaveLength(1);
  expect((await s3.call("GET", "/plain/key")).status).toBe(503);
});

test.each(["put", "multipart"] as const)(
  "a %s lets the other drives heal the versions that they have",
  async (write) => {
    const s3 = await startServer({}, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), "./d{1...4}");
    await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
    const query = `versionId=${await writeKeys(s3)}`;

    await damageAndOverwrite(s3, ["d1", "d2"], write);
    await waitFor("the old version", async () => (await s3.call("GET", "/versioned/key", { query })).text === OLD);
    expect(await problemsOf(s3)).not.toContain("quarantine");
  },
);

test.each([
  ["DELETE", "./d1", ["d1"]],
  ["DELETE", "./d{1...4}", ["d1", "d2", "d3", "d4"]],
  ["PUT", "./d1", ["d1"]],
])("a %s on %s leaves the keys below the damaged key alone", async (method, endpoints, drives) => {
  const s3 = await startServer({}, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), endpoints);
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await writeKeys(s3);
  const [shard = ""] = shardFilesIn(join(s3.root, "d1/versioned/key"));
  writeFileSync(join(dirname(shard), ".DS_Store"), "");

  // On the drives, these names look like data directories of `key`.
  const buckets = ["plain", "versioned"];
  const names = [crypto.randomUUID(), `${crypto.randomUUID()}/photo`];
  const paths = buckets.flatMap((bucket) => names.map((name) => `/${bucket}/key/${name}`));
  for (const path of paths) await s3.call("PUT", path, { body: OLD });
  await s3.halt();
  await s3.restart();

  for (const bucket of buckets) {
    damageKey(s3, bucket, drives);
    expect((await s3.call(method, `/${bucket}/key`)).code).toBeUndefined();
  }

  for (const path of paths) expect((await s3.call("GET", path)).text.length).toBe(OLD.length);
  const quarantine = join(s3.root, "d1/.minio.sys/sherd/quarantine");
  expect([...new Bun.Glob("*/data/part.1").scanSync(quarantine)]).toHaveLength(1);
  expect(await problemsOf(s3)).toContain("the remains of 1 object version ");
});

async function admin(s3: S3Server, method: string, path: string, query = "", body = ""): Promise<string> {
  const headers = { "x-amz-content-sha256": sha256(body) };
  return (await s3.call(method, `/minio/admin/v3/${path}`, { query, headers, body })).text;
}

async function healBucket(s3: S3Server, bucket: string): Promise<void> {
  const { clientToken } = JSON.parse(await admin(s3, "POST", `heal/${bucket}`, "", '{"recursive":true}'));
  const query = `clientToken=${encodeURIComponent(clientToken)}`;
  await waitFor("the heal", async () => (await admin(s3, "POST", `heal/${bucket}`, query)).includes('"finished"'));
}

test.each([
  ["./d1", ["d1"], damageKey],
  ["./d{1...4}", ["d1", "d2", "d3"], destroyKey],
  ["./d{1...4}", ["d1", "d2", "d3", "d4"], damageKey],
])("on %s, a key with damage on %p is reported as lost, and stays listed", async (endpoints, drives, damage) => {
  const s3 = await startServer({ SHERD_SCRUB_DAYS: "0" }, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), endpoints);
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  const isLost = async (bucket: string) => (await admin(s3, "GET", "lost-versions")).includes(`"${bucket}"`);
  const versionId = await writeKeys(s3);
  await s3.halt();
  await s3.restart();

  // If the key left the listing, `mirror --remove` would delete the key's backup.
  damage(s3, "versioned", drives);
  await healBucket(s3, "versioned");
  expect((await s3.call("GET", "/versioned")).text).toContain("<Key>key</Key>");
  await waitFor("the loss that the heal found", () => isLost("versioned"));

  damage(s3, "plain", drives);
  expect((await s3.call("GET", "/plain/key")).status).toBe(503);
  await waitFor("the loss that the read found", () => isLost("plain"));

  await s3.call("DELETE", "/plain/key");
  await s3.call("DELETE", "/versioned/key", { query: `versionId=${versionId}` });
  for (const bucket of ["plain", "versioned"]) {
    expect(await isLost(bucket)).toBe(false);
    expect((await s3.call("DELETE", `/${bucket}`)).status).toBe(204);
  }
});

test("a key with intact shards and one intact xl.meta is recovered, and does not stay listed as lost", async () => {
  const s3 = await startServer({ SHERD_SCRUB_DAYS: "0" });
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await writeKeys(s3);
  await s3.halt();
  await s3.restart();

  // The recovery needs the key indexes, which prove that the three drives had the version.
  await healBucket(s3, "versioned");
  damageKey(s3, "versioned", ["d1", "d2", "d3"]);
  await healBucket(s3, "versioned");

  await waitFor("the content", async () => {
    const { status, text } = await s3.call("GET", "/versioned/key");
    if (status === 503) return false;

    expect({ status, isIntact: text === OLD }).toEqual({ status: 200, isIntact: true });
    return true;
  });
  await waitFor("no lost versions", async () => (await admin(s3, "GET", "lost-versions")).includes('"versions":[]'));
});

test("a manual heal records the loss of a damaged key that the key index lacks", async () => {
  const s3 = await startServer({ SHERD_SCRUB_DAYS: "0" }, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), "./d1");
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await writeKeys(s3);

  const folder = join(s3.root, "d1/plain/unindexed");
  mkdirSync(folder);
  writeFileSync(join(folder, "xl.meta"), "damaged");
  await healBucket(s3, "plain");

  expect(await admin(s3, "GET", "lost-versions")).toContain('"unindexed"');
});

test("damaged caches of MinIO do not count as lost data, unlike other system objects", async () => {
  const s3 = await startServer({}, mkdtempSync(join(tmpdir(), "sherd-damaged-key-")), "./d1");
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await writeKeys(s3);
  await s3.halt();

  const caches = [".usage.json", ".bloomcycle.bin", "plain/.usage-cache.bin", "plain/.metacache/id/block-0.s2"];
  for (const path of [...caches, "versioned/.metadata.bin"]) {
    const folder = join(s3.root, "d1/.minio.sys/buckets", path);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "xl.meta"), "");
  }

  await Bun.$`${PROGRAM} heal ./d1`.cwd(s3.root).quiet().nothrow();
  await s3.restart();

  const { versions } = JSON.parse(await admin(s3, "GET", "lost-versions"));
  expect(versions).toMatchObject([{ key: "buckets/versioned/.metadata.bin" }]);
});
