/** Metrics of flows and links, which move large bodies off the JavaScript thread (ADR 0143). */
import type { FlowThreads } from "../sys/flow-threads.ts";
import type { Families } from "./metrics/families.ts";

export interface FlowFacts {
  readonly threads: Pick<FlowThreads, "counts" | "running" | "max">;
  readonly dialledLinks: number;
  readonly servedLinks: number;
}

export function flowFamilies({ counter, gauge }: Families, { threads, dialledLinks, servedLinks }: FlowFacts): void {
  const { counts } = threads;

  counter("sherd_flow_bytes_total", "Bytes of large bodies that native threads (flows) have moved", [
    [{ kind: "download" }, counts.downloadBytes],
    [{ kind: "upload" }, counts.uploadBytes],
    [{ kind: "link_write" }, counts.linkWriteBytes],
  ]);
  counter("sherd_flow_faults_total", "Flows that a drive or a link has ended early", [[{}, counts.faults]]);
  counter("sherd_flow_refusals_total", "Flows that found no free thread", [[{}, counts.refusals]]);

  gauge("sherd_flow_threads", "Running flows, without the threads that serve links", [[{}, threads.running]]);
  gauge("sherd_flow_threads_max", "Limit on running flows", [[{}, threads.max]]);
  gauge("sherd_shard_links", "Connections for shard files, dialled by this process or served by it", [
    [{ role: "dialled" }, dialledLinks],
    [{ role: "served" }, servedLinks],
  ]);
}
