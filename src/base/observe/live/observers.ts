/**
 * Observers holds what lets an operator watch a running node. `node/facilities/` builds it before all else.
 *
 * It receives requests, spans and log entries. feed.ts streams them between nodes, and `observe/targets/` sends audit
 * and log entries to webhooks and Kafka.
 */

import { assert } from "#base/core/assert.ts";
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Log, LogFields } from "../log.ts";
import type { FinishedRequest, RequestObserver } from "../served-request.ts";
import {
  auditOfExpiry,
  auditOfObject,
  auditOfRequest,
  type ObjectAccess,
  type ObjectAudit,
} from "../targets/audit-entry.ts";
import type { LogTargets } from "../targets/log-targets.ts";
import { type Feed, Feeds } from "./feed.ts";
import { type LogEntry, logRecordOf, type NodeIdentity, ServerLog } from "./server-log.ts";
import {
  openTraceFeed,
  type SpanSink,
  spanOfRequest,
  TRACE_TYPES,
  type TraceFilter,
  type TraceSpan,
  type TraceType,
} from "./trace.ts";

const REQUEST_TYPES = TRACE_TYPES.s3 | TRACE_TYPES.internal;

export class Observers implements RequestObserver, ObjectAudit, SpanSink, NodeIdentity {
  readonly feeds: Feeds;
  readonly trace: Feed<TraceSpan, TraceFilter>;
  readonly serverLog: ServerLog;
  private identity: NodeIdentity | null = null;
  private logTargets: LogTargets | null = null;
  /** The TRACE_TYPES bits that any subscriber wants. */
  private tracedTypes = 0;

  constructor(private readonly clock: Clock) {
    this.feeds = new Feeds(clock);
    this.trace = openTraceFeed(this.feeds, this, (types) => {
      this.tracedTypes = types;
    });
    this.serverLog = new ServerLog(this.feeds, this);
  }

  /** Names the node and connects the feeds to its peers, once the store is open. Until then the node has no name. */
  connect(peers: Peers, identity: NodeIdentity): void {
    assert(this.identity === null, "observers belong to one node");
    this.identity = identity;
    this.feeds.connect(peers);
  }

  /** Starts to send entries to the log targets. Logger targets first get the entries of the startup. */
  sendTo(targets: LogTargets): void {
    assert(this.logTargets === null, "a node opens its log targets once");
    this.logTargets = targets;
    for (const entry of [...this.serverLog.kept]) this.toLoggers(entry);
  }

  get node(): string {
    return this.identity?.node ?? "";
  }

  get deploymentId(): string {
    return this.identity?.deploymentId ?? "";
  }

  /** The node's log targets, or null during startup. */
  get targets(): LogTargets | null {
    return this.logTargets;
  }

  /** Returns a Log that writes to `output` and also passes each entry to the observers, even with `--quiet`. */
  logTo(output: Log): Log {
    const both =
      (level: LogEntry["level"]) =>
      (event: string, given: LogFields = {}): void => {
        const fields = withoutUrlSecrets(given);
        output[level](event, fields);
        this.toLoggers(this.serverLog.add({ timeMs: this.clock.nowMs(), level, event, fields }));
      };

    return {
      debug: (event, fields = {}) => output.debug(event, withoutUrlSecrets(fields)),
      info: both("info"),
      warn: both("warn"),
      error: both("error"),
    };
  }

  private toLoggers(entry: LogEntry): void {
    if (this.targets?.wants.logger === true) this.targets.offer("logger", logRecordOf(entry, this));
  }

  // ---- ObjectAudit

  get isAudited(): boolean {
    return this.targets?.wants.audit === true;
  }

  accessed(access: ObjectAccess): void {
    this.targets?.offer("audit", auditOfObject(access, this, this.clock.nowMs()));
  }

  // ---- RequestObserver

  get isActive(): boolean {
    return this.isAudited || (this.tracedTypes & REQUEST_TYPES) !== 0;
  }

  finished(request: FinishedRequest): void {
    if (this.isAudited) this.targets?.offer("audit", auditOfRequest(request, this, this.clock.nowMs()));
    if ((this.tracedTypes & REQUEST_TYPES) !== 0) this.trace.publish(spanOfRequest(request));
  }

  // ---- SpanSink

  wants(type: TraceType): boolean {
    if (this.tracedTypes !== 0 && (this.tracedTypes & TRACE_TYPES[type]) !== 0) return true;
    return type === "ilm" && this.isAudited;
  }

  publish(span: TraceSpan): void {
    if (span.type === "ilm" && this.isAudited) {
      this.targets?.offer("audit", auditOfExpiry(span, this, this.clock.nowMs()));
    }
    this.trace.publish(span);
  }
}

/** Redacts the URLs in the `message` field. The errors of libraries quote the addresses that they were given. */
function withoutUrlSecrets(fields: LogFields): LogFields {
  const { message } = fields;
  return typeof message === "string" && message.includes("://") ? { ...fields, message: redactUrls(message) } : fields;
}
