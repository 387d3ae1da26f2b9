/**
 * The reader's side of the commit protocol (docs/internals/protocol.md, R1 to R5). A reader first queries the drives
 * that hold the data shards. If those drives agree, the read is complete. Otherwise the reader queries all drives, and
 * reconcile-key.ts decides. The reader waits for a hung drive only if the other drives are inconclusive.
 *
 * Nothing in this file writes to a drive. If a read needs a resolver, when-decided.ts runs the resolver and retries.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type Drive,
  type DriveOutcome,
  isInDoubt,
  type KeyState,
  nameOf,
  type ObjectPath,
} from "#store/storage/drive/drive.ts";
import { isReadable } from "#store/storage/xl-meta/xl-meta.ts";
import type { PendingCall } from "../set/drive-timeouts.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { takeNext, takeUntil } from "../set/overdue-calls.ts";
import { majorityOf, minimalQuorum, readQuorum, spareMajorityOf, writeQuorum } from "../set/quorum.ts";
import { isOutdated } from "./evidence-age.ts";
import { agreeing, InDoubt, type KeyReading, reconcileKey, UnstableKey } from "./reconcile-key.ts";
import { addVanished } from "./vanished-copies.ts";

const REREADS_MAX = 16;
const NO_POSITIONS: ReadonlySet<number> = new Set();

/** The reading of a key in its set of one pool. */
export interface PoolReading {
  readonly set: ErasureSet;
  readonly reading: KeyReading;
}

/** How a drive's state of a key is fetched: by `read`, or by a call that also returns more about the key. */
export type ReadCall = (drive: Drive, key: ObjectPath) => KeyState | Promise<DriveOutcome<KeyState>>;
const plainRead: ReadCall = (drive, key) => drive.local?.readNow(key) ?? drive.read(key);

/**
 * Reads the committed versions of a key. An absent key has no versions. Writers set `all` to query every drive, because
 * they send each drive its own stamp as a precondition.
 *
 * Throws QuorumError ("ReadQuorum") if too few drives respond. The error is an InDoubt if a write must be resolved
 * first, and an UnstableKey if the key changed during every attempt.
 */
export function readKey(set: ErasureSet, key: ObjectPath, all = false, how: ReadCall = plainRead): Promise<KeyReading> {
  return all ? readAll(set, key, how, responsesToWrite(set, key)) : readMinimalQuorum(set, key, how);
}

/** Reads a key from every drive that responds in time. Throws the same errors as `readKey`. */
export function readKeyInTime(set: ErasureSet, key: ObjectPath): Promise<KeyReading> {
  return readAll(set, key, plainRead, 0);
}

/** Returns how many responses a writer's read waits for. The change, or its fence, goes only to those drives. */
function responsesToWrite(set: ErasureSet, key: ObjectPath): number {
  const { size, standardParity: m } = set;
  const needed = Math.max(majorityOf(size), writeQuorum(size - m, m));

  const needsMoreToFence = spareMajorityOf(size) > needed && set.otherPoolsOf(key).length > 0;
  return needsMoreToFence ? spareMajorityOf(size) : needed;
}

/** Reads a key from every drive, however slow. Throws the same errors as `readKey`. */
export function readKeyWaitingForAll(set: ErasureSet, key: ObjectPath): Promise<KeyReading> {
  return readEach(set, key, reconcile);
}

/** Reads a key like `readKeyWaitingForAll`, with the same errors, but reports no differing drives for healing. */
export function readKeyUnreported(set: ErasureSet, key: ObjectPath): Promise<KeyReading> {
  return readEach(set, key, (_, __, seen) => reconcileKey(set, key, seen, distrusted(set, key, seen)).reading);
}

async function readEach(set: ErasureSet, key: ObjectPath, by: typeof reconcile): Promise<KeyReading> {
  const states = noStates(set);
  const order = readOrder(set, key);
  const slow = await query(set, key, order, { into: states, how: plainRead });
  await awaitSlow(set, slow, states);

  const same = agreed(set, key, order, states);
  if (same !== null) return same;

  await addVanished(set, key, states);
  return await stable(set, by(set, key, states), plainRead, by);
}

