/**
 * `sherd heal`: replays the writes that drives missed, then verifies and heals every key. Exits with 1 if a key could
 * not be healed.
 */

import { usageOfBuckets } from "../erasure/list/bucket-usage.ts";
import { type HealProgress, healDrives, RebuildLog } from "../heal/drives/drive-healer.ts";
import { HealJobs } from "../heal/heal-jobs.ts";
import { JobTable } from "../jobs/job-table.ts";
import { openStore } from "../node/store/open-store.ts";
import { type RunCommand, refuseNodes } from "./command.ts";

export const heal: RunCommand = async ({ options, endpoints }, runtime) => {
  const { clock, log, progress } = runtime;
  refuseNodes("heal", endpoints);

  const store = await openStore(options, endpoints, runtime);
  const { pools, sets } = store;
  const { signal } = new AbortController();

  const jobs = new JobTable({
    pools,
    lease: () => signal,
    load: { inFlight: 0, begun: 0 },
    eventLoopLag: () => 0,
    clockOf: () => clock,
    loops: store.loops,
    log,
  });
  const { replay, comparison } = new HealJobs(jobs, { sets, locks: pools.locks, log, settings: options });
  // A set that fails here fails in the walk below too, which reports it.
  for (const runner of [replay, comparison]) await Promise.allSettled([runner.round(signal)]);

  // Complete key indexes give the object count for the progress bar.
  const usage = await usageOfBuckets(pools);
  const isCounted = usage.length > 0 && usage.length === (await pools.listBuckets()).length;
  const total = isCounted ? usage.reduce((sum, { objects }) => sum + objects, 0) : null;

  progress.restart();
  const lines = new RebuildLog(log, clock, { what: "all drives" });
  const onProgress = (at: HealProgress): void => {
    if (options.json) lines.progress(at);
    else progress.show({ done: at.keys, total, unit: "objects" });
  };
  const done = await healDrives(pools, { deep: true, signal, log, onProgress });
  progress.end();
  lines.end(done);

  if (done.failed === 0) for (const set of sets) await set.markRebuilt();
  await store.close();
  return done.failed + done.lost === 0 ? 0 : 1;
};
