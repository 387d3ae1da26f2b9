/** How long a commit waits for the responses of its drives: until enough have accepted it, or all have answered. */
import { expect, test } from "bun:test";
import { bad, good } from "#base/core/fan-out.ts";
import { CommitRound, type RoundRules } from "#store/erasure/protocol/commit-round.ts";
import { evaluateCommit, type RoundResponse } from "#store/erasure/protocol/tally.ts";
import { Lateness } from "#store/erasure/set/lateness.ts";
import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  type CommitWaiter,
  type Drive,
  DriveError,
  type DriveOutcome,
  type LocalAccess,
} from "#store/storage/drive/drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const KEY = { bucket: "b", path: "k" };
const CHANGE: Change = { kind: "delete-version", versionId: "null" };
const TERMS: CommitTerms = { stamp: 1n, prior: null, settles: [] };
const YES = good({ accepted: true } as const);
const NO = bad(new DriveError("Faulty", "x"));
const REFUSED = good({ accepted: false, reason: "stale", stamp: 2n } as const);
const MISSING = good({ accepted: false, reason: "missing", stamp: 2n } as const);
const ALL: RoundRules = { enough: 99, removes: false };

interface TestSet {
  readonly size: number;
  readonly lateness: Lateness;
  readonly clock: SimulatedClock;
}
function placeOf(size: number): TestSet {
  const clock = new SimulatedClock();
  return { size, lateness: new Lateness(size, clock), clock };
}

/** A drive that receives commits synchronously. The test supplies its response. */
function quickDrive(): { readonly drive: Drive; readonly waiters: CommitWaiter[] } {
  const waiters: CommitWaiter[] = [];
  const commitNow: LocalAccess["commitNow"] = (_key, _change, _terms, waiter) => waiters.push(waiter) > 0;
  return { drive: { local: { commitNow } } as unknown as Drive, waiters };
}
/** A drive that receives commits asynchronously. */
function slowDrive(answer: Promise<DriveOutcome<CommitResponse>>): Drive {
  return { local: null, commit: () => answer } as unknown as Drive;
}
/** Returns the result of a promise after some turns; null: it is still pending. */
async function soon<T>(promise: Promise<T>): Promise<T | string | null> {
  let found: T | string | null = null;
  promise.then(
    (value) => {
      found = value;
    },
    (error: unknown) => {
      found = String(error);
    },
  );
  for (let i = 0; i < 10; i++) await Promise.resolve();
  return found;
}

test("a round ends when every drive has answered, and gives the responses by position", async () => {
  const [first, last] = [quickDrive(), quickDrive()];
  const { promise, resolve } = Promise.withResolvers<DriveOutcome<CommitResponse>>();
  const round = new CommitRound(placeOf(4), KEY, ALL);
  round.send(first.drive, 0, CHANGE, TERMS);
  round.send(slowDrive(promise), 1, CHANGE, TERMS);
  round.onResponded(2, good(null));
  round.send(last.drive, 3, CHANGE, TERMS);
  last.waiters[0]?.onResponded(NO);
  expect(await soon(round.over)).toBeNull();
  first.waiters[0]?.onResponded(YES);
  expect(await soon(round.over)).toBeNull();
  resolve(YES);
  expect(await round.over).toEqual([YES, YES, good(null), NO]);
});

test("a round ends shortly after enough drives have accepted, and late responses go to a listener", async () => {
  const place = placeOf(4);
  const round = new CommitRound(place, KEY, { enough: 2, removes: false });
  round.onResponded(0, YES);
  round.onResponded(3, NO);
  round.onResponded(2, REFUSED);
  await place.clock.advance(WAIT_MS.commitGrace);
  expect(await soon(round.over)).toBeNull(); // of four, three answered and one accepted it
  round.onResponded(1, YES);
  expect(await round.over).toEqual([YES, YES, REFUSED, NO]);

  const other = new CommitRound(place, KEY, { enough: 2, removes: false });
  other.onResponded(0, YES);
  other.onResponded(2, YES);
  await soon(other.over);
  other.onResponded(3, YES); // in time, so it does not count as late
  await place.clock.advance(WAIT_MS.commitGrace);
  const answers = await other.over;
  expect(answers).toEqual([YES, null, YES, YES]);
  const late: [number, RoundResponse][] = [];
  other.forwardLate({ onResponded: (position, answer) => late.push([position, answer]) });
  other.onResponded(1, NO);
  expect({ late, answers }).toEqual({ late: [[1, NO]], answers: [YES, null, YES, YES] });
});

