/** How many lines of one cause reach the log. */
import { expect, test } from "bun:test";
import { LogLimiter, ONCE, ONCE_A_MINUTE } from "#base/observe/log-limiter.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

function loggedOf(limiter: LogLimiter, cause: string): number {
  return Array.from({ length: 20 }).filter(() => limiter.shouldLog(cause)).length;
}

test.each([
  [undefined, 5, 600_000],
  [ONCE_A_MINUTE, 1, 60_000],
])("with the limit %j each cause gets %d lines in %d ms", async (limit, lines, periodMs) => {
  const clock = new SimulatedClock();
  const limiter = new LogLimiter(clock, limit);
  expect([loggedOf(limiter, "a"), loggedOf(limiter, "b")]).toEqual([lines, lines]);

  await clock.advance(periodMs - 1);
  expect(loggedOf(limiter, "a")).toBe(0);
  await clock.advance(1);
  expect(loggedOf(limiter, "a")).toBe(lines);
});

test("a lasting condition is logged once until it has ended", async () => {
  const clock = new SimulatedClock();
  const limiter = new LogLimiter(clock, ONCE);
  expect(loggedOf(limiter, "a")).toBe(1);

  await clock.advance(365 * 86_400_000);
  expect(loggedOf(limiter, "a")).toBe(0);
  limiter.reset();
  expect(loggedOf(limiter, "a")).toBe(1);
});
