/** How many processes a node runs, and how they share its drives, cores and memory. */
import { layoutPools } from "#app/config/endpoints.ts";
import { nodeEndpoints } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";

const MIB = 1024 * 1024;
/** What a node needs for each process of the default number. With fewer cores than for two, it runs one. */
const DEFAULT_NEEDS = { cores: 4, memoryBytes: 1024 * MIB };
/** Every process connects to every other one of the cluster, so more of them must be asked for. */
const DEFAULT_MAX = { node: 8, cluster: 64 };
const SUPERVISOR_BYTES = 64 * MIB;

export interface Machine {
  readonly cores: number;
  /** The smaller of the memory limit and the machine's memory. */
  readonly memoryBytes: number;
}

/**
 * Returns the number of processes that serve requests. Those beyond the node's drives own none. A read-only store
 * always has one process, and a store of one drive has one by default. Throws EndpointsError for invalid endpoints.
 */
export function processCount(
  options: Pick<ServerOptions, "processes" | "setDriveCount" | "address"> & { readonly readOnly?: boolean },
  endpoints: readonly string[],
  { cores, memoryBytes }: Machine,
): number {
  const affordable = Math.floor(Math.min(cores / DEFAULT_NEEDS.cores, memoryBytes / DEFAULT_NEEDS.memoryBytes));
  if (options.readOnly === true || (options.processes || affordable) <= 1) return 1;

  const drives = layoutPools(endpoints, options.setDriveCount).flatMap((layout) => layout.endpoints);
  if (drives.length === 1) return options.processes || 1; // ADR 0113 explains the default

  const hosts = nodeEndpoints(drives, options.address.port)?.hosts.length ?? 1;
  const byDefault = Math.min(affordable, DEFAULT_MAX.node, Math.floor(DEFAULT_MAX.cluster / hosts));
  return Math.max(1, options.processes || byDefault);
}

/** The memory limit of each of a node's processes, in bytes. */
export function memoryShare(limitBytes: number, processes: number): number {
  return processes === 1 ? limitBytes : Math.floor(Math.max(0, limitBytes - SUPERVISOR_BYTES) / processes);
}

/** The options of one worker: limits are divided, and only the first one serves SFTP and the console. */
export function workerOptions(options: ServerOptions, index: number, processes: number, port: number): ServerOptions {
  return {
    ...options,
    address: { ...options.address, port },
    connectionsMax: Math.ceil(options.connectionsMax / processes),
    codecThreads: Math.ceil(options.codecThreads / processes),
    sftp: index === 0 ? options.sftp : null,
    initialBuckets: index === 0 ? options.initialBuckets : [],
  };
}
