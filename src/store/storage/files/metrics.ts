/** Metrics of the work on files that runs off the JavaScript thread: native tasks, syncs, flows and links. */

import type { Families } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { FlowThreads } from "#base/sys/flow-threads.ts";

export interface FileWorkFacts {
  readonly nativePool: Readonly<Record<"threads" | "idle" | "waiting" | "completed", number>>;
  readonly groupSyncs: readonly { readonly syncs: number; readonly served: number }[];
  readonly flowThreads: Pick<FlowThreads, "counts" | "running" | "max">;
  readonly dialledLinks: number;
  readonly servedLinks: number;
}

export function addFileMetrics(metrics: Metrics, facts: () => FileWorkFacts): void {
  metrics.add("node", (families) => {
    const now = facts();
    taskFamilies(families, now);
    flowFamilies(families, now);
  });
}

function taskFamilies({ counter, gauge }: Families, { nativePool: pool, groupSyncs }: FileWorkFacts): void {
  gauge("sherd_native_pool_threads", "Threads of the native pool", [
    [{ state: "busy" }, pool.threads - pool.idle],
    [{ state: "idle" }, pool.idle],
  ]);
  gauge("sherd_native_pool_waiting", "Tasks waiting for a thread", [[{}, pool.waiting]]);
  counter("sherd_native_pool_tasks_total", "Tasks done by the native pool", [[{}, pool.completed]]);

  const total = (field: "syncs" | "served"): number => groupSyncs.reduce((sum, one) => sum + one[field], 0);
  counter("sherd_group_syncs_total", "Rounds of syncs issued by group commit", [[{}, total("syncs")]]);
  counter("sherd_group_sync_callers_total", "Callers served by group commit syncs", [[{}, total("served")]]);
}

function flowFamilies({ counter, gauge }: Families, facts: FileWorkFacts): void {
  const { flowThreads: threads, dialledLinks, servedLinks } = facts;
  const { counts } = threads;

  counter("sherd_flow_bytes_total", "Bytes of large request and response bodies moved by native transfers", [
    [{ kind: "download" }, counts.downloadBytes],
    [{ kind: "upload" }, counts.uploadBytes],
    [{ kind: "link_write" }, counts.linkWriteBytes],
  ]);
  counter("sherd_flow_faults_total", "Native transfers that ended early because a drive or connection failed", [
    [{}, counts.faults],
  ]);
  counter("sherd_flow_refusals_total", "Native transfers that found no free thread", [[{}, counts.refusals]]);

  gauge("sherd_flow_threads", "Running native transfers, excluding the threads that serve shard connections", [
    [{}, threads.running],
  ]);
  gauge("sherd_flow_threads_max", "Maximum number of concurrent native transfers", [[{}, threads.max]]);
  gauge("sherd_shard_links", "Connections for shard files, dialled by this process or served by it", [
    [{ role: "dialled" }, dialledLinks],
    [{ role: "served" }, servedLinks],
  ]);
}
