/**
 * A write is acknowledged at quorum (docs/internals/special-cases.md §1). Slow or hung drives do not delay it, receive
 * it later, and lose nothing in a power cut meanwhile. The memory kept for them is bounded, and so is the time that
 * they cost.
 */
import { describe, expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Op } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { CommittedWrite, HintSink } from "#store/erasure/set/damage.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { SimulatedClock, seededRng, seedsToRun, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  DRIVES,
  deleteKey,
  doubtsOn,
  getBytes,
  putBytes,
  type SimulatedStore,
  simulatedStore,
  tagKey,
  tagOf,
} from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const codec = loadCodec();
const DEADLINE_MS = 1_000;
const SLOW_MS = 500;
const AT_ONCE_MS = 10;
/** Below the threshold at which a drive counts as hung. */
const WAITED_MS = 0.6 * WAIT_MS.commit;
const START_MS = 1_700_000_000_000;
const KEYS = ["a", "b/c", "b/d"];
const IN_LOG = { ops: [Op.fdatasync] };

interface Late extends SimulatedStore {
  readonly disk: SimulatedDisk;
  readonly clock: SimulatedClock;
  /** Positions that got hints. */
  readonly hinted: number[];
}

async function late(
  disk: SimulatedDisk,
  seed: number,
  { startMs = START_MS, deadlineMs = DEADLINE_MS } = {},
): Promise<Late> {
  const clock = new SimulatedClock(startMs);
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(seed) }, { deadlineMs });
  const hinted: number[] = [];
  const hints: HintSink = {
    addHint: (_: CommittedWrite, positions) => void hinted.push(...positions),
    behind: () => null,
    unaccounted: () => null,
    hasOnlyMissed: () => false,
    removed: () => null,
  };
  Object.assign(store.set, { hints });
  return { ...store, disk, clock, hinted };
}

async function fresh(seed: number, deadlineMs = DEADLINE_MS): Promise<Late> {
  const store = await late(SimulatedDisk.create(codec, seed, DRIVES), seed, { deadlineMs });
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "old", bytesOf(1));
  await store.clock.advance(10);
  return store;
}

function bytesOf(value: number): Buffer {
  return Buffer.alloc(100 + value, `${value} `);
}
function logOf(drive: string): string {
  return `${drive}/.minio.sys/sherd/log`;
}

/**
 * No lock or buffer is held, nothing is in doubt or outstanding, and each key is intact on every drive without a heal.
 */
async function expectWhole(store: Late, known: ReadonlyMap<string, Buffer | null>): Promise<void> {
  const { pools, set, clock } = store;
  await timed(clock, pools.background.idle());
  const doubts = await doubtsOn(set.drives);
  const lateness = [0, 1, 2, 3].map((position) => set.lateness.of(position));
  expect({ locksSize: pools.locks.size, unsettledSize: set.unsettled.size, doubts, lateness }).toEqual({
    locksSize: 0,
    unsettledSize: 0,
    doubts: [],
    lateness: [0, 0, 0, 0],
  });
  for (const [key, bytes] of known) {
    const { healed } = (await timed(clock, healKey(set, { bucket: "bucket", path: key }, pools.locks, { deep: true })))
      .value;
    expect({ key, healed }).toEqual({ key, healed: [] });
    expect({ key, bytes: (await timed(clock, getBytes(pools, key))).value }).toEqual({ key, bytes });
  }
  for (const drive of DRIVES) expect(stagedOn(store.disk, drive)).toEqual([]);
}

function stagedOn(disk: SimulatedDisk, drive: string): string[] {
  return disk.tree(`${drive}/.minio.sys/tmp`).filter((name) => !name.startsWith("."));
}

