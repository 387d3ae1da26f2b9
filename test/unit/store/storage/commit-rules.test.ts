/** Truth tables of the rules by which one drive follows the commit protocol. */
import { describe, expect, test } from "bun:test";
import {
  applyChange,
  decideCommit,
  decideRollBack,
  decideRollForward,
  mayFence,
} from "#store/storage/commit/commit-rules.ts";
import { stateShown } from "#store/storage/commit/key-reads.ts";
import type { Change, KeyState } from "#store/storage/drive/drive.ts";
import type { Memory } from "#store/storage/drive/key-memory.ts";
import { put, remove, tagsOf, terms } from "../../drive-contract/changes.ts";

const OLD = applyChange(null, put(10n, "old"))?.meta ?? null;
const NEW = applyChange(null, put(20n, "new"))?.meta ?? null;
const BAD = Uint8Array.of(88, 76, 50, 32, 0);
const OTHER_ID = "11111111-1111-4111-8111-111111111111";
const PATCH: Change = {
  kind: "patch",
  versionId: "null",
  writeStamp: 10n,
  metaUsr: new Map([["a", "b"]]),
  metaSys: new Map(),
};

const STATES = {
  none: { meta: null, stamp: 0n, prev: null, promised: 0n },
  old: { meta: OLD, stamp: 10n, prev: null, promised: 10n },
  promised: { meta: OLD, stamp: 10n, prev: null, promised: 40n },
  doubt: { meta: NEW, stamp: 20n, prev: { meta: OLD, stamp: 10n }, promised: 20n },
  bad: { meta: BAD, stamp: 1n, prev: null, promised: 0n },
} satisfies Record<string, KeyState>;
const CHANGES = { put: put(30n, "more"), remove: remove(), "remove another": remove(OTHER_ID), patch: PATCH };

/** The tags of the drive's resulting state, or why it refuses. */
function reported(decision: ReturnType<typeof decideCommit | typeof decideRollForward>): unknown {
  if (decision.kind === "applied") return tagsOf(decision.meta);
  return decision.kind === "refused" ? decision.reason : decision.kind;
}

test.each<[keyof typeof STATES, keyof typeof CHANGES, bigint, bigint | null, boolean, unknown]>([
  // state     change            stamp  prior overDamage answer
  ["none", "put", 30n, null, false, ["more"]],
  ["old", "put", 30n, null, false, ["more"]],
  ["old", "put", 11n, null, false, ["more"]],
  ["old", "put", 10n, null, false, "stale"],
  ["promised", "put", 30n, null, false, "stale"],
  ["promised", "put", 41n, null, false, ["more"]],
  ["doubt", "put", 30n, null, false, "doubt"],
  ["doubt", "put", 5n, null, false, "doubt"],
  ["old", "put", 30n, 10n, false, ["more"]],
  ["old", "put", 30n, 9n, false, "precondition-failed"],
  ["none", "put", 30n, 0n, false, ["more"]],
  ["old", "remove", 30n, null, false, null],
  ["old", "remove another", 30n, null, false, "missing"],
  ["none", "remove", 30n, null, false, "missing"],
  ["old", "patch", 30n, null, false, ["old"]],
  ["none", "patch", 30n, null, false, "missing"],
  ["bad", "put", 30n, null, false, "damaged"],
  ["bad", "put", 30n, null, true, ["more"]],
  ["bad", "remove", 30n, null, true, "damaged"],
  ["bad", "patch", 30n, null, false, "damaged"],
])("COMMIT over %p: %s at %p with the prior %p, over damage %p", (state, change, stamp, prior, overDamage, answer) => {
  expect(reported(decideCommit(STATES[state], CHANGES[change], terms(stamp, { prior, overDamage })))).toEqual(answer);
});

const memory = (fenced: bigint, last: bigint): Memory => ({
  stamp: 0n,
  promised: fenced > last ? fenced : last,
  fenced,
  last,
  earlier: null,
  forwarded: 0n,
  undone: null,
  forgotten: 0n,
});

