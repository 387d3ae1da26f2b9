/**
 * A drive that lost all or part of its data is rebuilt. Uses real drives, and compares their files before and after.
 */
import { afterEach, expect, test } from "bun:test";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { LOG_DEFAULTS } from "#store/storage/commit/drive-log.ts";
import { clearRebuildFlag, hasRebuildFlag, setRebuildFlag } from "#store/storage/repair/rebuild-flag.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { healStore } from "../../support/heal-store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { type SimulatedStore, simulatedStore } from "../simulated-store.ts";
import { putOfUpload } from "../upload-steps.ts";

const codec = loadCodec();
const disk = new NativePool(codec, { threads: 2, threadsMax: 32 });
const signal = new AbortController().signal;
const roots: string[] = [];
let running: SimulatedStore | null = null;
afterEach(async () => {
  await closeAll();
  for (const root of roots.splice(0)) rmSync(root, { recursive: true, force: true });
});

async function closeAll(): Promise<void> {
  await running?.close();
  running = null;
}
/** Brings everything from the commit logs into the tree. */
async function flushed(): Promise<void> {
  for (const drive of running?.drives ?? []) await drive?.flush();
}

function freshDrives(): string[] {
  const root = mkdtempSync(join(tmpdir(), "sherd-heal-"));
  roots.push(root);
  return [1, 2, 3, 4].map((i) => join(root, `d${i}`));
}

async function open(paths: readonly string[], without: readonly number[] = []) {
  await closeAll();
  const shape = { pools: [paths], without, commitLog: LOG_DEFAULTS };
  const opened = await simulatedStore(codec, disk, { clock: realClock(), rng: realRng() }, shape);
  running = opened;
  const replaced = opened.kept.slots.flatMap(({ isReplaced }, position) => (isReplaced ? [position] : []));
  return { store: opened.pools, replaced };
}

async function put(store: Pools, key: string, data: Uint8Array, versionId = "null"): Promise<void> {
  await using staged = await store.stage({
    bucket: "bkt",
    key,
    body: sourceOf(data),
    sizeBytes: data.length,
    digests: 1,
    storageClass: "STANDARD",
    inline: "unversioned",
    signal,
  });
  await store.commit({
    bucket: "bkt",
    key,
    reads: "latest",
    signal,
    decide: () => ({ kind: "put", versionId, staged, metaUsr: new Map([["etag", "e"]]), metaSys: new Map() }),
  });
}

function bytesOf(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, i) => (i * 7919 + (i >> 8)) & 255);
}

const OBJECTS: readonly (readonly [string, Uint8Array])[] = [
  ["small", bytesOf(4096)],
  ["empty", bytesOf(0)],
  ["a/b/middle", bytesOf(300_000)],
  ["a/b", bytesOf(400_000)], // an object with another one below it
  ["big", bytesOf(3 * 1048576 + 777)],
  ["folder/", bytesOf(3)],
];

async function filled(paths: readonly string[]): Promise<Pools> {
  const { store } = await open(paths);
  await store.makeBucket("bkt");
  await store.makeBucket("nothing-in-it");
  for (const [key, data] of OBJECTS) await put(store, key, data);
  await put(store, "versions", bytesOf(200_000), crypto.randomUUID());
  await put(store, "versions", bytesOf(1000), crypto.randomUUID());
  await store.commit({
    bucket: "bkt",
    key: "versions",
    reads: "latest",
    signal,
    decide: () => ({ kind: "delete-marker", versionId: crypto.randomUUID() }),
  });
  await store.writeDocument("buckets/bkt/.metadata.bin", bytesOf(500));
  await store.background.idle();
  await flushed();
  return store;
}

/**
 * Returns the content of a drive: shard files by their bytes, xl.meta by its versions, without bookkeeping and
 * format.json.
 */
function census(drive: string): Map<string, string> {
  const found = new Map<string, string>();
  for (const entry of readdirSync(drive, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name).slice(drive.length + 1);
    if (/^\.minio\.sys\/(tmp|tmp-old|sherd|multipart|format\.json)/.test(path)) continue;
    if (entry.isDirectory()) found.set(path, "directory");
    else if (entry.name === "xl.meta") {
      const meta = XlMeta.decode(readFileSync(join(drive, path)));
      found.set(
        path,
        meta.versions
          .map(
            ({ header, body }) =>
              `${header.versionId} ${header.modTime} ${Bun.hash(body)} ${Bun.hash(meta.inlineData(header.versionId) ?? "")}`,
          )
          .join(),
      );
    } else found.set(path, String(Bun.hash(readFileSync(join(drive, path)))));
  }
  return new Map([...found].sort());
}

