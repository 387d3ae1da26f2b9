/**
 * Resolve (docs/protocol.md §3.4): decides operations that a crash, a lost drive or a failed write left in doubt. Every
 * drive is fenced first. An operation that W drives have, or that one has settled, is settled on all. One that can
 * never reach W is taken back. Otherwise the key waits for a drive. Callers hold the key's lock.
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
import type { Committed } from "../set/damage.ts";
import { doubtCopies, doubtQuorum, evidenceOf, hasRival, mayBeHelped, removedBy } from "../set/doubts.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { type Helping, helpDrives } from "./help-drives.ts";

export type Resolution = "settled" | "restored" | "clear" | "waiting";

/** True if a drive of the set has an operation on this key in doubt. */
export async function isInDoubt(set: ErasureSet, key: ObjectPath): Promise<boolean> {
  const found = await set.each((drive) => drive.doubts(key));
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
export async function decideNewest(
  set: ErasureSet,
  key: ObjectPath,
): Promise<Omit<Committed, "key"> & { readonly kind: Resolution }> {
  const seen = await set.each((drive) => drive.read(key));
  for (const [position, answer] of seen.entries()) if (answer.ok) set.learn(position, answer.value);
  const states = seen.map((o) => (o.ok ? o.value : undefined));
  const newest = nextDoubt(states);
  if (newest === undefined) return { kind: "clear", stamp: 0n, removed: [] };
  const { stamp } = newest;
  const removed = removedBy(newest);
  if (set.unsettled.get(nameOf(key))?.stamp === stamp) return { kind: "settled", stamp, removed };
  let highest: Stamp = 0n;
  for (const state of states) {
    for (const seenStamp of state === undefined ? [] : [state.promised, state.stamp])
      if (seenStamp > highest) highest = seenStamp;
  }
  const fence = set.resources.stamps.above(highest);
  const answers = await set.each((drive) => drive.fence(key, fence));
  let { kind, ...votes } = judge(set, answers, newest);
  if (kind === "waiting" && (await helped(set, { key, fence, doubt: newest, answers }, votes))) kind = "settled";
  if (kind !== "restored") return { kind, stamp, removed };
  const back = await set.each((drive, i) => {
    const answer = answers[i];
    const lacksIt = answer?.ok === true && answer.value.promised && answer.value.state.stamp !== stamp;
    return lacksIt ? Promise.resolve(good(true)) : drive.restore(key, fence, stamp);
  });
  // A drive that could not restore keeps its doubt, and a later resolve asks it again.
  return { kind: back.every((o, i) => set.drives[i] === null || (o.ok && o.value)) ? kind : "waiting", stamp, removed };
}

/** The state of a drive with the newest operation in doubt. If that is a removal, its rivals come first. */
function nextDoubt(states: readonly (KeyState | undefined)[]): KeyState | undefined {
  const doubts = states.filter((state): state is KeyState => state !== undefined && state.prev !== null);
  const [newest] = doubts.sort((a, b) => Number(b.stamp - a.stamp));
  return newest === undefined ? undefined : (doubts.find((state) => hasRival(state, newest)) ?? newest);
}

interface Votes {
  readonly kind: "settled" | "restored" | "waiting";
  /** How many drives have the operation, and how many need it. */
  readonly holders: number;
  readonly quorum: number;
  /** Positions of the drives that promised, and do not have it. */
  readonly without: readonly number[];
}

function judge(set: ErasureSet, answers: readonly DriveOutcome<FenceAnswer>[], doubt: KeyState): Votes {
  const quorum = doubtQuorum(doubt, set.size, set.dataShards);
  const without: number[] = [];
  let holders = 0;
  let lost = 0;
  const as = (kind: Votes["kind"]): Votes => ({ kind, holders, quorum, without });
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
  }
  if (holders >= quorum) return as("settled");
  if (without.length >= set.size - quorum + 1) return as("restored");
  // A replaced drive lost what it had, and a drive with a repaired log may show an older state. With that drive the
  // operation may have been acknowledged, so it stays if enough copies are left to read it.
  if (holders + lost >= quorum && holders >= doubtCopies(doubt, set.size, set.dataShards)) return as("settled");
  return as(holders + without.length + lost === set.size ? "restored" : "waiting");
}

/**
 * Brings the operation, which may have been acknowledged, to its quorum. Only drives are helped that have nothing newer
 * than what the holders had before it. True: the quorum has it.
 */
async function helped(
  set: ErasureSet,
  helping: Helping,
  { holders, quorum, without }: Omit<Votes, "kind">,
): Promise<boolean> {
  const { answers, doubt } = helping;
  if (holders < doubtCopies(doubt, set.size, set.dataShards)) return false;
  // A write to another pool may have fenced a majority without seeing this operation, and rests on its absence.
  if (set.resources.hasSeveralPools && 2 * holders < set.size) return false;
  // Drives that lack a version count as holders of its removal, also after its writer has taken that back.
  if (!answers.some((one) => one.ok && one.value.promised && one.value.state.stamp === doubt.stamp)) return false;
  const able = without.filter((i) => answers[i]?.ok === true && mayBeHelped(answers[i].value.state, doubt));
  if (holders + able.length < quorum) return false;
  return holders + (await helpDrives(set, helping, able, quorum - holders)) >= quorum;
}

/** Settles the operation on every drive. False if a drive failed. */
async function settleEverywhere(set: ErasureSet, decided: Committed): Promise<boolean> {
  const { key, stamp } = decided;
  const done = await set.each((drive) => drive.settle(key, stamp));
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
  const silent = [...done.keys()].filter((i) => done[i]?.ok === false);
  if (silent.length > 0) set.debt?.owe(decided, silent); // a drive that does not answer may lack it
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
