/**
 * readKey: what a set holds of one key. It asks the first few drives, which hold the data shards; if they agree,
 * nothing else is needed. Otherwise it asks all, and judge-key.ts decides. A drive that hangs is waited for only if the
 * others cannot tell without it. Throws QuorumError when the drives cannot tell. Never writes.
 */

import { QuorumError } from "../../core/quorum-error.ts";
import { type Drive, type DriveOutcome, type KeyState, nameOf, type ObjectPath } from "../../storage/drive/drive.ts";
import { isReadable } from "../../storage/xl-meta/xl-meta.ts";
import type { PendingAnswer } from "../set/drive-timeouts.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { deleteQuorum, readQuorum, writeQuorum } from "../set/quorum.ts";
import { agreeing, InDoubt, judgeKey, type KeyReading, Restless } from "./judge-key.ts";

const LOOKS_MAX = 16;
const POLL_MS = 5;
const NOBODY: ReadonlySet<number> = new Set();

/** How a drive is asked for its state of a key: by `read`, or by a call that tells more about the key besides. */
export type Ask = (drive: Drive, key: ObjectPath) => KeyState | Promise<DriveOutcome<KeyState>>;
const plainRead: Ask = (drive, key) => drive.local?.readNow(key) ?? drive.read(key);

/** Reads a key. `all`: asks every drive. Writers need that, because they pass each drive's stamp as `prior`. */
export function readKey(set: ErasureSet, key: ObjectPath, all = false, how: Ask = plainRead): Promise<KeyReading> {
  return all ? readAll(set, key, how, answersToWrite(set)) : readFew(set, key, how);
}

/** Reads a key from every drive that answers in time. */
export function readKeyInTime(set: ErasureSet, key: ObjectPath): Promise<KeyReading> {
  return readAll(set, key, plainRead, 0);
}

/** Where several nodes write, only a drive that has answered is asked to take a change of what was read. */
function answersToWrite({ size, standardParity: m, isShared }: ErasureSet): number {
  return isShared ? Math.max(deleteQuorum(size), writeQuorum(size - m, m)) : 0;
}

/** Reads a key from every drive, and waits for each however long it takes. */
export function readKeyWaitingForAll(set: ErasureSet, key: ObjectPath): Promise<KeyReading> {
  return readEach(set, key, judge);
}

/**
 * As `readKeyWaitingForAll`, but drives that differ are not reported, so that nothing is healed because of this read.
 */
export function readKeyUnreported(set: ErasureSet, key: ObjectPath): Promise<KeyReading> {
  return readEach(set, key, (_, __, seen) => judgeKey(set, key, seen, distrusted(set, key, seen)).reading);
}

async function readEach(set: ErasureSet, key: ObjectPath, by: typeof judge): Promise<KeyReading> {
  const states = silence(set);
  const order = readOrder(set, key);
  await answersOf(set, await ask(set, key, order, { into: states, how: plainRead }), states);
  return agreed(set, key, order, states) ?? (await settled(set, by(set, key, states), plainRead, by));
}

/** The number of drives that are asked first: enough for a quorum. */
export function fewOf(set: ErasureSet): number {
  return Math.max(set.dataShards, readQuorum(set.size));
}

/**
 * The positions in the order in which they are asked. Null if one of the first `few` is being rebuilt or is behind, so
 * that its answer proves nothing.
 */
export function votersOf(set: ErasureSet, key: ObjectPath, few: number): readonly number[] | null {
  const order = readOrder(set, key);
  return allCanVote(set, key, order, few) ? order : null;
}

/** Whether no drive of the set is away, hangs, is being rebuilt or has missed a write of the key. */
export function isWhole(set: ErasureSet, key: ObjectPath): boolean {
  return set.hints?.behind(key) == null && set.byNode.every((position) => set.hindrance(position) === 0);
}

/** Asks the first few drives, and the others only if the answers of these do not suffice. */
async function readFew(set: ErasureSet, key: ObjectPath, how: Ask): Promise<KeyReading> {
  const order = readOrder(set, key);
  const few = fewOf(set);
  const states = silence(set);
  const slow = await ask(set, key, order.slice(0, few), { into: states, how });
  const quick = slow.length === 0 && allCanVote(set, key, order, few) ? agreeing(set, key, states, few) : null;
  // Absence is believed only if every drive says so: drives may have lost a key without knowing.
  if (quick !== null && (quick.merged.versions.length > 0 || how !== plainRead)) return quick;
  const slower = await ask(set, key, order.slice(few), { into: states, how });
  return await verdict(set, { key, states, how, slow: slow.length === 0 ? slower : [...slow, ...slower], needed: 0 });
}

async function readAll(set: ErasureSet, key: ObjectPath, how: Ask, needed: number): Promise<KeyReading> {
  const states = silence(set);
  const order = readOrder(set, key);
  const slow = await ask(set, key, order, { into: states, how });
  const same = slow.length === 0 ? agreed(set, key, order, states) : null;
  return same ?? (await verdict(set, { key, states, how, slow, needed }));
}

