/**
 * ClientProgress tells a slow client from a client that has stopped (ADR 0040).
 *
 * A steady client seems to move in bursts, because buffers lie between it and the server. So the bytes that a client
 * transfers earn it time, and the time that the server waits for the client uses that credit up.
 */

/** A client that transfers 4 kB a second never runs out of credit. */
const BYTES_PER_MS_MIN = 4;
/** `max` is the longest pause of a client that counts as making progress. */
const CREDIT_MS = { initial: 3_000, max: 30_000 };
/** Counting the transferred bytes takes a system call, so it is done only after this much waiting. */
const SAMPLE_MS = 1_000;

export class ClientProgress {
  private creditMs = CREDIT_MS.initial;
  private unchargedMs = 0;
  private sampledBytes = 0;

  /** Starts to track one client. `transferredBytes` returns what the client has sent and acknowledged so far. */
  constructor(private readonly transferredBytes: () => number) {}

  get hasStopped(): boolean {
    return this.creditMs === 0;
  }

  /** Records that the server has waited for the client for another `ms`. */
  waited(ms: number): void {
    this.unchargedMs += ms;
    if (this.unchargedMs < SAMPLE_MS) return;

    // With TLS the count can fall, while a piece is both in the stream's buffer and in the kernel's.
    const bytes = this.transferredBytes();
    const earnedMs = Math.max(0, bytes - this.sampledBytes) / BYTES_PER_MS_MIN;
    const balanceMs = this.creditMs + earnedMs - this.unchargedMs;

    this.creditMs = Math.min(Math.max(0, balanceMs), CREDIT_MS.max);
    this.unchargedMs = 0;
    this.sampledBytes = bytes;
  }
}