async function expectReadable(store: Pools): Promise<void> {
  for (const [key, data] of OBJECTS) {
    await using reader = await store.openVersion("bkt", key);
    const out: Uint8Array[] = [];
    const write = (bytes: Uint8Array): Promise<void> => {
      out.push(bytes.slice());
      return Promise.resolve();
    };
    if (data.length > 0) await reader?.stream({ write }, 0, data.length);
    expect(Buffer.compare(Buffer.concat(out), data)).toBe(0);
  }
}

test("a bucket wiped from one drive comes back as it was, shard for shard", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  await flushed();
  const before = census(paths[1] as string);
  rmSync(join(paths[1] as string, "bkt"), { recursive: true });
  rmSync(join(paths[1] as string, "nothing-in-it"), { recursive: true });
  expect(await healStore(store, { deep: false })).toMatchObject({ objects: 7, healed: 11, damaged: 0, failed: 0 });
  await flushed();
  expect(census(paths[1] as string)).toEqual(before);
});

test("a replaced, empty drive is found at startup and fully rebuilt, system objects included", async () => {
  const paths = freshDrives();
  await filled(paths);
  await flushed();
  const before = paths.map(census);
  rmSync(paths[0] as string, { recursive: true });
  const { store, replaced } = await open(paths);
  expect(replaced).toEqual([0]);
  const done = await healStore(store, { deep: false, signal });
  expect(done).toMatchObject({ healed: 12, damaged: 0, failed: 0 });
  await flushed();
  expect(paths.map(census)).toEqual(before);
  await open(paths);
  await flushed();
  expect(paths.map(census)).toEqual(before); // a restart undoes none of it
  const { store: withTwo } = await open(paths, [1, 2]);
  withTwo.activeSets[0]?.rebuilding.clear(); // as the end of the rebuild's job does
  await expectReadable(withTwo); // from what was rebuilt, and one more
});

test("a heal leaves intact keys alone, also when it verifies their data", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  expect(await healStore(store, { deep: true, signal })).toMatchObject({
    healed: 0,
    failed: 0,
    damaged: 0,
  });
});

test("a flipped bit is found by a deep heal and repaired", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  const drive = paths[2] as string;
  await flushed();
  const before = census(drive);
  const shard = [...before.keys()].find((path) => path.startsWith("bkt/big/") && path.endsWith("part.1")) as string;
  const bytes = readFileSync(join(drive, shard));
  bytes[bytes.length - 5] = (bytes[bytes.length - 5] as number) ^ 4;
  writeFileSync(join(drive, shard), bytes);
  expect(await healStore(store, { deep: false, signal })).toMatchObject({ healed: 0 });
  expect(await healStore(store, { deep: true, signal })).toMatchObject({ healed: 1, failed: 0 });
  await flushed();
  expect(census(drive)).toEqual(before);
});

test("a key is found that only drives outside a listing's quorum have", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  // Drives 1 and 2 are those that a listing queries.
  for (const path of paths.slice(0, 2)) rmSync(join(path, "bkt", "big"), { recursive: true });
  expect(await healStore(store, { deep: false, signal })).toMatchObject({ healed: 1, failed: 0 });
  await flushed();
  expect(statSync(join(paths[0] as string, "bkt/big/xl.meta")).isFile()).toBe(true);
});

test("a key with too few shards is counted as lost, and the others are healed", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  for (const path of paths.slice(0, 3)) {
    for (const entry of readdirSync(join(path, "bkt/big"), { withFileTypes: true }))
      if (entry.isDirectory()) rmSync(join(path, "bkt/big", entry.name), { recursive: true });
  }
  rmSync(join(paths[0] as string, "bkt/small"), { recursive: true });
  expect(await healStore(store, { deep: false, signal })).toMatchObject({
    healed: 1,
    failures: [expect.stringMatching(/^bkt.big: .*needs 2/)],
  });
});

test("an aborted walk stops", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  const stop = new AbortController();
  const healing = healStore(store, {
    deep: false,
    signal: stop.signal,
    onProgress: () => stop.abort(new Error("stopped")),
  });
  expect(healing).rejects.toThrow("stopped");
  await healing.catch((error: unknown) => expect(error).toBeInstanceOf(Error));
});

test("an interrupted rebuild resumes after a restart, also a second time", async () => {
  const paths = freshDrives();
  await filled(paths);
  await flushed();
  const before = paths.map(census);
  rmSync(paths[2] as string, { recursive: true });
  for (let stopAfter = 1; ; stopAfter += 2) {
    const { store, replaced } = await open(paths);
    expect(replaced).toEqual([2]);
    const stop = new AbortController();
    const onProgress = ({ objects }: { objects: number }): void => {
      if (objects >= stopAfter && stopAfter < 4) stop.abort(new Error("stopped"));
    };
    const outcome = await healStore(store, { deep: false, signal: stop.signal, onProgress }).then(
      ({ failed }) => failed,
      (error: unknown) => (error as Error).message,
    );
    if (outcome === 0) break;
    expect(outcome).toBe("stopped");
    await expectReadable(store);
  }
  await flushed();
  expect(paths.map(census)).toEqual(before);
  await clearRebuildFlag(disk, paths[2] as string);
  expect((await open(paths)).replaced).toEqual([]);
});

