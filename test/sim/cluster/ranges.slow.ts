/** Large objects on remote drives: written in runs of blocks, read by flows or by the shards that a range touches. */
import { expect, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { good } from "#base/core/fan-out.ts";
import { messageOf } from "#base/core/message-of.ts";
import { PAGE_BYTES } from "#base/sys/disk.ts";
import { stageShards } from "#store/erasure/shards/write-shards.ts";
import type { Drive, ShardWriter } from "#store/storage/drive/drive.ts";
import { putBytes } from "../simulated-store.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const MIB = 1024 * 1024;
const BYTES = randomBytes(9 * MIB + 1_001);
const SHAPE = { nodes: 4, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };
/** Six data shards do not divide a block, so the last one is padded. */
const SHARD_BYTES = Math.ceil(MIB / 6);

async function filled(): Promise<SimulatedCluster> {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  await all.time.finish(putBytes(all.store(1).pools, "k", BYTES));
  await all.time.pass(1_000);
  return all;
}

async function expectRange(all: SimulatedCluster, offset: number, length: number): Promise<void> {
  const chunks: Buffer[] = [];
  const read = async (): Promise<void> => {
    await using reader = await all.store(1).pools.openVersion("bucket", "k");
    await reader?.stream({ write: (bytes) => Promise.resolve(void chunks.push(Buffer.from(bytes))) }, offset, length);
  };
  await all.time.finish(read());
  const isSame = Buffer.concat(chunks).equals(BYTES.subarray(offset, offset + length));
  expect({ offset, length, isSame }).toEqual({ offset, length, isSame: true });
}

test("a small range reads one shard, and a download is one flow that reads each data shard once", async () => {
  const all = await filled();
  const set = present(all.store(1).pools.activeSets[0], "a set");
  const flows = spyOn(set.resources.flows, "download");
  const spies = set.drives.map((drive) => spyOn(drive as Drive, "readFrames"));
  const takeCalls = (): number[] => spies.flatMap(({ mock }) => mock.calls.splice(0).map(([, { length }]) => length));
  for (let shard = 0; shard < 6; shard++) {
    await expectRange(all, MIB + shard * SHARD_BYTES + 7, 65_536);
    expect(takeCalls()).toEqual([1]);
  }
  expect(flows).not.toHaveBeenCalled();

  await expectRange(all, 0, BYTES.length);
  expect(flows.mock.calls.map(([{ from, to }]) => [from, to])).toEqual([[0, BYTES.length]]);
  expect(takeCalls().length).toBe(6 * Math.ceil(BYTES.length / MIB));
});

test("ranges at the edges of shards, blocks and runs are right, also with a dead node", async () => {
  const all = await filled();
  const edges = [0, SHARD_BYTES, MIB + 5 * SHARD_BYTES, 2 * MIB, 9 * MIB + 167];
  for (const dead of [null, 3]) {
    if (dead !== null) all.node(dead).kill();
    for (const edge of edges)
      for (const length of [1, 2, 5 * MIB]) {
        const offset = Math.max(0, edge - 1);
        await expectRange(all, offset, Math.min(length, BYTES.length - offset));
      }
  }
});

test("an upload appends runs of blocks, and gives all memory back even if its body breaks off within a run", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const { pools } = all.store(1);
  const set = present(pools.activeSets[0], "a set");
  const drive = present(
    set.drives.find((one) => one?.local === null),
    "a remote drive",
  );
  const ends: number[] = [];
  const stage = drive.stage.bind(drive);
  drive.stage = async (...file) => {
    const opened = await stage(...file);
    if (!opened.ok) return opened;
    const write: ShardWriter["write"] = (bytes, offset) => {
      ends.push(offset + bytes.length);
      return opened.value.write(bytes, offset);
    };
    return good({ write, close: () => opened.value.close(), abort: () => opened.value.abort() });
  };
  await all.time.finish(putBytes(pools, "k", BYTES));
  const frameBytes = 32 + SHARD_BYTES;
  const firstRunEnd = PAGE_BYTES * Math.floor((5 * frameBytes) / PAGE_BYTES);
  expect(ends).toEqual([firstRunEnd, 9 * frameBytes + 32 + 167]);
  await expectRange(all, 0, BYTES.length);

  const whole = spyOn(drive, "stageWhole");
  for (const sizeBytes of [MIB + 1, 2 * MIB, 4 * MIB + 77]) {
    await all.time.finish(putBytes(pools, "k", BYTES.subarray(0, sizeBytes)));
    await expectRange(all, 0, sizeBytes);
  }
  expect([whole.mock.calls.length, ends.length]).toEqual([3, 2]);

  for (const sentBytes of [2.5 * MIB, 3 * MIB, 3.5 * MIB]) {
    const chunks = [BYTES.subarray(0, sentBytes)];
    const next = (): Promise<Uint8Array> =>
      chunks.length > 0 ? Promise.resolve(chunks.pop() as Uint8Array) : Promise.reject(new Error("broken off"));
    const staging = stageShards(set, {
      ...{ body: { next }, sizeBytes: BYTES.length, sizeIsMax: false, digests: 0, parity: 2, classParity: 2 },
      ...{ dist: [1, 2, 3, 4, 5, 6, 7, 8], dataDir: crypto.randomUUID(), inlineAllowed: false, isPart: false },
      signal: new AbortController().signal,
    });
    expect(await all.time.finish(staging.catch(messageOf))).toBe("broken off");
    expect(set.resources.blocks.lentBytes).toBe(0);
  }
});