test.each([
  // stamp fenced last   promised
  [30n, 0n, 0n, true],
  [30n, 29n, 29n, true],
  [30n, 30n, 0n, false],
  [30n, 0n, 30n, false],
  [30n, 40n, 50n, false],
])("FENCE at %p, fenced at %p and the last commit at %p: %p", (stamp, fenced, last, promised) => {
  expect(mayFence(stamp, memory(fenced, last))).toBe(promised);
});

test.each<[keyof typeof STATES, bigint, bigint, bigint, string]>([
  // state  stamp expect fenced answer
  ["doubt", 20n, 20n, 0n, "rollBack"],
  ["doubt", 30n, 20n, 30n, "rollBack"],
  ["doubt", 29n, 20n, 30n, "refused"],
  ["doubt", 30n, 19n, 0n, "not-held"],
  ["old", 30n, 10n, 0n, "refused"],
  ["old", 30n, 20n, 0n, "not-held"],
  ["none", 30n, 20n, 0n, "not-held"],
])("ROLLBACK over %p at %p of %p, fenced at %p: %s", (state, stamp, expected, fenced, answer) => {
  expect(decideRollBack(STATES[state], memory(fenced, 0n), { stamp, expect: expected })).toBe(
    answer as ReturnType<typeof decideRollBack>,
  );
});

test("ROLLBACK of an operation that was settled is refused, also if another one has followed", () => {
  const followed = { ...memory(0n, 0n), stamp: 10n, earlier: [5n] };
  expect(decideRollBack(STATES.old, followed, { stamp: 50n, expect: 5n })).toBe("refused");
  expect(decideRollBack(STATES.old, followed, { stamp: 50n, expect: 6n })).toBe("not-held");
});

test.each<[keyof typeof STATES, bigint, bigint, bigint, unknown]>([
  // state stamp fenced last  answer
  ["old", 30n, 50n, 10n, ["more"]],
  ["none", 30n, 50n, 0n, ["more"]],
  ["old", 10n, 50n, 10n, "already-applied"],
  ["old", 9n, 50n, 10n, "blocked"],
  ["old", 30n, 60n, 10n, "blocked"],
  ["old", 30n, 50n, 51n, "blocked"],
  ["doubt", 30n, 50n, 20n, "blocked"],
  ["bad", 30n, 50n, 0n, ["more"]],
])(
  "ROLLFORWARD under the fence 50n over %p with %p, fenced at %p and the last commit at %p",
  (state, stamp, fenced, last, answer) => {
    const asked = { fence: 50n, stamp, change: CHANGES.put };
    expect(reported(decideRollForward(STATES[state], memory(fenced, last), asked))).toEqual(answer);
  },
);

describe("READ", () => {
  const entry = (doubt: bigint | null): NonNullable<Parameters<typeof stateShown>[0]> => ({
    stamp: 20n,
    doubt:
      doubt === null
        ? null
        : {
            sequence: 1,
            prev: { image: null, stamp: doubt },
            newDirs: [],
            oldDirs: [],
            replaces: false,
            mayRemove: false,
            fastQuorum: 0,
            basis: 0,
          },
  });
  test("without a log entry, the newer of memory and file counts", () => {
    expect(stateShown(undefined, OLD, null, 0n, 5n)).toEqual({ meta: OLD, stamp: 10n, prev: null, promised: 5n });
    expect(stateShown(undefined, OLD, null, 15n, 15n).stamp).toBe(15n);
    expect(stateShown(undefined, null, null, 0n, 0n).stamp).toBe(0n);
    expect(stateShown(undefined, BAD, null, 0n, 0n).stamp).toBe(1n);
  });
  test("with a log entry, its stamp counts and the replaced version of an operation in doubt", () => {
    expect(stateShown(entry(null), NEW, null, 0n, 20n)).toEqual({ meta: NEW, stamp: 20n, prev: null, promised: 20n });
    expect(stateShown(entry(10n), NEW, OLD, 0n, 20n).prev).toEqual({ meta: OLD, stamp: 10n });
    expect(stateShown(entry(0n), NEW, null, 0n, 20n).prev).toEqual({ meta: null, stamp: 0n });
  });
});
