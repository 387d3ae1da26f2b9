/**
 * Metrics renders in Prometheus' text format what the parts of a node have added to it: each has a `metrics.ts` in its
 * folder. They use the names that MinIO's dashboards expect (docs/reference/s3.md §6.2, v2 names), and `sherd_*` for
 * metrics that MinIO does not have. Each scrape gets its own registry. Unknown values are omitted.
 */

import type { Families, MetricRow, MetricsKind } from "./families.ts";
import { mergeFamilies, type RecordedFamily, recordFamilies } from "./metric-totals.ts";
import { translatedToV3, type V3Selection } from "./metrics-v3.ts";
import { newRegistry } from "./registry.ts";
import { RequestCounters } from "./request-counters.ts";
import { adminFamilies, bucketFamilies, labelOf, requestFamilies } from "./request-metrics.ts";

const KINDS: ReadonlySet<string> = new Set<MetricsKind>(["node", "cluster", "bucket", "resource"]);
const PATH = "/minio/v2/metrics/";

/** Returns the kind of metrics that a request path asks for, or null for any other path. */
export function metricsKindOf(path: string): MetricsKind | null {
  if (path === "/minio/prometheus/metrics") return "cluster"; // the path before version 2
  const kind = path.startsWith(PATH) ? path.slice(PATH.length) : "";
  return KINDS.has(kind) ? (kind as MetricsKind) : null;
}

/** The kinds of metrics that differ between the processes of a node. */
export type PartKind = Exclude<MetricsKind, "resource">;

/**
 * Where families are shown. Those of "node" and "…, by process" differ between the processes of a node, and are
 * combined. The others describe the store or the machine, so only the process that is scraped collects them.
 */
export type MetricsScope = MetricsKind | "cluster, by process" | "bucket, by process";

const SCOPES_OF_SCRAPE: Readonly<Record<MetricsKind, readonly MetricsScope[]>> = {
  node: ["node"],
  cluster: ["node", "cluster", "cluster, by process"],
  bucket: ["bucket", "bucket, by process"],
  resource: ["resource"],
};
const SCOPES_OF_PART: Readonly<Record<PartKind, readonly MetricsScope[]>> = {
  node: ["node"],
  cluster: ["node", "cluster, by process"],
  bucket: ["bucket, by process"],
};

/** Reports families for one scrape. `kind` lets a costly measurement serve both "node" and "cluster". */
type Collect = (families: Families, kind: MetricsKind) => Promise<void> | void;

export interface MetricsOptions {
  /** Value of the `server` label: host:port of this node. */
  readonly server: string;
  /** Returns the `part` of all processes of the node, combined. Default: this is the only process. */
  readonly totals?: (kind: PartKind) => Promise<readonly RecordedFamily[]>;
}

/** Carries the names of operations between processes, for the labels of version 3. It is not exported. */
const OPERATIONS = "operations";

export class Metrics {
  readonly requests = new RequestCounters();
  /** Counts requests to the admin API and STS. */
  readonly adminRequests = new RequestCounters();
  private readonly collectors: { readonly scope: MetricsScope; readonly collect: Collect }[] = [];

  constructor(private readonly options: MetricsOptions) {
    this.add("node", (families) => requestFamilies(families, this.requests));
    this.add("node", (families) => adminFamilies(families, this.adminRequests));
    this.add("bucket, by process", (families) => bucketFamilies(families, this.requests));
  }

  add(scope: MetricsScope, collect: Collect): void {
    this.collectors.push({ scope, collect });
  }

  async render(kind: MetricsKind): Promise<string> {
    const { registry, families } = await newRegistry();
    registry.setDefaultLabels({ server: this.options.server });
    await this.collectOfNode(kind, families, new Map());
    return await registry.metrics();
  }

  /** Renders groups of version 3. `asList`: a Markdown table of the names instead of the figures. */
  async renderV3(selection: V3Selection, asList: boolean): Promise<string> {
    const { registry, families } = await newRegistry();
    const operations = new Map([...this.requests.apis.keys()].map((api) => [labelOf(api), api]));
    for (const kind of new Set(selection.groups.map(({ from }) => from))) {
      const translated = translatedToV3(families, kind, selection, { server: this.options.server, operations });
      await this.collectOfNode(kind, translated, operations);
    }
    if (!asList) return await registry.metrics();

    const rows = (await registry.getMetricsAsJSON()).map(({ name, type, help, values }) => {
      const labels = Object.keys(values[0]?.labels ?? {}).join(",");
      return `| \`${name}\` | \`${type}\` | ${help} | \`${labels}\` |\n`;
    });
    return `| Name | Type | Help | Labels |\n| --- | --- | --- | --- |\n${rows.join("")}`;
  }

  /** What this process contributes to the metrics of its node. It leaves out most of what describes the store. */
  part(kind: PartKind): Promise<RecordedFamily[]> {
    return recordFamilies(async (families) => {
      const operations = Array.from(this.requests.apis.keys(), (api): MetricRow => [{ api }, 0]);
      families.counter(OPERATIONS, "", operations);
      await this.collect(SCOPES_OF_PART[kind], kind === "cluster" ? "node" : kind, families);
    });
  }

  /** Adds the operations that other processes have counted to `operations`, before it reports any family. */
  private async collectOfNode(kind: MetricsKind, families: Families, operations: Map<string, string>): Promise<void> {
    const { totals } = this.options;
    const collectOwn = (into: Families): Promise<void> => this.collect(SCOPES_OF_SCRAPE[kind], kind, into);
    if (totals === undefined || kind === "resource") return await collectOwn(families);

    const [own, ofAll] = await Promise.all([recordFamilies(collectOwn), totals(kind)]);
    const merged = mergeFamilies([...own, ...ofAll], (_, total) => total);

    const counted = merged.find(({ name }) => name === OPERATIONS)?.rows ?? [];
    for (const [{ api = "" }] of counted) operations.set(labelOf(api), api);
    for (const { type, name, help, rows } of merged) if (name !== OPERATIONS) families[type](name, help, rows);
  }

  /** Runs the collectors of these scopes sequentially, so that the families have the same order in every scrape. */
  private async collect(scopes: readonly MetricsScope[], kind: MetricsKind, families: Families): Promise<void> {
    for (const { scope, collect } of this.collectors) if (scopes.includes(scope)) await collect(families, kind);
  }
}
