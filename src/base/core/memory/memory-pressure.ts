/** MemoryPressure reports whether requests are waiting for memory from a group of pools. */

import type { Client } from "../client-queue.ts";
import type { BlockPool } from "./block-pool.ts";

/** The user under which memory of the server's own work is counted. */
const NO_USER = "";

export class MemoryPressure {
  constructor(protected readonly pools: BlockPool[]) {}

  /**
   * Whether a pool is under pressure. A request that takes memory now must not wait for its client, or must be able to
   * give the memory back.
   */
  get isUnderPressure(): boolean {
    return this.pools.some((pool) => pool.isUnderPressure);
  }

  /** Number of blocks that the pools have lent since startup. */
  get lendings(): number {
    return this.pools.reduce((sum, pool) => sum + pool.lendings, 0);
  }

  /** Whether a request waits for memory that this client's user holds. */
  isWantedFrom(client: Client | undefined): boolean {
    return this.pools.some((pool) => pool.isWantedFrom(client?.user ?? NO_USER));
  }

  /** Whether a request waits for this client's memory and no block was lent since the count was `lendings`. */
  isStuck(client: Client | undefined, lendings: number): boolean {
    return this.lendings === lendings && this.isWantedFrom(client);
  }
}
