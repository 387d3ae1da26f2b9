/** Drives go offline and return under writes. Hint replay alone brings them up to date. */
import { expect, test } from "bun:test";
import { processLocks } from "#base/core/process-locks.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ComparisonJob } from "#store/heal/comparison.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import {
  codec,
  type ManagedStore as Kept,
  keysWithHints,
  managedStore as open,
  signal,
  unlike,
} from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, deleteKey, getBytes, putBytes, tagKey } from "../simulated-store.ts";

/** Writes while one drive rejects writes. Returns the resulting state of every key. */
async function workWithout(disk: SimulatedDisk, { pools }: Kept, seed: number): Promise<Map<string, Buffer | null>> {
  const { next } = seededRng(seed);
  const model = new Map<string, Buffer | null>();
  for (let i = 0; i < 12; i++) {
    const bytes = Buffer.alloc(i % 4 === 0 ? 700_000 : 900 + i, `before ${i} `);
    await putBytes(pools, `k${i}`, bytes);
    model.set(`k${i}`, bytes);
  }
  await pools.background.idle();
  const lift = disk.fail({ prefix: DRIVES[seed % 4] as string, effect: Errno.EROFS });
  for (let i = 0; i < 24; i++) {
    const key = `k${Math.floor(next() * 16)}`;
    const chance = next();
    if (chance < 0.3) {
      await deleteKey(pools, key);
      model.set(key, null);
    } else if (chance < 0.4) await tagKey(pools, key, `a=${i}`);
    else {
      const bytes = Buffer.alloc(next() < 0.3 ? 800_000 : 1000 + i, `after ${i} `);
      await putBytes(pools, key, bytes);
      model.set(key, bytes);
    }
  }
  await pools.background.idle();
  lift();
  return model;
}

test("a drive that missed a change of metadata keeps its shard, and gets a new one only if that is gone", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await open(disk, 1);
  const { pools } = store;
  await pools.makeBucket("bucket");
  const sizes = { inline: 900, files: 700_000, damaged: 700_000 };
  for (const [key, size] of Object.entries(sizes)) await putBytes(pools, key, Buffer.alloc(size, key));
  await pools.background.idle();
  const lift = disk.fail({ prefix: DRIVES[0] as string, effect: Errno.EROFS });
  for (const key of Object.keys(sizes)) await tagKey(pools, key, "a=1");
  await pools.background.idle();
  lift();
  const { metas } = await readKey(store.set, { bucket: "bucket", path: "damaged" }, true);
  const [dataDir] = metas[0]?.dataDirs() ?? [];
  expect((await disk.run([step.unlink(`${DRIVES[0]}/bucket/damaged/${dataDir}/part.1`)])).error).toBe(0);
  const bytes: number[] = [];
  for (const path of Object.keys(sizes)) {
    const outcome = await healKey(store.set, { bucket: "bucket", path }, processLocks(), { deep: false });
    expect(outcome.healed).toEqual([0]);
    bytes.push(outcome.bytes);
  }
  expect(bytes).toEqual([0, 0, 350_000]);
  expect(await unlike(store, Object.keys(sizes))).toEqual([]);
  await store.hintStore.close();
});

for (const seed of seedsToRun(4)) {
  test(`a drive that missed writes is complete after hint replay alone, seed ${seed}`, async () => {
    const disk = SimulatedDisk.create(codec, seed, DRIVES);
    const store = await open(disk, seed);
    await store.pools.makeBucket("bucket");
    const model = await workWithout(disk, store, seed);
    expect(keysWithHints(store)).toBeGreaterThan(5);
    expect((await unlike(store, model.keys())).length).toBeGreaterThan(0);
    await store.replay.round(signal);
    expect(keysWithHints(store)).toBe(0);
    expect(await unlike(store, model.keys())).toEqual([]);
    for (const [key, bytes] of model)
      expect((await getBytes(store.pools, key))?.equals(bytes as Buffer) ?? null).toBe(bytes === null ? null : true);
    await store.hintStore.close();
  });
}

test("hints survive a clean stop, and the next process replays them", async () => {
  const disk = SimulatedDisk.create(codec, 5, DRIVES);
  const store = await open(disk, 5);
  await store.pools.makeBucket("bucket");
  const model = await workWithout(disk, store, 5);
  const hinted = keysWithHints(store);
  await store.hintStore.close();
  const again = await open(disk.fork(5), 6);
  expect({ keysWithHints: keysWithHints(again), comparesAll: again.hintStore.comparesAll }).toEqual({
    keysWithHints: hinted,
    comparesAll: false,
  });
  await again.replay.round(signal);
  expect(await unlike(again, model.keys())).toEqual([]);
});

test("a drive whose hints cannot be listed is compared instead", async () => {
  const disk = SimulatedDisk.create(codec, 5, DRIVES);
  const store = await open(disk, 5);
  await store.pools.makeBucket("bucket");
  const model = await workWithout(disk, store, 5);
  await store.hintStore.close();

  const next = disk.fork(5);
  const fault = { ops: [Op.readdir], effect: Errno.EMFILE, times: 1 };
  for (const root of DRIVES) next.fail({ ...fault, prefix: `${root}/.minio.sys/sherd/hints/1` });

  const again = await open(next, 6);
  await again.replay.round(signal);
  expect(await unlike(again, model.keys())).toEqual([]);
});

