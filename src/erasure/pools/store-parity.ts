/** The parity of a whole store, for the reports that have one number although each pool has its own. */
import type { ErasureSet } from "../set/erasure-set.ts";
import { takesData } from "./layout.ts";
import type { Pools } from "./pools.ts";

/** The least that a new object gets. */
export function storeParity(pools: Pools): Pick<ErasureSet, "standardParity" | "reducedParity"> {
  const taking = pools.activeSets.filter((set) => takesData(pools.stateOf(set)));
  const sets = taking.length > 0 ? taking : pools.activeSets;
  return {
    standardParity: Math.min(...sets.map((set) => set.standardParity)),
    reducedParity: Math.min(...sets.map((set) => set.reducedParity)),
  };
}
