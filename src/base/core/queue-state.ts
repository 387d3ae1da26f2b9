/** What every queue says about itself, and when that counts as stuck (ADR 0060). */

/** Failures that have delayed nothing for this long are left to the retries. */
const FAILING_MS = 60_000;
const STALLED_MS = 15 * 60_000;

export interface QueueState {
  /** Items that wait or are being worked on. */
  readonly length: number;
  /** The age of the oldest item; 0 without one. */
  readonly ageMs: number;
  /** The last error, as long as an item or the whole queue waits for a retry. Otherwise null. */
  readonly failure: string | null;
  /** For how long items have waited for their turn while none has ended. */
  readonly stalledMs: number;
}

/** Whether a queue has entries and has been failing or stalled for too long. A long queue that moves is not stuck. */
export function isStuck({ length, ageMs, failure, stalledMs }: QueueState): boolean {
  if (length === 0) return false;
  return (failure !== null && ageMs >= FAILING_MS) || stalledMs >= STALLED_MS;
}
