/**
 * Reads wait only a moment for a drive that hangs, as long as the others can respond (`erasure/set/drive-timeouts.ts`):
 * reads of metadata and of data, of present and absent keys, and those that writes need. Where the others do not
 * suffice, reads wait for the drive.
 */
import { expect, test } from "bun:test";
import { randomUUID } from "node:crypto";
import { loadCodec } from "#base/codec/native.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { realClock } from "#base/sys/clock.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { SimulatedClock, seededRng, seedsToRun, timed } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  DRIVES,
  deleteKey,
  getBytes,
  listRequest,
  NO_SIGNAL,
  putBytes,
  type SimulatedStore,
  simulatedStore,
  tagKey,
  tagOf,
  walked,
} from "../simulated-store.ts";

const codec = loadCodec();
const DEADLINE_MS = 30_000;
const ONCE_MS = WAIT_MS.read * 1.25 + 15;
const SEEDS = IS_LONG ? 8 : 4;
const SMALL = Buffer.from("a small one");
const LARGE = Buffer.alloc(3_500_000, "some blocks ");

interface Slow extends SimulatedStore {
  readonly disk: SimulatedDisk;
  readonly clock: SimulatedClock;
  readonly tables: MemoryTables;
}

/** Keys that only the tree has: nothing is in memory but, if need be, key indexes. */
async function cold(seed: number, hasIndex = false): Promise<Slow> {
  const clock = new SimulatedClock();
  const before = SimulatedDisk.create(codec, seed, DRIVES);
  const tables = new MemoryTables();
  const gentle = { ...realClock(), sleep: () => Promise.resolve() };
  const index = { tables, clock: gentle, rowCache: new RowCache(), warn: () => undefined };
  const indexed = hasIndex ? { index } : {};
  const first = await simulatedStore(codec, before, { clock, rng: seededRng(seed), ...indexed });
  for (const drive of first.drives) await drive?.indexed();
  await first.pools.makeBucket("bucket");
  for (const [key, bytes] of contents()) await putBytes(first.pools, key, bytes);
  for (const drive of first.drives) await drive?.close();
  const disk = before.fork(seed);
  disk.hasCache = false;
  const store = await simulatedStore(
    codec,
    disk,
    { clock, rng: seededRng(seed + 1000), ...indexed },
    { deadlineMs: DEADLINE_MS },
  );
  return { ...store, disk, clock, tables };
}

/** Large reads are moved by flows, or by the plain reader if no flow can start. Both must keep these promises. */
const READERS = ["flows", "the plain reader"] as const;

async function coldWith(reader: (typeof READERS)[number], seed: number): Promise<Slow> {
  const store = await cold(seed);
  if (reader === "the plain reader") store.set.resources.flows.download = () => null;
  return store;
}

function contents(): [string, Buffer][] {
  const names = [..."abcdef"];
  return [...names.map((name) => [name, SMALL] as [string, Buffer]), ["large-1", LARGE], ["large-2", LARGE]];
}

test("every kind of read waits once for a drive that hangs, and all work when it comes back", async () => {
  for (const seed of seedsToRun(IS_LONG ? 12 : SEEDS)) {
    const { pools, set, disk, clock } = await cold(seed);
    const hanging = seed % 4;
    const lift = disk.fail({ prefix: DRIVES[hanging] as string, effect: "hang" });
    const times: number[] = [];
    const within = async <T>(work: Promise<T>): Promise<T> => {
      const { value, ms } = await timed(clock, work);
      times.push(ms);
      return value;
    };
    for (const [key, bytes] of contents())
      expect({ seed, key, bytes: await within(getBytes(pools, key)) }).toEqual({ seed, key, bytes });
    expect(await within(getBytes(pools, "missing"))).toBeNull();
    await within(tagKey(pools, "a", "k=v"));
    expect(await within(tagOf(pools, "a"))).toBe("k=v");
    await within(deleteKey(pools, "b"));
    expect(await within(getBytes(pools, "b"))).toBeNull();
    await within(putBytes(pools, "new", SMALL));
    expect(await within(getBytes(pools, "new"))).toEqual(SMALL);
    // Once for the metadata and once for the data: then it is known.
    expect({ seed, sum: times.reduce((sum, ms) => sum + ms, 0) <= 2 * ONCE_MS || times }).toEqual({ seed, sum: true });
    expect(set.readTimeout.isHanging(hanging)).toBe(true);
    lift();
    await clock.advance(1_000);
    await timed(clock, pools.background.idle());
    expect(set.readTimeout.isHanging(hanging)).toBe(false);
    expect([set.resources.blocks.lentBytes, set.resources.readBlocks.lentBytes]).toEqual([0, 0]);
    for (const key of ["a", "b", "c", "new", "large-1"]) {
      await timed(clock, healKey(set, { bucket: "bucket", path: key }, pools.locks, { deep: true }));
      const again = await timed(clock, healKey(set, { bucket: "bucket", path: key }, pools.locks, { deep: true }));
      expect({ seed, key, healed: again.value.healed }).toEqual({ seed, key, healed: [] });
    }
  }
});

