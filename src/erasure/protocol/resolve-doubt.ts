/**
 * Resolves operations that a crash, a lost drive or a failed write left in doubt (docs/internals/protocol.md §3.4).
 * Every drive is fenced first. An operation that has its quorum, or that one drive has settled, is settled on all. One
 * that cannot have had its quorum is rolled back. One that may have had it is rolled forward. Otherwise the key waits
 * for a drive to return. Callers hold the key's lock.
 */
import { good } from "../../core/fan-out.ts";
import type { Locks } from "../../core/locks.ts";
import {
  type Drive,
  type DriveOutcome,
  type FenceResponse,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import type { CommittedWrite } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { isBasisIntact } from "./basis.ts";
import {
  doubtCopies,
  doubtQuorum,
  evidenceOf,
  hasAllBefore,
  hasRival,
  mayRollForward,
  removedBy,
  writeStampsBefore,
} from "./doubts.ts";
import { type RollForward, rollForwardDrives } from "./roll-forward.ts";
import { evaluateTally, needsPrecommit, tallyOf } from "./tally.ts";

export type DoubtResolution = "settled" | "restored" | "clear" | "waiting";
type Decided = Omit<CommittedWrite, "key"> & { readonly kind: DoubtResolution };

/** True if a drive of the set has an operation on this key in doubt. */
export async function isInDoubt(set: ErasureSet, key: ObjectPath): Promise<boolean> {
  const found = await callDrives(set, (drive) => drive.doubts(key));
  return found.some((response) => response.ok && response.value.length > 0);
}

/** Resolves every in-doubt operation on a key, newest first. */
export async function resolveDoubt(set: ErasureSet, key: ObjectPath): Promise<DoubtResolution> {
  let last: DoubtResolution = "clear";
  for (let round = 0; round < set.size; round++) {
    const { kind, ...decided } = await decideNewest(set, key);
    if (kind === "waiting") return kind;
    if (kind === "clear") break;
    if (kind === "settled" && !(await settleEverywhere(set, { key, ...decided }))) return "waiting";
    last = kind;
  }
  return last;
}

/**
 * Resolves the newest in-doubt operation. "restored": it has been rolled back. "settled": the caller must still send
 * SETTLE to the drives.
 */
export async function decideNewest(set: ErasureSet, key: ObjectPath): Promise<Decided> {
  const seen = await callDrives(set, (drive) => drive.read(key));
  for (const [position, response] of seen.entries()) if (response.ok) set.learn(position, response.value);

  const states = seen.flatMap((response) => (response.ok ? [response.value] : []));
  const doubts = states.filter(({ prev }) => prev !== null).sort((a, b) => Number(b.stamp - a.stamp));
  const [newest] = doubts;
  if (newest === undefined) return { kind: "clear", stamp: 0n, removed: [] };

  const highest = states.reduce((most, { promised, stamp }) => later(most, later(promised, stamp)), 0n);
  // Puts that conflict with a removal come first: they may depend on the version that it removes.
  const first = doubts.find((state) => hasRival(state, newest)) ?? newest;
  const decided = await decide(set, key, first, highest);

  // An older in-doubt operation may occupy the drive that the newer one needs for its quorum.
  const older = decided.kind === "waiting" ? doubts.find(({ stamp }) => stamp < first.stamp) : undefined;
  return older === undefined ? decided : await decide(set, key, older, highest);
}

/** `doubt`: the state of a drive that has the operation in doubt. `highest`: the highest stamp that a drive showed. */
async function decide(set: ErasureSet, key: ObjectPath, doubt: KeyState, highest: Stamp): Promise<Decided> {
  const { stamp } = doubt;
  // The operation may be a heal that dropped a leftover. A hint with its stamp would also condemn a later write of the
  // same id, which that drive has missed.
  const removal = { removed: removedBy(doubt), removedUpTo: writeStampsBefore(doubt) };
  if (set.unsettled.get(nameOf(key))?.stamp === stamp) return { kind: "settled", stamp, ...removal };

  const fence = set.resources.stamps.above(highest);
  const responses = await callDrives(set, (drive) => drive.fence(key, fence));
  const fenced = { key, fence, doubt, responses };
  const votes = evaluate(set, responses, doubt);
  set.trace("fence", key, stamp, { fence: String(fence), holders: votes.holders, without: votes.without.length });

  let { kind } = votes;
  if (kind === "waiting" && (await rollForward(set, fenced, votes))) kind = "settled";
  else if (kind === "restored" && !(await rollBack(set, fenced))) kind = "waiting";

  set.trace(TRACED[kind], key, stamp);
  const wasRolledForward = kind === "settled" && votes.kind === "waiting";
  if (wasRolledForward && responses.some(({ ok }) => !ok)) set.rolledForward.emit({ key, stamp });
  return { kind, stamp, ...removal };
}

const TRACED = { settled: "roll forward", restored: "roll back", waiting: "still in doubt" } as const;

/**
 * True if no drive that responded to the fence still has the operation. An offline or hung drive keeps it in doubt, and
 * a later resolver rolls it back there.
 */
async function rollBack(set: ErasureSet, { key, fence, doubt, responses }: RollForward): Promise<boolean> {
  const back = await callDrives(set, (drive, i) => {
    const response = responses[i];
    const isMissing = response?.ok === true && response.value.promised && response.value.state.stamp !== doubt.stamp;
    return isMissing ? good(true) : drive.rollBack(key, fence, doubt.stamp);
  });
  return back.every((outcome, i) => (outcome.ok ? outcome.value : responses[i]?.ok !== true));
}

interface Votes {
  readonly kind: "settled" | "restored" | "waiting";
  /** How many drives count for the operation, and how many must. */
  readonly holders: number;
  readonly quorum: number;
  /** The states of the drives that promised, and have the operation in doubt. */
  readonly acceptors: readonly KeyState[];
  /** Positions of the drives that promised, and do not have it. */
  readonly without: readonly number[];
}

function evaluate(set: ErasureSet, responses: readonly DriveOutcome<FenceResponse>[], doubt: KeyState): Votes {
  const quorum = doubtQuorum(doubt, set.size, set.dataShards);
  const acceptors: KeyState[] = [];
  const without: number[] = [];
  let holders = 0;
  let lost = 0;
  const ending = (kind: Votes["kind"]): Votes => ({ kind, holders, quorum, acceptors, without });

  for (const [position, response] of responses.entries()) {
    if (!response.ok) continue;
    const { promised, state } = response.value;
    set.learn(position, state);

    const evidence = evidenceOf(state, doubt);
    if (evidence === "settled") return ending("settled");
    if (hasRival(state, doubt)) continue;

    if (evidence === "inconclusive") lost++;
    if (!promised) continue;
    if (evidence === "taken") acceptors.push(state);
    if (evidence === "taken" || evidence === "absent") holders++;
    if (evidence === "not") without.push(position);
  }

  const absent = holders - acceptors.length;
  const tally = tallyOf({ drives: set.size, quorum, holders: acceptors, absent, without: without.length });
  const verdict = evaluateTally(tally);
  if (verdict === "committed") return ending("settled");
  if (verdict === "short") return ending("restored");
  if (holders >= quorum) return ending("waiting"); // for a precommit

  // A replaced drive has lost its data, and a drive with a repaired log may show an older state. Counting that drive,
  // the operation may have been acknowledged, so it stays if enough copies are left to read it.
  if (holders + lost >= quorum && holders >= doubtCopies(doubt, set.size, set.dataShards)) return ending("settled");
  return ending(holders + without.length + lost === set.size ? "restored" : "waiting");
}

/**
 * Brings an operation that may have been acknowledged up to its quorum. It is applied only to drives that have nothing
 * newer than the holders had before it. True: the operation is committed.
 */
async function rollForward(set: ErasureSet, completion: RollForward, votes: Votes): Promise<boolean> {
  const { key, fence, responses, doubt } = completion;
  const { holders, quorum, acceptors, without } = votes;
  if (holders < doubtCopies(doubt, set.size, set.dataShards)) return false;

  // Only acceptors are sources: drives that lack a version count for its removal even after a rollback.
  const isAble = (response: DriveOutcome<FenceResponse> | undefined): boolean =>
    response?.ok === true && acceptors.some((holder) => mayRollForward(response.value.state, holder));
  const areFew = holders < readQuorum(set.size);
  const missedNoRemoval = (response: DriveOutcome<FenceResponse> | undefined): boolean =>
    !areFew || (response?.ok === true && acceptors.some((holder) => hasAllBefore(response.value.state, holder)));
  const able = without.filter((position) => isAble(responses[position]) && missedNoRemoval(responses[position]));
  const wanted = quorum - holders;
  if (able.length < wanted) return false;

  if (areFew && !(await isBasisIntact(set, key, fence, acceptors))) return false;
  if (wanted > 0) {
    const accepted = await rollForwardDrives(set, completion, able, wanted);
    if (accepted < wanted) return false;
  }

  if (!needsPrecommit(acceptors, quorum)) return true;
  return await precommit(set, key, { fence, stamp: doubt.stamp, quorum });
}

/**
 * The second round of a write that missed its fast quorum. True: W drives have recorded it, so the write is committed.
 * Without the record, a later resolver that reaches other drives could roll back what a client has read.
 */
export async function precommit(
  set: ErasureSet,
  key: ObjectPath,
  { fence, stamp, quorum }: { readonly fence: Stamp; readonly stamp: Stamp; readonly quorum: number },
): Promise<boolean> {
  const responses = await callDrives(set, (drive) => drive.precommit(key, fence, stamp));
  const taken = responses.filter((response) => response.ok && response.value).length;
  set.trace("precommit", key, stamp, { taken, needed: quorum });
  return taken >= quorum;
}

/** Settles the operation on every drive. False if a drive failed. */
async function settleEverywhere(set: ErasureSet, decided: CommittedWrite): Promise<boolean> {
  const { key, stamp } = decided;
  const done = await callDrives(set, (drive) => drive.settle(key, stamp));
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });

  const unresponsive = [...done.keys()].filter((i) => done[i]?.ok === false);
  // A drive that does not respond may lack it.
  if (unresponsive.length > 0) set.hints?.addHint(decided, unresponsive, true);
  return done.every((outcome, i) => set.drives[i] === null || outcome.ok);
}

/**
 * Resolves every operation that any drive of the set has in doubt. Called at startup. `waiting`: keys that need an
 * unresponsive drive.
 */
export async function resolveAll(
  set: ErasureSet,
): Promise<{ readonly decided: number; readonly waiting: readonly ObjectPath[] }> {
  const keys = new Map<string, ObjectPath>();
  for (const found of await set.each((drive) => drive.doubts(null))) {
    for (const key of found.ok ? found.value : []) keys.set(nameOf(key), key);
  }

  const waiting: ObjectPath[] = [];
  for (const key of keys.values()) {
    if ((await resolveDoubt(set, key)) === "waiting") waiting.push(key);
  }
  return { decided: keys.size - waiting.length, waiting };
}

/**
 * Resolves what a returning drive has in doubt; the others may have resolved it long ago. A key that must wait is
 * resolved when it is next read, written or healed.
 */
export async function resolveDoubtsOf(set: ErasureSet, drive: Pick<Drive, "doubts">, locks: Locks): Promise<void> {
  const found = await drive.doubts(null);
  for (const key of found.ok ? found.value : []) {
    using _ = await locks.acquire(nameOf(key));
    await resolveDoubt(set, key);
  }
}
