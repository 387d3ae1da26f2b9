/** How often a starting node calls all drives of its cluster. */
import { expect, test } from "bun:test";
import { type PeerCounts, StartPace } from "#app/node/store/start-pace.ts";

function attempts(pace: StartPace, polls: number, peersAt: (poll: number) => PeerCounts): number {
  return Array.from({ length: polls }, (_, poll) => pace.claimAttempt(peersAt(poll))).filter(Boolean).length;
}

test("a node of a small cluster tries at every poll", () => {
  expect(attempts(new StartPace(), 100, () => ({ all: 3, connected: 1, serving: 0 }))).toBe(100);
});

test.each([31, 255])("%d peers that connect one after the other cause a few attempts", (all) => {
  const peersAt = (poll: number): PeerCounts => ({ all, connected: Math.ceil((all * poll) / 99), serving: 0 });
  expect(attempts(new StartPace(), 100, peersAt)).toBeLessThan(10);
});

test("a node that has waited for long tries as soon as it may get further, and every 40 polls anyway", () => {
  const pace = new StartPace();
  const tries = (connected: number, serving: number): boolean => pace.claimAttempt({ all: 31, connected, serving });
  const waiting = (): PeerCounts => ({ all: 31, connected: 3, serving: 0 });
  attempts(pace, 1_000, waiting);
  expect(attempts(pace, 400, waiting)).toBe(10);

  expect([tries(15, 0), tries(30, 0), tries(31, 0)]).toEqual([true, false, true]);
  expect([tries(31, 1), tries(31, 2), tries(31, 15), tries(31, 31)]).toEqual([true, false, true, true]);
});