test.each([...READERS])("reads by %s that have waited for memory do not give it to a hung drive", async (reader) => {
  const { pools, set, disk, clock } = await coldWith(reader, 1);
  const body = LARGE.subarray(0, 1024 * 1024);
  await timed(clock, putBytes(pools, "block", body));
  const drive = DRIVES[set.distribution({ bucket: "bucket", path: "block" }).indexOf(1)] as string;
  const lift = disk.fail({ prefix: drive, ops: [Op.readFrame], effect: "hang" });
  const count = (2 * set.resources.readBlocks.capacityBytes) / body.length;
  const reads = Array.from({ length: count }, async () => (await getBytes(pools, "block"))?.equals(body));
  const { value, ms } = await timed(clock, Promise.all(reads), 10);
  expect([new Set(value), ms <= 2 * ONCE_MS || ms]).toEqual([new Set([true]), true]);
  lift();
});

/** Hangs a drive, both its files and its key index. Returns the function that ends the hang. */
function hang({ disk, tables }: Slow, drive: string): () => void {
  const lift = disk.fail({ prefix: drive, effect: "hang" });
  const { promise, resolve } = Promise.withResolvers<void>();
  tables.hanging.set(`${drive}/`, promise);
  return () => {
    tables.hanging.clear();
    resolve();
    lift();
  };
}

test("listings, of indexes and walked, usage and the buckets wait once for a drive that hangs", async () => {
  const asked = listRequest();
  const keys = contents().map(([key]) => key);
  const questions: Record<string, (pools: Slow["pools"]) => Promise<unknown>> = {
    index: async (pools) => (await pools.list(asked)).entries.map((entry) => entry.key),
    walk: async (pools) => (await walked(pools, asked)).entries.map((entry) => entry.key),
    usage: async (pools) => (await pools.usage("bucket"))?.objects,
    buckets: async (pools) => (await pools.listBuckets()).map((bucket) => bucket.name),
  };
  const answers = { index: keys, walk: keys, usage: keys.length, buckets: ["bucket"] };
  const names = Object.keys(questions) as (keyof typeof answers)[];
  for (const seed of seedsToRun(IS_LONG ? 16 : SEEDS)) {
    const slow = await cold(seed, true);
    const { pools, set, clock } = slow;
    const hanging = seed % 4;
    const lift = hang(slow, DRIVES[hanging] as string);
    const order = names.map((_, i) => names[(i + (seed >> 2)) % names.length] as keyof typeof answers);
    let sum = 0;
    const before = slow.tables.reads;
    for (const name of [...order, ...order]) {
      const { value, ms } = await timed(clock, (questions[name] as (pools: Slow["pools"]) => Promise<unknown>)(pools));
      expect({ seed, name, value }).toEqual({ seed, name, value: answers[name] });
      sum += ms;
    }
    expect(slow.tables.reads).toBeGreaterThan(before + order.length); // listings are of the indexes
    expect({ seed, order, sum: sum <= ONCE_MS || sum }).toEqual({ seed, order, sum: true });
    expect({ seed, isHanging: set.readTimeout.isHanging(hanging) }).toEqual({ seed, isHanging: true });
    lift();
    await clock.advance(1_000);
    expect({ seed, isHanging: set.readTimeout.isHanging(hanging) }).toEqual({ seed, isHanging: false });
  }
});