describe("a drive that is slow to sync", () => {
  test("delays no write, and has all of them in the end", async () => {
    // A commit may wait for two syncs. After `WAIT_MS.commit` the drive counts as hung, and large writes skip it.
    const syncMs = 0.4 * WAIT_MS.commit;

    for (const seed of seedsToRun(16)) {
      const store = await fresh(seed, 20 * SLOW_MS); // writes of one key wait for each other there
      const { pools, clock, disk } = store;
      const rng = seededRng(seed + 100);
      const lift = disk.fail({
        prefix: logOf(DRIVES[seed % 4] as string),
        effect: () => clock.sleep(syncMs),
        ...IN_LOG,
      });
      const known = new Map<string, Buffer | null>([["old", bytesOf(1)]]);
      for (let value = 2; value <= 20; value++) {
        const key = KEYS[Math.floor(rng.next() * KEYS.length)] as string;
        const kind = rng.next();
        const bytes = kind < 0.2 ? Buffer.alloc(300_000, `${value} `) : bytesOf(value);
        const isDelete = kind > 0.8;
        const { ms } = await timed(clock, isDelete ? deleteKey(pools, key) : putBytes(pools, key, bytes));
        known.set(key, isDelete ? null : bytes);
        expect({ seed, value, atOnce: ms <= AT_ONCE_MS || ms }).toEqual({ seed, value, atOnce: true });
        expect({ seed, value, got: await getBytes(pools, key) }).toEqual({ seed, value, got: known.get(key) ?? null });
        if (rng.next() < 0.2) await clock.advance(syncMs);
      }
      await timed(clock, tagKey(pools, "old", `k=${seed}`));
      expect(await tagOf(pools, "old")).toBe(`k=${seed}`);
      await timed(clock, pools.background.idle());
      lift();
      expect({ seed, hinted: store.hinted, damage: store.damage }).toEqual({ seed, hinted: [], damage: [] });
      await expectWhole(store, known);
    }
  });

  test("has accepted its writes before their bucket is removed", async () => {
    const store = await fresh(3);
    const { pools, clock, disk } = store;
    disk.fail({ prefix: logOf("/d3"), effect: () => clock.sleep(SLOW_MS), ...IN_LOG });
    await timed(clock, deleteKey(pools, "old"));
    expect(pools.background.size).toBeGreaterThan(0);
    expect((await timed(clock, pools.removeBucket("bucket"))).value).toBe("gone");
    for (const drive of DRIVES) expect(disk.tree(drive).includes("bucket")).toBe(false);
  });

  test("keeps the staged data of a large write until it has accepted it", async () => {
    const store = await fresh(4);
    const { pools, clock, disk } = store;
    const lift = disk.fail({ prefix: logOf("/d2"), effect: () => clock.sleep(SLOW_MS), ...IN_LOG });
    const body = Buffer.alloc(900_000, "large ");
    expect((await timed(clock, putBytes(pools, "large", body))).ms).toBeLessThanOrEqual(AT_ONCE_MS);
    expect([stagedOn(disk, "/d2").length > 0, stagedOn(disk, "/d1")]).toEqual([true, []]);
    lift();
    await expectWhole(store, new Map([["large", body]]));
  });
});

test("an upload waits for all drives that do not hang at its beginning and its end", async () => {
  for (const seed of seedsToRun(8)) {
    const store = await fresh(seed, 20 * SLOW_MS);
    const { pools, clock, disk } = store;
    const lift = disk.fail({
      prefix: logOf(DRIVES[seed % 4] as string),
      effect: () => clock.sleep(WAITED_MS),
      ...IN_LOG,
    });
    const parts = [Buffer.alloc(400_000, "one "), Buffer.alloc(300_000, "two ")] as const;
    const began = await timed(clock, beginUpload(pools, "uploaded"));
    const upload = { key: "uploaded", id: began.value };
    for (const [i, bytes] of parts.entries()) await timed(clock, sendPart(pools, upload, i + 1, bytes));
    const completed = await timed(clock, completeUpload(pools, upload));
    expect([seed, began.ms >= WAITED_MS, completed.ms >= WAITED_MS]).toEqual([seed, true, true]);
    await timed(clock, pools.background.idle());
    lift();
    expect({ seed, hinted: store.hinted }).toEqual({ seed, hinted: [] });
    await expectWhole(store, new Map([["uploaded", Buffer.concat(parts)]]));
  }
});