test("a drive without what is removed counts only for a removal", async () => {
  const place = placeOf(3);
  const put = new CommitRound(place, KEY, { enough: 2, removes: false });
  const removal = new CommitRound(place, KEY, { enough: 2, removes: true });
  for (const round of [put, removal]) {
    round.onResponded(0, MISSING);
    round.onResponded(1, YES);
  }
  await place.clock.advance(WAIT_MS.commitGrace);
  expect(await soon(put.over)).toBeNull();
  expect(await soon(removal.over)).toEqual([MISSING, YES, null]);
});

test("a lagging drive is waited for, up to a bound", async () => {
  const place = placeOf(3);
  place.lateness.add(2, 2 * 1024 * 1024);
  const answering = new CommitRound(place, KEY, { enough: 2, removes: false });
  const silent = new CommitRound(place, KEY, { enough: 2, removes: false });
  for (const round of [answering, silent]) {
    round.onResponded(0, YES);
    round.onResponded(1, YES);
  }
  await place.clock.advance(WAIT_MS.commitGrace + WAIT_MS.commitBehind - 1);
  expect(await soon(silent.over)).toBeNull();
  answering.onResponded(2, YES);
  expect(await soon(answering.over)).toEqual([YES, YES, YES]);
  await place.clock.advance(1);
  expect(await soon(silent.over)).toEqual([YES, YES, null]);
});

test("a drive that stopped answering is not waited for until it answers again", async () => {
  const place = placeOf(2);
  /** Neither, for a moment, or for longer. */
  const waits = async (): Promise<string> => {
    const round = new CommitRound(place, KEY, { enough: 1, removes: false });
    round.onResponded(0, YES);
    if ((await soon(round.over)) !== null) return "not";
    await place.clock.advance(WAIT_MS.commitGrace);
    return (await soon(round.over)) === null ? "longer" : "a moment";
  };
  expect(await waits()).toBe("a moment");
  place.lateness.add(1, 3 * 1024 * 1024);
  expect(await waits()).toBe("longer");
  await place.clock.advance(WAIT_MS.commit);
  expect(await waits()).toBe("not");
  place.lateness.take(1, 1024);
  expect(await waits()).toBe("longer");
  place.lateness.take(1, 2 * 1024 * 1024);
  expect(await waits()).toBe("a moment"); // it has caught up
});

test("a drive that throws ends the round with its error, and answered requests continue", async () => {
  const round = new CommitRound(placeOf(2), KEY, ALL);
  round.send(slowDrive(Promise.reject(new Error("broken"))), 0, CHANGE, TERMS);
  expect(await soon(round.over)).toBe("Error: broken");

  const { promise, reject } = Promise.withResolvers<DriveOutcome<CommitResponse>>();
  const place = placeOf(2);
  const other = new CommitRound(place, KEY, { enough: 1, removes: false });
  other.send(slowDrive(promise), 0, CHANGE, TERMS);
  other.onResponded(1, YES);
  await place.clock.advance(WAIT_MS.commitGrace);
  await other.over;
  const late: RoundResponse[] = [];
  other.forwardLate({ onResponded: (_, answer) => late.push(answer) });
  reject(new Error("broken"));
  await soon(promise);
  expect(late.map((answer) => !answer.ok && answer.error.code)).toEqual(["Io"]);
});

test("a round that needs more drives waits until they hang, and not at all for those that are already hung", async () => {
  const waitForAll: RoundRules = { enough: 2, removes: false, waitsForAll: true };
  const place = placeOf(3);
  const round = new CommitRound(place, KEY, waitForAll);
  for (const position of [0, 1]) round.onResponded(position, YES);
  await place.clock.advance(WAIT_MS.commit - 1);
  expect(await soon(round.over)).toBeNull();
  await place.clock.advance(1);
  expect(await soon(round.over)).toEqual([YES, YES, null]);

  const again = new CommitRound(place, KEY, waitForAll);
  for (const position of [0, 1]) again.onResponded(position, YES);
  await place.clock.advance(1);
  again.onResponded(2, NO);
  expect(await soon(again.over)).toEqual([YES, YES, NO]);

  place.lateness.add(2, 1);
  await place.clock.advance(WAIT_MS.commit);
  const third = new CommitRound(place, KEY, waitForAll);
  for (const position of [0, 1]) third.onResponded(position, YES);
  expect(await soon(third.over)).toEqual([YES, YES, null]);
});

test("a quorum that two writes could both reach is an assertion failure", () => {
  expect(() => evaluateCommit(["accepted", "accepted", "refused", "refused"], 2)).toThrow("any two write quorums");
});
