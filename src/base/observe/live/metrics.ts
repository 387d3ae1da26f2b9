/** Metrics of the live streams of traces, log entries and events. */
import type { MetricRow } from "../metrics/families.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { FeedStats } from "./feed.ts";

export function addFeedMetrics(metrics: Metrics, stats: () => readonly FeedStats[]): void {
  metrics.add("node", ({ gauge, counter }) => {
    const feeds = stats();
    const each = (field: "subscribers" | "dropped"): MetricRow[] =>
      feeds.map((feed) => [{ stream: feed.name }, feed[field]]);

    gauge("sherd_live_subscribers", "Clients of this node that follow a trace, the log or events", each("subscribers"));
    counter(
      "sherd_live_dropped_total",
      "Trace, log or event records dropped because a client read too slowly",
      each("dropped"),
    );
  });
}