/** Returns the positions in query order, or null if one of the first `quorumSize` drives is rebuilding or behind. */
export function votersOf(set: ErasureSet, key: ObjectPath, quorumSize: number): readonly number[] | null {
  const order = readOrder(set, key);
  return allCanVote(set, key, order, quorumSize) ? order : null;
}

/** True if no drive of the set is offline, hung, being rebuilt or has missed a write of the key. */
export function isWhole(set: ErasureSet, key: ObjectPath): boolean {
  return set.hints?.behind(key) == null && set.byNode.every((position) => set.readPenalty(position) === 0);
}

/** Queries the first few drives, and the others only if those responses do not suffice. */
async function readMinimalQuorum(set: ErasureSet, key: ObjectPath, how: ReadCall): Promise<KeyReading> {
  const order = readOrder(set, key);
  const quorumSize = minimalQuorum(set);
  const states = noStates(set);
  const sentMs = set.clock.elapsedMs();
  const slow = await query(set, key, order.slice(0, quorumSize), { into: states, how });

  const mayAgree = slow.length === 0 && allCanVote(set, key, order, quorumSize);
  const quick = mayAgree ? agreeing(set, key, states, quorumSize) : null;
  // Absence needs confirmation from every drive: a drive may have lost a key without knowing.
  if (quick !== null && (quick.merged.versions.length > 0 || how !== plainRead)) return quick;

  const slower = await query(set, key, order.slice(quorumSize), { into: states, how });
  const pending = slow.length === 0 ? slower : [...slow, ...slower];
  return requireRecent(set, sentMs, await awaitVerdict(set, { key, states, how, slow: pending, needed: 0 }));
}

async function readAll(set: ErasureSet, key: ObjectPath, how: ReadCall, needed: number): Promise<KeyReading> {
  const states = noStates(set);
  const order = readOrder(set, key);
  const sentMs = set.clock.elapsedMs();
  const slow = await query(set, key, order, { into: states, how });

  const same = slow.length === 0 ? agreed(set, key, order, states) : null;
  if (same !== null) return same;

  const reading = await awaitVerdict(set, { key, states, how, slow, needed });
  return { ...requireRecent(set, sentMs, reading), sentMs };
}

/**
 * Returns the reading, or throws UnstableKey if it has an in-doubt change and is older than EVIDENCE_MS. Race:
 * 1. Drive 1 responds with a change in doubt.
 * 2. Drive 1 is replaced, and is rebuilt without the change.
 * 3. A delayed COMMIT reaches drive 2, which then responds with the change.
 * Without this check, the reader could count F holders that never existed at the same time, and return a change that a
 * resolver later rolls back.
 */
function requireRecent(set: ErasureSet, sentMs: number, reading: KeyReading): KeyReading {
  const hasDoubt = reading.states.some((state) => state !== undefined && isInDoubt(state));
  if (hasDoubt && isOutdated(set, sentMs)) throw new UnstableKey(reading.key);
  return reading;
}

/** The verdict if every drive of the set responds and all agree, else null. */
function agreed(
  set: ErasureSet,
  key: ObjectPath,
  order: readonly number[],
  states: readonly (KeyState | undefined)[],
): KeyReading | null {
  return allCanVote(set, key, order, set.size) ? agreeing(set, key, states, set.size) : null;
}

interface PendingRead {
  readonly key: ObjectPath;
  readonly states: (KeyState | undefined)[];
  readonly how: ReadCall;
  readonly slow: readonly Slow[];
  /** The slow drives are waited for if fewer than this have responded. */
  readonly needed: number;
}

/** Evaluates the responses that arrived in time. Waits for the others only if these do not suffice. */
async function awaitVerdict(set: ErasureSet, pending: PendingRead): Promise<KeyReading> {
  const { key, states, how, slow } = pending;
  const early = slow.length > 0 ? await earlyVerdict(set, pending) : null;
  if (early !== null) return early;

  const querying = addVanished(set, key, states);
  if (querying !== null) await querying;
  return await stable(set, reconcile(set, key, states), how);
}