/** The verdict if every drive of the set answers and all say the same, else null. */
function agreed(
  set: ErasureSet,
  key: ObjectPath,
  order: readonly number[],
  states: readonly (KeyState | undefined)[],
): KeyReading | null {
  return allCanVote(set, key, order, set.size) ? agreeing(set, key, states, set.size) : null;
}

interface Asked {
  readonly key: ObjectPath;
  readonly states: (KeyState | undefined)[];
  readonly how: Ask;
  readonly slow: readonly Slow[];
  /** The slow drives are waited for if fewer have answered. */
  readonly needed: number;
}

/** Judges the answers that came in time. Waits for the others only if these do not suffice. */
async function verdict(set: ErasureSet, asked: Asked): Promise<KeyReading> {
  const { key, states, how, slow, needed } = asked;
  if (slow.length > 0) {
    const answered = states.filter((state) => state !== undefined).length;
    const early = answered < needed ? null : await withoutSlow(set, asked);
    if (early !== null) return early;
    await answersOf(set, slow, states);
  }
  return await settled(set, judge(set, key, states), how);
}

/**
 * The verdict without the slow drives. While the key is changing, the others are read again. Null: only a slow drive
 * can tell. Among several nodes it throws InDoubt for a write that stays in doubt, because a resolver needs no slow
 * drive to decide it.
 */
async function withoutSlow(set: ErasureSet, { key, states: first, how }: Asked): Promise<KeyReading | null> {
  const heard = [...first.keys()].filter((position) => first[position] !== undefined);
  let [before, states]: [readonly (KeyState | undefined)[] | null, (KeyState | undefined)[]] = [null, first];
  for (let look = 0; look <= LOOKS_MAX; look++) {
    const found = tryToJudge(set, key, states);
    const isStill = before?.every((state, i) => isUnchanged(state, states[i])) === true;
    if (found instanceof InDoubt && set.isShared && heard.length >= deleteQuorum(set.size)) throw found;
    if (found instanceof QuorumError) {
      if (!(found instanceof InDoubt) || set.isShared) return null;
      await set.clock.sleep(look * POLL_MS); // the write of this node is about to end
    } else if (found.merged.undecided.length === 0 && (isStill || !mayBeMoving(set, found))) return found;
    else if (isStill) return null;
    [before, states] = [states, silence(set)];
    await ask(set, key, heard, { into: states, how });
  }
  return null;
}

function tryToJudge(
  set: ErasureSet,
  key: ObjectPath,
  states: readonly (KeyState | undefined)[],
): KeyReading | QuorumError {
  try {
    return judge(set, key, states);
  } catch (error) {
    if (error instanceof QuorumError) return error;
    throw error;
  }
}

function settled(set: ErasureSet, reading: KeyReading, how: Ask, by = judge): Promise<KeyReading> | KeyReading {
  return mayBeMoving(set, reading) ? lookAgain(set, reading, how, by) : reading;
}

/**
 * True if the answers may be from before and after a change. Where several nodes write, that is so if fewer drives than
 * meet every write show the newest change: an answer without it may also be from before a change that it followed.
 * It is also so if no more than half of the drives show a version with its metadata. The others may have removed it. Or
 * the write was refused, and was settled after a newer one that these answers do not show.
 */
function mayBeMoving(set: ErasureSet, { merged, states }: KeyReading): boolean {
  if (merged.hasTraces || !set.isShared) return merged.hasTraces;
  let newest = 0n;
  let shown = 0;
  for (const state of states) {
    if (state === undefined || state.stamp < newest) continue;
    shown = state.stamp === newest ? shown + 1 : 1;
    newest = state.stamp;
  }
  if (2 * shown < set.size) return true;
  return merged.versions.some(({ holders }) => holders.length < deleteQuorum(set.size));
}

/** A write that was settled between two answers may have reached drives that answered earlier. */
function isUnchanged(one: KeyState | undefined, other: KeyState | undefined): boolean {
  return one?.stamp === other?.stamp && (one?.prev === null) === (other?.prev === null);
}

/** The states before any drive has answered. */
function silence(set: ErasureSet): (KeyState | undefined)[] {
  return new Array<KeyState | undefined>(set.size).fill(undefined);
}

/** True if none of the first `few` drives is being rebuilt or behind. What such drives lack is not there. */
function allCanVote(set: ErasureSet, key: ObjectPath, order: readonly number[], few: number): boolean {
  const behind = behindOf(set, key);
  for (let n = 0; n < few; n++) {
    const position = order[n] as number;
    if (set.rebuilding.has(position) || behind?.has(position) === true) return false;
  }
  return true;
}

/**
 * Reads the key until two rounds of answers are the same. Answers taken while the key changes look like a version that
 * too few drives have, and only what shows twice is a trace of a failed write.
 */
