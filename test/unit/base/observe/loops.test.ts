/** When the rounds of a loop run, and when it counts as stuck. */
import { expect, test } from "bun:test";
import { createLog } from "#base/observe/log.ts";
import { type LoopOptions, Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const MINUTE_MS = 60_000;

/** A loop whose rounds take `work.ms`, and then throw `work.error` if there is one. */
function loopWith(options: Partial<LoopOptions> = {}) {
  const clock = new SimulatedClock(1_700_000_000_300);
  const lines: string[] = [];
  const log = createLog({ json: false, quiet: false, clock, write: (line) => lines.push(line) });
  const loops = new Loops(clock, log);

  const work = { ms: 0, error: "" };
  const began: number[] = [];
  const round = async (signal: AbortSignal): Promise<void> => {
    began.push(clock.elapsedMs());
    if (work.ms > 0) await clock.sleep(work.ms, signal);
    if (work.error !== "") throw new Error(work.error);
  };

  const loop = loops.add({ name: "test", everyMs: 1_000, round, ...options });
  const stuck = () => loops.facts().flatMap((facts) => facts.stuck);
  return { clock, lines, loops, loop, work, began, stuck };
}

test("the first round begins within start, and the pause counts from the end of a round", async () => {
  const { clock, loop, work, began } = loopWith();
  work.ms = 100;

  loop.start();
  loop.start();
  expect(began).toEqual([0]);
  await clock.advance(2_500);
  expect(began).toEqual([0, 1_100, 2_200]);
});

test("an aligned loop pauses until the ticks of the wall clock, also before its first round", async () => {
  const { clock, loop, work, began } = loopWith({ isAligned: true });
  work.ms = 100;

  loop.wake();
  loop.start(1_000);
  await clock.advance(2_000);
  expect(began).toEqual([700, 1_700]);
});

test("wakes during a round cause one more round, after the gap", async () => {
  const { clock, loop, work, began } = loopWith({ everyMs: UNTIL_WOKEN, minGapMs: (tookMs) => 2 * tookMs });
  work.ms = 100;
  loop.start();

  loop.wake();
  await clock.advance(150);
  loop.wake();
  await clock.advance(9_850);
  loop.wake();
  await clock.advance(MINUTE_MS);
  expect(began).toEqual([0, 300, 10_000]);
});

test("runRound waits for a round that began after the call, or for the stop", async () => {
  const { clock, loop, work } = loopWith({ everyMs: UNTIL_WOKEN });
  const ended: number[] = [];
  const ask = () => loop.runRound().then(() => ended.push(clock.elapsedMs()));
  work.ms = 100;

  const asked = [ask(), ask(), ask()];
  await clock.advance(1_000);
  asked.push(ask());
  await clock.advance(50);
  asked.push(ask());
  await loop.stop();

  await Promise.all([...asked, ask()]);
  expect(ended).toEqual([100, 200, 200, 1_050, 1_050, 1_050]);
});

test("stop aborts the round without a warning, and the loop stays stopped", async () => {
  const { clock, lines, loops, loop, work, began } = loopWith();
  work.ms = MINUTE_MS;
  loop.start();

  await loop.stop();
  loop.start();
  loop.wake();
  await clock.advance(MINUTE_MS);
  expect([began, lines]).toEqual([[0], []]);
  expect(loops.facts()).toEqual([{ name: "test", rounds: 1, errors: 0, runningMs: 0, stuck: [] }]);
});

test("rounds that throw are logged and retried with backoff, and are stuck after a minute", async () => {
  const { clock, lines, loop, work, began, stuck } = loopWith({ retry: { firstMs: 10_000, maxMs: 30_000 } });
  work.error = "no quorum";
  loop.start();

  await clock.advance(MINUTE_MS - 1);
  expect(stuck()).toEqual([]);
  expect(lines[0]).toContain("WARN background task failed: no quorum (what=test)");
  await clock.advance(1);
  expect(stuck()).toEqual([{ name: "test", forMs: MINUTE_MS, failure: "no quorum" }]);

  work.error = "";
  await clock.advance(31_000);
  expect(stuck()).toEqual([]);
  expect(began).toEqual([0, 10_000, 30_000, 60_000, 90_000, 91_000]);
});

test("one failure of a rare loop is not stuck", async () => {
  const { clock, loops, loop, work } = loopWith({ everyMs: 60 * MINUTE_MS });
  work.error = "no quorum";

  loop.start();
  await clock.advance(59 * MINUTE_MS);
  expect(loops.facts()).toMatchObject([{ errors: 1, stuck: [] }]);
});

test.each([false, true])("a round of 15 minutes is stuck unless rounds are long: %p", async (hasLongRounds) => {
  const { clock, loops, loop, work, stuck } = loopWith({ hasLongRounds });
  work.error = "no quorum";
  loop.start();
  await clock.advance(2 * MINUTE_MS);

  work.ms = 60 * MINUTE_MS;
  loop.wake();
  await clock.advance(15 * MINUTE_MS);
  expect(loops.facts()).toMatchObject([{ runningMs: 15 * MINUTE_MS }]);
  expect(stuck()).toEqual(hasLongRounds ? [] : [{ name: "test", forMs: 15 * MINUTE_MS, failure: null }]);
});

test("loops of one name are counted together, also those that have ended", async () => {
  const { clock, loops, loop } = loopWith();
  const other = loops.add({ name: "test", everyMs: 1_000, round: () => other.cancel() });

  loop.start();
  other.start();
  await clock.advance(2_000);
  expect(loops.facts()).toMatchObject([{ name: "test", rounds: 4 }]);
});
