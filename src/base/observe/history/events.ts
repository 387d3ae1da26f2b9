/** The log entries that the console shows as events, each with its sentence. Pure. */
import type { LogFields } from "../log.ts";

/** Something that has happened to the store. */
export interface StoreEvent {
  readonly timeMs: number;
  readonly level: "info" | "warn" | "error";
  /** The message of the log entry, such as "drive state". */
  readonly kind: string;
  /** The node that logged it. */
  readonly node: string;
  /** The endpoint of the drive, or the name of the node, that it is about. Otherwise "". */
  readonly subject: string;
  readonly text: string;
}

const setOf = ({ pool, set }: LogFields): string => `pool ${pool}, set ${set}`;

const DRIVE_STATES: Readonly<Record<string, string>> = {
  ok: "is online",
  suspect: "returns I/O errors",
  faulty: "is offline",
};

/** Leaves out the advice that follows a drive's problem. The status summary gives it while the problem lasts. */
function factOf(message: string): string {
  return message
    .replace(/^(\S+) is back online$/, "Drive $1 is online")
    .replace(/^(\S+) is not used:/, "Drive $1 is offline:")
    .replace(/^\S+ is online and/, "Drive $&")
    .replace(/(: is the drive|\. ).*/s, "");
}

/** Returns the drive or the node that a log entry is about, or "". */
export function subjectOf(kind: string, { endpoint, node, message }: LogFields): string {
  const isInMessage = kind === "drive" || kind === "drive online";
  return String(isInMessage ? String(message).split(" ", 1)[0] : (endpoint ?? node ?? ""));
}

/** The message of a log entry → its sentence. */
export const EVENT_TEXTS: ReadonlyMap<string, (fields: LogFields) => string> = new Map(
  Object.entries<(fields: LogFields) => string>({
    drive: ({ message }) => factOf(String(message)),
    "drive online": ({ message }) => factOf(String(message)),
    "drive state": ({ endpoint, state }) => `Drive ${endpoint} ${DRIVE_STATES[String(state)] ?? `is ${state}`}`,
    "rebuild started": (fields) => `Rebuild started in ${setOf(fields)}`,
    "rebuild finished": (fields) => `Rebuild finished in ${setOf(fields)}`,
    "rebuild finished, some keys failed": (fields) => `Rebuild in ${setOf(fields)} failed for some objects`,
    "scrub finished": ({ damaged, ...place }) => `Scrub of ${setOf(place)} finished: ${damaged} damaged`,
    "admin heal finished": ({ path }) => `Heal of ${path || "all buckets"} finished`,
    "object version lost": ({ bucket, key }) => `A version of ${bucket}/${key} is lost`,
    "dangling version quarantined": ({ bucket, key }) => `A version of ${bucket}/${key} was quarantined`,
    "node connected": ({ node }) => `Node ${node} is online`,
    "node stopped": ({ node }) => `Node ${node} was stopped`,
    "node not connected": ({ node }) => `Node ${node} is offline`,
    "node configuration mismatch": ({ node }) => `Node ${node} has different settings`,
    "pool joined": ({ pool }) => `Pool ${pool} has joined`,
    "drain started": ({ pool, user }) => `${user} started to drain pool ${pool}`,
    "drain stopped": ({ pool, user }) => `${user} stopped the drain of pool ${pool}`,
    "rebalance started": ({ user }) => `${user} started a rebalance`,
    "rebalance stopped": ({ user }) => `${user} stopped the rebalance`,
    "rebalance finished": () => "The rebalance has finished",
    "resize started": ({ from, to }) => `The resize from ${from} to ${to} has started`,
    "resize finished": () => "The resize has finished",
    "a pool is drained": ({ argument }) => `Pool ${argument} is drained`,
    "replication target offline": ({ bucket }) => `A replication target of ${bucket} is offline`,
    "replication target online": ({ bucket }) => `A replication target of ${bucket} is online`,
    "event target offline": ({ target }) => `Event target ${target} is offline`,
    "event target online": ({ target }) => `Event target ${target} is online`,
    "certificate renewed": () => "A TLS certificate was renewed",
    "certificate expired": () => "A TLS certificate has expired",
    "clock jumped forward": () => "The clock jumped forward",
  }),
);
