/**
 * One drive hangs for good, and another stalls for some seconds, so that both exceed every timeout. A write that needs
 * one of them ends soon after the stall, whichever of the two comes first in the set.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { callDrives } from "#store/erasure/set/write-to-drives.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, deleteKey, getBytes, guardedStore, putBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const codec = loadCodec();
const STALL_MS = 5_000;
const SOON_MS = STALL_MS + 2 * WAIT_MS.transfer;
const STEP_MS = 50;
const SMALL = Buffer.from("a small one");
const LARGE = Buffer.alloc(1_300_000, "two blocks ");
const key = "key";
const PAIRS = [
  { hung: 1, slow: 2 },
  { hung: 2, slow: 1 },
];

/** Each prepares a request, and returns it. */
const REQUESTS: Record<string, (pools: Pools) => Promise<() => Promise<unknown>>> = {
  "a small PUT": async (pools) => () => putBytes(pools, key, SMALL),
  "a large PUT": async (pools) => () => putBytes(pools, key, LARGE),
  "a delete": async (pools) => {
    await putBytes(pools, key, LARGE);
    return () => deleteKey(pools, key);
  },
  "the beginning of an upload": async (pools) => () => beginUpload(pools, key),
  "a part": async (pools) => {
    const upload = { key, id: await beginUpload(pools, key) };
    return () => sendPart(pools, upload, 1, LARGE);
  },
  "a Complete": async (pools) => {
    const upload = { key, id: await beginUpload(pools, key) };
    for (const number of [1, 2]) await sendPart(pools, upload, number, LARGE);
    return () => completeUpload(pools, upload);
  },
  "making a bucket": async (pools) => () => pools.makeBucket("new"),
  "removing a bucket": async (pools) => {
    await pools.makeBucket("old");
    return () => pools.removeBucket("old");
  },
};

async function open() {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await guardedStore(codec, disk, { seed: 1, deadlineMs: WAIT_MS.call });

  /** Returns the function that ends the hang. */
  const impair = ({ hung, slow }: (typeof PAIRS)[number]): (() => void) => {
    store.clock.after(STALL_MS, disk.fail({ prefix: DRIVES[slow] as string, effect: "hang" }));
    return disk.fail({ prefix: DRIVES[hung] as string, effect: "hang" });
  };
  return { ...store, impair };
}

test.each(Object.entries(REQUESTS))("%s waits for the slow drive only", async (_, prepare) => {
  for (const pair of PAIRS) {
    const { pools, clock, impair } = await open();
    const { value: request } = await timed(clock, prepare(pools));

    impair(pair);
    const { ms } = await timed(clock, request(), STEP_MS);
    expect({ pair, ms: (ms >= STALL_MS && ms < SOON_MS) || ms }).toEqual({ pair, ms: true });
  }
});

test.each(PAIRS)("a large PUT that begins when both count as hung does not bet on one: %j", async (pair) => {
  const { pools, set, clock, impair } = await open();
  const lift = impair(pair);
  const first = putBytes(pools, "first", LARGE);
  await clock.advance(STALL_MS / 2);
  expect([pair.hung, pair.slow].map((position) => set.writeTimeout.isHanging(position))).toEqual([true, true]);

  const { ms } = await timed(clock, Promise.all([first, putBytes(pools, key, LARGE)]), STEP_MS);
  expect(STALL_MS / 2 + ms).toBeLessThan(SOON_MS);
  expect((await timed(clock, getBytes(pools, key))).value?.equals(LARGE)).toBe(true);

  // The drive that was left out keeps its memory until it responds.
  const { blocks } = set.resources;
  expect(blocks.strayBytes).toBeGreaterThan(0);
  lift();
  await clock.advance(1_000);
  expect(blocks.lentBytes + blocks.strayBytes).toBe(0);
});

test.each(PAIRS)("a round of the commit protocol ends when the slow drive completes the majority: %j", async (pair) => {
  const { set, clock, impair } = await open();
  impair(pair);

  const fence = set.resources.stamps.above(0n);
  const round = callDrives(set, (drive) => drive.fence({ bucket: "bucket", path: key }, fence));
  const { value, ms } = await timed(clock, round, STEP_MS);
  expect(value.map(({ ok }) => ok)).toEqual(DRIVES.map((_, position) => position !== pair.hung));
  expect(ms).toBeLessThan(SOON_MS);
});