test("a listing restarts its page without a drive that stops responding", async () => {
  for (const seed of seedsToRun(SEEDS)) {
    const { pools, set, clock } = await cold(seed, true);
    for (const key of ["a", "b", "c", "d"])
      await timed(
        clock,
        pools.commit({
          bucket: "bucket",
          key,
          reads: "latest",
          signal: NO_SIGNAL,
          decide: () => ({ kind: "delete-marker", versionId: randomUUID() }),
        }),
      ); // the result of the first index read is discarded
    await timed(clock, pools.background.idle());
    const drive = set.drives[seed % 2] as GuardedDrive;
    const list = drive.list.bind(drive);
    const { promise: lifted, resolve: lift } = Promise.withResolvers<void>();
    let calls = 0;
    drive.list = async (asked) => {
      if (++calls === 2) await lifted;
      return await list(asked);
    };
    const page = await timed(clock, pools.list(listRequest({ limit: 2 })));
    expect([seed, calls, page.value.entries.map((entry) => entry.key)]).toEqual([seed, 2, ["e", "f"]]);
    expect({ seed, ms: page.ms <= ONCE_MS || page.ms }).toEqual({ seed, ms: true });
    expect({ seed, isHanging: set.readTimeout.isHanging(seed % 2) }).toEqual({ seed, isHanging: true });
    lift();
    await clock.advance(10);
    expect({ seed, isHanging: set.readTimeout.isHanging(seed % 2) }).toEqual({ seed, isHanging: false });
  }
});

test.each(READERS.flatMap((reader) => ["this node", "another node"].map((node) => [node, reader] as const)))(
  "data that hang on %s are read elsewhere by %s, and keep their memory",
  async (node, reader) => {
    for (const seed of seedsToRun(SEEDS)) {
      const { pools, set, disk, clock, damage } = await coldWith(reader, seed);
      if (node === "another node")
        for (const drive of set.drives) Object.defineProperty(drive, "local", { value: null });
      const lift = disk.fail({
        prefix: DRIVES[seed % 4] as string,
        effect: "hang",
        ops: [Op.readFrame],
      });
      let sum = 0;
      for (const key of ["large-1", "large-2", "large-1", "large-2"]) {
        const { value, ms } = await timed(clock, getBytes(pools, key));
        expect({ seed, key, isSame: value?.equals(LARGE) }).toEqual({ seed, key, isSame: true });
        sum += ms;
      }
      const wasAsked = sum > WAIT_MS.read; // it may hold parity alone
      expect({ seed, sum: sum <= 2 * ONCE_MS || sum }).toEqual({ seed, sum: true });
      expect([seed, set.resources.readBlocks.strayBytes > 0]).toEqual([seed, wasAsked]);
      lift();
      await clock.advance(1_000);
      expect({ seed, strayBytes: set.resources.readBlocks.strayBytes, damage }).toEqual({
        seed,
        strayBytes: 0,
        damage: [],
      }); // slow is not damaged
    }
  },
);

test("a drive that hangs from its first data read on is not queried for metadata", async () => {
  let asked = 0;
  for (const seed of seedsToRun(SEEDS)) {
    const { pools, disk, clock } = await cold(seed);
    const prefix = DRIVES[seed % 4] as string;
    let wasAsked = false;
    const effect = async (): Promise<void> => {
      wasAsked = true;
      disk.fail({ prefix, effect: "hang" });
      await Promise.withResolvers<void>().promise;
    };
    disk.fail({ prefix, effect, ops: [Op.readFrame] });
    for (const key of ["large-1", "large-2"]) {
      const { value, ms } = await timed(clock, getBytes(pools, key));
      expect({ seed, key, isSame: value?.equals(LARGE) }).toEqual({ seed, key, isSame: true });
      expect({ seed, key, ms: ms <= 2 * ONCE_MS || ms }).toEqual({ seed, key, ms: true });
    }
    asked += Number(wasAsked);
  }
  expect(asked).toBeGreaterThan(0);
});