/**
 * Tries for a verdict now, and again whenever a slow drive has responded. Null: all have responded, and `states` has
 * their responses.
 */
async function earlyVerdict(set: ErasureSet, read: PendingRead): Promise<KeyReading | null> {
  const { states, slow, needed } = read;
  const takeLate = takeInto(set, states);
  for (let pending = slow; pending.length > 0; ) {
    const responded = states.filter((state) => state !== undefined).length;
    const early = responded < needed ? null : await withoutSlow(set, read);
    if (early !== null) return early;

    pending = await takeNext(pending, takeLate);
  }
  return null;
}

/**
 * The verdict without the slow drives, rereading the others while the key is changing. Null: a slow drive is needed.
 * Throws InDoubt for a write that stays in doubt, because a resolver can decide it without the slow drives.
 */
async function withoutSlow(set: ErasureSet, { key, states: first, how }: PendingRead): Promise<KeyReading | null> {
  const responding = [...first.keys()].filter((position) => first[position] !== undefined);
  let before: readonly (KeyState | undefined)[] | null = null;
  let states = first;

  for (let reread = 0; reread <= REREADS_MAX; reread++) {
    await addVanished(set, key, states);
    const found = tryReconcile(set, key, states);
    const isStable = before?.every((state, i) => isUnchanged(state, states[i])) === true;

    if (found.kind === "in-doubt" && responding.length >= majorityOf(set.size)) throw found.error;
    if (found.kind !== "read") return null;

    const { reading } = found;
    if (reading.merged.undecided.length === 0 && (isStable || !mayBeChanging(set, reading))) return reading;
    if (isStable) return null;

    before = states;
    states = noStates(set);
    await query(set, key, responding, { into: states, how });
  }
  return null;
}

type ReadAttempt =
  | { readonly kind: "read"; readonly reading: KeyReading }
  | { readonly kind: "in-doubt"; readonly error: InDoubt }
  | { readonly kind: "no-quorum" };

function tryReconcile(set: ErasureSet, key: ObjectPath, states: readonly (KeyState | undefined)[]): ReadAttempt {
  try {
    return { kind: "read", reading: reconcile(set, key, states) };
  } catch (error) {
    if (error instanceof InDoubt) return { kind: "in-doubt", error };
    if (error instanceof QuorumError) return { kind: "no-quorum" };
    throw error;
  }
}

/** The reading itself, or a later one if it may straddle a change. */
function stable(set: ErasureSet, reading: KeyReading, how: ReadCall, by = reconcile): Promise<KeyReading> | KeyReading {
  return mayBeChanging(set, reading) ? rereadUntilStable(set, reading, how, by) : reading;
}

/**
 * R3: true if the responses may straddle a change. That is the case if the newest change is on too few drives to
 * overlap every write quorum: a response without it may also predate the change before it. It is also the case if at
 * most half of the drives show a version with its metadata, because the others may have removed it.
 */
function mayBeChanging(set: ErasureSet, { merged, states, rolledBack }: KeyReading): boolean {
  if (merged.hasRemnants) return true;
  // Read again if a drive may have returned to an older state. Race:
  // 1. Drive 1, which has missed the acknowledged write A, responds.
  // 2. Write B commits without drive 2, so a resolver rolls back the last copy of A on drive 2.
  // 3. Drive 2 responds.
  // Without a second read, both drives would agree on a state that A replaced before the read began.
  if (states.some(isRestored)) return true;
  // Read again if a change was disregarded. Race:
  // 1. Drive 1 responds with the acknowledged write A in doubt.
  // 2. A's version is removed from drive 2.
  // 3. Drive 2 responds, and seems to have refused A.
  // Without a second read, the reader could return the state that A replaced before the read began.
  if (rolledBack.size > 0) return true;

  let newest = 0n;
  let shown = 0;
  for (const state of states) {
    if (state === undefined || state.stamp < newest) continue;
    shown = state.stamp === newest ? shown + 1 : 1;
    newest = state.stamp;
  }

  if (shown < readQuorum(set.size)) return true;

  // Read again if a drive with the newest stamp differs from the result while another drive is older. Race:
  // 1. Drive 1 responds with version A.
  // 2. A is removed, and drive 2 misses the removal.
  // 3. Version B is put on drives 2 and 3, which then respond.
  // Without a second read, the result would have both A and B, which never existed together.
  const isAnyOlder = states.some((state) => state !== undefined && state.stamp < newest);
  if (isAnyOlder && merged.differing.some((position) => states[position]?.stamp === newest)) return true;

  return merged.versions.some(({ holders }) => holders.length < majorityOf(set.size));
}

