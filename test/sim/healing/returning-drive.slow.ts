/**
 * A drive leaves and comes back while clients read and write. From the moment it serves again, no client sees what the
 * drive missed, whichever other drive fails, and even if the process crashes in between.
 */
import { expect, test } from "bun:test";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Loops } from "#base/observe/loops.ts";
import { Errno } from "#base/sys/disk.ts";
import { DriveWatch } from "#store/heal/drives/drive-watch.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import { SimulatedClock, seededRng, seedsToRun } from "../../support/seeded.ts";
import { codec, type ManagedStore, managedStore, quietLog, signal, unlike } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, deleteKey, getBytes, putBytes } from "../simulated-store.ts";

type Model = Map<string, Buffer | null>;

/** An offline drive is probed again within this time. */
const PROBED_MS = 6_000;

type Kept = ManagedStore & { readonly clock: SimulatedClock };

async function open(disk: SimulatedDisk, seed: number, clock: SimulatedClock = new SimulatedClock()): Promise<Kept> {
  const store = await managedStore(disk, seed, { clock });
  const { locks, background } = store.pools;
  const loops = new Loops(clock, quietLog);
  new DriveWatch({ sets: [store.kept], locks, background, log: quietLog, loops, rebuild: () => undefined });
  return { ...store, clock };
}

async function write({ pools }: ManagedStore, model: Model, seed: number, what: string): Promise<void> {
  const { next } = seededRng(seed);
  for (let i = 0; i < 16; i++) {
    const key = `k${Math.floor(next() * 12)}`;
    const isGone = next() < 0.35;
    const bytes = Buffer.alloc(next() < 0.3 ? 700_000 : 900 + i, `${what} ${i} `);
    await (isGone ? deleteKey(pools, key) : putBytes(pools, key, bytes));
    model.set(key, isGone ? null : bytes);
  }
  await pools.background.idle();
}

const UNKNOWN = Buffer.from("503");

/** Reads every key with each drive failing in turn. The result is the correct content or a 503. */
async function evaluate(
  disk: SimulatedDisk,
  { pools, clock }: Kept,
  model: Model,
  drives: readonly string[],
): Promise<void> {
  for (const prefix of drives) {
    const lift = disk.fail({ prefix, effect: Errno.EIO });
    for (const [key, bytes] of model) {
      const found = await getBytes(pools, key).catch((error: unknown) => {
        if (error instanceof QuorumError) return UNKNOWN;
        throw error;
      });
      if (found !== UNKNOWN)
        expect({ prefix, key, found: reported(found) }).toEqual({ prefix, key, found: reported(bytes) });
    }
    lift();
    await clock.advance(PROBED_MS);
  }
}
function reported(bytes: Buffer | null): string | null {
  return bytes === null ? null : `${bytes.length} ${bytes.subarray(0, 12).toString()}`;
}

for (const seed of seedsToRun(4)) {
  test(`a drive that missed changes does not vote on them when it is back online, nor after a crash, seed ${seed}`, async () => {
    const disk = SimulatedDisk.create(codec, seed, DRIVES);
    const store = await open(disk, seed);
    const model: Model = new Map();
    await store.pools.makeBucket("bucket");
    await write(store, model, seed, "before");
    const position = seed % 4;
    const slot = store.kept.slots[position] as DriveSlot;
    const others = DRIVES.filter((_, i) => i !== position);

    const lift = disk.fail({ prefix: DRIVES[position] as string, effect: Errno.ENOENT });
    await slot.poll();
    expect({ drive: slot.drive, state: slot.guard.state }).toEqual({ drive: null, state: "faulty" });
    await write(store, model, seed + 100, "meanwhile");
    lift();
    await slot.poll();
    expect({ endpoint: slot.drive?.endpoint, state: slot.guard.state }).toEqual({
      endpoint: DRIVES[position],
      state: "ok",
    });
    await evaluate(disk, store, model, others);

    const again = disk.afterCrash(seed, "ordered");
    const next = await open(again, seed + 1, store.clock);
    await evaluate(again, next, model, others);
    await next.replay.round(signal);
    expect(await unlike(next, model.keys())).toEqual([]);
  });
}

test("a replaced drive that comes back does not undo the writes of its replacement", async () => {
  const disk = SimulatedDisk.create(codec, 9, DRIVES);
  const store = await open(disk, 9);
  const model: Model = new Map();
  await store.pools.makeBucket("bucket");
  await write(store, model, 9, "before");
  const slot = store.kept.slots[3] as DriveSlot;
  const leave = async (change: () => void): Promise<void> => {
    const lift = disk.fail({ prefix: "/d4", effect: Errno.ENOENT });
    await slot.poll();
    expect(slot.drive).toBeNull();
    change();
    lift();
  };
  let old = disk.image("/d4");
  await leave(() => {
    old = disk.image("/d4");
    disk.wipe("/d4");
  });
  for (let i = 0; i < 2; i++) await slot.poll(); // an empty drive is inspected twice
  expect([slot.isReplaced, store.set.rebuilding.has(3)]).toEqual([true, true]);
  store.set.rebuilding.clear(); // rebuilt
  await write(store, model, 10, "with the new one");
  await leave(() => disk.putBack("/d4", old));
  await slot.poll();
  expect({
    state: slot.guard.state,
    rebuildingSize: store.set.rebuilding.size,
    isIncomplete: store.hintStore.facts()[3]?.isIncomplete,
  }).toEqual({ state: "ok", rebuildingSize: 0, isIncomplete: true });
  await evaluate(disk, store, model, ["/d1", "/d2", "/d3"]);
  await store.replay.round(signal);
  expect(await unlike(store, model.keys())).toEqual([]);
});
