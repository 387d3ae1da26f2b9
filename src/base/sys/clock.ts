/** Clock: time of day, elapsed time and timers. Times are in milliseconds unless a name says ns. */

import { assert } from "#base/core/assert.ts";
import type { Client } from "#base/core/client-queue.ts";

export interface Clock {
  /** Milliseconds since 1970. */
  nowMs(): number;
  /** Nanoseconds since 1970, strictly increasing within the process. */
  nowNs(): bigint;
  /** Monotonic milliseconds from an arbitrary start. */
  elapsedMs(): number;
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /**
   * Lets other ready work run first. Unlike `sleep(0)` it returns at once if there is none. A clock with shared turns
   * serves each `client` round-robin.
   */
  yieldNow(client?: Client): Promise<void>;
  /** Calls `run` after `ms`. The returned function cancels the call. */
  after(ms: number, run: () => void): () => void;
}

/**
 * Returns the ms until the next multiple of `periodMs` on the wall clock that is at least a tenth of a period away.
 * Aligning periodic work in this way coalesces wakeups within the process and across nodes.
 */
export function untilNextTick(clock: Pick<Clock, "nowMs">, periodMs: number): number {
  const leftMs = periodMs - (clock.nowMs() % periodMs);
  return leftMs < periodMs / 10 ? leftMs + periodMs : leftMs;
}

/** The longest delay of `setTimeout`, about 25 days. A timer with a longer delay would fire at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Returns the system clock, with real timers. */
export function realClock(): Clock {
  let last = 0n;
  const clock: Clock = {
    nowMs: () => Date.now(),
    nowNs() {
      const now = BigInt(Date.now()) * 1_000_000n;
      last = now > last ? now : last + 1n;
      return last;
    },
    elapsedMs: () => performance.now(),
    sleep(ms, signal) {
      return new Promise((resolve, reject) => {
        const stop = clock.after(ms, () => {
          signal?.removeEventListener("abort", abort);
          resolve();
        });
        const abort = (): void => {
          stop();
          reject(signal?.reason as Error);
        };

        if (signal?.aborted === true) abort();
        else signal?.addEventListener("abort", abort, { once: true });
      });
    },
    yieldNow: () => new Promise((resolve) => setImmediate(resolve)),
    after(ms, run) {
      assert(ms >= 0, "a delay is not negative");
      if (ms > TIMER_MAX_MS) return afterLongDelay(clock, ms, run);

      const timer = setTimeout(run, ms);
      return () => clearTimeout(timer);
    },
  };
  return clock;
}

/** Chains timers. Settings can cause such a delay, for example a bandwidth limit of a few bytes per second. */
function afterLongDelay(clock: Clock, ms: number, run: () => void): () => void {
  let cancel = clock.after(TIMER_MAX_MS, () => {
    cancel = clock.after(ms - TIMER_MAX_MS, run);
  });
  return () => cancel();
}
