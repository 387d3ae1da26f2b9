/** Observers holds what lets an operator watch a running node. `node/server.ts` builds it before anything else. */
import type { Peers } from "../../core/peers.ts";
import type { Clock } from "../../sys/clock.ts";
import type { Log, LogFields } from "../log.ts";
import type { FinishedRequest, RequestObserver } from "../served-request.ts";
import { type Feed, Feeds } from "./feed.ts";
import { type LogEntry, type NodeIdentity, ServerLog } from "./server-log.ts";
import {
  openTraceFeed,
  type Span,
  type SpanSink,
  spanOfRequest,
  TRACE_TYPES,
  type TraceFilter,
  type TraceType,
} from "./trace.ts";

export class Observers implements RequestObserver, SpanSink, NodeIdentity {
  node = "";
  deploymentId = "";
  readonly feeds: Feeds;
  readonly trace: Feed<Span, TraceFilter>;
  readonly serverLog: ServerLog;
  /** The TRACE_TYPES bits that any subscriber wants. */
  private tracedTypes = 0;

  constructor(private readonly clock: Clock) {
    this.feeds = new Feeds(clock);
    this.trace = openTraceFeed(this.feeds, this, (types) => {
      this.tracedTypes = types;
    });
    this.serverLog = new ServerLog(this.feeds, this);
  }

  /** Called once the store is open. */
  connect(peers: Peers, deploymentId: string): void {
    this.feeds.connect(peers);
    this.deploymentId = deploymentId;
  }

  /** Returns a Log that writes to `output` and also passes each entry to the observers, even with `--quiet`. */
  logTo(output: Log): Log {
    const both =
      (level: LogEntry["level"]) =>
      (event: string, fields: LogFields = {}): void => {
        output[level](event, fields);
        this.serverLog.add({ timeMs: this.clock.nowMs(), level, event, fields });
      };
    return {
      debug: (event, fields) => output.debug(event, fields),
      info: both("info"),
      warn: both("warn"),
      error: both("error"),
    };
  }

  // ---- RequestObserver

  get isActive(): boolean {
    return (this.tracedTypes & (TRACE_TYPES.s3 | TRACE_TYPES.internal)) !== 0;
  }

  finished(request: FinishedRequest): void {
    this.trace.publish(spanOfRequest(request));
  }

  // ---- SpanSink

  wants(type: TraceType): boolean {
    return this.tracedTypes !== 0 && (this.tracedTypes & TRACE_TYPES[type]) !== 0;
  }

  publish(span: Span): void {
    this.trace.publish(span);
  }
}
