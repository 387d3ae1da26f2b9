/**
 * Divides the file descriptors of the process. What connections and kept shard files leave is for the tasks of the
 * drives, the other nodes and TLS handshakes.
 */
import type { ServerOptions } from "../config/options.ts";
import type { Log } from "../observe/log.ts";
import { descriptorsMax } from "../sys/machine.ts";

/** Connections leave so many descriptors, or half of all if that is less. */
const RESERVED = 8_192;

type Limit = Pick<ServerOptions, "connectionsMax">;

function possibleConnections(descriptors: number): number {
  return descriptors - Math.min(Math.ceil(descriptors / 2), RESERVED);
}

export function connectionsMaxOf({ connectionsMax }: Limit, log: Log): number {
  const descriptors = descriptorsMax();
  const possible = possibleConnections(descriptors);
  if (possible < Math.min(connectionsMax, RESERVED))
    log.warn("file descriptor limit is low", { descriptors, connections: possible });
  return Math.min(possible, connectionsMax);
}

/** How many shard files uploads and downloads may keep open: a quarter of what connections leave. */
export function keptFilesMaxOf({ connectionsMax }: Limit): number {
  const descriptors = descriptorsMax();
  return Math.ceil((descriptors - Math.min(possibleConnections(descriptors), connectionsMax)) / 4);
}
