/**
 * BodyAdmission makes a large request body wait, unread, until there is memory for it (ADR 0040). Without this queue
 * all uploads of a crowd would begin, outgrow their MemoryShares together, and be disconnected halfway.
 *
 * A reservation rests on a size that the client has only declared. So a request loses its reservation if its client
 * stops sending, or if its caller has far more reservations than a caller who waits. The request continues without
 * the reservation, but is the first to be disconnected if memory does run out. Sizes are in bytes.
 */
import type { Client, ClientRequest, Reclaimable } from "#base/core/client-queue.ts";
import { networkOf } from "#base/core/formats/network-of.ts";
import type { Semaphore } from "#base/core/semaphore.ts";

/** A body up to this size never waits. It usually arrives with its head, so waiting would save no memory. */
export const UNQUEUED_BYTES_MAX = 64 * 1024;
/** A slow upload holds one block of 1 MiB, and the pieces that have arrived after the block. */
const RESERVED_BYTES_MAX = 1280 * 1024;
/** A short body that arrives in small pieces takes up to this multiple of its size. */
const COST_FACTOR = 3;

export class BodyAdmission implements ClientRequest {
  /** A reservation can be taken back whatever its request is doing, because the request does not fail by that. */
  readonly waitedMs = Number.POSITIVE_INFINITY;
  readonly stalledMs = 0;
  readonly hasStopped = false;
  /** Resolves when the body may be read, and never after `release`. Null if the body did not have to wait. */
  readonly turn: Promise<void> | null = null;
  isReleased = false;

  private readonly holder: Client;
  private readonly bytes: number;

  /** Reserves memory in `pool`, or joins its queue. `restBytes` is the unread part of the body, or Infinity. */
  constructor(
    private readonly pool: Semaphore,
    private readonly client: Client,
    restBytes: number,
  ) {
    // All visitors with an application's presigned URLs and forms use one key, and must not keep each other out.
    const key = `${client.key ?? ""} ${networkOf(client.address)}`;
    this.holder = { ...client, key, request: this };
    this.bytes = Math.min(COST_FACTOR * restBytes, RESERVED_BYTES_MAX);

    if (!pool.tryAcquire(this.bytes, this.holder)) this.turn = pool.acquire(this.bytes, this.holder);
  }

  borrowsFrom(pool: Reclaimable): void {
    this.client.request?.borrowsFrom(pool);
  }

  cutOff(): void {
    this.release();
  }

  /** Gives the reservation back, or leaves the queue. Further calls do nothing. */
  release(): void {
    if (this.isReleased) return;
    this.isReleased = true;

    const wasQueued = this.pool.withdraw(this.holder);
    if (!wasQueued) this.pool.release(this.bytes, this.holder);
  }
}
