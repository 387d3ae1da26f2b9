/**
 * `sherd heal`: replays the writes that drives missed, then verifies and heals every key. Exits with 1 if a key could
 * not be healed. Also rebuilds damaged key indexes. A dry run does not read the indexes, and exits with 1 if a key
 * needs healing or a commit log is damaged.
 */

import { isOn } from "#app/client/flags.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { openForCommand } from "#app/node/preflight/overrides.ts";
import { bucketNames, usageOfBuckets } from "#store/erasure/list/bucket-usage.ts";
import { checkIndexes } from "#store/heal/check-indexes.ts";
import { checkDrives } from "#store/heal/drives/check-drives.ts";
import { type HealProgress, healDrives, RebuildLog } from "#store/heal/drives/drive-healer.ts";
import { HealJobs } from "#store/heal/heal-jobs.ts";
import { JobTable } from "#store/jobs/job-table.ts";
import { waitForIndexes } from "#store/jobs/walk-keys.ts";
import { type CommandRuntime, type RunCommand, refuseNodes } from "./command.ts";

export const heal: RunCommand = async ({ options, endpoints, flags }, runtime) => {
  const { clock, log, progress } = runtime;
  refuseNodes("heal", endpoints);

  if (isOn(flags.get("dry-run")?.at(-1))) return await dryRun({ ...options, readOnly: true }, endpoints, runtime);

  const store = await openForCommand(options, endpoints, runtime);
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
  const { replay, comparison } = new HealJobs(jobs, { store: pools, sets, locks: pools.locks, log, settings: options });
  // A set that fails here fails in the walk below too, which reports it.
  for (const runner of [replay, comparison]) await Promise.allSettled([runner.round(signal)]);

  // A damaged key index is rebuilt in the background while the keys are healed.
  const buckets = (await bucketNames(pools)) ?? [];
  let checkedRows = 0;
  const onRows = (rows: number): void => {
    checkedRows += rows;
    if (!options.json) progress.show({ done: checkedRows, total: null, unit: "index rows" });
  };
  for (const set of pools.activeSets) await checkIndexes(set, { buckets, signal, onRows });

  // Complete key indexes give the object count for the progress bar.
  const usage = await usageOfBuckets(pools);
  const isCounted = usage.length > 0 && usage.length === buckets.length;
  const total = isCounted ? usage.reduce((sum, { objects }) => sum + objects, 0) : null;

  progress.restart();
  const lines = new RebuildLog(log, clock, { what: "all drives" });
  const onProgress = (at: HealProgress): void => {
    if (options.json) lines.progress(at);
    else progress.show({ done: at.keys, total, unit: "objects" });
  };
  const done = await healDrives(pools, { deep: true, signal, log, onProgress });
  for (const set of pools.activeSets) await waitForIndexes(set, signal, "all");
  progress.end();
  lines.end(done);

  if (done.failed === 0) for (const set of sets) await set.markRebuilt();
  await store.close();
  return done.failed + done.lost === 0 ? 0 : 1;
};

async function dryRun(options: ServerOptions, endpoints: readonly string[], runtime: CommandRuntime): Promise<number> {
  const { log, progress } = runtime;
  const store = await openForCommand(options, endpoints, runtime);

  const onKey = (done: number): void => {
    if (!options.json) progress.show({ done, total: null, unit: "objects" });
  };
  const checked = await checkDrives(store.pools.activeSets, { log, signal: new AbortController().signal, onKey });
  progress.end();

  // Opening such a drive has logged the damage and the command that repairs it.
  const damagedLogs = store.drives().filter(({ hasDamagedLog }) => hasDamagedLog).length;
  log.info("dry run finished", { ...checked, damagedLogs, keyIndexes: "not checked" });

  await store.close();
  return checked.damaged + checked.unchecked + checked.offlineDrives + damagedLogs === 0 ? 0 : 1;
}
