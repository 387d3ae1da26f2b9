/** Metrics of site replication, for buckets and identities. The lag of objects is that of bucket replication. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** A peer site as this node sees it. */
export interface SiteFacts {
  readonly name: string;
  readonly isOnline: boolean;
  /** Time since both sites had the same buckets, settings and identities, in ms. */
  readonly sinceEqualMs: number;
  readonly failures: number;
}

export function addSiteMetrics(metrics: Metrics, facts: () => readonly SiteFacts[]): void {
  metrics.add("node", (families) => siteFamilies(families, facts()));
}

function siteFamilies({ gauge }: Families, sites: readonly SiteFacts[]): void {
  const each = (of: (site: SiteFacts) => number): MetricRow[] => sites.map((site) => [{ site: site.name }, of(site)]);

  gauge(
    "sherd_site_online",
    "1 if this node's last request to the site succeeded",
    each(({ isOnline }) => Number(isOnline)),
  );
  gauge(
    "sherd_site_metadata_lag_seconds",
    "Time since this node last found the same buckets, settings and identities on the site",
    each(({ sinceEqualMs }) => sinceEqualMs / 1000),
  );
  gauge(
    "sherd_site_metadata_failures",
    "Buckets and identities of the site that could not be applied here",
    each(({ failures }) => failures),
  );
}