test("a heal keeps a version that only a minority of the drives has", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  for (const path of paths.slice(1)) rmSync(join(path, "bkt/versions"), { recursive: true });
  await flushed();
  const before = census(paths[0] as string);
  expect(await healStore(store, { deep: true, signal })).toMatchObject({ healed: 0 });
  await flushed();
  expect(census(paths[0] as string)).toEqual(before);
});

test("an uploaded object of many parts and a random half of everything is rebuilt, byte for byte", async () => {
  const paths = freshDrives();
  const store = await filled(paths);
  await uploaded(store, "uploaded", [bytesOf(5 << 20), bytesOf(2_000_001), bytesOf(17)]);
  await flushed();
  const before = paths.map(census);
  for (const seed of seedsToRun(IS_LONG ? 6 : 2)) {
    const rng = seededRng(seed);
    const victims = [0, 1, 2, 3].sort(() => rng.next() - 0.5).slice(0, 2);
    for (const victim of victims) damageRandomly(paths[victim] as string, rng.next);
    const progress: number[] = [];
    const done = await healStore(store, { deep: true, signal, onProgress: ({ versions }) => progress.push(versions) });
    expect({ seed, failed: done.failed }).toEqual({ seed, failed: 0 });
    expect(progress.length).toBeGreaterThan(8);
    expect(progress).toEqual([...progress].sort((a, b) => a - b));
    await flushed();
    expect({ seed, whole: Bun.deepEquals(paths.map(census), before) }).toEqual({ seed, whole: true });
  }
});

async function uploaded(store: Pools, key: string, parts: readonly Uint8Array[]): Promise<void> {
  const metaUsr = new Map([["etag", "e"]]);
  const common = { bucket: "bkt", key, versionId: "null", storageClass: "STANDARD", metaUsr, metaSys: new Map() };
  const { ref } = await store.createUpload(common);
  for (const [i, data] of parts.entries()) {
    await using staged = await store.stage({
      bucket: "bkt",
      key,
      body: sourceOf(data),
      sizeBytes: data.length,
      digests: 1,
      storageClass: "STANDARD",
      inline: "never",
      signal,
      upload: ref,
    });
    const checksums = new Map<string, string>();
    const part = { number: i + 1, etag: "p", sizeBytes: data.length, actualBytes: data.length, checksums };
    await store.putPart(ref, staged, part);
  }
  const listed = await store.listParts(ref);
  await store.completeUpload({ ...putOfUpload(common), ref, parts: listed });
  await store.background.idle();
}

/**
 * Damages about half of the files below the bucket: removes them, cuts them or flips a bit. It removes one directory in
 * eight.
 */
function damageRandomly(drive: string, next: () => number): void {
  const entries = readdirSync(join(drive, "bkt"), { recursive: true, withFileTypes: true });
  for (const entry of entries) {
    const path = join(entry.parentPath, entry.name);
    if (!existsSync(path)) continue;
    if (entry.isDirectory()) {
      if (next() < 0.125) rmSync(path, { recursive: true });
      continue;
    }
    const bytes = readFileSync(path);
    const kind = next();
    if (kind < 0.17) rmSync(path);
    else if (kind < 0.34) writeFileSync(path, bytes.subarray(0, Math.floor(next() * bytes.length)));
    else if (kind < 0.5) {
      const at = Math.floor(next() * bytes.length);
      bytes[at] = (bytes[at] as number) ^ 8;
      writeFileSync(path, bytes);
    }
  }
}

test("the mark of an unfinished rebuild survives a restart and is removed at its end", async () => {
  const paths = freshDrives();
  await filled(paths);
  const drive = paths[0] as string;
  expect(await hasRebuildFlag(disk, drive)).toBe(false);
  await setRebuildFlag(disk, drive);
  await setRebuildFlag(disk, drive);
  await open(paths);
  expect(await hasRebuildFlag(disk, drive)).toBe(true);
  await clearRebuildFlag(disk, drive);
  await clearRebuildFlag(disk, drive);
  expect(await hasRebuildFlag(disk, drive)).toBe(false);
  cpSync(drive, `${drive}-copy`, { recursive: true });
  rmSync(drive, { recursive: true });
  expect(setRebuildFlag(disk, drive)).rejects.toThrow("no such file or directory (ENOENT)");
});
