/**
 * A drive hangs during large bodies and uploads. Writes that are waiting for it continue without it after a moment, and
 * later ones immediately. It gets hints for what it missed, and releases the memory that it was given. An upload is
 * intact, whichever drive missed which step.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { CommittedWrite, HintSink } from "#store/erasure/set/damage.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { type SimulatedClock, seedsToRun, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, getBytes, guardedStore, putBytes, type SimulatedStore } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const codec = loadCodec();
const DEADLINE_MS = 30_000;
const A_MOMENT_MS = WAIT_MS.transfer * 1.25;
/** The time of an operation without data: the rounds of a commit, and reads. */
const AT_ONCE_MS = 2 * WAIT_MS.commit + 3 * WAIT_MS.read;
const LARGE = Buffer.alloc(3_500_000, "some blocks ");
const KEY = { bucket: "bucket", path: "key" };
const SEEDS = IS_LONG ? 8 : 2;

interface Hung extends SimulatedStore {
  readonly disk: SimulatedDisk;
  readonly clock: SimulatedClock;
  /** The position of the drive that hangs. */
  readonly position: number;
  /** The keys for which the drive got hints. */
  readonly hinted: string[];
}

async function hung(seed: number): Promise<Hung> {
  const disk = SimulatedDisk.create(codec, seed, DRIVES);
  const store = await guardedStore(codec, disk, { seed, deadlineMs: DEADLINE_MS });
  const position = seed % DRIVES.length;
  const hinted: string[] = [];
  const hints: HintSink = {
    addHint({ key }: CommittedWrite, positions): void {
      if (key.bucket === "bucket") for (const of of positions) hinted.push(`${key.path} ${of}`);
    },
    behind: () => null,
    unaccounted: () => null,
    hasOnlyMissed: () => false,
    removed: () => null,
  };
  Object.assign(store.set, { hints });
  return { ...store, disk, position, hinted };
}

/** The drive responds again. After a heal each key is intact, and no abandoned staged data is left. */
async function expectWholeAfter(lift: () => void, store: Hung, known: ReadonlyMap<string, Buffer>): Promise<void> {
  const { pools, set, disk, clock, position } = store;
  lift();
  await clock.advance(60_000); // the guard probes its drive again
  await timed(clock, pools.background.idle());
  const { blocks, readBlocks } = set.resources;
  expect([blocks, readBlocks].map((pool) => pool.lentBytes + pool.strayBytes)).toEqual([0, 0]);
  expect([set.writeTimeout.isHanging(position), set.readTimeout.isHanging(position)]).toEqual([false, false]);
  for (const drive of DRIVES) {
    const staged = disk.tree(`${drive}/.minio.sys/tmp`).filter((name) => !name.startsWith("."));
    expect({ drive, staged }).toEqual({ drive, staged: [] });
  }
  for (const [path, bytes] of known) {
    const key = { bucket: "bucket", path };
    await timed(clock, healKey(set, key, pools.locks, { deep: true }));
    const again = await timed(clock, healKey(set, key, pools.locks, { deep: true }));
    expect({ path, healed: again.value.healed }).toEqual({ path, healed: [] });
    expect([path, (await timed(clock, getBytes(pools, path))).value?.equals(bytes)]).toEqual([path, true]);
  }
}

test("large bodies in flight wait briefly for a hung drive, and later ones not at all", async () => {
  for (const seed of seedsToRun(SEEDS)) {
    const store = await hung(seed);
    const { pools, clock, disk, set, position, hinted } = store;
    const lift = disk.fail({ prefix: DRIVES[position] as string, effect: "hang" });
    const known = new Map<string, Buffer>();
    const put = (key: string, bytes: Buffer): Promise<void> => {
      known.set(key, bytes);
      return putBytes(pools, key, bytes);
    };
    const first = await timed(
      clock,
      Promise.all([put("one", LARGE), put("two", LARGE), put("whole", LARGE.subarray(0, 9e5))]),
    );
    expect({ seed, first: first.ms <= A_MOMENT_MS + AT_ONCE_MS || first.ms }).toEqual({ seed, first: true });
    expect({ seed, isHanging: set.writeTimeout.isHanging(position) }).toEqual({ seed, isHanging: true });
    for (const [i, size] of [3_500_000, 600_000, 2_000_000].entries()) {
      const { ms } = await timed(clock, put(`next-${i}`, LARGE.subarray(0, size)));
      expect({ seed, i, next: ms <= 1 || ms }).toEqual({ seed, i, next: true });
    }
    // the memory that it pins does not count against other requests
    const { lentBytes, strayBytes } = set.resources.blocks;
    expect([seed, lentBytes, strayBytes > 0]).toEqual([seed, 0, true]);
    expect({ seed, toSorted: hinted.toSorted() }).toEqual({
      seed,
      toSorted: [...known.keys()].map((key) => `${key} ${position}`).toSorted(),
    });
    await expectWholeAfter(lift, store, known);
  }
});

