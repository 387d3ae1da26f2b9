/** Metrics of remote tiers. */
import type { Families } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** Counted since the start of this node. */
export interface TierFacts {
  readonly transitions: number;
  readonly transitionedBytes: number;
  readonly restores: number;
  readonly deletes: number;
  readonly failures: number;
  readonly queued: number;
}

export function addTierMetrics(metrics: Metrics, facts: () => TierFacts): void {
  metrics.add("node", (families) => tierFamilies(families, facts()));
}

function tierFamilies({ gauge, counter }: Families, facts: TierFacts): void {
  gauge("minio_node_ilm_transition_pending_tasks", "Keys that wait to be moved to a tier", [[{}, facts.queued]]);
  counter("sherd_tier_transitions_total", "Versions moved to a tier", [[{}, facts.transitions]]);
  counter("sherd_tier_transitioned_bytes_total", "Stored bytes moved to a tier", [[{}, facts.transitionedBytes]]);
  counter("sherd_tier_restores_total", "Copies restored from a tier", [[{}, facts.restores]]);
  counter("sherd_tier_deletes_total", "Objects deleted in a tier", [[{}, facts.deletes]]);
  counter("sherd_tier_failures_total", "Reads, transitions, restores and deletes that failed", [[{}, facts.failures]]);
}
