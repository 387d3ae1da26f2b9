/** Observers holds what lets an operator watch a running node. `node/server.ts` builds it before anything else. */
import type { Clock } from "../../sys/clock.ts";
import type { FinishedRequest, RequestObserver } from "../served-request.ts";
import { type Feed, Feeds } from "./feed.ts";
import { openTraceFeed, type Span, spanOfRequest, type TraceFilter } from "./trace.ts";

export class Observers implements RequestObserver {
  readonly feeds: Feeds;
  readonly trace: Feed<Span, TraceFilter>;
  /** This node's host and port. Set once the server listens. */
  node = "";

  constructor(clock: Clock) {
    this.feeds = new Feeds(clock);
    this.trace = openTraceFeed(this.feeds, () => this.node);
  }

  get isActive(): boolean {
    return this.trace.isActive;
  }

  finished(request: FinishedRequest): void {
    this.trace.publish(spanOfRequest(request));
  }
}
