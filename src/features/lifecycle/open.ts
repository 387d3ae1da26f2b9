/** Opens the application of lifecycle rules. */
import type { Node } from "#features/node.ts";
import { Lifecycle } from "./lifecycle.ts";
import { addLifecycleMetrics } from "./metrics.ts";

/** Opens the lifecycle feature. Its work starts and stops with the node's jobs. */
export function openLifecycle(node: Node, { recentKeyBytes }: { readonly recentKeyBytes: number }): Lifecycle {
  const { objects, peers, drives, jobs, log } = node;
  const lifecycle = new Lifecycle({ objects, store: { peers, drives }, jobs, log, recentKeyBytes });

  addLifecycleMetrics(node.metrics, () => lifecycle.facts());
  return lifecycle;
}
