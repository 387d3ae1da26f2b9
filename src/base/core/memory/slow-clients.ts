/**
 * SlowClients reclaims memory from responses whose clients are not reading, when other requests need it. The response
 * that has waited longest is preempted first, and releases its memory. The next one is preempted only if a request is
 * still waiting after that.
 */

import type { Client } from "../client-queue.ts";
import type { BlockPool } from "./block-pool.ts";
import { MemoryPressure } from "./memory-pressure.ts";

export class SlowClients extends MemoryPressure {
  /** Callback that preempts a response → the client whose memory it holds. Ordered by the start of the wait. */
  private readonly waiting = new Map<() => void, Client>();

  /**
   * Creates the record of the responses that wait for slow clients. `pools` are the pools that the responses take their
   * memory from.
   */
  constructor(pools: readonly BlockPool[]) {
    super([]);
    this.share(pools);
  }

  /** Adds pools from which the responses take their memory. */
  share(pools: readonly BlockPool[]): void {
    this.pools.push(...pools);
    for (const pool of pools) pool.whenAwaited(() => this.reclaimNext());
  }

  /**
   * Registers a response that is waiting for its client. `preempt` is called at most once, possibly synchronously, and
   * never after `end`.
   */
  begin(preempt: () => void, client: Client): void {
    this.waiting.set(preempt, client);
    this.reclaimNext();
  }

  end(preempt: () => void): void {
    this.waiting.delete(preempt);
  }

  /** Preempts the next response if memory is needed. A preempted response calls this after releasing its memory. */
  reclaimNext(): void {
    const exempt = new Set<string>();
    for (const [preempt, client] of this.waiting) {
      if (exempt.has(client.user)) continue;
      if (this.isWantedFrom(client)) {
        this.waiting.delete(preempt);
        preempt();
        return;
      }
      exempt.add(client.user);
    }
  }
}