function isRestored(state: KeyState | undefined): boolean {
  return state?.isRestored === true;
}

/**
 * True if two responses of one drive are equal. A SETTLE counts as a change, because the settled write may have reached
 * drives that responded earlier. So does a promise, which is the only trace of a write that was rolled back.
 */
function isUnchanged(one: KeyState | undefined, other: KeyState | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one.stamp === other.stamp && one.promised === other.promised && isInDoubt(one) === isInDoubt(other);
}

/** The states before any drive has responded. */
function noStates(set: ErasureSet): (KeyState | undefined)[] {
  return new Array<KeyState | undefined>(set.size).fill(undefined);
}

/**
 * True if none of the first `quorumSize` drives is being rebuilt or behind, so that what they lack is really absent.
 */
function allCanVote(set: ErasureSet, key: ObjectPath, order: readonly number[], quorumSize: number): boolean {
  const behind = behindOf(set, key);
  for (let n = 0; n < quorumSize; n++) {
    const position = order[n] as number;
    if (set.rebuilding.has(position) || behind?.has(position) === true) return false;
  }
  return true;
}

/**
 * Rereads the key until two rounds of responses are equal. A read concurrent with a change resembles a version that too
 * few drives have; only what appears twice is the trace of a failed write.
 */
async function rereadUntilStable(
  set: ErasureSet,
  first: KeyReading,
  how: ReadCall,
  by: typeof reconcile,
): Promise<KeyReading> {
  let before = first;
  for (let reread = 1; reread <= REREADS_MAX; reread++) {
    const states = noStates(set);
    const { key } = before;
    const slow = await query(set, key, [...states.keys()], { into: states, how });

    const early =
      slow.length > 0 && by === reconcile ? await earlyVerdict(set, { key, states, how, slow, needed: 0 }) : null;
    if (early !== null) return early;
    if (by !== reconcile) await awaitSlow(set, slow, states);

    await addVanished(set, key, states);
    const now = by(set, key, states);
    const isSame = states.every((state, i) => isUnchanged(state, before.states[i]));
    if (isSame || !mayBeChanging(set, now)) return now;
    before = now;
  }

  throw new UnstableKey(first.key);
}

/**
 * Positions in shard order, so that the first k responses contain all of an inline object. Impaired drives come last.
 */
function readOrder(set: ErasureSet, key: ObjectPath): number[] {
  const dist = set.distribution(key);
  const behind = behindOf(set, key);
  const order: number[] = new Array<number>(dist.length).fill(0);
  let isUsual = true;
  for (let i = 0; i < dist.length; i++) {
    order[(dist[i] as number) - 1] = i;
    if (set.readPenalty(i, behind) > 0) isUsual = false;
  }

  return isUsual ? order : byReadPenalty(set, behind, order);
}

/** Sorts by read penalty, and keeps the order of the shards otherwise. */
function byReadPenalty(set: ErasureSet, behind: ReadonlySet<number> | null, order: number[]): number[] {
  return order.sort((a, b) => set.readPenalty(a, behind) - set.readPenalty(b, behind));
}

/**
 * Positions of the drives that missed a write of the key. Null = none, or every more recent drive has been replaced, so
 * these have the newest surviving state.
 */
