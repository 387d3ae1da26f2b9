/** Heals that nobody polls hold a bounded amount of memory, for a bounded time. */
import { expect, test } from "bun:test";
import { NO_PEERS, REQUEST_BYTES_MAX } from "#base/core/peers.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { createLog } from "#base/observe/log.ts";
import { HealSequences, type SequenceStatus } from "#store/heal/heal-sequences.ts";
import { NodeClock, SimulatedTime } from "../../../sim/cluster/simulated-time.ts";
import { seededRng } from "../../../support/seeded.ts";

test("a heal pauses until its items are fetched, and is dropped when nobody polls", async () => {
  const time = new SimulatedTime();
  const clock = new NodeClock(time);
  const buckets = Array.from({ length: 200 }, (_, i) => ({ name: String(i).padEnd(10_000, "b") }));
  const store = { activeSets: [], locks: processLocks(), listBuckets: () => Promise.resolve(buckets) };
  const log = createLog({ json: true, quiet: true, clock, write: () => undefined });
  const heals = new HealSequences({ store, peers: NO_PEERS, clock, rng: seededRng(1), log });
  const order = { bucket: "", prefix: "", isRecursive: true, isDryRun: false, isDeep: false, sets: [] };
  const begun = Array.from({ length: 33 }, () => heals.begin(order, { path: "", client: "", settings: {} }));
  expect(begun.indexOf(null)).toBe(32);
  const names: string[] = [];
  for (let summary = "running"; summary === "running"; ) {
    await time.pass(240_000);
    const status = (await heals.poll(begun[0]?.token ?? "")) as SequenceStatus;
    expect(JSON.stringify(status).length).toBeLessThan(REQUEST_BYTES_MAX);
    names.push(...status.items.map(({ bucket }) => bucket));
    ({ summary } = status);
  }
  expect(names).toEqual(buckets.map(({ name }) => name));
  expect([await heals.poll(begun[1]?.token ?? ""), await heals.running()]).toEqual(["forgotten", []]);
  await heals.stop();
});
