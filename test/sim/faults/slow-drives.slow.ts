/** Slow is not failed: hard disks with a cold cache make requests wait, and stay in use with their indexes. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { Op, step } from "#base/sys/disk.ts";
import { walkSet } from "#store/erasure/repair/walk-set.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { seededRng } from "../../support/seeded.ts";
import { NodeClock, SimulatedTime } from "../cluster/simulated-time.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  deleteKey,
  getBytes,
  listRequest,
  mounts,
  putBytes,
  type SimulatedStore,
  type StoreShape,
  simulatedStore,
  walked,
} from "../simulated-store.ts";

const codec = loadCodec();
const DAY_MS = 86_400_000;
const BODY = Buffer.from("a small one");
const ONE_DRIVE: StoreShape = { pools: [["/d1"]], parity: 0, reducedParity: 0 };

class Machine {
  readonly time = new SimulatedTime();
  readonly clock = new NodeClock(this.time);
  readonly disk = SimulatedDisk.create(codec, 1, mounts(8));
  readonly tables = new MemoryTables();
  readonly indexWarnings: string[] = [];

  run<T>(work: Promise<T>): Promise<T> {
    return this.time.finish(work, DAY_MS);
  }

  /** Resolves when the store has a bucket, and its indexes are complete. */
  async start(shape: StoreShape): Promise<SimulatedStore> {
    const { clock, tables } = this;
    const index = { tables, clock, rowCache: new RowCache(), warn: (line: string) => this.indexWarnings.push(line) };
    const store = await this.run(simulatedStore(codec, this.disk, { clock, rng: seededRng(1), index }, shape));

    if ((await this.run(store.pools.listBuckets())).length === 0) await this.run(store.pools.makeBucket("bucket"));
    for (const drive of store.drives) if (drive !== null) await this.run(drive.indexed());
    return store;
  }
}

function numbered(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `key-${i}`);
}

test("a small object is read from a slow drive if the others have too few shards", async () => {
  const machine = new Machine();
  const shape = { pools: [mounts(8)], parity: 2 };
  const keys = numbered(4);
  const first = await machine.start(shape);
  for (const key of keys) await machine.run(putBytes(first.pools, key, BODY));
  await machine.run(first.close());

  const { pools } = await machine.start({ ...shape, without: [6, 7] });
  machine.disk.slowDown("/d1", machine.clock, 300);
  for (const key of keys) expect(await machine.run(getBytes(pools, key))).toEqual(BODY);
});

test("a read that the cache has declined is no light task, so that the drives seek at the same time", async () => {
  const machine = new Machine();
  const lightReads: unknown[] = [];
  const lane = machine.disk.lane.bind(machine.disk);
  machine.disk.lane = () => {
    const disk = lane();
    const { run } = disk;
    disk.run = (steps, light) => {
      if (light === true) lightReads.push(...steps.filter(({ op }) => op === Op.readFile));
      return run(steps);
    };
    return disk;
  };

  const store = await machine.start({});
  await machine.run(putBytes(store.pools, "key", BODY));
  await machine.run(store.background.idle());
  for (const drive of store.drives) if (drive !== null) await machine.run(drive.flush());

  machine.disk.hasCache = false;
  lightReads.length = 0;
  expect(await machine.run(getBytes(store.pools, "key"))).toEqual(BODY);
  expect(await machine.run(getBytes(store.pools, "absent"))).toBeNull();
  expect(lightReads).toEqual([]);
});

test("an index that takes a seek for each row slows the writers, and stays in use", async () => {
  const machine = new Machine();
  const store = await machine.start(ONE_DRIVE);
  machine.tables.cold = { clock: machine.clock, seekMs: 25 };

  const keys = numbered(700);
  const writing = forEachLimit(keys, 32, async (key) => {
    await machine.clock.sleep(100);
    await putBytes(store.pools, key, BODY);
  });
  await machine.run(writing);

  // The tail is short, so a query does not wait in vain.
  const usage = await machine.run(Promise.all(store.set.drives.map((drive) => drive?.usage("bucket"))));
  expect(usage).toMatchObject([{ ok: true, value: { objects: keys.length } }]);

  await machine.run(store.close());
  expect([store.states, store.warnings, machine.indexWarnings]).toEqual([[], [], []]);
  expect(machine.tables.count().rows).toBe(keys.length);
});

test("more writers than a slow index can serve in time are refused, and its drive stays online", async () => {
  const machine = new Machine();
  const store = await machine.start({ ...ONE_DRIVE, commitLog: { segmentBytes: 65_536, totalBytes: 16 * 65_536 } });
  machine.tables.cold = { clock: machine.clock, seekMs: 250 };
  const put = (key: string): Promise<void> => putBytes(store.pools, key, BODY);

  const keys = numbered(340);
  await machine.run(Promise.all(keys.slice(0, 160).map(put)));
  await machine.time.pass(1_000);
  const outcomes = await machine.run(Promise.allSettled(keys.slice(160).map(put)));

  const codes = outcomes.map((outcome) => (outcome.status === "fulfilled" ? "ok" : outcome.reason.code));
  expect([new Set(codes), store.states, machine.indexWarnings]).toEqual([new Set(["ok", "WriteQuorum"]), [], []]);
});

