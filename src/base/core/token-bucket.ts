/**
 * TokenBucket is a rate limiter that accumulates up to `capacity` tokens. A caller may overdraw the bucket, and then
 * waits until the balance is positive again. Times are in milliseconds and are passed as arguments.
 */
export class TokenBucket {
  private tokens: number;
  private filledMs: number;

  constructor(
    private readonly capacity: number,
    nowMs: number,
  ) {
    this.tokens = capacity;
    this.filledMs = nowMs;
  }

  /**
   * Takes `amount` tokens, of which `perSecond` are earned each second. Returns the milliseconds that the caller has to
   * wait. `capacityMin` lets a rate that has grown save up more than the bucket was made for.
   */
  spend(amount: number, perSecond: number, nowMs: number, capacityMin = 0): number {
    const earned = ((nowMs - this.filledMs) / 1000) * perSecond;
    this.tokens = Math.min(Math.max(this.capacity, capacityMin), this.tokens + Math.max(0, earned)) - amount;
    this.filledMs = nowMs;
    return this.tokens >= 0 ? 0 : (-this.tokens / perSecond) * 1000;
  }
}
