/** Nodes that start together, or are all slow, do not multiply each other's work (ADR 0043). */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { startStandby } from "#app/node/store/start-standby.ts";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { createLog, type Log } from "#base/observe/log.ts";
import { FORMAT_PATH } from "#domain/iam/iam-state.ts";
import { Documents } from "#store/erasure/pools/documents.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { DoubtSweep } from "#store/heal/doubt-sweep.ts";
import { ScrubJob } from "#store/heal/scrub.ts";
import { TreeCheck } from "#store/heal/tree-check.ts";
import type { Pass } from "#store/jobs/job.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { must } from "../../unit/drive-contract/drive-makers.ts";
import { iamOf } from "./identity-cluster.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { SimulatedNetwork } from "./simulated-network.ts";

const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, isEmpty: true };
const KEY = { bucket: SYSTEM_BUCKET, path: "config/document" };
const BYTES = Uint8Array.of(1);

afterEach(() => {
  mock.restore();
});

function logOf(all: SimulatedCluster, number: number): Log {
  return createLog({ json: true, quiet: true, clock: all.node(number).clock, write: (line) => all.log.push(line) });
}

function setOf(all: SimulatedCluster, number: number): ErasureSet {
  return all.store(number).pools.activeSets[0] as ErasureSet;
}

test("a start calls each drive a few times, however large its set is", async () => {
  const calls = spyOn(SimulatedNetwork.prototype, "call");
  await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, nodes: 2, drivesEach: 8, parity: 4 });

  expect(calls.mock.calls.length / 16).toBeLessThan(16);
});

test("nodes that start together on a slow network write each document once", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, drivesEach: 2, sets: 2 });
  const writes = spyOn(Documents.prototype, "write");
  all.network.delayMs = 50;

  for (const { number, clock } of all.nodes) startStandby(all.store(number), { clock, log: logOf(all, number) });
  await all.time.finish(Promise.all(all.nodes.map(({ number }) => iamOf(all, number).start())));
  await all.time.pass(20_000);

  const standby = expect.stringContaining("standby");
  expect(writes.mock.calls.map(([path]) => path).sort()).toEqual([standby, standby, FORMAT_PATH]);
  expect(all.log.filter((line) => line.includes('"warn"'))).toEqual([]);
});

test("a drive that has just missed another node's write is not damaged, but one that lacks an old write is", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  await all.time.finish(all.node(4).stop());
  await all.time.finish(all.store(1).pools.writeDocument(KEY.path, BYTES));
  await all.time.finish(all.node(4).start());

  const set = setOf(all, 2);
  const reports = spyOn(set.resources.damage, "report").mockReturnValue();
  const deps = { locks: all.store(2).pools.locks, log: logOf(all, 2) };
  const { hintStore } = present(all.store(2).sets[0], "a set");
  const scrub = new ScrubJob(
    set,
    new TreeCheck(set, { ...deps, hintStore, graceMs: 0 }),
    { scrubDays: 1, scrubBytesPerSecond: null },
    deps,
  );
  const pass = { status: { found: 0 }, pace: () => Promise.resolve() } as unknown as Pass;

  await all.time.finish(scrub.visit({ key: KEY }, pass));
  expect(scrub.totals.damaged).toBe(0);
  expect(reports).toHaveBeenCalledWith({ ...KEY, why: "shard" });

  all.node(2).clock.aheadMs = 3_600_000;
  await all.time.finish(scrub.visit({ key: KEY }, pass));
  expect(scrub.totals.damaged).toBe(1);
});

test.each([
  ["leaves a write in doubt to a resolver that is at work, until that stops", 0.5, 1],
  ["joins that resolver now and then", 0, 0],
])("a sweep %s", async (_, chance, expected) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const { pools, background, loops, drives } = all.store(2);
  const drive = present(drives()[0], "a drive");
  const doubts = async (): Promise<number> => must(await all.time.finish(drive.doubts(null))).length;

  // The writer hears no vote, and dies.
  for (const number of [2, 3, 4]) all.network.cut(number, 1);
  all
    .store(1)
    .pools.writeDocument(KEY.path, BYTES)
    .catch(() => undefined);
  await all.time.pass(100);
  all.node(1).kill();
  expect(await doubts()).toBe(1);

  const set = setOf(all, 2);
  spyOn(set.resources.rng, "next").mockReturnValue(chance);
  new DoubtSweep({ set, locks: pools.locks, background, clock: all.node(2).clock, loops }).start();
  for (let fences = 0; fences < 4; fences++) {
    await all.time.finish(drive.fence(KEY, set.resources.stamps.above(0n)));
    await all.time.pass(3_000);
  }
  expect(await doubts()).toBe(expected);

  await all.time.pass(10_000);
  expect(await doubts()).toBe(0);
});