test("after a crash all drives are compared, since the latest hints may be lost", async () => {
  const disk = SimulatedDisk.create(codec, 7, DRIVES);
  const store = await open(disk, 7);
  await store.pools.makeBucket("bucket");
  for (let i = 0; i < 8; i++) await putBytes(store.pools, `k${i}`, Buffer.alloc(3000, "old"));
  await store.pools.background.idle();
  const lift = disk.fail({ prefix: "/d2", effect: Errno.EROFS });
  for (let i = 0; i < 12; i++) await putBytes(store.pools, `k${i}`, Buffer.alloc(4000, "new"));
  lift();
  const again = await open(disk.afterCrash(7, "ordered"), 8);
  expect({ comparesAll: again.hintStore.comparesAll, keysWithHints: keysWithHints(again) }).toEqual({
    comparesAll: true,
    keysWithHints: null,
  });
  await again.replay.round(signal);
  expect({
    comparesAll: again.hintStore.comparesAll,
    comparisons: again.maintenance.comparison.jobs[0]?.comparisons,
  }).toEqual({
    comparesAll: false,
    comparisons: 1,
  });
  expect(
    await unlike(
      again,
      Array.from({ length: 12 }, (_, i) => `k${i}`),
    ),
  ).toEqual([]);
});

test("a drive with more hints than the limit is compared instead", async () => {
  const disk = SimulatedDisk.create(codec, 9, DRIVES);
  const store = await open(disk, 9, { bytesMax: 200 });
  await store.pools.makeBucket("bucket");
  const lift = disk.fail({ prefix: "/d1", effect: Errno.EROFS });
  for (let i = 0; i < 12; i++) await putBytes(store.pools, `k${i}`, Buffer.alloc(4000, "new"));
  await store.pools.background.idle();
  lift();
  expect(store.hintStore.facts()[0]).toMatchObject({ keys: 0, bytes: 0, isIncomplete: true });
  await store.replay.round(signal);
  expect(store.hintStore.facts()[0]).toMatchObject({ isIncomplete: false });
  expect(
    await unlike(
      store,
      Array.from({ length: 12 }, (_, i) => `k${i}`),
    ),
  ).toEqual([]);
});

test("writes that a drive misses during its comparison keep their hints", async () => {
  const disk = SimulatedDisk.create(codec, 11, DRIVES);
  const store = await open(disk, 11, { bytesMax: 200 });
  const comparison = store.maintenance.comparison.jobs[0] as ComparisonJob;
  const visit = comparison.visit.bind(comparison);
  comparison.visit = async (entry, pass) => {
    await visit(entry, pass);
    if (entry.key.path !== "k0") return;
    const lift = disk.fail({ prefix: "/d1", effect: Errno.EROFS });
    await putBytes(store.pools, "k0", Buffer.alloc(5000, "late"));
    await store.pools.background.idle();
    lift();
  };
  Object.assign(comparison, { concurrency: 1 });
  await store.pools.makeBucket("bucket");
  const lift = disk.fail({ prefix: "/d1", effect: Errno.EROFS });
  for (let i = 0; i < 12; i++) await putBytes(store.pools, `k${i}`, Buffer.alloc(4000, "new"));
  await store.pools.background.idle();
  lift();
  await store.replay.round(signal);
  expect({ isIncomplete: store.hintStore.facts()[0]?.isIncomplete, keysWithHints: keysWithHints(store) }).toEqual({
    isIncomplete: false,
    keysWithHints: 1,
  });
  await store.replay.round(signal);
  expect({ keysWithHints: keysWithHints(store), differing: await unlike(store, ["k0", "k1", "k11"]) }).toEqual({
    keysWithHints: 0,
    differing: [],
  });
});

test("drives with a hint for a key are trusted on it only when all better-informed drives came back empty", async () => {
  const disk = SimulatedDisk.create(codec, 9, DRIVES);
  const whole = await open(disk, 9);
  await whole.pools.makeBucket("bucket");
  await putBytes(whole.pools, "k", Buffer.alloc(900, "k"));
  await whole.pools.background.idle();
  for (const drive of whole.drives) await drive?.flush();
  await whole.hintStore.close();
  const { pools, set, hintStore } = await open(disk, 10, { without: [0, 1] });
  // A hint that cannot be replayed.
  hintStore.addHint({ key: { bucket: "bucket", path: "k" }, stamp: 2n ** 62n, removed: [] }, [2, 3]);
  expect(await getBytes(pools, "k").catch((error: { code: string }) => error.code)).toBe("ReadQuorum");
  for (const position of [0, 1]) set.rebuilding.add(position);
  expect((await getBytes(pools, "k"))?.toString().length).toBe(900);
  await hintStore.close();
});
