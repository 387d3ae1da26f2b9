/** Connects metric families to a registry of prom-client, which renders them. */
import type { Counter, Gauge, Registry } from "prom-client";
import type { Families, Labels, MetricRow } from "./families.ts";

export async function newRegistry(): Promise<{ readonly registry: Registry; readonly families: Families }> {
  // prom-client is loaded at the first scrape. It costs 70 ms and 18 MB, which a server without scrapes saves.
  const { Registry, Gauge, Counter } = await import("prom-client");
  const registry = new Registry();
  return { registry, families: familiesOf(registry, { Gauge, Counter }) };
}

/**
 * Returns functions that add a metric family to `registry`. Rows without a value are left out, and so are families
 * without rows.
 */
function familiesOf(registry: Registry, types: { Gauge: typeof Gauge; Counter: typeof Counter }): Families {
  const known = (rows: readonly MetricRow[]): (readonly [Labels, number])[] =>
    rows.flatMap(([labels, value]) => (value === null || value === undefined ? [] : [[labels, value] as const]));
  const settings = (name: string, help: string, rows: readonly (readonly [Labels, number])[]) => ({
    name,
    help,
    labelNames: Object.keys(rows[0]?.[0] ?? {}),
    registers: [registry],
  });

  return {
    gauge(name, help, rows) {
      const present = known(rows);
      if (present.length === 0) return;

      const metric = new types.Gauge<string>(settings(name, help, present));
      for (const [labels, value] of present) metric.set(labels, value);
    },
    counter(name, help, rows) {
      const present = known(rows);
      if (present.length === 0) return;

      const metric = new types.Counter<string>(settings(name, help, present));
      for (const [labels, value] of present) metric.inc(labels, value);
    },
  };
}
