/** Hung drives pin the buffers that they were given. Requests that do not need those drives still get memory. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Op } from "#base/sys/disk.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { getBytes, mounts, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const DRIVES = mounts(9);
const BODY = Buffer.alloc(1024 * 1024, "one block ");
/** This many requests need more memory than a pool has. */
const MANY = 72;
const READS = [Op.readFrame];

/** A set of 5 + 4 with one object. `holders`: the drives of its shards, in their order. */
async function scene() {
  const clock = new SimulatedClock();
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, { pools: [DRIVES], parity: 4 });
  await store.pools.makeBucket("bucket");
  await timed(clock, putBytes(store.pools, "key", BODY));
  const order = store.set.distribution({ bucket: "bucket", path: "key" });
  const holders = DRIVES.map((_, shard) => DRIVES[order.indexOf(shard + 1)] as string);
  return { ...store, clock, disk, holders };
}

async function expectAllBack({ clock, set }: Awaited<ReturnType<typeof scene>>, lifts: (() => void)[]): Promise<void> {
  for (const lift of lifts) lift();
  await clock.advance(1_000);
  const { blocks, readBlocks } = set.resources;
  expect([blocks, readBlocks].map((pool) => pool.lentBytes + pool.strayBytes)).toEqual([0, 0]);
}

test("reads continue while as many drives as there are parity shards hang, one after the other", async () => {
  const store = await scene();
  const { pools, clock, disk, holders } = store;
  const lifts: (() => void)[] = [];
  for (const prefix of holders.slice(0, 4)) {
    lifts.push(disk.fail({ prefix, ops: READS, effect: "hang" }));
    const reads = Array.from({ length: MANY }, async () => (await getBytes(pools, "key"))?.equals(BODY));
    const { value, ms } = await timed(clock, Promise.all(reads), 50);
    expect([prefix, new Set(value), ms <= 3 * WAIT_MS.read || ms]).toEqual([prefix, new Set([true]), true]);
  }
  await expectAllBack(store, lifts);
});

test("reads continue if the substitute for a hung drive is briefly slow", async () => {
  const store = await scene();
  const { pools, clock, disk, holders } = store;
  const lift = disk.fail({ prefix: holders[0] as string, ops: READS, effect: "hang" });
  const moment = clock.sleep(4 * WAIT_MS.read);
  disk.fail({ prefix: holders[5] as string, ops: READS, effect: () => moment });
  const reads = Array.from({ length: MANY }, async () => (await getBytes(pools, "key"))?.equals(BODY));
  const { value, ms } = await timed(clock, Promise.all(reads), 50);
  expect([new Set(value), ms <= 5 * WAIT_MS.read || ms]).toEqual([new Set([true]), true]);
  await expectAllBack(store, [lift]);
});

test("writes continue while drives begin to hang one after the other, as long as a shard is spare", async () => {
  const store = await scene();
  const { pools, clock, disk } = store;
  const lifts: (() => void)[] = [];
  for (const prefix of DRIVES.slice(0, 3)) {
    lifts.push(disk.fail({ prefix, effect: "hang" }));
    const puts = Array.from({ length: MANY / 2 }, (_, i) => putBytes(pools, `key-${i}`, BODY));
    const { ms } = await timed(clock, Promise.all(puts), 50);
    expect([prefix, ms <= 2 * WAIT_MS.transfer || ms]).toEqual([prefix, true]);
  }
  await expectAllBack(store, lifts);
});

test("a drive that reports its free space but still pins buffers gets no more of them", async () => {
  const store = await scene();
  const { pools, clock, disk, holders, set } = store;
  const lift = disk.fail({ prefix: holders[0] as string, ops: READS, effect: "hang" });
  await timed(clock, getBytes(pools, "key"), 50);
  const { strayBytes } = set.resources.readBlocks;
  await clock.advance(2 * WAIT_MS.call);
  const { ms } = await timed(clock, getBytes(pools, "key"));
  expect([ms < WAIT_MS.read || ms, set.resources.readBlocks.strayBytes]).toEqual([true, strayBytes]);
  await expectAllBack(store, [lift]);
  await clock.advance(WAIT_MS.call);
  expect(store.states).toEqual([`${holders[0]} faulty`, `${holders[0]} ok`]);
});
