/**
 * Inspects all pools on the command line before writing to any. The empty mount points of an unmounted pool look like a
 * new pool. Formatting them, or starting without the pool, would hide the pool's objects.
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import { isRequired, type PoolName } from "#store/erasure/layout/layout.ts";
import { omittedPools } from "#store/erasure/layout/pool-meta.ts";
import type { Reports } from "#store/erasure/layout/pool-report.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { nestedPaths } from "#store/storage/slot/nested-drives.ts";
import { type ClassifiedPool, inspectPool, type OpenPoolOptions, StartError } from "#store/storage/slot/open-pool.ts";
import type { DriveDeps } from "#store/storage/slot/use-drive.ts";

/** A pool from the command line, with the options for opening the pool and the result of the inspection. */
export interface InspectedPool {
  readonly layout: PoolLayout;
  readonly options: Omit<OpenPoolOptions, "deploymentId">;
  readonly pool: ClassifiedPool;
}

export interface InspectDeps {
  readonly native: SharedDisk;
  readonly deps: DriveDeps;
  readonly absolute: (path: string) => string;
}

/** Builds the options with which a pool is inspected and opened. */
export function poolOptionsOf({ endpoints, setSize, resize }: PoolLayout, by: InspectDeps): InspectedPool["options"] {
  const paths = endpoints.map(by.absolute);
  const hasAnySetSize = resize?.isSource === true;
  const mustExist = resize?.isAdded === false;
  return { ...by.deps, endpoints, paths, setSize, hasAnySetSize, mustExist, disk: by.native };
}

/**
 * Inspects the pools of a single node, in the order of the arguments. Throws StartError as `inspectPool` does, and also
 * if there is a new pool and either `refusesNew` is set, a formatted pool follows, or drives are nested.
 */
export async function inspectPools(
  layouts: readonly PoolLayout[],
  by: InspectDeps & { readonly refusesNew: boolean },
): Promise<readonly InspectedPool[]> {
  const seen: InspectedPool[] = [];
  for (const layout of layouts) {
    const options = poolOptionsOf(layout, by);
    seen.push({ layout, options, pool: await inspectPool(options) });
  }

  const isNew = ({ pool }: InspectedPool): boolean => pool.verdict.kind === "fresh";
  const first = seen.find(isNew);
  if (first === undefined) return seen;
  if (by.refusesNew) {
    throw new StartError(
      "NotMounted",
      `there is no deployment in ${first.layout.argument}: is the path right, and are the drives mounted? ` +
        "Nothing was written",
    );
  }

  refuseNested(seen);
  const later = seen.slice(seen.indexOf(first)).find((one) => !isNew(one));
  if (later !== undefined) throw newBeforeFormatted(first.layout, later.layout);
  return seen;
}

/** Checks the paths of this node's drives. Throws StartError if a drive of this node is nested in another. */
export function refuseNested(pools: readonly Pick<InspectedPool, "options">[]): void {
  const own = pools.flatMap(({ options: { paths, endpoints, others } }) =>
    paths.filter((_, i) => (others?.remote(endpoints[i] as string) ?? null) === null),
  );
  const nested = nestedPaths(own.map(driveOf));
  if (nested === null) return;
  throw new StartError("SameDriveTwice", `${nested[1]} is inside ${nested[0]}: a drive must not contain another`);
}

/** Returns the error for an empty pool that precedes a formatted pool, and so is probably not mounted. */
export function newBeforeFormatted(empty: PoolLayout, later: PoolLayout): StartError {
  return new StartError(
    "PoolAway",
    `${empty.argument} is not formatted, but ${later.argument}, which follows it, is. Nothing was written. ` +
      `If the drives of ${empty.argument} are not mounted, mount them and start again. ` +
      "If it is a new pool, name it after the existing ones. If it was drained and deleted, remove its argument",
  );
}

/** Returns the error for an old pool of a resize that cannot be found. `why` says what the drives show. */
export function noSuchPool({ argument }: PoolLayout, why: string): StartError {
  return new StartError(
    "PoolAway",
    `the resize needs the pool ${argument}, but ${why}. Nothing was written. Check --resize-from, and mount the drives`,
  );
}

/** The arguments of the pools that may hold objects and are not among `found`. */
export function missingPools({ layout, pools }: Reports, found: readonly PoolName[]): readonly string[] {
  if (layout === null) {
    const formatted = found.filter(({ isNew }) => isNew !== true).map(({ argument }) => argument);
    return omittedPools(pools, formatted);
  }

  const missing = layout.pools.filter((entry) => isRequired(entry) && !found.some(({ id }) => id === entry.id));
  return missing.map(({ argument }) => argument);
}

/**
 * Refuses arguments that leave out a pool. Throws StartError if any pool is `missing`. The message shows what the
 * drives say, and what the arguments say.
 */
export function refuseMissingPools(missing: readonly string[], reports: Reports, named: readonly PoolLayout[]): void {
  if (missing.length === 0) return;

  const list = (pools: readonly { readonly argument: string }[]): string =>
    pools.map(({ argument }) => argument).join(" ");
  const recorded = reports.pools.filter(({ decommission }) => decommission?.isComplete !== true);
  throw new StartError(
    "PoolAway",
    `this deployment also has objects in ${missing.join(" and ")}, which the command line does not name or where ` +
      `no drive is formatted. The drives list the pools "${list(recorded)}", the command line "${list(named)}". ` +
      "Nothing was written. Mount the drives and name every pool. To remove a pool, drain it first. " +
      "If a pool is permanently lost, start once with --accept-loss",
  );
}
