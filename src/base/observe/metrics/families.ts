/** The interface through which the parts of the server report their metric families. */

export type MetricsKind = "node" | "cluster" | "bucket" | "resource";

export type Labels = Readonly<Record<string, string>>;

export type MetricRow = readonly [labels: Labels, value: number | null | undefined];

export type Family = (name: string, help: string, rows: readonly MetricRow[]) => void;

export interface Families {
  readonly gauge: Family;
  readonly counter: Family;
}
