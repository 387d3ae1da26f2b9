/**
 * Node numbers appear in stamps (the logical timestamps of writes), in lock requests and in the names of hint folders,
 * so all nodes must agree on them while their arguments differ. The layout records them for each pool (ADR 0085).
 */
import { entryOf, type Layout } from "./layout.ts";

export interface PoolHosts {
  readonly id: string;
  /** The hosts of the pool's drives, each once, in the order of the drives. */
  readonly hosts: readonly string[];
}

/**
 * Returns the number of every host. A host keeps the number that the layout has at its position in a pool, also under a
 * new name. New hosts are numbered in order, after the highest number so far: the nodes of a pool that was just removed
 * may still be running.
 */
export function numberHosts(layout: Layout, pools: readonly PoolHosts[]): ReadonlyMap<string, number> {
  const numbers = new Map<string, number>();
  const used = new Set<number>();
  const assign = (host: string, number: number): void => {
    numbers.set(host, number);
    used.add(number);
  };

  for (const pool of pools) {
    for (const [i, host] of pool.hosts.entries()) {
      const recorded = entryOf(layout, pool)?.nodes[i];
      if (recorded !== undefined && !numbers.has(host) && !used.has(recorded)) assign(host, recorded);
    }
  }

  let next = numberLimit(layout, []);
  for (const host of pools.flatMap(({ hosts }) => hosts)) {
    if (numbers.has(host)) continue;
    assign(host, next);
    next++;
  }
  return numbers;
}

/**
 * One more than the highest number in the layout or among `numbers`. It sizes the node's field in a stamp, and does not
 * shrink when a pool is removed, because the layout keeps the entry.
 */
export function numberLimit(layout: Layout, numbers: Iterable<number>): number {
  return 1 + Math.max(-1, ...numbers, ...layout.pools.flatMap(({ nodes }) => nodes));
}