test("a drive that is slow but needed is waited for, and no request fails for a lack of quorum", async () => {
  for (const seed of seedsToRun(SEEDS)) {
    const { pools, disk, clock } = await cold(seed);
    const slow = {
      effect: () => clock.sleep(5 * WAIT_MS.read),
      ops: [Op.open, Op.readFile, Op.readFrame],
    };
    for (const drive of DRIVES.slice(0, 3)) disk.fail({ prefix: drive, ...slow });
    for (const [key, bytes] of contents().slice(4)) {
      const { value, ms } = await timed(clock, getBytes(pools, key));
      expect({ seed, key, value }).toEqual({ seed, key, value: bytes });
      expect(ms).toBeGreaterThan(WAIT_MS.read);
    }
    await timed(clock, deleteKey(pools, "a"));
    expect((await timed(clock, getBytes(pools, "a"))).value).toBeNull();
    expect((await timed(clock, getBytes(pools, "missing"))).value).toBeNull();
  }
});

const STALL_MS = 3_000;
/** Each returns whether its result is right. `ops`: the steps that are impaired; none given: all. */
const NEEDY_READS: Record<string, { read(store: Slow): Promise<boolean>; readonly ops?: readonly number[] }> = {
  "a small object": { read: async ({ pools }) => (await getBytes(pools, "a"))?.equals(SMALL) === true },
  "a large object": { read: async ({ pools }) => (await getBytes(pools, "large-1"))?.equals(LARGE) === true },
  shards: {
    read: async ({ pools }) => (await getBytes(pools, "large-1"))?.equals(LARGE) === true,
    ops: [Op.readFrame],
  },
  "the buckets": { read: async ({ pools }) => (await pools.listBuckets()).length === 1 },
};

test.each(Object.entries(NEEDY_READS))("a read of %s that needs a slow drive ignores a hung one", async (_, needy) => {
  const { read, ...steps } = needy;
  for (const [hung, slow] of [
    [1, 2],
    [2, 1],
  ] as const) {
    const store = await cold(1);
    const { disk, clock } = store;
    disk.fail({ prefix: DRIVES[0] as string, effect: Errno.EIO, ...steps });
    disk.fail({ prefix: DRIVES[hung] as string, effect: "hang", ...steps });
    clock.after(STALL_MS, disk.fail({ prefix: DRIVES[slow] as string, effect: "hang", ...steps }));

    const { value, ms } = await timed(clock, read(store), 50);
    expect({ hung, value, ms: (ms >= STALL_MS && ms < 2 * STALL_MS) || ms }).toEqual({ hung, value: true, ms: true });
  }
});

test.each([...READERS])("where all drives are slow it is the load, and reads by %s are not hedged", async (reader) => {
  for (const seed of seedsToRun(SEEDS)) {
    const { pools, set, disk, clock } = await coldWith(reader, seed);
    let reads = 0;
    const effect = (): Promise<void> => {
      reads++;
      return clock.sleep(3 * WAIT_MS.read);
    };
    for (const drive of DRIVES) disk.fail({ prefix: drive, effect, ops: [Op.readFrame] });
    const got = await timed(clock, Promise.all(["large-1", "large-2"].map((key) => getBytes(pools, key))));
    expect(got.value.map((bytes) => bytes?.equals(LARGE))).toEqual([true, true]);
    expect([seed, DRIVES.map((_, position) => set.readTimeout.isHanging(position))]).toEqual([
      seed,
      [false, false, false, false],
    ]);
    // Two objects of two data shards and four blocks. A flow sees one drive only, so it takes the plain reader's
    // attempt at the first block to show the load. From then on flows wait.
    const wastedMax = reader === "flows" ? 2 * 3 : 0;
    expect({ seed, reads: reads <= 2 * 2 * 4 + wastedMax || reads }).toEqual({ seed, reads: true });
  }
});

test("with too few responses there is no result, whatever the timeout", async () => {
  const { pools, disk, clock } = await cold(3);
  for (const drive of DRIVES.slice(0, 3)) disk.fail({ prefix: drive, effect: "hang" });
  const read = getBytes(pools, "a").then(
    () => "read",
    (error: unknown) => (error instanceof QuorumError ? error.code : String(error)),
  );
  const { value, ms } = await timed(clock, read);
  expect(value).toBe("ReadQuorum");
  expect(ms).toBeGreaterThanOrEqual(DEADLINE_MS); // a response was possible until then
});