describe("a drive that hangs", () => {
  test("gets a hint for each write that timed out, whether or not it accepted it later", async () => {
    for (const comes of [true, false]) {
      const store = await fresh(comes ? 5 : 6);
      const { pools, clock, disk, set } = store;
      const lift = disk.fail({ prefix: logOf("/d2"), effect: "hang", ...IN_LOG });
      const known = new Map<string, Buffer | null>();
      for (let value = 1; value <= 30; value++) {
        const { ms } = await timed(clock, putBytes(pools, `k${value}`, bytesOf(value)));
        expect(ms).toBeLessThanOrEqual(AT_ONCE_MS);
        known.set(`k${value}`, bytesOf(value));
      }
      expect(store.hinted).toEqual([]);
      if (comes) lift();
      await clock.advance(2 * DEADLINE_MS);
      expect(store.hinted).toEqual(
        comes
          ? []
          : known
              .values()
              .toArray()
              .map(() => 1),
      );
      if (!comes) {
        expect(set.drives[1]?.state).toBe("faulty");
        lift();
        await clock.advance(60_000);
        // The drive accepted the writes after they timed out, and does not know that they are committed until the hints
        // are replayed.
        for (const path of known.keys())
          await timed(clock, healKey(set, { bucket: "bucket", path }, pools.locks, { deep: true }));
      }
      await expectWhole(store, known);
    }
  });

  test("costs a bounded amount of memory, and after that no time", async () => {
    const store = await fresh(7);
    const { pools, clock, disk, set } = store;
    const lift = disk.fail({ prefix: logOf("/d4"), effect: "hang", ...IN_LOG });
    const body = Buffer.alloc(200_000, "most of what goes into xl.meta ");
    let most = 0;
    const times: number[] = [];
    for (let value = 0; value < 250; value++) {
      const parallel = [0, 1, 2, 3].map((client) => putBytes(pools, `${client}-${value}`, body));
      times.push((await timed(clock, Promise.all(parallel))).ms);
      most = Math.max(most, set.lateness.of(3));
      if (store.hinted.length > 20) break;
    }
    expect(times[0]).toBeLessThanOrEqual(AT_ONCE_MS);
    expect(Math.max(...times)).toBeLessThanOrEqual(120);
    expect(most).toBeLessThan(17 * 1024 * 1024);
    expect(store.hinted.length).toBeGreaterThan(20);
    lift();
    await clock.advance(60_000);
    await timed(clock, pools.background.idle());
    expect([0, 1, 2, 3].map((position) => set.lateness.of(position))).toEqual([0, 0, 0, 0]);
  });

  test("and a power cut of all drives lose no acknowledged write", async () => {
    for (const seed of seedsToRun(24)) {
      const store = await fresh(seed + 50);
      const { pools, clock, disk } = store;
      const rng = seededRng(seed + 200);
      const known = new Map<string, Buffer | null>([["old", bytesOf(1)]]);
      disk.fail({ prefix: logOf(DRIVES[seed % 4] as string), effect: "hang", ...IN_LOG });
      for (let value = 2; value <= 12; value++) {
        const key = [...KEYS, "old"][Math.floor(rng.next() * 4)] as string;
        const bytes = rng.next() < 0.2 ? Buffer.alloc(300_000, `${value} `) : bytesOf(value);
        const isDelete = rng.next() < 0.3;
        await timed(clock, isDelete ? deleteKey(pools, key) : putBytes(pools, key, bytes));
        known.set(key, isDelete ? null : bytes);
      }
      disk.crash();
      const again = await late(disk.afterCrash(seed, seed % 2 === 0 ? "any" : "ordered"), seed, {
        startMs: START_MS + 60_000,
      });
      for (const [key, bytes] of known) {
        const got = (await timed(again.clock, getBytes(again.pools, key))).value;
        expect({ seed, key, got }).toEqual({ seed, key, got: bytes });
      }
    }
  });
});

describe("the memory of inline shards", () => {
  test("is reused only after a lagging drive has written its shard", async () => {
    const store = await fresh(1, 60_000);
    const { pools, set, clock } = store;
    const drive = set.drives[0] as Drive;
    const { promise: arrived, resolve: arrive } = Promise.withResolvers<void>();
    const commit: Drive["commit"] = (...asked) => arrived.then(() => drive.commit(...asked));
    (set.drives as Drive[])[0] = Object.create(drive, { local: { value: null }, commit: { value: commit } }) as Drive;
    const given = spyOn(set.resources.spare, "give");
    const known = new Map(KEYS.map((key) => [key, Buffer.alloc(70_000, `${key} `)]));
    for (const [key, bytes] of known) await timed(clock, putBytes(pools, key, bytes));
    expect(given).toHaveBeenCalledTimes(KEYS.length); // the bodies
    (set.drives as Drive[])[0] = drive;
    arrive();
    await expectWhole(store, known);
    expect(given).toHaveBeenCalledTimes(2 * KEYS.length);
  });
});

test("a hung drive does not count against a write that is resent over a damaged xl.meta", async () => {
  const { pools, set, drives, disk, clock } = await fresh(1, 20 * SLOW_MS);
  const [damaged, refusing, accepting] = set.drives as [Drive, Drive, Drive];
  await timed(clock, pools.background.idle());
  for (const drive of drives) await timed(clock, (drive as LocalDrive).flush());

  disk.damage(`${damaged.endpoint}/bucket/old/xl.meta`, 40);
  await timed(clock, refusing.fence({ bucket: "bucket", path: "old" }, clock.nowNs() + 1_000_000_000n));
  disk.fail({ prefix: logOf(DRIVES[3] as string), effect: () => clock.sleep(10 * SLOW_MS), ...IN_LOG });
  const rollBack = spyOn(accepting, "rollBack");

  await timed(clock, putBytes(pools, "old", bytesOf(2)));
  expect(rollBack).not.toHaveBeenCalled();
  expect((await timed(clock, getBytes(pools, "old"))).value).toEqual(bytesOf(2));
});
