/**
 * SetLeases decides which node runs the leased jobs of a set (ADR 0044). The preferred node is counted from the number
 * of the set, so that sets spread over the nodes that have their drives.
 */

import type { LockSpec } from "#base/core/locks.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { SpreadLeases, type SpreadLeasesDeps } from "./spread-leases.ts";

export interface SetLeasesOptions extends SpreadLeasesDeps {
  /** All sets of the deployment. */
  readonly sets: readonly ErasureSet[];
  /** The numbers of the nodes that have drives of a set. */
  readonly nodesOf: (set: ErasureSet) => readonly number[];
}

export class SetLeases extends SpreadLeases<ErasureSet> {
  constructor(options: SetLeasesOptions) {
    const { sets, nodesOf } = options;
    const specs = new Map<ErasureSet, LockSpec>();
    for (const set of sets) {
      const nodes = nodesOf(set);
      const voters = nodes.map((_, i) => nodes[(set.setIndex + i) % nodes.length] as number);
      const name = `${SYSTEM_BUCKET}/lease/set-${set.id}`;
      specs.set(set, { name, purpose: "scanner and scrub", voters, isStanding: true });
    }

    super(specs, options);
  }
}
