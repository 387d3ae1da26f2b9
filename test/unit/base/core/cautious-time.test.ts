/** CautiousTime under clocks that jump. Source: docs/internals/adr/0064-a-cautious-clock.md. */
import { expect, test } from "bun:test";
import { CautiousTime } from "#base/core/cautious-time.ts";

const DAY = 86_400_000;
const START = Date.UTC(2026, 0);

function scene(startMs = START, isContradicted = false) {
  const at = { wall: startMs, elapsed: 0 };
  const time = new CautiousTime({ nowMs: () => at.wall, elapsedMs: () => at.elapsed }, () => isContradicted);
  time.observe(startMs);
  const pass = (ms: number): void => {
    at.wall += ms;
    at.elapsed += ms;
  };
  const stampMs = (): number => Number(time.stampNs(BigInt(at.wall) * 1_000_000n) / 1_000_000n);
  return { at, time, pass, stampMs };
}

test("it follows a clock that runs, and one that jumps by less than three days", () => {
  const { at, time, pass } = scene();
  pass(400 * DAY);
  at.wall += 2 * DAY;
  expect(time.nowMs()).toBe(at.wall);
});

test("after a larger jump it ignores the clock for three days, and stamps follow the clock", () => {
  const { at, time, pass, stampMs } = scene();
  at.wall += 10 * DAY;
  expect([time.nowMs(), stampMs()]).toEqual([START, at.wall]);
  pass(DAY);
  expect(time.nowMs()).toBe(START + DAY);
  pass(2 * DAY);
  expect(time.nowMs()).toBe(at.wall);
});

test("stamps do not follow a jump of years, and all is as before when the clock is corrected", () => {
  const { at, time, pass, stampMs } = scene();
  at.wall += 3650 * DAY;
  pass(1000);
  expect(stampMs()).toBe(START + 1000);
  at.wall -= 3650 * DAY;
  expect([time.nowMs(), stampMs()]).toEqual([at.wall, at.wall]);
});

test("a clock that was behind, or not set yet, is trusted when it is corrected", () => {
  const behind = scene();
  behind.at.wall = 0;
  expect([behind.time.nowMs(), behind.time.reachedMs]).toEqual([0, START]);
  for (const { at, time } of [behind, scene(0)]) {
    at.wall = START;
    expect(time.nowMs()).toBe(START);
  }
});

test.each([DAY / 24, 2 * DAY])(
  "what is dated while the clock is %i ms slow does not age when it is corrected",
  (ms) => {
    const { at, time, pass } = scene();
    at.wall -= ms;
    const dateMs = Math.max(at.wall, time.facts().believedMs, time.earliestDateMs);
    expect(dateMs).toBe(at.wall);

    at.wall += ms;
    pass(DAY / 2);
    expect([time.nowMs() - dateMs, time.facts().isBelieved]).toEqual([DAY / 2, false]);

    pass(3 * DAY);
    expect(time.nowMs()).toBe(at.wall);
  },
);

test("a clock that is corrected after days is believed at once, and dates new versions", () => {
  const { at, time, pass } = scene();
  at.wall += 3650 * DAY;
  time.nowMs();
  pass(2 * DAY);
  time.nowMs();

  at.wall -= 3650 * DAY;
  expect([time.nowMs(), time.earliestDateMs]).toEqual([at.wall, 0]);
});

test.each([
  ["far ahead", START + 3650 * DAY, false, true],
  ["far behind", START - 40 * DAY, false, true],
  ["not set", 0, false, false],
  ["contradicted by the other nodes", START + 3650 * DAY, true, false],
])("whether a clock that is %s is trusted after three days", (_, wallMs, isContradicted, isTrusted) => {
  const { at, time, pass } = scene(START, isContradicted);
  at.wall = wallMs;
  time.nowMs();

  pass(3 * DAY - 1);
  expect(time.facts().isBelieved).toBe(false);
  pass(1);
  expect(time.facts().isBelieved).toBe(isTrusted);
});
