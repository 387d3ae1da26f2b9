/**
 * LogLimiter keeps a single cause from filling the log: a drive that takes no writes fails every key with the same
 * message. Only the first TOLD_MAX messages of a cause are logged, and again after AGAIN_MS.
 */
import type { Clock } from "../sys/clock.ts";

const TOLD_MAX = 5;
const AGAIN_MS = 10 * 60_000;
const CAUSES_MAX = 100;

export class LogLimiter {
  private readonly told = new Map<string, { count: number; readonly sinceMs: number }>();

  constructor(private readonly clock: Clock) {}

  /** Whether a message with this cause should be logged. */
  isNews(cause: string): boolean {
    const now = this.clock.elapsedMs();
    const known = this.told.get(cause);
    if (known !== undefined && now - known.sinceMs < AGAIN_MS) return ++known.count <= TOLD_MAX;
    if (this.told.size >= CAUSES_MAX) this.told.clear();
    this.told.set(cause, { count: 1, sinceMs: now });
    return true;
  }
}
