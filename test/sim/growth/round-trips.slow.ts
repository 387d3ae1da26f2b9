/** The round trips of requests. A large upload has several appends in flight, as far as memory and the drives allow. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { Op } from "#base/sys/disk.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { deleteKey, getBytes, putBytes, tagKey } from "../simulated-store.ts";
import { WiredCluster, type WiredNode } from "./wired-cluster.ts";

const MIB = 1024 * 1024;
const BODY = randomBytes(24 * MIB);
const ROUND_TRIP_MS = 2;
const STAGED = "/d1/.minio.sys/tmp";

/** Four nodes with one drive each. */
async function scene() {
  const { time, nodes } = await WiredCluster.start(loadCodec(), 4, 1);
  const { pools } = present(nodes[0]?.running, "a node that serves").node;
  await time.finish(pools.makeBucket("bucket"));
  const set = present(pools.activeSets[0], "a set");

  /** Returns the milliseconds that it took. */
  const put = async (body: Buffer): Promise<number> => {
    const beganMs = time.now;
    await time.finish(putBytes(pools, "key", body));
    return time.now - beganMs;
  };
  const isStored = async (body: Buffer): Promise<boolean> =>
    (await time.finish(getBytes(pools, "key")))?.equals(body) === true;

  return { time, pools, set, blocks: set.resources.blocks, peer: nodes[2] as WiredNode, put, isStored };
}

test("small requests wait for no more round trips than the fast path has", async () => {
  const { time, pools } = await scene();
  const small = BODY.subarray(0, 4096);

  const roundTripsOf = async (request: Promise<unknown>): Promise<number> => {
    const beganMs = time.now;
    await time.finish(request);
    const tookMs = time.now - beganMs;

    await time.pass(100); // for the settle and the release of the lock
    return tookMs / ROUND_TRIP_MS;
  };

  expect({
    put: await roundTripsOf(putBytes(pools, "key", small)),
    overwrite: await roundTripsOf(putBytes(pools, "key", small)),
    get: await roundTripsOf(getBytes(pools, "key")),
    patch: await roundTripsOf(tagKey(pools, "key", "tag")),
    remove: await roundTripsOf(deleteKey(pools, "key")),
    miss: await roundTripsOf(getBytes(pools, "key")),
  }).toEqual({ put: 1, overwrite: 1, get: 1, patch: 2, remove: 2, miss: 2 });
});

test("an upload moves 4 MiB or more in a round trip, beside those to open, close and commit", async () => {
  const { put, isStored } = await scene();

  expect((await put(BODY)) / ROUND_TRIP_MS).toBeLessThanOrEqual(BODY.length / (4 * MIB) + 3);
  expect(await isStored(BODY)).toBe(true);
});

test("while memory is scarce, an upload has two blocks in flight", async () => {
  const { put, blocks, peer } = await scene();
  using _ = await blocks.reserve(blocks.capacityBytes / 2 - 2 * MIB);
  const otherBytes = blocks.lentBytes;

  let peakBytes = 0;
  peer.disk.beforeMutation = () => {
    peakBytes = Math.max(peakBytes, blocks.lentBytes - otherBytes);
  };
  await put(BODY.subarray(0, 6 * MIB));

  const blockWithParityBytes = 2 * MIB;
  expect(Math.round(peakBytes / blockWithParityBytes)).toBe(2);
});

test("a slow drive has as long for each append as if they were sent one by one", async () => {
  const { time, put, set, peer } = await scene();
  const effect = (): Promise<void> => new Promise((resolve) => time.after(WAIT_MS.transfer * 0.7, resolve));
  peer.disk.fail({ prefix: STAGED, ops: [Op.writeDirect], effect });

  await put(BODY.subarray(0, 8 * MIB));
  expect(set.hints?.behind({ bucket: "bucket", path: "key" })).toBeNull();
});

test("a drive that hangs with several appends is waited for once, and holds their memory until it responds", async () => {
  const { time, put, isStored, blocks, peer } = await scene();
  const body = BODY.subarray(0, 12 * MIB);
  const lift = peer.disk.fail({ prefix: STAGED, ops: [Op.writeDirect], effect: "hang" });

  expect(await put(body)).toBeLessThan(2 * WAIT_MS.transfer);
  expect(blocks.lentBytes).toBe(0);
  expect(blocks.strayBytes).toBeGreaterThan(8 * MIB);

  lift();
  await time.pass(100);
  expect([await isStored(body), blocks.strayBytes]).toEqual([true, 0]);
});
