import { expect, test } from "bun:test";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Pass } from "#store/jobs/job.ts";
import { runOnce } from "#store/jobs/job-run.ts";

test("a job that never waits for a drive still yields to the event loop every few milliseconds", async () => {
  const time = { ms: 0, yieldedMs: 0, longestMs: 0 };
  const yieldNow = (): Promise<void> => {
    time.yieldedMs = time.ms;
    return Promise.resolve();
  };
  const set = { clock: { nowMs: () => 0, elapsedMs: () => time.ms, yieldNow } } as ErasureSet;
  const begin = async (pass: Pass): Promise<void> => {
    for (let step = 0; step < 100; step++) {
      await pass.pace(1);
      time.longestMs = Math.max(time.longestMs, ++time.ms - time.yieldedMs);
    }
  };
  const job = { set, concurrency: 1, begin, entries: (): Entry[] => [], visit: () => Promise.resolve() };
  await runOnce(job, { signal: new AbortController().signal, onFailure: () => undefined });
  expect(time.longestMs).toBeLessThan(5);
});