async function lookAgain(set: ErasureSet, first: KeyReading, how: Ask, by: typeof judge): Promise<KeyReading> {
  let before = first;
  for (let look = 1; look <= LOOKS_MAX; look++) {
    const states = silence(set);
    const { key } = before;
    const slow = await ask(set, key, [...states.keys()], { into: states, how });
    const early =
      slow.length > 0 && by === judge ? await withoutSlow(set, { key, states, how, slow, needed: 0 }) : null;
    if (early !== null) return early;
    await answersOf(set, slow, states);
    const now = by(set, key, states);
    const isSame = states.every((state, i) => isUnchanged(state, before.states[i]));
    if (isSame || !mayBeMoving(set, now)) return now;
    before = now;
  }
  throw new Restless(first.key);
}

/**
 * Positions in the order of their shards, so that the first k answers bring the whole of an inline object. Hindered
 * drives come last.
 */
function readOrder(set: ErasureSet, key: ObjectPath): number[] {
  const dist = set.distribution(key);
  const behind = behindOf(set, key);
  const order: number[] = new Array<number>(dist.length).fill(0);
  let isUsual = true;
  for (let i = 0; i < dist.length; i++) {
    order[(dist[i] as number) - 1] = i;
    if (set.hindrance(i, behind) > 0) isUsual = false;
  }
  return isUsual ? order : leastHindered(set, behind, order);
}

/** Sorts by hindrance, and keeps the order of the shards otherwise. */
function leastHindered(set: ErasureSet, behind: ReadonlySet<number> | null, order: number[]): number[] {
  return order.sort((a, b) => set.hindrance(a, behind) - set.hindrance(b, behind));
}

/**
 * Positions of the drives that missed a write of the key. Null = none, or every drive that knew more was replaced, so
 * that these have the newest state that is left.
 */
function behindOf(set: ErasureSet, key: ObjectPath): ReadonlySet<number> | null {
  const behind = set.hints?.behind(key) ?? null;
  if (behind === null) return null;
  for (let i = 0; i < set.drives.length; i++) if (!behind.has(i) && !set.rebuilding.has(i)) return behind;
  return null;
}

/**
 * Positions of the drives whose answers decide nothing alone. Writes of several nodes refuse each other on any drive,
 * and a node knows only who missed its own. So where all drives answer, a missed write does not count against a drive:
 * all copies are seen, and no drive is known to be better.
 */
function distrusted(
  set: ErasureSet,
  key: ObjectPath,
  states: readonly (KeyState | undefined)[],
): ReadonlySet<number> | null {
  const behind = behindOf(set, key);
  if (behind === null || !set.isShared) return behind;
  const isAllSeen = states.every((state) => state !== undefined && isReadable(state.meta));
  return isAllSeen ? (set.hints?.unaccounted() ?? null) : behind;
}

type Slow = PendingAnswer<DriveOutcome<KeyState>>;

/**
 * Asks the drives at these positions at once, and writes the answers that come in time to `into`. Returns the questions
 * that are still open.
 */
async function ask(
  set: ErasureSet,
  key: ObjectPath,
  positions: readonly number[],
  { into, how }: { readonly into: (KeyState | undefined)[]; readonly how: Ask },
): Promise<readonly Slow[]> {
  // A drive whose rebuild ends during the question may have answered before that.
  const rebuilding = set.rebuilding.size === 0 ? NOBODY : new Set(set.rebuilding);
  const where = { into, rebuilding };
  const asked: Slow[] = [];
  for (const position of positions) {
    const drive = set.drives[position];
    const answer = drive == null ? null : how(drive, key);
    if (answer === null) continue;
    if (answer instanceof Promise) asked.push({ position, answer });
    else take(set, where, position, answer);
  }
  if (asked.length === 0) return asked;
  return await set.readTimeout.hear(asked, (position, outcome) => {
    if (outcome.ok) take(set, where, position, outcome.value);
  });
}

function take(
  set: ErasureSet,
  { into, rebuilding }: { readonly into: (KeyState | undefined)[]; readonly rebuilding: ReadonlySet<number> },
  position: number,
  state: KeyState,
): void {
  set.learn(position, state);
  const isEmpty = rebuilding.has(position) || set.rebuilding.has(position);
  if (state.meta !== null || !isEmpty) into[position] = state;
}

/** Waits for each open question, however long it takes. */
async function answersOf(set: ErasureSet, slow: readonly Slow[], into: (KeyState | undefined)[]): Promise<void> {
  if (slow.length === 0) return;
  const rebuilding = set.rebuilding.size === 0 ? NOBODY : new Set(set.rebuilding);
  for (const { position, answer } of slow) {
    const outcome = await answer;
    if (outcome.ok) take(set, { into, rebuilding }, position, outcome.value);
  }
}

/** Judges the answers, and reports the key as damaged if drives differ. */
function judge(set: ErasureSet, key: ObjectPath, states: readonly (KeyState | undefined)[]): KeyReading {
  const { reading, isDamaged } = judgeKey(set, key, states, distrusted(set, key, states));
  // A drive that differs may be about to take the unsettled write.
  if ((reading.merged.differing.length > 0 || isDamaged) && !set.unsettled.has(nameOf(key)))
    set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "differs" });
  return reading;
}

export interface PoolReading {
  readonly set: ErasureSet;
  readonly reading: KeyReading;
}
