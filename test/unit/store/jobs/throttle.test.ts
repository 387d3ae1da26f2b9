/** The budget of background work: paced, cut to a tenth under client load, and paused while the event loop lags. */
import { expect, test } from "bun:test";
import { Throttle } from "#store/jobs/throttle.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

function throttled() {
  const clock = new SimulatedClock();
  const load = { inFlight: 0, begun: 0 };
  const late = { seconds: 0 };
  const ending = new AbortController();
  const throttle = new Throttle({
    clock,
    speed: () => ({ bytesPerSecond: 1_000_000, operationsPerSecond: 100 }),
    load,
    eventLoopLag: () => late.seconds,
  });
  /** The I/O operations that are admitted within this many simulated ms. */
  const taken = async (ms: number): Promise<number> => {
    const run = { count: 0, isOver: false };
    const work = async (): Promise<void> => {
      while (!run.isOver) {
        await throttle.take(1, 0, ending.signal);
        run.count++;
      }
    };
    const working = work();
    await clock.advance(ms);
    const { count } = run;
    run.isOver = true;
    await clock.advance(10_000);
    await working;
    return count;
  };
  return { clock, load, late, ending, throttle, taken };
}

// Each throttle begins with a burst of 100 operations.

test("operations are admitted at the configured rate, and at a tenth of it while a client is served", async () => {
  expect(Math.abs((await throttled().taken(5_000)) - 600)).toBeLessThan(60);
  const { load, taken } = throttled();
  load.inFlight = 1;
  expect(Math.abs((await taken(5_000)) - 150)).toBeLessThan(20);
});

test("a request that begins and ends between two operations counts for a second", async () => {
  expect(await throttled().taken(900)).toBeGreaterThan(170);
  const { load, taken } = throttled();
  load.begun++;
  expect(await taken(900)).toBeLessThan(130);
});

test("the wait grows with the number of bytes, and the signal ends it", async () => {
  const { clock, ending, throttle } = throttled();
  await throttle.take(0, 1_000_000, ending.signal);
  const began = clock.elapsedMs();
  const paid = throttle.take(0, 3_000_000, ending.signal).then(() => clock.elapsedMs());
  await clock.advance(10_000);
  expect((await paid) - began).toBeCloseTo(3_000, -2);
  const waiting = throttle.take(0, 100_000_000, ending.signal);
  ending.abort(new Error("stop"));
  const refused = expect(waiting).rejects.toThrow("stop");
  await clock.advance(1);
  await refused;
});

test("every operation waits while the event loop lags", async () => {
  const { clock, late, ending, throttle } = throttled();
  late.seconds = 1;
  const took = throttle.take(1, 0, ending.signal).then(() => clock.elapsedMs());
  await clock.advance(5_000);
  expect(await took).toBeGreaterThan(200);
});
