/**
 * Resolve (docs/protocol.md §3.4): decides operations that a crash, a lost drive or a failed write left in doubt. Every
 * drive is fenced first. An operation that has its quorum, or that one drive has settled, is settled on all. One
 * that cannot have had it is rolled back. One that may have had it is rolled forward. Otherwise the key waits for a
 * drive. Callers hold the key's lock.
 */
import { good } from "../../core/fan-out.ts";
import type { Locks } from "../../core/locks.ts";
import {
  type Drive,
  type DriveOutcome,
  type FenceAnswer,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import type { Committed } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { doubtCopies, doubtQuorum, evidenceOf, hasRival, mayRollForward, removedBy, roundsOf } from "./doubts.ts";
import { type RollForward, rollForwardDrives } from "./roll-forward.ts";

export type Resolution = "settled" | "restored" | "clear" | "waiting";
type Decided = Omit<Committed, "key"> & { readonly kind: Resolution };

/** True if a drive of the set has an operation on this key in doubt. */
export async function isInDoubt(set: ErasureSet, key: ObjectPath): Promise<boolean> {
  const found = await callDrives(set, (drive) => drive.doubts(key));
  return found.some((answer) => answer.ok && answer.value.length > 0);
}

/** Decides every operation on a key that is in doubt, the newest first. */
export async function resolveDoubt(set: ErasureSet, key: ObjectPath): Promise<Resolution> {
  let last: Resolution = "clear";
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
 * Decides the newest operation in doubt. If it is "restored", it has been taken back. If it is "settled", the caller
 * must still tell the drives.
 */
export async function decideNewest(set: ErasureSet, key: ObjectPath): Promise<Decided> {
  const seen = await callDrives(set, (drive) => drive.read(key));
  for (const [position, answer] of seen.entries()) if (answer.ok) set.learn(position, answer.value);
  const states = seen.flatMap((o) => (o.ok ? [o.value] : []));
  const doubts = states.filter(({ prev }) => prev !== null).sort((a, b) => Number(b.stamp - a.stamp));
  const [newest] = doubts;
  if (newest === undefined) return { kind: "clear", stamp: 0n, removed: [] };
  const highest = states.reduce((most, { promised, stamp }) => later(most, later(promised, stamp)), 0n);
  // The rivals of a removal come first: they may rest on the version that it removes.
  const first = doubts.find((state) => hasRival(state, newest)) ?? newest;
  const decided = await decide(set, key, first, highest);
  // An older doubt may occupy the drive that the newer one needs for its quorum.
  const older = decided.kind === "waiting" ? doubts.find(({ stamp }) => stamp < first.stamp) : undefined;
  return older === undefined ? decided : await decide(set, key, older, highest);
}

/**
 * `doubt`: the state of a drive that has the operation in doubt. `highest`: the highest stamp that any drive showed.
 */
async function decide(set: ErasureSet, key: ObjectPath, doubt: KeyState, highest: Stamp): Promise<Decided> {
  const { stamp } = doubt;
  const removed = removedBy(doubt);
  if (set.unsettled.get(nameOf(key))?.stamp === stamp) return { kind: "settled", stamp, removed };
  const fence = set.resources.stamps.above(highest);
  const answers = await callDrives(set, (drive) => drive.fence(key, fence));
  const fenced = { key, fence, doubt, answers };
  const votes = judge(set, answers, doubt);
  set.trace("fence", key, stamp, { fence: String(fence), holders: votes.holders, without: votes.without.length });
  let { kind } = votes;
  if (kind === "waiting" && (await rollForward(set, fenced, votes))) kind = "settled";
  else if (kind === "restored" && !(await rollBack(set, fenced))) kind = "waiting";
  set.trace(TRACED[kind], key, stamp);
  return { kind, stamp, removed };
}

const TRACED = { settled: "roll forward", restored: "roll back", waiting: "still in doubt" } as const;

/**
 * True if no drive that answered the fence has the operation any more. A drive that is offline or hangs keeps its
 * doubt, and a later resolver rolls it back there.
 */
async function rollBack(set: ErasureSet, { key, fence, doubt, answers }: RollForward): Promise<boolean> {
  const back = await callDrives(set, (drive, i) => {
    const answer = answers[i];
    const lacksIt = answer?.ok === true && answer.value.promised && answer.value.state.stamp !== doubt.stamp;
    return lacksIt ? good(true) : drive.rollBack(key, fence, doubt.stamp);
  });
  return back.every((outcome, i) => (outcome.ok ? outcome.value : answers[i]?.ok !== true));
}

interface Votes {
  readonly kind: "settled" | "restored" | "waiting";
  /** How many drives count for the operation, and how many must. */
  readonly holders: number;
  readonly quorum: number;
  /** The states of the drives that promised, and have the operation in doubt. */
  readonly takers: readonly KeyState[];
  /** Positions of the drives that promised, and do not have it. */
  readonly without: readonly number[];
}

function judge(set: ErasureSet, answers: readonly DriveOutcome<FenceAnswer>[], doubt: KeyState): Votes {
  const quorum = doubtQuorum(doubt, set.size, set.dataShards);
  const takers: KeyState[] = [];
  const without: number[] = [];
  let holders = 0;
  let lost = 0;
  const as = (kind: Votes["kind"]): Votes => ({ kind, holders, quorum, takers, without });
  for (const [position, answer] of answers.entries()) {
    if (!answer.ok) continue;
    const { promised, state } = answer.value;
    set.learn(position, state);
    const evidence = evidenceOf(state, doubt);
    if (evidence === "settled") return as(evidence);
    if (hasRival(state, doubt)) continue;
    if (evidence === "untold") lost++;
    else if (evidence === "taken" || evidence === "absent") holders += promised ? 1 : 0;
    else if (promised) without.push(position);
    if (evidence === "taken" && promised) takers.push(state);
  }
  const { isCommitted, fastQuorum, precommitted, needsPrecommit } = roundsOf(takers, quorum, holders - takers.length);
  if (isCommitted) return as("settled");
  const missedPrecommit = !needsPrecommit || without.length + holders - precommitted > set.size - quorum;
  if (without.length > set.size - fastQuorum && missedPrecommit) return as("restored");
  if (holders >= quorum) return as("waiting"); // for a precommit
  // A replaced drive lost what it had, and a drive with a repaired log may show an older state. With that drive the
  // operation may have been acknowledged, so it stays if enough copies are left to read it.
  if (holders + lost >= quorum && holders >= doubtCopies(doubt, set.size, set.dataShards)) return as("settled");
  return as(holders + without.length + lost === set.size ? "restored" : "waiting");
}

/**
 * Brings the operation, which may have been acknowledged, to its quorum. Only drives are helped that have nothing newer
 * than what the holders had before it. True: the operation is committed.
 */
async function rollForward(set: ErasureSet, completion: RollForward, votes: Votes): Promise<boolean> {
  const { key, fence, answers, doubt } = completion;
  const { holders, quorum, takers, without } = votes;
  if (holders < doubtCopies(doubt, set.size, set.dataShards)) return false;
  // A write to another pool may have fenced a majority without seeing this operation, and rests on its absence.
  if (set.resources.hasSeveralPools && holders < readQuorum(set.size)) return false;
  // Drives that lack a version count as holders of its removal, also after its writer has taken that back.
  if (takers.length === 0) return false;
  const isAble = (answer: DriveOutcome<FenceAnswer> | undefined): boolean =>
    answer?.ok === true && takers.some((holder) => mayRollForward(answer.value.state, holder));
  const able = without.filter((position) => isAble(answers[position]));
  const wanted = quorum - holders;
  if (able.length < wanted || (wanted > 0 && (await rollForwardDrives(set, completion, able, wanted)) < wanted))
    return false;
  if (!roundsOf(takers, quorum).needsPrecommit) return true;
  return await precommit(set, key, { fence, stamp: doubt.stamp, quorum });
}

/**
 * The second round of a write that missed its fast quorum. True: W drives have recorded it, so the write is committed.
 * Without the record a later resolver, which hears other drives, could roll back what a client has read.
 */
export async function precommit(
  set: ErasureSet,
  key: ObjectPath,
  { fence, stamp, quorum }: { readonly fence: Stamp; readonly stamp: Stamp; readonly quorum: number },
): Promise<boolean> {
  const answers = await callDrives(set, (drive) => drive.precommit(key, fence, stamp));
  const taken = answers.filter((answer) => answer.ok && answer.value).length;
  set.trace("precommit", key, stamp, { taken, needed: quorum });
  return taken >= quorum;
}

/** Settles the operation on every drive. False if a drive failed. */
async function settleEverywhere(set: ErasureSet, decided: Committed): Promise<boolean> {
  const { key, stamp } = decided;
  const done = await callDrives(set, (drive) => drive.settle(key, stamp));
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
  const silent = [...done.keys()].filter((i) => done[i]?.ok === false);
  if (silent.length > 0) set.hints?.addHint(decided, silent); // a drive that does not answer may lack it
  return done.every((o, i) => set.drives[i] === null || o.ok);
}

/**
 * Decides every operation that any drive of the set has in doubt. Called at the start. `waiting`: keys that need a
 * drive which does not answer.
 */
export async function resolveAll(
  set: ErasureSet,
): Promise<{ readonly decided: number; readonly waiting: readonly ObjectPath[] }> {
  const keys = new Map<string, ObjectPath>();
  for (const found of await set.each((drive) => drive.doubts(null)))
    for (const key of found.ok ? found.value : []) keys.set(nameOf(key), key);
  const waiting: ObjectPath[] = [];
  for (const key of keys.values()) if ((await resolveDoubt(set, key)) === "waiting") waiting.push(key);
  return { decided: keys.size - waiting.length, waiting };
}

/**
 * Decides what a drive that returned has in doubt: the others may have decided it long ago. A key that must wait is
 * decided when it is next read, written or healed.
 */
export async function resolveDoubtsOf(set: ErasureSet, drive: Pick<Drive, "doubts">, locks: Locks): Promise<void> {
  const found = await drive.doubts(null);
  for (const key of found.ok ? found.value : []) {
    using _ = await locks.acquire(nameOf(key));
    await resolveDoubt(set, key);
  }
}
