/**
 * `sherd heal` on stopped drives: replays the writes that drives missed, rebuilds replaced drives, and then verifies
 * and heals every key and every key index. Exits with 1 unless all drives are complete afterwards. A dry run does not
 * read the indexes. `remote/heal-server.ts` has the form for a running server.
 */

import { isOn } from "#app/client/flags.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { openForCommand } from "#app/node/preflight/overrides.ts";
import type { OpenedStore } from "#app/node/store/open-store.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { OperatingError } from "#base/core/errors.ts";
import type { Log } from "#base/observe/log.ts";
import { bucketNames, usageOfBuckets } from "#store/erasure/list/bucket-usage.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { HealJobs } from "#store/heal/heal-jobs.ts";
import { type HealItem, healPath, unwalkedItem } from "#store/heal/heal-path.ts";
import { JobTable } from "#store/jobs/job-table.ts";
import { waitForIndexes } from "#store/jobs/walk-keys.ts";
import { type CommandRuntime, type RunCommand, refuseNodes } from "./command.ts";
import { HealTally, isDamaged } from "./heal-tally.ts";

export const heal: RunCommand = async ({ options, endpoints, flags }, runtime) => {
  const { log } = runtime;
  refuseNodes("heal", endpoints);

  const isDryRun = isOn(flags.get("dry-run")?.at(-1));
  const store = await openForCommand({ ...options, readOnly: options.readOnly || isDryRun }, endpoints, runtime);
  const sets = store.pools.activeSets;

  if (!isDryRun) await catchUp(store, options, runtime);
  const tally = await healAll(store.pools, { isDryRun, json: options.json }, runtime);
  if (!isDryRun) for (const set of sets) await waitForIndexes(set, NEVER_ABORTED, "all");
  runtime.progress.end();

  const drives = {
    offlineDrives: sets.flatMap((set) => set.drives).filter((drive) => !isOnline(drive)).length,
    drivesToRebuild: store.localSlots.filter(({ isReplaced }) => isReplaced).length,
    // Opening such a drive has logged the damage and the command that repairs it.
    damagedLogs: store.drives().filter(({ hasDamagedLog }) => hasDamagedLog).length,
  };
  if (isDryRun) log.info("dry run finished", { ...tally.counts, ...drives, keyIndexes: "not checked" });
  else log.info("heal finished", { ...tally.counts, ...drives });

  await store.close();
  return tally.isComplete && Object.values(drives).every((count) => count === 0) ? 0 : 1;
};

/** Runs, once each, the jobs with which a server brings its drives up to date. */
async function catchUp(store: OpenedStore, settings: ServerOptions, { clock, log }: CommandRuntime): Promise<void> {
  const { pools, sets, loops } = store;
  const jobs = new JobTable({
    pools,
    lease: () => NEVER_ABORTED,
    load: { inFlight: 0, begun: 0 },
    eventLoopLag: () => 0,
    clockOf: () => clock,
    loops,
    log,
  });
  const { replay, comparison, rebuild } = new HealJobs(jobs, { store: pools, sets, locks: pools.locks, log, settings });

  // Keys that an earlier rebuild has failed on must not wait for their backoff.
  rebuild.wake("forced");
  // A set that fails here fails in `healAll` too, which reports it.
  for (const runner of [replay, comparison, rebuild]) await Promise.allSettled([runner.round(NEVER_ABORTED)]);
}

/** Heals all sets concurrently, shows the progress, and logs what is left to do. */
async function healAll(
  pools: Pools,
  { isDryRun, json }: { readonly isDryRun: boolean; readonly json: boolean },
  { log, progress }: CommandRuntime,
): Promise<HealTally> {
  const tally = new HealTally();
  const total = await countObjects(pools);
  let rows = 0;

  const onIndexRows = (more: number): void => {
    rows += more;
    if (!json) progress.show({ done: rows, total: null, unit: "index rows" });
  };

  const healSet = (set: ErasureSet): Promise<void> => {
    const emit = (item: HealItem): Promise<void> => {
      const outcome = tally.add(item);
      if (outcome === "damaged" || outcome === "failed") logDamage(log, set, item);
      if (!json) progress.show({ done: tally.objects, total, unit: "objects" });
      return Promise.resolve();
    };

    const order = { bucket: "", prefix: "", isRecursive: true, isDeep: true, isDryRun, withUploads: true, sets: [set] };
    return healPath(pools, order, { signal: NEVER_ABORTED, log, emit, onIndexRows }).catch((error: unknown) => {
      // The buckets of this set cannot be listed. The other sets go on.
      if (!(error instanceof OperatingError)) throw error;
      return emit(unwalkedItem(set, { bucket: "", key: "", detail: error.message }, "unknown"));
    });
  };

  progress.restart();
  await Promise.all(pools.activeSets.map(healSet));
  return tally;
}

/** Returns the number of objects, or null unless the key indexes are complete. */
async function countObjects(pools: Pools): Promise<number | null> {
  const buckets = (await bucketNames(pools)) ?? [];
  const usage = await usageOfBuckets(pools);

  const isCounted = usage.length > 0 && usage.length === buckets.length;
  return isCounted ? usage.reduce((sum, { objects }) => sum + objects, 0) : null;
}

function logDamage(log: Log, set: ErasureSet, { bucket, key, versionId, detail, after }: HealItem): void {
  const drives = set.drives.filter((_, i) => isDamaged(after[i] ?? "ok")).map((drive) => drive?.endpoint);
  const fields = { bucket, key, versionId, drives: drives.join(" ") };

  if (detail === "") log.warn("key needs healing", fields);
  else log.warn("key cannot be checked or healed", { ...fields, message: detail });
}
