/** How long reads wait for each drive: four drives, of which two may be missing, and a limit of 100 ms. */
import { expect, test } from "bun:test";
import { DriveTimeouts } from "#store/erasure/set/drive-timeouts.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const LIMIT_MS = 100;
/** A call times out after its limit, at most a quarter later. */
const OVER_MS = LIMIT_MS * 1.25;

/** Calls drives that respond after these numbers of milliseconds. */
async function collect(
  timeouts: DriveTimeouts,
  clock: SimulatedClock,
  answers: readonly number[],
): Promise<{ readonly reported: number[]; readonly slow: number[]; readonly ms: number }> {
  const began = clock.elapsedMs();
  const reported: number[] = [];
  const asked = answers.map((ms, position) => ({ position, response: clock.sleep(ms).then(() => ({})) }));
  let isOver = false;
  const hearing = timeouts
    .collect(asked, (position) => reported.push(position))
    .then((slow) => {
      isOver = true;
      return slow.map(({ position }) => position);
    });
  while (!isOver) await clock.advance(5);
  return { reported, slow: await hearing, ms: clock.elapsedMs() - began };
}

test.each<[string, readonly number[], readonly number[], number]>([
  // the drives                      answer after          hang    waited at most
  ["all are quick", [5, 5, 5, 5], [], 10],
  ["one takes most of the limit", [5, 5, 5, 90], [], 95],
  ["one is over the limit", [5, 5, 5, 1_000], [3], OVER_MS],
  ["two are over the limit", [5, 5, 1_000, 1_000], [2, 3], OVER_MS],
  ["three are: it is the load", [5, 1_000, 1_000, 1_000], [], 1_005],
  ["all are: it is the load", [300, 300, 300, 300], [], 305],
])("%s", async (_, answers, hanging, mostMs) => {
  const clock = new SimulatedClock();
  const timeouts = new DriveTimeouts(4, 2, clock, LIMIT_MS);
  const { reported, slow, ms } = await collect(timeouts, clock, answers);
  expect({ slow, reported: reported.sort() }).toEqual({
    slow: [...hanging],
    reported: [0, 1, 2, 3].filter((position) => !hanging.includes(position)),
  });
  expect(ms).toBeLessThanOrEqual(mostMs + 5);
  expect([0, 1, 2, 3].filter((position) => timeouts.isHanging(position))).toEqual([...hanging]);
  await clock.advance(2_000);
  expect([0, 1, 2, 3].some((position) => timeouts.isHanging(position))).toBe(false); // all have answered
});

test.each<[string, readonly number[], readonly number[], number]>([
  // the nodes                            of the drives   hang    waited at most
  ["one node is silent", [3], [3], 130],
  ["two are silent", [2, 3], [2, 3], 130],
  ["three are: it is this machine", [1, 2, 3], [], 1_005],
])("%s", async (_, silent, hanging, mostMs) => {
  const clock = new SimulatedClock();
  const timeouts = new DriveTimeouts(4, 2, clock, 5_000, (position) => silent.includes(position));
  const answers = [0, 1, 2, 3].map((position) => (silent.includes(position) ? 1_000 : 5));
  expect([0, 1, 2, 3].filter((position) => timeouts.isHanging(position))).toEqual([...hanging]);
  const outcomes = timeouts.wait(
    [0, 1, 2, 3],
    answers.map((ms) => clock.sleep(ms).then(() => ({}))),
  );
  let found: readonly (object | null)[] | null = null;
  outcomes.then((reported) => {
    found = reported;
  }, expect.unreachable);
  for (let ms = 0; ms < mostMs; ms += 5) await clock.advance(5);
  expect((found ?? []).flatMap((response: object | null, i: number) => (response === null ? [i] : []))).toEqual([
    ...hanging,
  ]);
  expect(found).not.toBeNull();
});

test("a hung drive is not waited for again until it has answered", async () => {
  const clock = new SimulatedClock();
  const timeouts = new DriveTimeouts(4, 2, clock, LIMIT_MS);
  await collect(timeouts, clock, [5, 5, 5, 500]);
  expect(await collect(timeouts, clock, [5, 5, 5, 50])).toEqual({ reported: [0, 1, 2], slow: [3], ms: 5 });
  await clock.advance(1_000);
  expect((await collect(timeouts, clock, [5, 5, 5, 50])).slow).toEqual([]);
});
