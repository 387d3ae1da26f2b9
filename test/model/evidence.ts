/**
 * What the responses of drives prove (docs/internals/protocol.md §3.3). Pure functions. The code has them in
 * src/erasure/set/quorum.ts, and in doubts.ts, tally.ts and reconcile-key.ts of src/erasure/protocol.
 */
import { PRECOMMITTED, type Stamp, type State, type Version, type Versions } from "./drive.ts";
import type { Responses, World } from "./world.ts";

type Setting = Pick<World, "shape" | "plant">;

/** The write quorum of changes that need no shards. */
export function majority(size: number): number {
  return Math.floor(size / 2) + 1;
}
/** This many drives overlap every write quorum. */
export function half(size: number): number {
  return size - Math.floor(size / 2);
}
export function quorumOf({ k }: Pick<Version, "k">, size: number): number {
  return Math.max(k, majority(size));
}
export function copiesOf({ k }: Version, size: number): number {
  return k === 0 ? half(size) : k;
}

export function count<T>(of: readonly T[], isCounted: (one: T, position: number) => boolean): number {
  return of.filter(isCounted).length;
}
export function isSame(a: Version, b: Version): boolean {
  return a.writeStamp === b.writeStamp && a.changed === b.changed && a.tag === b.tag && a.note === b.note;
}
export function areSame(a: Versions, b: Versions): boolean {
  return a.length === b.length && a.every((one) => b.some((other) => isSame(one, other)));
}
export function highestOf(states: Responses<State>): Stamp {
  return Math.max(0, ...states.map((state) => Math.max(state?.stamp ?? 0, state?.promised ?? 0)));
}

// ---- operations in doubt

/** What the operation in doubt has changed. No drive knows more of it than this. */
export function changeOf({ versions, prev }: State): { readonly put: Versions; readonly removed: readonly string[] } {
  const before = prev?.versions ?? [];
  const put = versions.filter((one) => !before.some((old) => isSame(old, one)));
  const removed = before.filter((old) => !versions.some(({ id }) => id === old.id)).map(({ id }) => id);
  return { put, removed: put.length > 0 ? [] : removed };
}

function brought({ versions, prev }: State): Versions {
  return versions.filter((one) => !prev?.versions.some(({ writeStamp }) => writeStamp === one.writeStamp));
}
export function doubtQuorum({ shape: { size }, plant }: Setting, doubt: State): number {
  if (plant === "one-quorum") return majority(size);
  return Math.max(majority(size), ...brought(doubt).map((version) => quorumOf(version, size)));
}
/** Fewer than half of the drives may have missed a delete marker's removal, and still have the marker in doubt. */
export function doubtCopies({ shape: { size }, plant }: Setting, doubt: State): number {
  const copies = brought(doubt).map((version) => (plant === "marker-from-few" ? version.k : copiesOf(version, size)));
  return Math.max(holdersMin(size), ...copies);
}
/** No operation is rolled forward from fewer drives, so that a writer can abandon its write on a hung drive. */
export function holdersMin(size: number): number {
  return size >= 4 ? 2 : 1;
}

/** What the holders of an operation in doubt report about its fast quorum. `quorum`: its W. */
export function fastRule(holders: readonly State[], quorum: number) {
  const named = holders.map(({ fastQuorum }) => fastQuorum);
  const fast = Math.max(quorum, ...named.filter((one) => one !== PRECOMMITTED));
  const precommitted = count(named, (one) => one === PRECOMMITTED);
  const needsPrecommit = fast > quorum || precommitted > 0;
  return {
    fast,
    precommitted,
    needsPrecommit,
    isReached: fast > quorum && count(named, (one) => one === fast) >= fast,
  };
}

/** The versions of a drive, settled or in doubt. */
export function allOf({ versions, prev }: State): Versions {
  return prev === null ? versions : [...prev.versions, ...versions];
}

