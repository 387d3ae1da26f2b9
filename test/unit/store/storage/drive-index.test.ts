/**
 * The life of a key index on real SQLite files, over a tree in memory: damage, crashes, and changes that are reported
 * again.
 */
import { Database } from "bun:sqlite";
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CachedReads } from "#base/codec/cached-reads.ts";
import { loadCodec } from "#base/codec/native.ts";
import { good } from "#base/core/fan-out.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { step } from "#base/sys/disk.ts";
import { SqliteTables } from "#base/sys/sqlite-tables.ts";
import { DriveIndex } from "#store/storage/index/drive-index.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { SimulatedDisk } from "../../../sim/simulated-disk.ts";
import { seededRng } from "../../../support/seeded.ts";
import { metaOf, pathOf } from "./index-model.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-drive-index-"));
const codec = loadCodec();
const tables = new SqliteTables(new CachedReads(codec));
afterAll(async () => {
  await tables.close();
  rmSync(folder, { recursive: true, force: true });
});
const clock: Clock = { ...realClock(), sleep: () => Promise.resolve() };
const VERSION = { versionId: "null", isDeleteMarker: false, sizeBytes: 7, modTime: 9_000_000n };

interface TestDrive {
  readonly root: string;
  readonly disk: SimulatedDisk;
  readonly warnings: string[];
  /** Keys in the tree. */
  readonly keys: Set<string>;
  /** Ends with the process: timers of a killed one never run. */
  life: { isOver: boolean };
  inspections: number;
}

async function newPlace(name: string, keys: readonly string[]): Promise<TestDrive> {
  const root = join(folder, name);
  mkdirSync(`${root}/.minio.sys/sherd`, { recursive: true });
  const disk = SimulatedDisk.create(codec, 1, [root]);
  await disk.run([step.mkdirPath(`${root}/.minio.sys/tmp`, root)]);
  return { root, disk, warnings: [], keys: new Set(keys), life: { isOver: false }, inspections: 0 };
}

function indexAt(place: TestDrive, onRead?: () => void): DriveIndex {
  const { root, disk, warnings, life } = place;
  const mortal: Clock = { ...clock, after: (ms, run) => clock.after(ms, () => (life.isOver ? undefined : run())) };
  return new DriveIndex({
    ...{ tables, clock: mortal, disk, root, endpoint: root, rowCache: new RowCache() },
    warn: (message) => warnings.push(message),
    newIdentity: () => seededRng(warnings.length + place.inspections + 1).uuid(),
    tree: {
      buckets: () => Promise.resolve(good(["b"])),
      async *pages() {
        yield await Promise.resolve(good({ names: [...place.keys] }));
      },
      readWithChildren: ({ path }) => {
        place.inspections++;
        onRead?.();
        const meta = place.keys.has(path) ? metaOf([VERSION]).encode() : null;
        const state = { meta, stamp: 9_000_000n, prev: null, promised: 0n };
        return Promise.resolve(good({ state, directories: [], hasMore: false }));
      },
    },
  });
}
async function keysOf(index: DriveIndex): Promise<string[] | null> {
  const request = {
    bucket: "b",
    prefix: "",
    delimiter: "",
    after: "",
    inclusive: true,
    limit: 100,
    allVersions: false,
  };
  return (await index.list(request, () => []))?.entries.map((e) => e.key) ?? null;
}
async function begun(place: TestDrive, replayFrom: number | null = null): Promise<DriveIndex> {
  const index = indexAt(place);
  await index.readNote();
  await index.replayFrom(replayFrom);
  await index.begin();
  return index;
}
function kill(place: TestDrive): void {
  place.life.isOver = true;
  place.life = { isOver: false };
}
function put(place: TestDrive, index: DriveIndex, sequence: number, key: string): void {
  place.keys.add(key);
  index.changed(sequence, pathOf(key), metaOf([VERSION]), 9_000_000n);
}

test("an index being built gives no listing, and the finished one includes later writes", async () => {
  const place = await newPlace("build", ["a", "b", "c"]);
  const index = await begun(place);
  expect({ keys: await keysOf(index), usage: await index.usage("b") }).toEqual({ keys: null, usage: null });
  put(place, index, 1, "d");
  place.keys.delete("a");
  index.changed(2, pathOf("a"), "absent", 10n);
  await index.settled();
  expect(await keysOf(index)).toEqual(["b", "c", "d"]);
  expect((await index.usage("b"))?.bytes).toBe(21);
  await index.close();
  const again = await begun(place);
  expect({ keys: await keysOf(again), after: again.after }).toEqual({ keys: ["b", "c", "d"], after: 2 });
  await again.close();
});

