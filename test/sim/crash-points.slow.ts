/**
 * Power cuts during one run of a whole store on the simulated disk, before every step: a write, a rename, or the sync
 * of a file or directory. Unsynced sectors of 512 bytes and unsynced names are lost in sampled subsets. The store
 * starts on each of these images. Acknowledged changes are there, those in flight are in their old or new state, and a
 * second start finds the same.
 *
 * CRASH_STRIDE=1 tries every step (`make test SUITE=crash-points`), the default every 17th. The long form
 * also runs on file systems on which syncfs does nothing.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Op } from "#base/sys/disk.ts";
import { IS_LONG } from "../support/long-form.ts";
import { SimulatedClock, seededRng, seedsToRun } from "../support/seeded.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import type { CrashOrder, SyncMode } from "./simulated-files.ts";
import {
  DRIVES,
  deleteKey,
  getBytes,
  putBytes,
  putLinks,
  type SimulatedStore,
  simulatedStore,
} from "./simulated-store.ts";

const codec = loadCodec();
/** One pass keeps the images of every 17th step in memory; all passes together see every step. */
const STRIDE = 17;
const PASSES = process.env["CRASH_STRIDE"] === "1" ? STRIDE : 1;
const SUBSETS_EACH: readonly CrashOrder[] = ["any", "any", "ordered"];
const START_MS = 1_700_000_000_000;
const KEYS = ["a", "dir/b", "dir//c"];
const OPERATIONS_EACH = 9;

/** The states that each key may have: the last acknowledged one, and those in flight. */
type Allowed = Map<string, readonly (Buffer | null)[]>;
interface Point {
  readonly step: number;
  readonly allowed: Allowed;
  readonly images: readonly { readonly order: CrashOrder; readonly disk: SimulatedDisk }[];
}

/** Overwrites the key, or deletes it if `next` is null. */
async function change(store: SimulatedStore, key: string, next: Buffer | null, allowed: Allowed): Promise<void> {
  allowed.set(key, [...(allowed.get(key) ?? []), next]);
  await (next === null ? deleteKey(store.pools, key) : putBytes(store.pools, key, next));
  allowed.set(key, [next]);
}

async function client(store: SimulatedStore, key: string, allowed: Allowed, seed: number): Promise<void> {
  const rng = seededRng(seed);
  let known: Buffer | null = null;
  for (let i = 0; i < OPERATIONS_EACH; i++) {
    const size = rng.next() < 0.3 ? 300_000 : 50 + Math.floor(rng.next() * 4_000);
    const next: Buffer | null = known !== null && rng.next() < 0.25 ? null : Buffer.alloc(size, `${key} ${i} `);
    await change(store, key, next, allowed);
    known = next;
    if (rng.next() < 0.4) await store.drives[Math.floor(rng.next() * DRIVES.length)]?.flush();
  }
}

/**
 * Takes a key with data files into the tree of a drive, and out of it again. The clients do so only by chance: a delete
 * unlinks nothing unless a flush comes before it, and another one before the next put.
 */
async function placeAndUnlink(store: SimulatedStore, key: string, allowed: Allowed, seed: number): Promise<void> {
  for (const next of [Buffer.alloc(300_000, `${key} last `), null]) {
    await change(store, key, next, allowed);
    if (next !== null) await putLinks(store.pools, key);
    await store.pools.background.idle();
    await store.drives[seed % DRIVES.length]?.flush();
  }
}

/**
 * Records the run of a seed, which is always the same, and examines the steps that leave `rest` when divided by
 * `STRIDE`.
 */
async function recorded(seed: number, rest: number, mode: SyncMode): Promise<{ points: Point[]; kinds: Set<number> }> {
  const disk = SimulatedDisk.create(codec, seed, DRIVES);
  disk.setSyncMode(mode);
  const store = await simulatedStore(codec, disk, { clock: new SimulatedClock(START_MS), rng: seededRng(seed) });
  await store.pools.makeBucket("bucket");
  const allowed: Allowed = new Map(KEYS.map((key) => [key, [null]]));
  const points: Point[] = [];
  const kinds = new Set<number>();
  const real = disk.run.bind(disk);
  disk.run = (steps) => {
    for (const { op } of steps) kinds.add(op);
    return real(steps);
  };
  let step = 0;
  disk.beforeMutation = () => {
    if (step++ % STRIDE !== rest) return;
    const images = SUBSETS_EACH.map((order, i) => ({
      order,
      disk: disk.afterCrash(seed * 1000 + step * 7 + i, order),
    }));
    points.push({ step: step - 1, allowed: new Map(allowed), images });
  };
  await Promise.all(KEYS.map((key, i) => client(store, key, allowed, seed * 10 + i)));
  await placeAndUnlink(store, KEYS[seed % KEYS.length] as string, allowed, seed);
  await store.pools.background.idle();
  disk.beforeMutation = null;
  return { points, kinds };
}

async function evaluate({ step, allowed, images }: Point, seed: number): Promise<void> {
  for (const { order, disk } of images) {
    const where = `seed ${seed}, step ${step}, ${order}`;
    const shown = new Map<string, Buffer | null>();
    for (const start of [1, 2]) {
      const clock = new SimulatedClock(START_MS + start * 60_000);
      const store = await simulatedStore(codec, disk, { clock, rng: seededRng(seed * 77 + step + start) });
      expect([where, store.drives.map((drive) => drive?.writeFailure?.message ?? null)]).toEqual([
        where,
        [null, null, null, null],
      ]);
      for (const key of KEYS) {
        const got = await getBytes(store.pools, key);
        const isAllowed = (start === 1 ? (allowed.get(key) ?? []) : [shown.get(key) ?? null]).some((one) =>
          one === null || got === null ? one === got : one.equals(got),
        );
        expect({ where, start, key, isAllowed, shows: isAllowed || String(got?.subarray(0, 20)) }).toEqual({
          where,
          start,
          key,
          isAllowed: true,
          shows: true,
        });
        shown.set(key, got);
      }
    }
  }
}

const SEEDS = seedsToRun(IS_LONG ? 2 : 1);
const OTHER_MODES: readonly SyncMode[] = IS_LONG ? ["remote", "fuse"] : [];

test.each([
  ...SEEDS.map((seed) => ["local", seed] as const),
  ...OTHER_MODES.map((mode) => [mode, SEEDS[0] as number] as const),
])(
  "what was acknowledged survives a cut before every step of a recorded run on %s file systems, seed %p",
  async (mode, seed) => {
    let points = 0;
    for (let pass = 0; pass < PASSES; pass++) {
      const run = await recorded(seed, (seed * 5 + pass) % STRIDE, mode);
      for (const point of run.points) await evaluate(point, seed);
      points += run.points.length;
      const wanted = [Op.pwrite, Op.fdatasync, Op.syncfs, Op.rename, Op.place, Op.link, Op.unlink];
      expect(wanted.filter((op) => !run.kinds.has(op))).toEqual([]);
    }
    expect(points).toBeGreaterThan(20 * PASSES);
  },
  3_600_000,
);
