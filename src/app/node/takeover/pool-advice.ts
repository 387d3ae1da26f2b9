/** What the states of the pools mean for a takeover from MinIO and for a return to it. */

import { hasEllipses } from "#app/config/endpoints.ts";
import { LAYOUT_DOCUMENT, type PoolEntry } from "#store/erasure/layout/layout.ts";
import { withRebalanceStopped } from "#store/erasure/layout/minio-rebalance.ts";
import { decodePoolMeta, layoutInPoolMeta } from "#store/erasure/layout/pool-meta.ts";

/** Notes for `sherd plan`. `reports`: the pool.bin of every pool that has one. Throws FormatError. */
export function advisePools(reports: readonly Uint8Array[]): string[] {
  const layouts = reports.flatMap((report) => LAYOUT_DOCUMENT.decode(layoutInPoolMeta(report)) ?? []);
  const [newest] = layouts.sort((a, b) => b.revision - a.revision);
  if (newest !== undefined) {
    // What a resize has drained is in no argument, and its drives may be those of the new pool.
    const isGone = ({ id, state, isRemoved }: PoolEntry): boolean =>
      state === "drained" && newest.resize !== undefined && (isRemoved || newest.resize.from.includes(id));
    const pools = newest.pools.filter((pool) => !isGone(pool));

    const leaving = pools.filter(({ state }) => state !== "open");
    return [...leaving.map(({ argument, state }) => `pool ${argument} is ${state}`), returnAdvice(pools)];
  }

  return (reports[0] === undefined ? [] : decodePoolMeta(reports[0])).flatMap(({ argument, decommission }) => {
    if (decommission === null) return [];
    const how = decommission.isComplete ? "has decommissioned" : "began to decommission";
    return `MinIO ${how} ${argument}: it will be read and take no new objects; \`sherd pool drain\` moves what is left`;
  });
}

/**
 * Returns a notice if `stored`, MinIO's rebalance.bin, shows a running rebalance. Throws FormatError if the file is
 * damaged.
 */
export function adviseRebalance(stored: Uint8Array | null): string[] {
  if (stored === null || withRebalanceStopped(stored, 0n) === stored) return [];
  return ["MinIO is rebalancing the pools: that will stop, and `sherd pool rebalance` starts it again"];
}

/**
 * Says whether the pools allow a return to MinIO. MinIO picks among copies of equal time by the order of the pools, so
 * it may show the old tags of a moved version.
 */
export function returnAdvice(pools: readonly { readonly argument: string; readonly state: string }[]): string {
  const named = (...states: readonly string[]): string =>
    pools.flatMap(({ argument, state }) => (states.includes(state) ? [argument] : [])).join(" and ");

  const moving = named("draining", "sealed", "giving");
  if (moving !== "") {
    return `a return to MinIO is not safe while objects move out of ${moving}: let that finish, or cancel it`;
  }

  const needed = pools.filter(({ state }) => state !== "drained");
  const plain = needed.length > 1 ? needed.find(({ argument }) => !hasEllipses(argument)) : undefined;
  if (plain !== undefined) {
    return `MinIO takes several pools only if each is written with {a...b}, which ${plain.argument} is not`;
  }

  const drained = named("drained");
  return `the pools allow a return to MinIO${drained === "" ? "" : `, with ${drained} left out of its arguments`}`;
}
