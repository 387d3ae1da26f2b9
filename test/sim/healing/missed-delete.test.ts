/**
 * A drive misses a delete or a change of metadata. The deleted key does not come back, and the drive does not vote on
 * it.
 */
import { expect, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { Errno } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { HealQueue } from "#store/heal/heal-queue.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { clearRebuildFlag } from "#store/storage/repair/rebuild-flag.ts";
import { healStore } from "../../support/heal-store.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import {
  clock,
  codec,
  keysWithHints,
  type ManagedStore,
  managedStore,
  quietLog,
  signal,
  unlike,
} from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  DRIVES,
  deleteKey,
  getBytes,
  NO_SIGNAL,
  putBytes,
  type SimulatedStore,
  simulatedStore,
  tagKey,
  tagOf,
} from "../simulated-store.ts";

const KEY = { bucket: "bucket", path: "k" };
const V1 = "11111111-1111-4111-8111-111111111111";
const V2 = "22222222-2222-4222-8222-222222222222";

/**
 * Keys of each kind whose delete a drive can miss, deleted while the first drive rejects writes. Returns a copy of the
 * disk from before the deletes.
 */
async function deletedWithout(disk: SimulatedDisk, { pools }: SimulatedStore): Promise<SimulatedDisk> {
  await pools.makeBucket("bucket");
  await putBytes(pools, "k", Buffer.alloc(900_000, "k"));
  await putBytes(pools, "small", Buffer.alloc(900, "s"));
  await putBytes(pools, "versions", Buffer.alloc(800_000, "1"), V1);
  await putBytes(pools, "versions", Buffer.alloc(2_000, "2"), V2);
  await pools.background.idle();
  const before = disk.fork(1);

  const lift = disk.fail({ prefix: "/d1", effect: Errno.EROFS });
  await deleteKey(pools, "k");
  await deleteKey(pools, "small");
  await pools.commit({
    bucket: "bucket",
    key: "versions",
    reads: "latest",
    signal: NO_SIGNAL,
    decide: () => ({ kind: "delete-version", versionId: V1 }),
  });
  await pools.background.idle();
  lift();
  return before;
}

/** Returns how many drives have a version of the key. */
async function heldBy({ set }: SimulatedStore, path: string): Promise<number> {
  const states = await set.each((drive) => drive.read({ bucket: "bucket", path }));
  return states.filter((o) => o.ok && o.value.meta !== null).length;
}

async function evaluate(store: SimulatedStore): Promise<void> {
  expect({ k: await getBytes(store.pools, "k"), small: await getBytes(store.pools, "small") }).toEqual({
    k: null,
    small: null,
  });
  expect((await getBytes(store.pools, "versions"))?.length).toBe(2_000);
  expect(await store.pools.readVersion("bucket", "versions", V1)).toBeNull();
}

/** The other drives are replaced by empty ones and rebuilt, one after the other, with a restart each time. */
async function replaceTheOthers(
  disk: SimulatedDisk,
  reopen: (disk: SimulatedDisk, seed: number) => Promise<SimulatedStore>,
): Promise<SimulatedStore> {
  let now = disk;
  let store = await reopen((now = now.fork(20)), 20);
  for (const [i, prefix] of DRIVES.slice(1).entries()) {
    await closeAll(store);
    now = now.fork(21 + i);
    now.wipe(prefix);
    store = await reopen(now, 21 + i);
    // A copy that may be a missed delete or the last shard of an object is reported, and is no error of the heal.
    const { failures } = await healStore(store.pools, { deep: false, signal });
    expect(failures.filter((failure) => !failure.includes("is on 1 drive"))).toEqual([]);
    await clearRebuildFlag(now, prefix);
    store.set.rebuilding.clear();
    await evaluate(store);
  }
  return store;
}
async function closeAll(store: SimulatedStore): Promise<void> {
  await store.pools.background.idle();
  for (const drive of store.drives) await drive?.close();
}

test("a missed delete reaches the drive by its hint, and the key stays deleted while the others are replaced", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await managedStore(disk, 1);
  await deletedWithout(disk, store);
  expect({ k: await heldBy(store, "k"), small: await heldBy(store, "small") }).toEqual({ k: 1, small: 1 });
  await store.replay.round(signal);
  expect({ k: await heldBy(store, "k"), small: await heldBy(store, "small") }).toEqual({ k: 0, small: 0 });
  expect(await unlike(store, ["k", "small", "versions"])).toEqual([]);
  await store.hintStore.close();
  await closeAll(store);
  const last = await replaceTheOthers(disk, managedStore);
  expect({ k: await heldBy(last, "k"), versions: await heldBy(last, "versions") }).toEqual({ k: 0, versions: 4 });
});

