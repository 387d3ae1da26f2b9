/** The system clock accepts delays beyond the range of `setTimeout`, which settings can cause. */
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { realClock } from "#base/sys/clock.ts";

const TIMER_MAX_MS = 2 ** 31 - 1;

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

test.each([TIMER_MAX_MS, TIMER_MAX_MS + 1, 3 * TIMER_MAX_MS + 5])("a timer of %d ms fires on time, once", (ms) => {
  const run = jest.fn();
  realClock().after(ms, run);

  advance(ms - 1);
  expect(run).toHaveBeenCalledTimes(0);

  advance(1);
  expect(run).toHaveBeenCalledTimes(1);
  expect(jest.getTimerCount()).toBe(0);
});

test.each([0, 2 * TIMER_MAX_MS + 1])("an endless sleep can be aborted after %d ms, and leaves no timer", async (ms) => {
  const controller = new AbortController();
  const sleep = realClock().sleep(Number.POSITIVE_INFINITY, controller.signal);
  const outcome = sleep.catch((reason: unknown) => reason);

  advance(ms);
  controller.abort("stopped");

  expect(await outcome).toBe("stopped");
  expect(jest.getTimerCount()).toBe(0);
});

/** The fake timers limit each step to 32 bits. */
function advance(ms: number): void {
  for (let leftMs = ms; leftMs > 0; leftMs -= TIMER_MAX_MS) jest.advanceTimersByTime(Math.min(leftMs, TIMER_MAX_MS));
}
