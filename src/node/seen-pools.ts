/**
 * Inspects all pools on the command line before writing to any. The empty mount points of an unmounted pool look like a
 * new pool. Formatting them, or starting without the pool, would hide the pool's objects.
 */
import type { PoolLayout } from "../config/endpoints.ts";
import { nestedPaths } from "../storage/bay/nested-drives.ts";
import { inspectPool, type OpenPoolOptions, type SeenPool, StartError } from "../storage/bay/open-pool.ts";
import type { DriveDeps } from "../storage/bay/use-drive.ts";
import type { SharedDisk } from "../sys/disk.ts";

export interface SeenLayout {
  readonly layout: PoolLayout;
  readonly places: Omit<OpenPoolOptions, "deploymentId">;
  readonly pool: SeenPool;
}

/**
 * Returns the pools in argument order. Throws StartError if a new pool precedes a formatted one, or if one drive of a
 * new pool is nested in another. With `refusesNew`, any new pool is an error.
 */
export async function inspectPools(
  layouts: readonly PoolLayout[],
  by: {
    readonly native: SharedDisk;
    readonly deps: DriveDeps;
    readonly absolute: (path: string) => string;
    readonly refusesNew: boolean;
  },
): Promise<readonly SeenLayout[]> {
  const seen: SeenLayout[] = [];
  for (const layout of layouts) {
    const { endpoints, setSize } = layout;
    const places = { ...by.deps, endpoints, paths: endpoints.map(by.absolute), setSize, disk: by.native };
    seen.push({ layout, places, pool: await inspectPool(places) });
  }
  const isNew = ({ pool }: SeenLayout): boolean => pool.verdict.kind === "fresh";
  const first = seen.find(isNew);
  if (first !== undefined && by.refusesNew)
    throw new StartError(
      "NotMounted",
      `there is no deployment in ${first.layout.argument}: is the path right, and are the drives mounted? ` +
        "Nothing was written",
    );
  const nested = first === undefined ? null : nestedPaths(seen.flatMap(ownPaths));
  if (nested !== null)
    throw new StartError("SameDriveTwice", `${nested[1]} is inside ${nested[0]}: a drive must not contain another`);
  const later = first === undefined ? undefined : seen.slice(seen.indexOf(first)).find((one) => !isNew(one));
  if (first === undefined || later === undefined) return seen;
  throw new StartError(
    "PoolAway",
    `${first.layout.argument} is not formatted, but ${later.layout.argument}, which follows it, is. ` +
      "Nothing was written. " +
      `If the drives of ${first.layout.argument} are not mounted, mount them and start again. ` +
      "If it is a new pool, name it after the existing ones",
  );
}

function ownPaths({ places: { paths, endpoints, others } }: SeenLayout): readonly string[] {
  return paths.filter((_, i) => (others?.remote(endpoints[i] as string) ?? null) === null);
}

/** Throws StartError if any pool that holds objects is missing. Takes the arguments of those pools. */
export function refuseWithout(away: readonly string[]): void {
  if (away.length === 0) return;
  throw new StartError(
    "PoolAway",
    `this deployment also has objects in ${away.join(" and ")}, which the command line does not name or where ` +
      "no drive is formatted. Nothing was written. Mount the drives and name every pool. " +
      "If a pool is permanently lost, start once " +
      "with --accept-loss",
  );
}