function behindOf(set: ErasureSet, key: ObjectPath): ReadonlySet<number> | null {
  const behind = set.hints?.behind(key) ?? null;
  if (behind === null) return null;

  for (let i = 0; i < set.drives.length; i++) if (!behind.has(i) && !set.rebuilding.has(i)) return behind;
  return null;
}

/**
 * Positions of the drives whose responses decide nothing alone. Concurrent writes make any drive refuse
 * some, and a node knows only which drives missed its own. So if all drives respond, a missed write does not count
 * against a drive: all copies are seen, and no drive is known to be better.
 */
function distrusted(
  set: ErasureSet,
  key: ObjectPath,
  states: readonly (KeyState | undefined)[],
): ReadonlySet<number> | null {
  const behind = behindOf(set, key);
  if (behind === null) return null;
  const isAllSeen = states.every((state) => state !== undefined && isReadable(state.meta));
  return isAllSeen ? (set.hints?.unaccounted() ?? null) : behind;
}

type Slow = PendingCall<DriveOutcome<KeyState>>;

/**
 * Queries the drives at these positions concurrently, and writes the timely responses to `into`. Returns the requests
 * that are still pending.
 */
async function query(
  set: ErasureSet,
  key: ObjectPath,
  positions: readonly number[],
  { into, how }: { readonly into: (KeyState | undefined)[]; readonly how: ReadCall },
): Promise<readonly Slow[]> {
  // Note which drives are rebuilding before sending the requests. Race:
  // 1. A rebuilding drive responds that it lacks the key.
  // 2. The rebuild ends.
  // 3. The response arrives.
  // Without this copy, the response would count as a complete drive's vote that the key is absent.
  const rebuilding = set.rebuilding.size === 0 ? NO_POSITIONS : new Set(set.rebuilding);
  const where = { into, rebuilding };

  const pending: Slow[] = [];
  for (const position of positions) {
    const drive = set.drives[position];
    const response = drive == null ? null : how(drive, key);
    if (response === null) continue;
    if (response instanceof Promise) pending.push({ position, response });
    else take(set, where, position, response);
  }

  if (pending.length === 0) return pending;
  return await set.readTimeout.collect(pending, (position, outcome) => {
    if (outcome.ok) take(set, where, position, outcome.value);
  });
}

/** Records a drive's state. A rebuilding drive that lacks the key counts as if it had not responded. */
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

/** Waits for every pending request, without a timeout. */
async function awaitSlow(set: ErasureSet, slow: readonly Slow[], into: (KeyState | undefined)[]): Promise<void> {
  if (slow.length > 0) await takeUntil(slow, takeInto(set, into), () => false);
}

/** Returns the function that writes late responses to `into`. */
function takeInto(
  set: ErasureSet,
  into: (KeyState | undefined)[],
): (position: number, outcome: DriveOutcome<KeyState>) => void {
  const rebuilding = set.rebuilding.size === 0 ? NO_POSITIONS : new Set(set.rebuilding);
  return (position, outcome) => {
    if (outcome.ok) take(set, { into, rebuilding }, position, outcome.value);
  };
}

/** Evaluates the responses, and reports the key as damaged if drives differ or cannot read their xl.meta. */
function reconcile(set: ErasureSet, key: ObjectPath, states: readonly (KeyState | undefined)[]): KeyReading {
  try {
    const { reading, isDamaged } = reconcileKey(set, key, states, distrusted(set, key, states));
    if (reading.merged.differing.length > 0 || isDamaged) reportDamage(set, key);
    return reading;
  } catch (error) {
    // If the heal cannot read the key either, the heal records the loss.
    if (error instanceof QuorumError && error.detail.isDamaged === true) reportDamage(set, key);
    throw error;
  }
}

function reportDamage(set: ErasureSet, key: ObjectPath): void {
  // A drive that differs may be about to accept the unsettled write.
  if (set.unsettled.has(nameOf(key))) return;
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "differs" });
}
