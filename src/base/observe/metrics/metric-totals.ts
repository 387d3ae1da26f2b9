/** Combines the metrics of a node's processes into one set (ADR 0113). */
import { z } from "zod";
import type { Families, Family } from "./families.ts";

export const RECORDED_FAMILIES = z.array(
  z.object({
    type: z.enum(["gauge", "counter"]),
    name: z.string(),
    help: z.string(),
    rows: z.array(z.tuple([z.record(z.string(), z.string()), z.number()])),
  }),
);
export type RecordedFamily = z.infer<typeof RECORDED_FAMILIES>[number];

/** Gauges to which each process contributes a part. For all others, the largest value describes the node. */
const ADDITIVE = [
  /_inflight_total$|_send_in_progress$|_queue_length$|_pending_tasks$/,
  /_memory(_peak)?_bytes$|_descriptor_(open|limit)_total$|_go_routine_total$|^sherd_process_threads$/,
  /^sherd_(rebuild|native_pool|block_pool)_|^sherd_drive_(hint_bytes|hint_keys|late_bytes)$|^sherd_job_failed_keys$/,
  /^sherd_live_subscribers$|^minio_node_replication_current_(active_workers|transfer_rate)$/,
];
/** Gauges for which the smallest value describes the node. */
const SMALLEST = /_starttime_seconds$|_last_activity_|_since_last_sync_|_(target|webhook)_online$/;

/** Whether a family's values only grow. MinIO exports its histograms as gauges. */
function isCumulative({ type, name }: RecordedFamily): boolean {
  return type === "counter" || name.endsWith("_ttfb_seconds_distribution");
}

function combinerOf(family: RecordedFamily): (a: number, b: number) => number {
  if (isCumulative(family) || ADDITIVE.some((pattern) => pattern.test(family.name))) return (a, b) => a + b;
  return SMALLEST.test(family.name) ? Math.min : Math.max;
}

/** Returns what `collect` reports, without the rows that have no value. */
export async function recordFamilies(collect: (families: Families) => Promise<void>): Promise<RecordedFamily[]> {
  const recorded: RecordedFamily[] = [];
  const recorder =
    (type: RecordedFamily["type"]): Family =>
    (name, help, rows) => {
      const known = rows.filter(([, value]) => Number.isFinite(value)) as unknown as RecordedFamily["rows"];
      recorded.push({ type, name, help, rows: known });
    };

  await collect({ gauge: recorder("gauge"), counter: recorder("counter") });
  return recorded;
}

/** Merges families by name and rows by labels. `combine` defaults to the rule for each family. */
export function mergeFamilies(
  families: readonly RecordedFamily[],
  combine?: (earlier: number, later: number) => number,
): RecordedFamily[] {
  return Array.from(Map.groupBy(families, ({ name }) => name).values(), (same) => {
    const first = same[0] as RecordedFamily;
    const combiner = combine ?? combinerOf(first);

    const allRows = same.flatMap(({ rows }) => rows);
    const byLabels = Map.groupBy(allRows, ([labels]) => JSON.stringify(labels));
    const rows = Array.from(byLabels.values(), (equal) => equal.reduce((a, b) => [a[0], combiner(a[1], b[1])]));
    return { ...first, rows };
  });
}

/**
 * The last metrics of each process. The counters of a process that has ended or does not respond stay in the sum:
 * Prometheus would take a decrease for a reset, and count the whole remainder as new.
 */
export class MetricTotals {
  private readonly kinds = new Map<string, { past: RecordedFamily[]; readonly live: Map<number, RecordedFamily[]> }>();

  update(kind: string, pid: number, families: RecordedFamily[]): void {
    const known = this.kinds.get(kind) ?? { past: [], live: new Map() };
    known.live.set(pid, families);
    this.kinds.set(kind, known);
  }

  ended(pid: number): void {
    for (const known of this.kinds.values()) {
      known.past = mergeFamilies([...known.past, ...(known.live.get(pid) ?? []).filter(isCumulative)]);
      known.live.delete(pid);
    }
  }

  /** Forgets what ended processes have counted for all other buckets. */
  keepBuckets(names: ReadonlySet<string>): void {
    const isKept = ([{ bucket }]: RecordedFamily["rows"][number]): boolean => bucket === undefined || names.has(bucket);
    for (const known of this.kinds.values()) {
      known.past = known.past.map((family) => ({ ...family, rows: family.rows.filter(isKept) }));
    }
  }

  /** The metrics of the node, with `more` merged in. */
  of(kind: string, more: readonly RecordedFamily[]): RecordedFamily[] {
    const known = this.kinds.get(kind);
    const live = [...(known?.live.values() ?? [])].flat();
    return mergeFamilies([...live, ...(known?.past ?? []), ...more]);
  }
}

export interface ProcessFacts {
  readonly processes: number;
  readonly serving: number;
  readonly restarts: number;
  /** Of the supervisor. */
  readonly residentBytes: number;
}

/** The supervisor's part of the metrics. */
export function supervisorFamilies(facts: ProcessFacts): RecordedFamily[] {
  const one = (type: RecordedFamily["type"], name: string, help: string, value: number): RecordedFamily => ({
    type,
    name,
    help,
    rows: [[{}, value]],
  });

  return [
    one("gauge", "sherd_workers", "Worker processes that the node is configured to run", facts.processes),
    one("gauge", "sherd_workers_serving", "Worker processes that serve requests now", facts.serving),
    one("counter", "sherd_worker_restarts_total", "Worker processes that ended unexpectedly", facts.restarts),
    one("gauge", "minio_node_process_resident_memory_bytes", "Resident memory", facts.residentBytes),
  ];
}
