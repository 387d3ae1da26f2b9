/**
 * QueryMemory counts the bytes that one query of a Parquet file holds, against a budget that all queries share. A query
 * never waits while it holds memory, because two that did could deadlock. It gets a Shortage instead, drops what it
 * has, waits for twice as much, and resumes (ADR 0014).
 */
import { assert } from "#base/core/assert.ts";
import type { Client } from "#base/core/client-queue.ts";
import type { Semaphore } from "#base/core/semaphore.ts";
import { tooLarge } from "./cursor.ts";

const MIB = 1024 * 1024;

/** Other queries hold the memory that this one needs. */
export class Shortage extends Error {}

export class QueryMemory implements Disposable {
  /** The most that this query may hold. */
  readonly limitBytes: number;
  usedBytes = 0;
  private reservedBytes = 0;
  private wantedBytes = MIB;

  constructor(
    private readonly budget: Semaphore,
    private readonly client: Client | undefined,
  ) {
    this.limitBytes = Math.floor(budget.capacity / 2);
  }

  /** Waits for a reservation. Call it first, and after each Shortage, when all that was taken is dropped. */
  async reserve(): Promise<void> {
    this[Symbol.dispose]();

    const bytes = Math.min(this.wantedBytes, this.limitBytes);
    await this.budget.acquire(bytes, this.client);
    this.reservedBytes = bytes;
  }

  /**
   * Accounts for `bytes` before they are allocated. Throws Shortage if the shared budget has no room now, and
   * OverMaxParquetBlockSize beyond the query's limit.
   */
  take(bytes: number): void {
    const needed = this.usedBytes + bytes;
    if (needed > this.limitBytes) {
      throw tooLarge(`its footer and one page of each column need more than ${Math.floor(this.limitBytes / MIB)} MiB`);
    }

    if (needed > this.reservedBytes) {
      this.wantedBytes = 2 * needed;
      if (!this.budget.tryAcquire(needed - this.reservedBytes, this.client)) throw new Shortage();
      this.reservedBytes = needed;
    }
    this.usedBytes = needed;
  }

  /** Gives back `bytes` that are no longer referenced. The reservation stays, for the next page. */
  give(bytes: number): void {
    assert(bytes <= this.usedBytes, "more memory given back than taken");
    this.usedBytes -= bytes;
  }

  [Symbol.dispose](): void {
    this.budget.release(this.reservedBytes, this.client);
    this.reservedBytes = 0;
    this.usedBytes = 0;
  }
}
