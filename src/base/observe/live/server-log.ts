/**
 * ServerLog keeps the recent log entries of a node and publishes new ones, for `mc admin logs`. Entries have MinIO's
 * fields. Source: docs/reference/admin.md §3.10.
 */

import { z } from "zod";
import { excerptOf } from "#base/core/formats/excerpt.ts";
import { EVENT_TEXTS } from "../history/events.ts";
import { entryText, type LogFields } from "../log.ts";
import type { Feed, Feeds } from "./feed.ts";
import type { LogRecord } from "./records.ts";

export const KEPT_ENTRIES_MAX = 1_000;
/** Longer values of fields are cut. A client can choose some of them, such as the key. */
const VALUE_LENGTH_MAX = 2_048;
const LEVELS = { info: "INFO", warn: "WARNING", error: "ERROR" } as const;

const FILTER = z.object({ node: z.string(), last: z.number() });
/** `node`: "" = all. `last`: how many earlier entries of each node to send first. */
export type LogFilter = z.infer<typeof FILTER>;

export interface LogEntry {
  readonly timeMs: number;
  readonly level: keyof typeof LEVELS;
  readonly event: string;
  readonly fields: LogFields;
}

/** Identifies the source of records. Both are "" during startup. */
export interface NodeIdentity {
  /** host:port */
  readonly node: string;
  readonly deploymentId: string;
}

export class ServerLog {
  readonly feed: Feed<LogEntry, LogFilter>;
  /** Oldest first. */
  readonly kept: LogEntry[] = [];
  /** The entries that are events. They are kept apart, so that a flood of other entries does not displace them. */
  readonly events: LogEntry[] = [];

  constructor(feeds: Feeds, identity: NodeIdentity) {
    const isWanted = ({ node }: LogFilter): boolean =>
      node === "" || node.toLowerCase() === identity.node.toLowerCase();
    const render = (entry: LogEntry): string => JSON.stringify(logRecordOf(entry, identity) satisfies LogRecord);
    const backlog = (filter: LogFilter): string[] =>
      isWanted(filter) ? this.kept.slice(-filter.last).map(render) : [];

    this.feed = feeds.open({ name: "log", filter: FILTER, accepts: isWanted, render, backlog });
  }

  /** Keeps and publishes an entry, and returns it with its values cut to size. */
  add(given: LogEntry): LogEntry {
    const cut = Object.entries(given.fields).map(([name, value]) => [
      name,
      typeof value === "string" ? excerptOf(value, VALUE_LENGTH_MAX) : value,
    ]);
    const entry = { ...given, fields: Object.fromEntries(cut) as LogFields };

    keep(this.kept, entry);
    if (EVENT_TEXTS.has(entry.event)) keep(this.events, entry);
    if (this.feed.isActive) this.feed.publish(entry);
    return entry;
  }
}

function keep(entries: LogEntry[], entry: LogEntry): void {
  entries.push(entry);
  if (entries.length > KEPT_ENTRIES_MAX) entries.shift();
}

/** Returns the entry as clients and `logger_webhook` targets receive it. */
export function logRecordOf({ timeMs, level, event, fields }: LogEntry, { node, deploymentId }: NodeIdentity) {
  const { requestId, api, bucket, key } = fields;
  const message = entryText(event, fields);
  return {
    deploymentid: deploymentId,
    level: LEVELS[level],
    time: new Date(timeMs).toISOString(),
    api: { name: String(api ?? "SYSTEM"), args: { bucket: bucket || undefined, object: key || undefined } },
    requestID: requestId,
    ...(level === "info" ? { message } : { error: { message, source: [] } }),
    node,
    event,
    fields,
  };
}
