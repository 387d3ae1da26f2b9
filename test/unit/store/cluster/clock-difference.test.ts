/** Detecting clock skew against a peer, from individual measurements that may be wrong. */
import { expect, test } from "bun:test";
import { ClockDifference, CommonTime } from "#store/cluster/clock-difference.ts";

test("clock skew is reported once, when eight measurements agree, and again after it has disappeared and returned", () => {
  const clock = new ClockDifference();
  const inspections = (aheadMs: number, count = 8): number =>
    Array.from({ length: count }, () => clock.sample({ sentMs: 0, peerMs: aheadMs, receivedMs: 0 })).filter(Boolean)
      .length;
  expect([inspections(5, 7), clock.aheadMs]).toEqual([0, null]);
  expect([inspections(900, 1), clock.aheadMs]).toEqual([0, 5]); // one answer came late
  expect([inspections(900), clock.aheadMs]).toEqual([1, 900]);
  expect(inspections(-900)).toBe(0);
  expect(inspections(5)).toBe(0);
  expect(inspections(-900)).toBe(1);
  clock.forget();
  expect(clock.aheadMs).toBeNull();
});

test.each([
  ["the ping", 20_000],
  ["the pong", 0],
  ["both", 7_000],
])("one clock shows no skew if %s is always late", (_, peerMs) => {
  const clock = new ClockDifference();
  const warnings = Array.from({ length: 20 }, () => clock.sample({ sentMs: 0, peerMs, receivedMs: 20_000 }));
  expect([warnings.includes(true), clock.aheadMs]).toEqual([false, 0]);
});

test("a skew is reported once, also if slow round trips hide it in between", () => {
  const clock = new ClockDifference();
  const trips = [10, 5_000, 10].flatMap((receivedMs) => Array(10).fill({ sentMs: 0, peerMs: 900, receivedMs }));
  expect(trips.filter((trip) => clock.sample(trip))).toHaveLength(1);
});

test.each<[string, readonly (number | null)[], boolean]>([
  ["alone", [], false],
  ["nobody has been looked at", [null, null, null], false],
  ["one of three is behind", [-40_000, 0, 0], false],
  ["two of three are behind", [-40_000, -600_000, 0], true],
  ["the only one that is known is behind", [null, null, -40_000], true],
  ["all are ahead", [40_000, 40_000, 40_000], false],
  ["all are ahead, by hours", [9e6, 9e6, 9e6], true],
  ["both that are known are ahead, by hours", [null, 9e6, 9e6], true],
  ["half of the cluster is ahead, by hours", [0, 9e6, 9e6], false],
  ["the only one that is known is ahead, by hours", [null, null, 9e6], false],
  ["all are behind, by less", [-20_000, -20_000, -20_000], false],
])("%s", (_, aheadMs, isRefused) => {
  const time = new CommonTime({ nowMs: () => 1e9, nowNs: () => 10n ** 15n, elapsedMs: () => 5 });
  for (const [node, ms] of aheadMs.entries()) if (ms !== null) time.sample(String(node), 1e9 + ms);
  expect(time.refusal() !== null).toBe(isRefused);
});

test("a jump of the local clock is detected before the next measurement, and yields no future stamp", () => {
  let nowMs = 1e9;
  const time = new CommonTime({ nowMs: () => nowMs, nowNs: () => BigInt(nowMs) * 1_000_000n, elapsedMs: () => 5 });
  time.sample("other", nowMs);
  time.sample("other", nowMs - 200_000); // a response that waited while this node was frozen
  expect(time.refusal()).toBeNull();
  nowMs += 600_000;
  expect([time.refusal(), time.nowNs()]).toEqual([expect.stringContaining("600 s ahead"), 10n ** 15n]);
});

test("the majority follows a node whose clock is set, and forgets one that is lost", () => {
  const time = new CommonTime({ nowMs: () => 1e9, nowNs: () => 10n ** 15n, elapsedMs: () => 5 });
  time.sample("a", 1e9 - 60_000);
  time.sample("b", 1e9 - 60_000);
  time.sample("b", 1e9);
  expect(time.refusal()).toBeNull();

  time.forget("b");
  time.sample("a", 1e9 - 60_000);
  expect(time.refusal()).not.toBeNull();
});