test("bodies that have waited for memory do not give it to a drive that hangs meanwhile", async () => {
  const store = await hung(1);
  const { pools, clock, disk, set, position } = store;
  const lift = disk.fail({ prefix: DRIVES[position] as string, effect: "hang" });
  const body = LARGE.subarray(0, 1024 * 1024);
  const count = set.resources.blocks.capacityBytes / body.length; // with their parity they need twice the memory
  const puts = Promise.all(Array.from({ length: count }, (_, i) => putBytes(pools, `key-${i}`, body)));
  const { ms } = await timed(clock, puts, 50);
  expect(ms).toBeLessThanOrEqual(A_MOMENT_MS + AT_ONCE_MS);
  await expectWholeAfter(lift, store, new Map([[`key-${count - 1}`, body]]));
});

test("a drive that hangs in the middle of a body is left out of it", async () => {
  for (const op of [Op.writeDirect, Op.open]) {
    for (const seed of seedsToRun(SEEDS / 2)) {
      const store = await hung(seed + 20);
      const { pools, clock, disk, position, hinted } = store;
      const stepsBeforeHang = 1 + ((seed - 1) % 4);
      let steps = 0;
      const { promise: lifted, resolve: lift } = Promise.withResolvers<void>();
      const effect = (): Promise<void> => (++steps > stepsBeforeHang ? lifted : Promise.resolve());
      disk.fail({ prefix: `${DRIVES[position] as string}/.minio.sys/tmp`, effect, ops: [op] });
      const keys = ["a", "b", "c", "d", "e"];
      let sum = 0;
      for (const key of keys) sum += (await timed(clock, putBytes(pools, key, LARGE))).ms;
      expect({ op, seed, sum: sum <= A_MOMENT_MS + AT_ONCE_MS || sum }).toEqual({ op, seed, sum: true });
      expect([op, seed, hinted.length > 0]).toEqual([op, seed, true]);
      await expectWholeAfter(lift, store, new Map(keys.map((key) => [key, LARGE])));
    }
  }
});

test("an upload begins, takes its parts and ends without a drive that hangs", async () => {
  for (const seed of seedsToRun(SEEDS)) {
    const store = await hung(seed + 40);
    const { pools, clock, disk, position, hinted } = store;
    const parts = [Buffer.alloc(400_000, "one "), Buffer.alloc(1_300_000, "two ")];
    const upload = { key: "uploaded", id: "" };
    const steps: [string, () => Promise<unknown>][] = [
      ["begin", async () => (upload.id = await beginUpload(pools, "uploaded"))],
      ["part 1", () => sendPart(pools, upload, 1, parts[0] as Buffer)],
      ["part 2", () => sendPart(pools, upload, 2, parts[1] as Buffer)],
      ["part 2 again", () => sendPart(pools, upload, 2, parts[1] as Buffer)],
      ["complete", () => completeUpload(pools, upload)],
    ];
    const from = seed % (steps.length - 1);
    let lift: () => void = () => undefined;
    let sum = 0;
    for (const [i, [name, run]] of steps.entries()) {
      if (i === from) lift = disk.fail({ prefix: DRIVES[position] as string, effect: "hang" });
      const { ms } = await timed(clock, run());
      sum += ms;
      expect({ seed, name, ms: ms <= A_MOMENT_MS + AT_ONCE_MS || ms }).toEqual({ seed, name, ms: true });
    }
    expect({ seed, sum: sum <= A_MOMENT_MS + 4 * AT_ONCE_MS || sum }).toEqual({ seed, sum: true });
    expect({ seed, hinted }).toEqual({ seed, hinted: [`uploaded ${position}`] });
    await expectWholeAfter(lift, store, new Map([["uploaded", Buffer.concat(parts)]]));
    for (const drive of DRIVES) {
      const left = disk.tree(`${drive}/.minio.sys/multipart`);
      expect({ seed, drive, left }).toEqual({ seed, drive, left: [] });
    }
  }
});

