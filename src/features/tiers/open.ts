/** Opens remote tiers. */
import type { Node } from "#features/node.ts";
import { addTierMetrics } from "./metrics.ts";
import { Tiers } from "./tiers.ts";

/**
 * Opens the tiering feature. Call it before anything can overwrite or delete a version, or the version's data would
 * stay in their tier for ever. Its work starts and stops with the node's jobs.
 */
export async function openTiers(
  node: Node,
  budget: { readonly tierBytes: number; readonly tierSurveyBytes: number },
): Promise<Tiers> {
  const { objects, peers, nodeLocks } = node;
  const tiers = new Tiers({
    objects,
    pools: node.pools,
    register: node.register,
    transport: node.transport,
    jobs: node.jobs,
    log: node.log,
    cluster: { peers, nodeLocks },
    queueBytes: budget.tierBytes,
    surveyBytes: budget.tierSurveyBytes,
  });
  objects.hooks.useTiers(tiers);

  addTierMetrics(node.metrics, () => tiers.facts());
  node.queues.add(() => tiers.queueFacts());
  node.existingBuckets.listen((names) => tiers.work.failures.keepBuckets(names));

  await tiers.registry.detect();
  return tiers;
}