test("hints survive a clean stop, with their deletes", async () => {
  const disk = SimulatedDisk.create(codec, 2, DRIVES);
  const store = await managedStore(disk, 2);
  await deletedWithout(disk, store);
  await store.hintStore.close();
  await closeAll(store);
  const again = await managedStore(disk.fork(2), 3);
  expect(keysWithHints(again)).toBe(3);
  await again.replay.round(signal);
  expect({
    k: await heldBy(again, "k"),
    small: await heldBy(again, "small"),
    keysWithHints: keysWithHints(again),
  }).toEqual({
    k: 0,
    small: 0,
    keysWithHints: 0,
  });
  expect(await unlike(again, ["k", "small", "versions"])).toEqual([]);
});

test.each([1, 2, 3])("a missed delete and an old copy of drive %d do not make a quorum together", async (position) => {
  const disk = SimulatedDisk.create(codec, 8, DRIVES);
  const store = await managedStore(disk, 8);
  const before = await deletedWithout(disk, store);

  const old = await simulatedStore(codec, before, { clock, rng: seededRng(9) });
  (store.set.drives as (Drive | null)[])[position] = present(old.set.drives[position], "the old copy");
  await evaluate(store);

  await store.replay.round(signal);
  expect({ k: await heldBy(store, "k"), keysWithHints: keysWithHints(store) }).toEqual({ k: 0, keysWithHints: 0 });
  await evaluate(store);
});

test("without a hint, settled deletes on most drives let any heal remove the key", async () => {
  const disk = SimulatedDisk.create(codec, 3, DRIVES);
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(3) });
  await deletedWithout(disk, store);
  expect((await healKey(store.set, KEY, store.pools.locks, { deep: false })).healed).toEqual([0]);
  expect(await heldBy(store, "k")).toBe(0);
});

test("without proof of a delete, a single copy stays on its drive and is not copied to others", async () => {
  const disk = SimulatedDisk.create(codec, 4, DRIVES);
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(4) });
  await deletedWithout(disk, store);
  await closeAll(store);
  const last = await replaceTheOthers(disk, (now, seed) => simulatedStore(codec, now, { clock, rng: seededRng(seed) }));
  expect(await heldBy(last, "k")).toBe(1);
});

test("a missed delete does not remove a key that was written again after it", async () => {
  const disk = SimulatedDisk.create(codec, 5, DRIVES);
  const store = await managedStore(disk, 5);
  await deletedWithout(disk, store);
  await putBytes(store.pools, "k", Buffer.alloc(700_000, "again"));
  await store.pools.background.idle();
  await store.replay.round(signal);
  expect(await unlike(store, ["k", "small", "versions"])).toEqual([]);
  expect((await getBytes(store.pools, "k"))?.length).toBe(700_000);
});

test("a drive that missed a change of metadata does not outvote one that has it", async () => {
  for (const seed of seedsToRun(4)) {
    const disk = SimulatedDisk.create(codec, seed, DRIVES);
    const store: ManagedStore = await managedStore(disk, seed);
    await store.pools.makeBucket("bucket");
    await putBytes(store.pools, "k", Buffer.alloc(3000, "k"));
    await tagKey(store.pools, "k", `old=${seed}`);
    await store.pools.background.idle();
    const lift = disk.fail({ prefix: "/d1", effect: Errno.EROFS });
    await tagKey(store.pools, "k", `new=${seed}`);
    await store.pools.background.idle();
    lift();
    // The drive is back, and two that accepted the change are absent: one vote against another.
    const drives = store.set.drives as (LocalDrive | null)[];
    const offline = [1, 2].map((i) => [i, drives[i] as LocalDrive] as const);
    for (const [i] of offline) drives[i] = null;
    expect(await tagOf(store.pools, "k")).toBe(`new=${seed}`);
    for (const [i, drive] of offline) drives[i] = drive;
    await store.replay.round(signal);
    expect(await unlike(store, ["k"])).toEqual([]);
  }
});

test("a read of a key makes the repair queue remove the leftovers that a missed delete left", async () => {
  const disk = SimulatedDisk.create(codec, 7, DRIVES);
  const store = await managedStore(disk, 7);
  await deletedWithout(disk, store);
  const queue = new HealQueue(clock, quietLog);
  queue.start(async (damage) => {
    const { healed } = await healKey(store.set, damage, store.pools.locks, { deep: false });
    return healed.length;
  });
  expect(await getBytes(store.pools, "k")).toBeNull();
  for (const damage of store.damage.filter(({ path }) => path === "k")) queue.report(damage);
  await queue.idle();
  await queue.stop();
  expect(await heldBy(store, "k")).toBe(0);
});