test("a Complete does not wait for a drive that is known to hang in commits", async () => {
  const { pools, clock, disk, position } = await hung(1);
  const upload = { key: "uploaded", id: (await timed(clock, beginUpload(pools, "uploaded"))).value };
  for (const number of [1, 2]) await timed(clock, sendPart(pools, upload, number, LARGE));
  disk.fail({ prefix: DRIVES[position] as string, effect: "hang" });
  await timed(clock, putBytes(pools, "small", Buffer.from("its commit is never answered")));
  await clock.advance(WAIT_MS.commit);
  expect((await timed(clock, completeUpload(pools, upload))).ms).toBeLessThan(WAIT_MS.transfer);
});

test("a Complete stops rebuilding a part for a drive whose writes hang", async () => {
  const store = await hung(2);
  const { pools, clock, disk, position } = store;
  const prefix = DRIVES[position] as string;
  const upload = { key: "uploaded", id: (await timed(clock, beginUpload(pools, "uploaded"))).value };
  await timed(clock, sendPart(pools, upload, 1, LARGE));
  const accept = disk.fail({ prefix: `${prefix}/.minio.sys/tmp`, effect: Errno.ENOSPC });
  await timed(clock, sendPart(pools, upload, 2, LARGE));
  accept();
  await clock.advance(60_000);
  const lift = disk.fail({ prefix: `${prefix}/.minio.sys/tmp`, effect: "hang" });
  const { ms } = await timed(clock, completeUpload(pools, upload));
  expect(ms).toBeGreaterThanOrEqual(WAIT_MS.transfer);
  expect(ms).toBeLessThan(3_000);
  await expectWholeAfter(lift, store, new Map([["uploaded", Buffer.concat([LARGE, LARGE])]]));
});

test("a heal ends although a shard that it reads hangs for good, so that the node can stop", async () => {
  for (const deep of [false, true]) {
    const store = await hung(3);
    const { pools, set, clock, disk } = store;
    const accept = disk.fail({ prefix: `${DRIVES[0]}/.minio.sys/tmp`, effect: Errno.ENOSPC });
    await timed(clock, putBytes(pools, "key", LARGE));
    accept();
    await clock.advance(60_000);

    const lifts = DRIVES.slice(1, 3).map((prefix) => disk.fail({ prefix, effect: "hang", ops: [Op.readFrame] }));
    const healing = Promise.allSettled([healKey(set, KEY, pools.locks, { deep })]);
    for (let ms = 0; ms < 3 * DEADLINE_MS; ms += 1_000) await clock.advance(1_000);
    await timed(clock, healing);

    const lift = (): void => {
      for (const one of lifts) one();
    };
    await expectWholeAfter(lift, store, new Map([["key", LARGE]]));
  }
});

test("buckets are made and removed without a drive that hangs", async () => {
  for (const seed of seedsToRun(SEEDS)) {
    const store = await hung(seed + 80);
    const { pools, clock, disk, position } = store;
    await pools.makeBucket("old");
    await putBytes(pools, "before", LARGE);
    const lift = disk.fail({ prefix: DRIVES[position] as string, effect: "hang" });
    let sum = 0;
    const within = async <T>(work: Promise<T>): Promise<T> => {
      const { value, ms } = await timed(clock, work);
      sum += ms;
      return value;
    };
    await within(pools.makeBucket("new"));
    expect(await within(pools.removeBucket("old"))).toBe("gone");
    await within(pools.makeBucket("old"));
    expect(await within(pools.removeBucket("bucket"))).toBe("not-empty");
    expect({ seed, sum: sum <= A_MOMENT_MS + AT_ONCE_MS || sum }).toEqual({ seed, sum: true });
    await expectWholeAfter(lift, store, new Map([["before", LARGE]]));
    const names = (await pools.listBuckets()).map(({ name }) => name);
    expect({ seed, names }).toEqual({ seed, names: ["bucket", "new", "old"] });
  }
});

test("a slow drive is not excluded, and neither are hung ones if the others are too few", async () => {
  const slow = WAIT_MS.transfer * 0.9;
  for (const [positions, ms] of [
    [[1], slow],
    [[1, 2], 2 * WAIT_MS.transfer],
  ] as const) {
    const store = await hung(60);
    const { pools, clock, disk, hinted } = store;
    for (const position of positions)
      disk.fail({ prefix: DRIVES[position] as string, effect: () => clock.sleep(ms), ops: [Op.writeDirect] });
    const { ms: took } = await timed(clock, putBytes(pools, "key", LARGE));
    expect({ positions, waited: took >= 2 * ms || took }).toEqual({ positions, waited: true });
    expect({ positions, hinted }).toEqual({ positions, hinted: [] });
  }
});
