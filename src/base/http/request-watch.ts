/**
 * RequestWatch looks at all requests in flight ten times a second. It ends those whose key has been revoked, measures
 * which wait for their clients, and lets the pools take back what those hold (core/give-back.ts). One timer serves all
 * requests, and runs only while there are some.
 */
import type { Reclaimable } from "#base/core/client-queue.ts";

export const LOOK_MS = 100;

export interface WatchedConnection {
  /** The request whose handler is running, or null. */
  readonly running: { look(): void } | null;
}

export class RequestWatch {
  /** The pools that requests have borrowed from. There are few, and they live as long as the server. */
  readonly pools = new Set<Reclaimable>();
  private isArmed = false;

  constructor(private readonly connections: ReadonlySet<WatchedConnection>) {}

  /** Schedules the next check of all requests, unless it is scheduled already. Call it when a request begins. */
  arm(): void {
    if (this.isArmed) return;

    this.isArmed = true;
    setTimeout(() => this.lookAtAll(), LOOK_MS).unref();
  }

  private lookAtAll(): void {
    this.isArmed = false;
    for (const { running } of this.connections) {
      if (running === null) continue;

      running.look();
      this.arm();
    }

    for (const pool of this.pools) pool.reclaim(LOOK_MS);
  }
}
