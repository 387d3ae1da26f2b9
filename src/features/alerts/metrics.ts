/** Metrics of the alerts about the store's health. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** One for each enabled receiver. `sent` and `failures` count the attempts of this process since its start. */
export type AlertFacts = readonly {
  readonly name: string;
  readonly pending: number;
  readonly sent: number;
  readonly failures: number;
}[];

export function addAlertMetrics(metrics: Metrics, facts: () => AlertFacts): void {
  metrics.add("node", (families) => alertFamilies(families, facts()));
}

function alertFamilies({ gauge, counter }: Families, facts: AlertFacts): void {
  const rows = (of: "pending" | "sent" | "failures"): MetricRow[] =>
    facts.map((one) => [{ receiver: one.name }, one[of]]);

  counter("sherd_alerts_sent_total", "Alerts that a receiver has accepted from this node", rows("sent"));
  counter("sherd_alert_failures_total", "Failed attempts of this node to deliver an alert", rows("failures"));
  gauge("sherd_alerts_pending", "Alerts that wait for a receiver, in the whole store", rows("pending"));
}
