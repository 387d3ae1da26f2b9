/** The metrics of background loops. Loops of one name share a series. */

import type { LoopFacts } from "../loops.ts";
import type { Families, MetricRow } from "./families.ts";
import type { Metrics } from "./metrics.ts";

export function addLoopMetrics(metrics: Metrics, facts: () => readonly LoopFacts[]): void {
  metrics.add("node", (families) => loopFamilies(families, facts()));
}

function loopFamilies({ gauge, counter }: Families, loops: readonly LoopFacts[]): void {
  const each = (of: (facts: LoopFacts) => number): MetricRow[] =>
    loops.map((facts) => [{ loop: facts.name }, of(facts)]);

  counter(
    "sherd_loop_rounds_total",
    "Rounds of the background loop that have ended",
    each(({ rounds }) => rounds),
  );
  counter(
    "sherd_loop_errors_total",
    "Rounds of the background loop that have failed",
    each(({ errors }) => errors),
  );
  gauge(
    "sherd_loop_running_seconds",
    "Age of the oldest round that is running, or 0 between rounds",
    each(({ runningMs }) => runningMs / 1000),
  );
  gauge(
    "sherd_loop_stuck",
    "1 if all rounds have failed for a minute, or a round that should be short has taken 15 minutes",
    each(({ stuck }) => Number(stuck.length > 0)),
  );
}
