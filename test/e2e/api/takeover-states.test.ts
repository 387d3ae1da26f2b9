/**
 * Drives in states that only MinIO produces: versions in a remote tier, deletions that wait for replication, and
 * settings in old forms. The keys and values are those that MinIO 2025-01-20 writes.
 * The CORS rules are stored as its fork Silo does. Source: docs/internals/format.md §7.8.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import { encodeBucketMetadata, newBucketMetadata, withDocument } from "#domain/bucket/metadata-format.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { VersionChange } from "#store/erasure/store.ts";
import { LOG_DEFAULTS } from "#store/storage/commit/drive-log.ts";
import { NO_SIGNAL, putBytes, simulatedStore } from "../../sim/simulated-store.ts";
import { type S3Server, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const [OLD, NEW] = ["11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"];
const PURGED = { "x-minio-internal-purgestatus": "arn:minio:replication::1:dst=PENDING;" };
const TIERED = { "x-minio-internal-transition-status": "complete", "x-minio-internal-transition-tier": "WARM" };
const WITHOUT_DATA = ["purged/large", "purged/only", "tiered"];
const expiring = (id: string, filter: string): string =>
  `<Rule><ID>${id}</ID><Status>Enabled</Status>${filter}<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule>`;
const RULES =
  expiring("old", "<Filter></Filter><Prefix>logs/</Prefix>") + expiring("odd", "<Filter><Colour/></Filter>");
const CONFIG = {
  storage_class: {
    _: [
      { key: "standard", value: "EC:2" },
      { key: "rrs", value: "EC:1" },
    ],
  },
  api: { _: [{ key: "requests_max", value: "1600" }] },
  notify_nsq: { _: [{ key: "enable", value: "off" }], one: [{ key: "endpoint", value: "http://secret" }] },
};

const corsFor = (origin: string, more = ""): string =>
  `<CORSConfiguration><CORSRule><AllowedOrigin>${origin}</AllowedOrigin><AllowedMethod>GET</AllowedMethod>${more}</CORSRule></CORSConfiguration>`;
const SILO_CORS = {
  "silo-replaced": corsFor("https://silo.test"),
  "silo-removed": corsFor("https://silo.test"),
  "silo-deleted": "",
  "silo-odd": corsFor("https://silo.test", "<ExposeHeader>*</ExposeHeader>"),
};

function siloMetadata(name: string, cors: string): Uint8Array {
  const document = new MsgpackWriter(256);
  document.bin(Buffer.from(cors));
  const time = new MsgpackWriter(16);
  time.time(2n);

  const unknownKeys = new Map([
    ["CorsConfigXML", document.finish()],
    ["CorsConfigUpdatedAt", time.finish()],
  ]);
  return encodeBucketMetadata({ ...newBucketMetadata(name, 1n), unknownKeys });
}

async function write(pools: Pools): Promise<void> {
  const change = (key: string, made: VersionChange): Promise<unknown> =>
    pools.commit({ bucket: "bucket", key, reads: "latest", signal: NO_SIGNAL, decide: () => made });
  const mark = (key: string, versionId: string, entries: Record<string, string>): Promise<unknown> => {
    const metaSys = new Map(Object.entries(entries).map(([name, value]) => [name, Buffer.from(value)]));
    return change(key, { kind: "patch", versionId, metaSys });
  };
  for (const bucket of ["bucket", "locked"]) await pools.makeBucket(bucket);
  for (const key of ["a", "logs/a"]) await putBytes(pools, key, Buffer.from("old"));
  for (const key of ["purged/large", "purged/marker"]) await putBytes(pools, key, Buffer.from("old"), OLD);
  for (const key of WITHOUT_DATA) await putBytes(pools, key, Buffer.alloc(400_000), key === "tiered" ? "null" : NEW);
  await change("purged/marker", { kind: "delete-marker", versionId: NEW });
  for (const key of ["purged/large", "purged/marker", "purged/only"]) await mark(key, NEW, PURGED);
  await mark("tiered", "null", TIERED);
  const lifecycle = Buffer.from(`<LifecycleConfiguration>${RULES}</LifecycleConfiguration>`);
  const bucket = withDocument(newBucketMetadata("bucket", 1n), "lifecycle", lifecycle, 1n);
  await pools.writeDocument("buckets/bucket/.metadata.bin", encodeBucketMetadata(bucket));
  const locked = { ...newBucketMetadata("locked", 1n), lockEnabled: true };
  await pools.writeDocument("buckets/locked/.metadata.bin", encodeBucketMetadata(locked));
  for (const [name, cors] of Object.entries(SILO_CORS)) {
    await pools.makeBucket(name);
    await pools.writeDocument(`buckets/${name}/.metadata.bin`, siloMetadata(name, cors));
  }
  await pools.writeDocument("config/tier-config.bin", Uint8Array.of(1, 0, 2, 0, 0x80));
  await pools.writeDocument("config/config.json", Buffer.from(JSON.stringify(CONFIG)));
}

let s3: S3Server;
beforeAll(async () => {
  const root = mkdtempSync(join(tmpdir(), "sherd-s3-"));
  const drives = [1, 2, 3, 4].map((i) => join(root, `d${i}`));
  const codec = loadCodec();
  const disk = new NativePool(codec, { threads: 2, threadsMax: 16 });
  const shape = { pools: [drives], commitLog: LOG_DEFAULTS };
  const store = await simulatedStore(codec, disk, { clock: realClock(), rng: realRng() }, shape);
  await write(store.pools);
  await store.close();
  for (const folder of drives.flatMap((drive) => WITHOUT_DATA.map((key) => join(drive, "bucket", key))))
    for (const name of readdirSync(folder)) if (name !== "xl.meta") rmSync(join(folder, name), { recursive: true });
  rmSync(drives[3] as string, { recursive: true });
  mkdirSync(drives[3] as string);
  s3 = await startServer({ SHERD_APPLY_AFTER: "1ms", MINIO_CI_CD: "1" }, root);
});
afterAll(() => s3.stop());

test("the start names the stored settings that have no effect", async () => {
  const settings = async (): Promise<unknown> => JSON.parse(await s3.logged(/stored settings have no effect/)).settings;
  expect(await settings()).toMatch(/^api requests_max \(.*\), notify_nsq:one endpoint \([a-z ]+\)$/);
  expect(await settings()).toBe('lifecycle rule "odd" (A filter has no condition Colour.)');
  expect(await settings()).toBe("invalid CORS rules (no origin is allowed)");
});

test("a replaced drive gets the versions that have no data on the drives", async () => {
  const isThere = (key: string): boolean => existsSync(join(s3.root, "d4/bucket", key, "xl.meta"));
  await waitFor("the rebuild", () => WITHOUT_DATA.every(isThere));
});

test("a rule with the old Prefix beside an empty Filter hides only that prefix", async () => {
  expect((await s3.call("GET", "/bucket/a")).text).toBe("old");
  expect((await s3.call("GET", "/bucket/logs/a")).status).toBe(404);
});

test("a version whose purge waits for replication is gone, and the one before it is current", async () => {
  for (const key of ["large", "marker"]) expect((await s3.call("GET", `/bucket/purged/${key}`)).text).toBe("old");
  expect((await s3.call("HEAD", "/bucket/purged/only")).status).toBe(404);
  expect((await s3.call("GET", "/bucket/purged/large", { query: `versionId=${NEW}` })).code).toBe("NoSuchVersion");
  const { text } = await s3.call("GET", "/bucket", { query: "versions&prefix=purged/" });
  expect([texts(text, "VersionId"), texts(text, "IsLatest")]).toEqual([
    [OLD, OLD],
    ["true", "true"],
  ]);
  const listed = await s3.call("GET", "/bucket", { query: "prefix=purged/" });
  expect(texts(listed.text, "Key")).toEqual(["purged/large", "purged/marker"]);
});

test("a version in a tier that is not configured is listed, and unavailable instead of absent", async () => {
  expect(texts((await s3.call("GET", "/bucket", { query: "prefix=tiered" })).text, "StorageClass")).toEqual(["WARM"]);
  expect((await s3.call("HEAD", "/bucket/tiered")).headers.get("x-amz-storage-class")).toBe("WARM");
  expect((await s3.call("GET", "/bucket/tiered")).status).toBe(503);
});

test("the old field LockEnabled stands for object lock and versioning", async () => {
  expect((await s3.call("GET", "/locked", { query: "object-lock" })).text).toContain(">Enabled<");
  expect((await s3.call("GET", "/locked", { query: "versioning" })).text).toContain(">Enabled<");
});

async function originsOf(bucket: string): Promise<string[]> {
  const allowed: string[] = [];
  for (const origin of ["https://silo.test", "https://sherd.test"]) {
    const headers = { origin, "access-control-request-method": "GET" };
    if ((await s3.call("OPTIONS", `/${bucket}/k`, { anonymous: true, headers })).status === 200) allowed.push(origin);
  }
  return allowed;
}
const ANY_ORIGIN = ["https://silo.test", "https://sherd.test"];

test("Silo's CORS rules apply until they are replaced, and do not return when those are deleted", async () => {
  await s3.call("PUT", "/silo-replaced", { query: "tagging", body: "<Tagging><TagSet/></Tagging>" });
  expect((await s3.call("GET", "/silo-replaced", { query: "cors" })).text).toContain("https://silo.test");
  expect(await originsOf("silo-replaced")).toEqual(["https://silo.test"]);

  await s3.call("PUT", "/silo-replaced", { query: "cors", body: corsFor("https://sherd.test") });
  expect(await originsOf("silo-replaced")).toEqual(["https://sherd.test"]);

  for (const bucket of ["silo-replaced", "silo-removed"]) await s3.call("DELETE", `/${bucket}`, { query: "cors" });
  for (const bucket of ["silo-replaced", "silo-removed", "silo-deleted"]) {
    expect((await s3.call("GET", `/${bucket}`, { query: "cors" })).status).toBe(404);
    expect(await originsOf(bucket)).toEqual(ANY_ORIGIN);
  }
});

test("CORS rules of Silo that are invalid here allow no origin, and leave the bucket usable", async () => {
  expect(await originsOf("silo-odd")).toEqual([]);
  expect((await s3.call("PUT", "/silo-odd/k")).status).toBe(200);
});
