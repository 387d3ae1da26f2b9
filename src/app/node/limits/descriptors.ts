/**
 * Budgets the process's file descriptors. Whatever connections and cached shard files leave over is for drive I/O,
 * peers and TLS handshakes.
 */
import type { ServerOptions } from "#app/config/options.ts";
import type { Log } from "#base/observe/log.ts";
import { descriptorsMax } from "#base/sys/machine.ts";

/** Descriptors that connections may not use, capped at half of the limit. */
const RESERVED = 8_192;

type Limit = Pick<ServerOptions, "connectionsMax">;

function possibleConnections(descriptors: number): number {
  return descriptors - Math.min(Math.ceil(descriptors / 2), RESERVED);
}

/** Returns the connection limit, reduced to fit the file descriptor limit. */
export function connectionsMaxOf({ connectionsMax }: Limit): number {
  return Math.min(possibleConnections(descriptorsMax()), connectionsMax);
}

/** Warns if the file descriptor limit allows few connections. */
export function checkDescriptorLimit({ connectionsMax }: Limit, log: Log): void {
  const descriptors = descriptorsMax();
  const possible = possibleConnections(descriptors);
  if (possible < Math.min(connectionsMax, RESERVED)) {
    log.warn("file descriptor limit is low", { descriptors, connections: possible });
  }
}

/** Returns how many shard files transfers may keep open: a quarter of the descriptors not used for connections. */
export function keptFilesMaxOf({ connectionsMax }: Limit): number {
  const descriptors = descriptorsMax();
  return Math.ceil((descriptors - Math.min(possibleConnections(descriptors), connectionsMax)) / 4);
}
