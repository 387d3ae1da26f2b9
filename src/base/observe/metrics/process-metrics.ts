/** Metrics of this process, its event loop, and the machine. */

import { type Build, rangeText } from "#base/core/build.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { EventLoopLag } from "../event-loop-lag.ts";
import type { LongTurns } from "../long-turns.ts";
import type { Families } from "./families.ts";
import type { Metrics } from "./metrics.ts";
import type { ProcessUsage } from "./process-usage.ts";

export interface ProcessSources {
  usage(): Promise<ProcessUsage>;
  readonly clock: Clock;
  readonly lag: EventLoopLag;
  readonly turns: LongTurns;
  readonly build: Build;
}

/** Registers the metrics of the process and its machine. The process counts as started now. */
export function addProcessMetrics(metrics: Metrics, sources: ProcessSources): void {
  const { clock, lag, turns, build } = sources;
  const startedMs = clock.nowMs();
  const { version, commit, wire, levels, driveFormat } = build;
  const buildLabels = {
    version,
    commit,
    wire: rangeText(wire),
    levels: rangeText(levels),
    drive_format: `${driveFormat}`,
  };

  metrics.add("node", (families) => {
    const { gauge } = families;
    gauge("minio_software_version_info", "Version of the server", [[{ version }, 1]]);
    gauge("sherd_build_info", "Release and commit of the server, and its supported wire versions and feature levels", [
      [buildLabels, 1],
    ]);
    gauge("minio_node_process_starttime_seconds", "Process start time, as a Unix timestamp", [[{}, startedMs / 1000]]);
    gauge("minio_node_process_uptime_seconds", "Process uptime in seconds", [[{}, (clock.nowMs() - startedMs) / 1000]]);

    gauge("sherd_event_loop_lag_seconds", "Most recent event loop lag", [[{}, lag.lastSeconds]]);
    gauge("sherd_event_loop_lag_max_seconds", "Maximum event loop lag over the last minute", [[{}, lag.maxSeconds]]);
    turns.families(families);
  });
  metrics.add("node", async (families) => processFamilies(families, await sources.usage()));
  metrics.add("resource", async (families) => machineFamilies(families, await sources.usage()));
}

function processFamilies({ gauge, counter }: Families, usage: ProcessUsage): void {
  counter("minio_node_process_cpu_total_seconds", "CPU time of the process, user and system", [[{}, usage.cpuSeconds]]);
  gauge("minio_node_process_resident_memory_bytes", "Resident memory", [[{}, usage.residentBytes]]);
  gauge("minio_node_process_virtual_memory_bytes", "Virtual memory", [[{}, usage.virtualBytes]]);
  gauge("minio_node_file_descriptor_open_total", "Open files", [[{}, usage.openFiles]]);
  gauge("minio_node_file_descriptor_limit_total", "Limit on open file descriptors", [[{}, usage.openFilesMax]]);

  counter("minio_node_syscall_read_total", "Read system calls", [[{}, usage.io.get("syscr")]]);
  counter("minio_node_syscall_write_total", "Write system calls", [[{}, usage.io.get("syscw")]]);
  counter("minio_node_io_rchar_bytes", "Bytes read, cache included", [[{}, usage.io.get("rchar")]]);
  counter("minio_node_io_wchar_bytes", "Bytes written, cache included", [[{}, usage.io.get("wchar")]]);
  counter("minio_node_io_read_bytes", "Bytes read from storage", [[{}, usage.io.get("read_bytes")]]);
  counter("minio_node_io_write_bytes", "Bytes written to storage", [[{}, usage.io.get("write_bytes")]]);

  gauge("sherd_process_resident_memory_peak_bytes", "Peak resident memory since startup", [
    [{}, usage.residentPeakBytes],
  ]);
  gauge("sherd_process_threads", "Threads of the process", [[{}, usage.threads]]);
  gauge("minio_node_go_routine_total", "Threads of the process, under the name that MinIO's dashboards use", [
    [{}, usage.threads],
  ]);
}

function machineFamilies({ gauge }: Families, usage: ProcessUsage): void {
  const memory = (name: string): number | undefined => usage.memory.get(name);
  const total = memory("MemTotal");
  const available = memory("MemAvailable");

  gauge("minio_node_mem_total", "Memory of the machine in bytes", [[{}, total]]);
  gauge("minio_node_mem_available", "Memory available in bytes", [[{}, available]]);
  gauge("minio_node_mem_free", "Memory free in bytes", [[{}, memory("MemFree")]]);
  gauge("minio_node_mem_buffers", "Memory in buffers in bytes", [[{}, memory("Buffers")]]);
  gauge("minio_node_mem_cache", "Memory in the page cache in bytes", [[{}, memory("Cached")]]);
  gauge("minio_node_mem_shared", "Memory shared in bytes", [[{}, memory("Shmem")]]);
  if (total !== undefined && available !== undefined) {
    gauge("minio_node_mem_used", "Memory used in bytes", [[{}, total - available]]);
    gauge("minio_node_mem_used_perc", "Memory used in percent", [[{}, (100 * (total - available)) / total]]);
  }

  for (const [i, minutes] of [1, 5, 15].entries()) {
    gauge(`minio_node_cpu_avg_load${minutes}`, `Load average over the last ${minutes} min`, [[{}, usage.load[i]]]);
  }
}
