/** The timeout and the backoff that all of the server shares. */
import { expect, test } from "bun:test";
import { delayAfter } from "#base/core/backoff.ts";
import { withTimeout } from "#base/core/timeout.ts";

function timers() {
  const armed = new Set<() => void>();
  const after = (_: number, run: () => void): (() => void) => {
    armed.add(run);
    return () => armed.delete(run);
  };
  return { armed, after };
}

test("work that ends in time gives its result or its error, and leaves no timer", async () => {
  const clock = timers();

  expect(await withTimeout(clock, 100, Promise.resolve("done"))).toBe("done");
  await expect(withTimeout(clock, 100, Promise.reject(new Error("broken")))).rejects.toThrow("broken");
  expect(clock.armed.size).toBe(0);
});

test("work that is late gives null, and its failure is dropped", async () => {
  const clock = timers();
  const work = Promise.withResolvers<string>();
  const result = withTimeout(clock, 100, work.promise);

  for (const fire of clock.armed) fire();
  expect(await result).toBeNull();
  work.reject(new Error("too late"));
});

test("a backoff doubles up to its limit, however many attempts have failed", () => {
  const delays = [1, 2, 3, 4, 5_000].map((failures) => delayAfter({ firstMs: 100, maxMs: 500 }, failures));
  expect(delays).toEqual([100, 200, 400, 500, 500]);
});