test("a drive that applies its log slowly slows the writers, and refuses none", async () => {
  const machine = new Machine();
  const store = await machine.start({ ...ONE_DRIVE, commitLog: { segmentBytes: 65_536, totalBytes: 8 * 65_536 } });
  machine.disk.fail({ prefix: "/d1/bucket", ops: [Op.place], effect: () => machine.clock.sleep(300) });

  const body = Buffer.alloc(600);
  const writing = forEachLimit(numbered(700), 16, async (key) => {
    await machine.clock.sleep(1_500);
    await putBytes(store.pools, key, body);
  });
  await machine.run(writing);
  expect([store.states, store.warnings]).toEqual([[], []]);
});

test("a query does not wait for a long tail of the index until its drive goes offline", async () => {
  const machine = new Machine();
  const store = await machine.start(ONE_DRIVE);
  machine.tables.cold = { clock: machine.clock, seekMs: 500 };
  await machine.run(Promise.all(numbered(200).map((key) => putBytes(store.pools, key, BODY))));

  const usage = await machine.run(Promise.all(store.set.drives.map((drive) => drive?.usage("bucket"))));
  expect(usage).toEqual([{ ok: true, value: null }]);

  // Nor does a shutdown take the drive for hung.
  await machine.run(store.close());
  expect([store.states, store.warnings, machine.indexWarnings]).toEqual([[], [], []]);
  expect(machine.tables.count().rows).toBe(200);
});

test("an index that writes nothing is given up", async () => {
  const machine = new Machine();
  const store = await machine.start(ONE_DRIVE);
  machine.tables.cold = { clock: machine.clock, seekMs: DAY_MS };
  await machine.run(putBytes(store.pools, "key", BODY));

  await machine.time.pass(60_000);
  expect(machine.indexWarnings).toEqual([expect.stringContaining("has written nothing for 30 seconds")]);
});

test("a directory that takes minutes to read is walked and listed, and its drive stays online", async () => {
  const machine = new Machine();
  const store = await machine.start(ONE_DRIVE);
  const files = numbered(15_000).map((name) => step.writeFile(`/d1/bucket/${name}`, BODY));
  await machine.run(machine.disk.run(files));
  await machine.run(putBytes(store.pools, "object", BODY));
  machine.disk.slowDown("/d1", machine.clock, 200);

  const walk = walkSet(store.set, { bucket: "bucket", directory: "", after: "", pace: () => Promise.resolve() });
  expect(await machine.run(Array.fromAsync(walk, ({ key }) => key.path))).toEqual(["object"]);
  expect((await machine.run(walked(store.pools, listRequest()))).entries).toMatchObject([{ key: "object" }]);
  expect(store.states).toEqual([]);
});

test("a listing does not wait until many removals are applied", async () => {
  const machine = new Machine();
  const store = await machine.start({ ...ONE_DRIVE, commitLog: { segmentBytes: 65_536, totalBytes: 262_144 } });
  const keys = numbered(40);
  for (const key of keys) await machine.run(putBytes(store.pools, key, BODY));
  await machine.time.pass(1_000);

  machine.disk.fail({ prefix: "/d1/bucket", ops: [Op.unlink, Op.rmdirUp], effect: () => machine.clock.sleep(1_000) });
  await machine.run(Promise.all(keys.map((key) => deleteKey(store.pools, key))));
  await machine.run(store.background.idle());
  expect((await machine.run(walked(store.pools, listRequest()))).entries).toEqual([]);
  expect(store.states).toEqual([]);
});

test.each([
  ["is slow stays online", 1_000, false],
  ["hangs is reported as overdue", DAY_MS, true],
])("a drive that %s during a call without a deadline", async (_, stepMs, isHung) => {
  const machine = new Machine();
  const store = await machine.start(ONE_DRIVE);
  await machine.run(machine.disk.run(numbered(200).map((name) => step.mkdir(`/d1/bucket/${name}`))));

  machine.disk.fail({ prefix: "/d1", effect: () => machine.clock.sleep(stepMs) });
  const removing = store.set.each((drive) => drive.removeBucket("bucket"));
  await machine.time.pass(300_000);
  expect([store.states, store.kept.slots[0]?.guard.isOverdue]).toEqual([[], isHung]);
  expect(Bun.peek.status(removing)).toBe(isHung ? "pending" : "fulfilled");
});