/** "absent": the operation is a removal, and the drive lacks the version. It may have accepted the removal. */
export function evidenceOf({ plant }: Setting, state: State, doubt: State): "settled" | "taken" | "absent" | "not" {
  const { stamp } = doubt;
  if (state.stamp === stamp) return state.prev === null ? "settled" : "taken";
  if (state.prev?.stamp === stamp) return "settled";
  const { put, removed } = changeOf(doubt);
  const own = plant === "rival-is-evidence" ? state.versions : (state.prev ?? state).versions;
  const follows = (held: Version, version: Version): boolean =>
    held.writeStamp === version.writeStamp
      ? isSame(held, version) || held.changed > version.changed
      : held.writeStamp > stamp;
  const isOutlived = (version: Version): boolean =>
    own.some((held) => held.id === version.id && follows(held, version));
  if (put.length > 0 && put.every(isOutlived)) return "settled";
  // A later change of one version says nothing of the others. The operation's own stamp in one of them does.
  const isPatched = (version: Version): boolean =>
    plant === "one-later-patch"
      ? isOutlived(version)
      : version.changed === stamp && own.some((v) => isSame(v, version));
  if (put.some(isPatched) && plant !== "patched-one-ignored") return "settled";
  if (isAgainstRemoval({ plant }, allOf(state), doubt)) return "not";
  return removed.length > 0 && state.promised >= stamp ? "absent" : "not";
}

/**
 * True if the drive has a version that the removal names. Later writes of some of its ids do not count: a rollback
 * would bring back the other versions.
 */
function isAgainstRemoval({ plant }: Pick<Setting, "plant">, versions: Versions, doubt: State): boolean {
  const { removed } = changeOf(doubt);
  const named = versions.filter(({ id }) => removed.includes(id));
  if (named.length === 0 || plant === "rewrite-undoes-removal") return named.length > 0;

  const hasEveryId = removed.every((id) => named.some((held) => held.id === id));
  return hasEveryId || named.some(({ writeStamp }) => writeStamp < doubt.stamp);
}

/** True if the drive lacks what a removal names, and has a put in doubt. That put may depend on the version. */
export function hasRival(setting: Setting, state: State, doubt: State): boolean {
  const { prev } = state;
  if (prev === null || isAgainstRemoval(setting, prev.versions, doubt)) return false;
  return changeOf(doubt).removed.length > 0 && changeOf(state).put.length > 0;
}

/** The stamps of the operations in doubt that do not count. Null: it depends on a drive that did not respond. */
function evaluateDoubts(setting: Setting, states: Responses<State>): ReadonlySet<Stamp> | null {
  let known = states.filter((state) => state !== undefined);
  const silent = states.length - known.length;
  const doubts = new Map(known.filter(({ prev }) => prev !== null).map((state) => [state.stamp, state]));
  const rolledBack = new Set<Stamp>();
  for (const doubt of [...doubts.values()].sort((a, b) => b.stamp - a.stamp)) {
    const evidence = known.map((state) => evidenceOf(setting, state, doubt));
    const absent = count(evidence, (found) => found === "absent");
    const holders = count(evidence, (found) => found === "taken");
    const quorum = doubtQuorum(setting, doubt);
    const { fast, precommitted, needsPrecommit, isReached } = fastRule(
      known.filter((_, i) => evidence[i] === "taken"),
      quorum,
    );
    const isCommitted = needsPrecommit && setting.plant !== "reader-skips-precommit" ? isReached : holders >= quorum;
    if (isCommitted || evidence.includes("settled") || setting.plant === "doubt-as-settled") continue;
    if (holders + absent >= quorum && setting.plant === "reader-counts-absence") continue;
    if (holders + absent + silent >= fast) return null;
    if (precommitted + silent >= quorum && setting.plant !== "reader-ignores-precommit") return null;
    rolledBack.add(doubt.stamp);
    known = known.map((state) => (state.stamp === doubt.stamp ? { ...state, ...state.prev, prev: null } : state));
  }
  return rolledBack;
}

// ---- versions

export interface Reading {
  readonly states: Responses<State>;
  /** What each drive has, without the operations in doubt that do not count. */
  readonly views: Responses<Versions>;
  readonly rolledBack: ReadonlySet<Stamp>;
  /** The committed versions, newest first. */
  readonly versions: Versions;
  /** Versions that may be committed, depending on the drives that did not respond. */
  readonly undecided: Versions;
  /** A drive has a version that does not count, and that is newer than the one with its id that does. */
  readonly hasRemnants: boolean;
  /** One drive was read, and represents all. */
  readonly isGuess?: boolean;
}

/** The reading if at least `few` drives have responded, all have the same, and nothing is in doubt. */
export function agreeing(states: Responses<State>, few: number): Reading | null {
  const known = states.filter((state) => state !== undefined);
  const [first] = known;
  if (first === undefined || known.length < few || first.versions.some(({ k }) => k > few)) return null;
  if (known.some(({ prev, versions }) => prev !== null || !areSame(versions, first.versions))) return null;
  const views = states.map((state) => state?.versions);
  const versions = first.versions.toSorted((a, b) => b.time - a.time);
  return { states, views, rolledBack: new Set(), versions, undecided: [], hasRemnants: false };
}

