/**
 * LogLimiter keeps a single cause from flooding the log: a drive that rejects writes fails every key with the same
 * message. Only the first LOGGED_MAX messages of a cause are logged per AGAIN_MS.
 */
import type { Clock } from "../sys/clock.ts";

const LOGGED_MAX = 5;
const AGAIN_MS = 10 * 60_000;
const CAUSES_MAX = 100;

export class LogLimiter {
  private readonly logged = new Map<string, { count: number; readonly sinceMs: number }>();

  constructor(private readonly clock: Clock) {}

  /** Whether a message with this cause should be logged. */
  shouldLog(cause: string): boolean {
    const now = this.clock.elapsedMs();
    const known = this.logged.get(cause);
    if (known !== undefined && now - known.sinceMs < AGAIN_MS) return ++known.count <= LOGGED_MAX;
    if (this.logged.size >= CAUSES_MAX) this.logged.clear();
    this.logged.set(cause, { count: 1, sinceMs: now });
    return true;
  }
}
