/** Metrics about the memory and load of the machine. */
import type { Families } from "./families.ts";
import type { ProcessUsage } from "./process-usage.ts";

export function machineFamilies({ gauge }: Families, usage: ProcessUsage): void {
  const memory = (name: string): number | undefined => usage.memory.get(name);
  const [total, available] = [memory("MemTotal"), memory("MemAvailable")];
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
  for (const [i, minutes] of [1, 5, 15].entries())
    gauge(`minio_node_cpu_avg_load${minutes}`, `Load average over the last ${minutes} min`, [[{}, usage.load[i]]]);
}
