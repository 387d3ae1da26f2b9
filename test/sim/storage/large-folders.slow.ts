/** Walks, listings and index builds over directories that the drives list in pages. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { step } from "#base/sys/disk.ts";
import { sealAndProve } from "#store/erasure/move/prove-empty.ts";
import { walkSet } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { ListPage, ListRequest } from "#store/erasure/store.ts";
import { type Drive, DriveError, type NameRequest } from "#store/storage/drive/drive.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  listRequest,
  mounts,
  putBytes,
  type SimulatedStore,
  type StoreShape,
  simulatedStore,
  walked,
} from "../simulated-store.ts";

const codec = loadCodec();
const clock: Clock = { ...realClock(), sleep: () => Promise.resolve() };
const BODY = Buffer.from("x");
/** Characters on both sides of the slash and of the underscore, and what makes a key escaped. */
const PIECES = ["a", "a", "0", "Z", "-", ".", "/", "/", "_", "__XLDIR__", "é"];
const LARGE = ["", "a", "0", "a/a"];
const ENDPOINTS = mounts(4);
const TWO_SETS: StoreShape = {
  layouts: [{ argument: "", endpoints: ENDPOINTS, setSize: 2, setCount: 2 }],
  parity: 1,
};

/** Pages of three names have an edge almost everywhere. */
function withShortPages(drive: Drive): Drive {
  const readNames = drive.readNames.bind(drive);
  return Object.assign(drive, {
    readNames: (request: NameRequest) => readNames({ ...request, limit: Math.min(request.limit, 3) }),
  });
}

/** Fills the first listing of each directory with files, so that it counts as large. */
async function enlarge(disk: SimulatedDisk, directories: readonly string[]): Promise<void> {
  for (const drive of ENDPOINTS) {
    for (const directory of directories) {
      const path = `${drive}/bucket/${directory}`;
      const files = Array.from({ length: 260 }, (_, i) => step.writeFile(`${path}/${`${i}`.padEnd(255, "~")}`, BODY));
      await disk.run([step.mkdirPath(path, drive), ...files]);
    }
  }
}

async function storeWith(seed: number, shape: StoreShape): Promise<SimulatedStore & { readonly disk: SimulatedDisk }> {
  const disk = SimulatedDisk.create(codec, seed, ENDPOINTS);
  const index = { tables: new MemoryTables(), clock, rowCache: new RowCache(), warn: () => undefined };
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(seed), index }, shape);
  for (const drive of store.drives) await drive?.indexed();
  await store.pools.makeBucket("bucket");
  return { ...store, disk };
}

function randomText(next: () => number, piecesMax: number): string {
  const length = 1 + Math.floor(next() * piecesMax);
  return Array.from({ length }, () => PIECES[Math.floor(next() * PIECES.length)]).join("");
}

function shown({ entries, commonPrefixes, isTruncated }: ListPage): unknown {
  return { keys: entries.map(({ key }) => key), commonPrefixes, isTruncated };
}

async function objectsIn(set: ErasureSet, after = ""): Promise<string[]> {
  const walk = walkSet(set, { bucket: "bucket", directory: "", after, pace: () => Promise.resolve(), readsAtOnce: 2 });
  return (await Array.fromAsync(walk)).filter(({ isObject }) => isObject).map(({ key }) => key.path);
}

test.each(seedsToRun(2))("a walk over pages lists what the indexes list, seed %i", async (seed) => {
  const { next } = seededRng(seed);
  const { pools, disk, background, drives } = await storeWith(seed, { ...TWO_SETS, wrap: withShortPages });
  await enlarge(disk, LARGE);

  for (let i = 0; i < 80; i++) {
    await putBytes(pools, randomText(next, 4), BODY);
    if (i !== 60) continue;

    // The rest is only in the commit logs.
    await background.idle();
    for (const drive of drives) await drive?.flush();
  }

  for (let i = 0; i < 16; i++) {
    const asked: Partial<ListRequest> = {
      prefix: next() < 0.5 ? "" : randomText(next, 2),
      after: next() < 0.3 ? "" : randomText(next, 4),
      delimiter: next() < 0.7 ? "" : "/",
      limit: 20,
    };
    const request = listRequest(i === 0 ? {} : asked);
    expect([asked, shown(await walked(pools, request))]).toEqual([asked, shown(await pools.list(request))]);
  }
});

test("a walk of a set, an index build and the proof of a drain find the keys of large directories", async () => {
  const { pools, set, disk, close } = await storeWith(1, { wrap: withShortPages });
  await enlarge(disk, LARGE);
  const keys = ["", "a/", "a/a/"].flatMap((base) => [..."bcdef"].map((name) => base + name)).sort(compareKeys);
  for (const key of keys) await putBytes(pools, key, BODY);

  expect(await objectsIn(set)).toEqual(keys);
  expect(await objectsIn(set, "a/a/d")).toEqual(keys.slice(3));
  await close();

  const index = { tables: new MemoryTables(), clock, rowCache: new RowCache(), warn: () => undefined };
  const again = await simulatedStore(codec, disk, { clock, rng: seededRng(2), index });
  for (const drive of again.drives) await drive?.indexed();
  expect(index.tables.count().rows).toBe(4 * keys.length);
  expect(await sealAndProve(again.set)).toStartWith("bucket/a/a/");
});

test("the empty listing of a drive under rebuild is no answer", async () => {
  const failing = () => Promise.resolve(bad(new DriveError("Io", "it cannot list")));
  const wrap = (drive: Drive, position: number): Drive =>
    position === 0 ? drive : Object.assign(drive, { readNames: failing });
  const { set } = await storeWith(1, { wrap });

  expect(await objectsIn(set)).toEqual([]);
  set.rebuilding.add(0);
  await expect(objectsIn(set)).rejects.toThrow("no complete drive");
});
