/** What the fixed seeds of cluster.test.ts and the sweep of sweep.slow.ts have in common. */
import { loadCodec } from "#base/codec/native.ts";
import { type Layout, type RunPlan, runCluster } from "./cluster-run.ts";

export const codec = loadCodec();

export const RIVALS: RunPlan = { faults: [], clients: 5, operationsEach: 6, areRivals: true };

export const LAYOUTS: readonly Layout[] = [
  { pools: 2, sets: 1 },
  { pools: 3, sets: 1 },
  { pools: 1, sets: 2 },
  { pools: 2, sets: 2 },
];

/** The violation and the trace of the first failing run; "" = all passed. */
export async function firstFailure(seeds: readonly number[], plan: RunPlan): Promise<string> {
  for (const seed of seeds) {
    const { problems, story } = await runCluster(codec, seed, plan);
    if (problems.length > 0) return `seed ${seed}:\n${problems.join("\n")}\n\nWhat happened:\n${story}`;
  }
  return "";
}
