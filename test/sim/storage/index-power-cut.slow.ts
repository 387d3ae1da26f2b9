/**
 * Key indexes after power cuts. A table keeps what was synced and a prefix of the rest, or it is lost or damaged. After
 * each start a listing equals a walk and has every acknowledged key. An index is complete only if the changes that it
 * lost are reported to it again.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Op } from "#base/sys/disk.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { DriveIndex } from "#store/storage/index/drive-index.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { SimulatedClock, seededRng, seedsToRun, turns } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  DRIVES,
  deleteKey,
  listRequest,
  putBytes,
  type SimulatedStore,
  simulatedStore,
  walked,
} from "../simulated-store.ts";

const codec = loadCodec();
const SEEDS = seedsToRun(IS_LONG ? 40 : 6);
const ROUNDS = 4;
const STEPS_MAX = 260;
const KEYS = ["a", "a/b", "c/d/e", "c/d/f", "g", "h/i"];

/** Each sync of a file system covers what the tables on it had written when it began. */
function syncedWith(disk: SimulatedDisk, tables: MemoryTables): SimulatedDisk {
  const real = disk.run.bind(disk);
  disk.run = async (steps) => {
    const done = steps.flatMap(({ op, a }) => (op === Op.syncfs ? [tables.syncing(a[0] as string)] : []));
    const result = await real(steps);
    if (result.error === 0) for (const cover of done) cover();
    return result;
  };
  return disk;
}

function listed(pools: Pools, how: "index" | "walk"): Promise<unknown> {
  const asked = listRequest({ allVersions: true });
  return how === "index" ? pools.list(asked) : walked(pools, asked);
}

class Run {
  readonly rng;
  tables = new MemoryTables();
  disk: SimulatedDisk;
  /** Acknowledged: present or not; undefined = the last write has an unknown outcome. */
  readonly known = new Map<string, boolean | undefined>(KEYS.map((key) => [key, false]));
  believed = 0;
  rebuilt = 0;
  private epoch = 0;

  constructor(readonly seed: number) {
    this.rng = seededRng(seed);
    this.disk = syncedWith(SimulatedDisk.create(codec, seed, DRIVES), this.tables);
  }

  async open(): Promise<SimulatedStore> {
    const clock = new SimulatedClock(1_700_000_000_000 + ++this.epoch * 60_000);
    const eager: Clock = { ...bound(clock), sleep: () => Promise.resolve() }; // index builds need no throttling
    const created: string[] = [];
    const create = this.tables.create.bind(this.tables);
    this.tables.create = (path) => {
      created.push(path);
      return create(path);
    };
    const index = { tables: this.tables, clock: eager, rowCache: new RowCache(), warn: () => undefined };
    const store = await simulatedStore(codec, this.disk, { clock, rng: this.rng, index });
    for (const drive of store.drives) await drive?.indexed();
    this.rebuilt += created.length;
    this.believed += DRIVES.length - created.length;
    return store;
  }

  async client(store: SimulatedStore, key: string): Promise<void> {
    for (let i = 0; i < 12 && !this.disk.hasCrashed; i++) {
      const removes = this.rng.next() < 0.3;
      const before = this.known.get(key);
      this.known.set(key, undefined);
      try {
        if (removes) await deleteKey(store.pools, key);
        else await putBytes(store.pools, key, Buffer.alloc(Math.floor(this.rng.next() * 900), key));
        if (!this.disk.hasCrashed) this.known.set(key, !removes);
      } catch (error) {
        if (!(error instanceof QuorumError)) throw error;
        if (error.code !== "OutcomeUnknown") this.known.set(key, before);
      }
      if (this.rng.next() < 0.15) await store.drives[Math.floor(this.rng.next() * 4)]?.flush();
    }
  }

  async cut(): Promise<void> {
    this.disk.crash();
    this.tables = this.tables.afterCrash(this.rng);
    this.disk = syncedWith(
      this.disk.afterCrash(this.rng.next() * 1e9, this.rng.next() < 0.5 ? "any" : "ordered"),
      this.tables,
    );
    await turns();
  }

  async evaluate(store: SimulatedStore, where: string): Promise<void> {
    const [index, walk] = [await listed(store.pools, "index"), await listed(store.pools, "walk")];
    expect(index, where).toEqual(walk);
    const names = (walk as { entries: { key: string }[] }).entries.map(({ key }) => key);
    for (const [key, isThere] of this.known) {
      if (isThere !== undefined) expect([where, key, names.includes(key)]).toEqual([where, key, isThere]);
      this.known.set(key, names.includes(key));
    }
    const usage = await store.pools.usage("bucket");
    expect([where, usage?.objects ?? names.length]).toEqual([where, names.length]);
  }
}

/** The methods of a clock, to be overridden. */
function bound(clock: SimulatedClock): Clock {
  return {
    nowMs: () => clock.nowMs(),
    nowNs: () => clock.nowNs(),
    elapsedMs: () => clock.elapsedMs(),
    sleep: (ms, signal) => clock.sleep(ms, signal),
    after: (ms, run) => clock.after(ms, run),
    yieldNow: () => clock.yieldNow(),
  };
}

/** Throws at the first listing that is wrong. */
async function runSeeds(seeds: readonly number[]): Promise<{ believed: number; rebuilt: number }> {
  const sum = { believed: 0, rebuilt: 0 };
  for (const seed of seeds) {
    const run = new Run(seed);
    let store = await run.open();
    await store.pools.makeBucket("bucket");
    for (let round = 0; round < ROUNDS; round++) {
      run.disk.crashAt(Math.floor(run.rng.next() * STEPS_MAX));
      const now = store;
      const work = Promise.all(KEYS.map((key) => run.client(now, key)));
      await Promise.race([work, run.disk.crashed]);
      await run.cut();
      [run.believed, run.rebuilt] = [0, 0];
      store = await run.open();
      sum.believed += run.believed;
      sum.rebuilt += run.rebuilt;
      await run.evaluate(store, `seed ${seed}, round ${round}`);
    }
  }
  return sum;
}

test("after a power cut with unsynced tables lost, a listing equals a walk", async () => {
  const { believed, rebuilt } = await runSeeds(SEEDS);
  // Both cases occurred: indexes that survived a power cut, and indexes that had to be rebuilt.
  expect([believed > SEEDS.length, rebuilt > SEEDS.length / 4]).toEqual([true, true]);
});

test("mutant: an index used without its lost changes is caught", async () => {
  // The changes that arrive before `begin` are the changes that the commit log replays.
  const { changed } = DriveIndex.prototype;
  DriveIndex.prototype.changed = function (this: DriveIndex, ...change) {
    if (Reflect.get(this, "isBegun") !== false) changed.apply(this, change);
  };

  try {
    // Only a failed comparison in `evaluate` names the round. Any other error would prove nothing about the index.
    expect(await runSeeds(SEEDS).then(() => "missed", String)).toMatch(/seed \d+, round \d+/);
  } finally {
    DriveIndex.prototype.changed = changed;
  }
});
