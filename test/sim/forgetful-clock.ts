/**
 * The real clock, with timers that a test can drop. A timer keeps its store and the whole simulated disk in memory, so
 * a test that makes hundreds of stores drops the timers of those that it has left.
 */
import { type Clock, realClock } from "#base/sys/clock.ts";

export interface ForgetfulClock extends Clock {
  /** No timer that was set until now runs. */
  forget(): void;
}

export function forgetfulClock(): ForgetfulClock {
  const clock = realClock();
  const { after } = clock;
  const stops: (() => void)[] = [];
  // The clock is changed in place, since its `sleep` calls its `after`.
  return Object.assign(clock, {
    after(ms: number, run: () => void): () => void {
      const stop = after(ms, run);
      stops.push(stop);
      return stop;
    },
    forget(): void {
      for (const stop of stops.splice(0)) stop();
    },
  });
}