/** Of the copies of one version, the one whose metadata count. */
function lastChanged({ plant }: Setting, copies: Versions): Version {
  const rank = (one: Version): number => count(copies, (other) => isSame(one, other));
  const byTime = plant === "old-metadata-win" ? 0 : 1;
  return copies.toSorted((a, b) => byTime * (b.changed - a.changed) || rank(b) - rank(a))[0] as Version;
}

/** "doubt": an operation must be resolved first. "too few": the responding drives are inconclusive. */
export function reconcileKey(setting: Setting, states: Responses<State>): Reading | "doubt" | "too few" {
  const { size } = setting.shape;
  const rolledBack = evaluateDoubts(setting, states);
  if (rolledBack === null) return "doubt";
  const views = states.map((state) => (state && rolledBack.has(state.stamp) ? (state.prev ?? state) : state)?.versions);
  const silent = count(views, (view) => view === undefined);
  const groups = Map.groupBy(
    views.flatMap((view) => view ?? []),
    ({ writeStamp }) => writeStamp,
  );
  const counted = new Map<string, Version>();
  const dropped: Version[] = [];
  const undecided: Version[] = [];
  for (const copies of groups.values()) {
    const version = lastChanged(setting, copies);
    if (copies.length < half(size) && setting.plant !== "one-copy-counts") {
      dropped.push(version);
      if (copies.length + silent >= quorumOf(version, size)) undecided.push(version);
    } else if (version.writeStamp > (counted.get(version.id)?.writeStamp ?? 0)) counted.set(version.id, version);
  }
  if (counted.size === 0 && silent >= (setting.plant === "read-no-quorum" ? size : half(size))) return "too few";
  const versions = [...counted.values()].sort((a, b) => b.time - a.time);
  const hasRemnants = dropped.some(({ id, writeStamp }) => writeStamp > (counted.get(id)?.writeStamp ?? 0));
  return { states, views, rolledBack, versions, undecided, hasRemnants };
}

/** The version with this id, or the latest one. */
export function pickVersion({ versions, undecided }: Reading, id: string | null): Version | undefined | "undecided" {
  const isAsked = (version: Version): boolean => id === null || version.id === id;
  const found = versions.find(isAsked);
  const hides = (version: Version): boolean =>
    found === undefined ||
    (version.id === found.id ? version.writeStamp > found.writeStamp : version.time > found.time);
  return undecided.some((version) => isAsked(version) && hides(version)) ? "undecided" : found;
}

export function hasCopy(view: Versions | undefined, version: Version): boolean {
  return view?.some(({ writeStamp }) => writeStamp === version.writeStamp) === true;
}

/** False: the version counts, but the drives that responded have too few of its shards. */
export function hasShards({ views }: Reading, version: Version): boolean {
  return count(views, (view) => hasCopy(view, version)) >= version.k;
}

/** True if the responses may be from before and after a change. */
export function mayBeMoving({ shape: { size }, plant }: Setting, reading: Reading): boolean {
  const { states, views, versions, hasRemnants, rolledBack } = reading;
  if (plant === "no-second-look") return false;
  if (hasRemnants) return true;
  const newest = Math.max(...states.map((state) => state?.stamp ?? 0));
  const shown = count(states, (state) => state?.stamp === newest);
  if (2 * shown < size) return true;
  if (rolledBack.has(newest) && plant !== "rollback-at-first-look") return true;
  if (plant === "few-copies-suffice") return false;
  const isHeld = (view: Versions | undefined, version: Version): boolean =>
    view?.some((held) => isSame(held, version)) === true;
  return versions.some((version) => count(views, (view) => isHeld(view, version)) < majority(size));
}

/**
 * True if no removal that the reading has missed can count by the drives that lack its version. Half of the drives
 * have the version and have promised as much as those, so that they would have shown such a removal, or refuse it. A
 * drive that has the version's removal in doubt refuses nothing.
 */
export function isLevel({ plant }: Setting, { states, views, versions }: Reading): boolean {
  return versions.every((version) => {
    const promised = highestOf(states.filter((_, position) => !hasCopy(views[position], version)));
    const isRemoving = (state: State): boolean =>
      changeOf(state).removed.includes(version.id) && plant !== "remover-is-guard";
    const isGuard = (state: State | undefined, position: number): boolean =>
      hasCopy(views[position], version) && highestOf([state]) >= promised && !isRemoving(state as State);
    return count(states, isGuard) >= half(states.length);
  });
}