test("a build shows how many keys it has found, and only while it runs", async () => {
  const keys = Array.from({ length: 500 }, (_, i) => `key-${i}`);
  const place = await newPlace("progress", keys);
  const figures: number[] = [];
  const index = indexAt(place, () => figures.push(index.buildProgress?.keys ?? -1));

  await index.replayFrom(null);
  await index.begin();
  await index.settled();

  expect(figures).toEqual(figures.toSorted((a, b) => a - b));
  expect([figures[0], index.buildProgress]).toEqual([0, null]);
  expect(figures.at(-1)).toBeWithin(1, keys.length);
  await index.close();
});

test.each([
  ["its first page", 0],
  ["pages in the middle", 4096 * 2],
])("an index file with damage in %s is rebuilt", async (name, from) => {
  const place = await newPlace(
    `damage ${name}`,
    Array.from({ length: 300 }, (_, i) => `key-${i}`),
  );
  const first = await begun(place);
  await first.settled();
  const { length } = (await keysOf(first)) ?? [];
  expect(length).toBe(100);
  await first.close();
  const path = `${place.root}/.minio.sys/sherd/index.db`;
  const bytes = readFileSync(path);
  for (let at = from; at < bytes.length; at += 4096) bytes.fill(0x5a, at, at + 100);
  writeFileSync(path, bytes);
  const second = await begun(place);
  await keysOf(second); // finds the damage that opening did not
  await second.settled();
  expect((await keysOf(second))?.length).toBe(100);
  expect(place.warnings.length).toBeGreaterThan(0);
  expect((await second.usage("b"))?.objects).toBe(300);
  await second.close();
});

test("after a crash an index is used only if the changes that it missed are reported again", async () => {
  const place = await newPlace("crash", ["a"]);
  const first = await begun(place);
  await first.settled();
  for (let i = 1; i <= 5; i++) put(place, first, i, `k${i}`);
  await first.keep(5);
  put(place, first, 6, "k6");
  kill(place);
  const { inspections } = place;

  const reported = await begun(place, 6);
  expect([place.inspections, reported.after <= 6 && reported.after >= 5]).toEqual([inspections, true]);
  for (let i = reported.after + 1; i <= 6; i++) put(place, reported, i, `k${i}`);
  expect(await keysOf(reported)).toEqual(["a", "k1", "k2", "k3", "k4", "k5", "k6"]);

  kill(place);

  const late = await begun(place, 90);
  await late.settled();
  expect(place.inspections).toBeGreaterThan(inspections);
  expect((await keysOf(late))?.length).toBe(7);
  await late.close();
});

test("a clean stop keeps the index although the last records of the log have changed no key", async () => {
  const place = await newPlace("last records", ["a"]);
  const first = await begun(place);
  await first.settled();
  put(place, first, 1, "b");
  await first.close(3);

  const again = await begun(place, 4);
  expect({ keys: await keysOf(again), after: again.after }).toEqual({ keys: ["a", "b"], after: 3 });
  await again.close();
});

test.each([
  ["layout", "has version 9 and is rebuilt in this release's version 3"],
  ["rows", "has rows of version 9 and is rebuilt in this release's version 4"],
])("an index with another version of its %s is rebuilt, and is not called damaged", async (part, words) => {
  const place = await newPlace(`version-${part}`, ["a"]);
  const start = async (): Promise<DriveIndex> => {
    const index = indexAt(place);
    await index.readNote();
    await index.replayFrom(1);
    await index.begin();
    await index.settled();
    return index;
  };
  await (await start()).close();

  if (part === "layout") {
    using db = new Database(`${place.root}/.minio.sys/sherd/index.db`);
    db.run("pragma user_version = 9");
  } else {
    await place.disk.run([step.writeFile(`${place.root}/.minio.sys/tmp/sherd-index`, Buffer.from("id clean 9"))]);
  }

  place.keys.add("b");
  const index = await start();
  expect(place.warnings).toEqual([expect.stringContaining(words)]);
  expect(await keysOf(index)).toEqual(["a", "b"]);
  await index.close();
});
