/**
 * How a coordinator decides the newest operation in doubt (docs/internals/protocol.md §3.4). The code is
 * src/erasure/protocol/resolve-doubt.ts and src/erasure/protocol/roll-forward.ts.
 */
import type { Change, Fenced, Held, Patch, Stamp, State, Version } from "./drive.ts";
import {
  areSame,
  changeOf,
  count,
  doubtCopies,
  doubtQuorum,
  evidenceOf,
  fastRule,
  half,
  hasRival,
  highestOf,
  majority,
} from "./evidence.ts";
import type { Coordinator, Responses, Steps } from "./world.ts";

export function fenceAll(by: Coordinator, fence: Stamp): Steps<Responses<Fenced>> {
  return by.query(`fence ${fence}`, () => (drive) => drive.fence(fence));
}

export function settleAll(by: Coordinator, stamp: Stamp, removed: readonly string[]): void {
  for (const id of removed) by.world.removals.push({ id, stamp });
  by.send(`settle ${stamp}`, () => (drive) => drive.settle(stamp));
}

/** Returns the stamp of the operation if it is settled, "clear" if nothing is in doubt, else "open". */
export function* resolve(by: Coordinator): Steps<Stamp | "clear" | "open"> {
  const states = yield* by.query("read", () => (drive) => drive.read());
  const doubts = states.filter((state): state is State => state?.prev != null).sort((a, b) => b.stamp - a.stamp);
  const [newest] = doubts;
  if (newest === undefined) return "clear";
  const doubt = doubts.find((state) => isRivalled(by, state, newest)) ?? newest;
  const decided = yield* decide(by, doubt, by.stampAbove(highestOf(states)));
  // An older write in doubt may occupy the drive that the newest one needs.
  const older = doubts.find(({ stamp }) => stamp < doubt.stamp);
  if (decided !== "blocked") return decided;
  if (older === undefined) return "open";
  const next = yield* decide(by, older, by.stampAbove(highestOf(states)));
  return next === "blocked" ? "open" : next;
}

function isRivalled({ world }: Coordinator, state: State, of: State): boolean {
  return world.plant !== "removal-passes-rival" && hasRival(world, state, of);
}

function* decide(by: Coordinator, doubt: State, fence: Stamp): Steps<Stamp | "open" | "blocked"> {
  const { world } = by;
  const responses = yield* fenceAll(by, fence);
  const evidence = responses.map((answer) => answer && evidenceOf(world, answer.state, doubt));
  const promised = evidence.map((found, position) =>
    responses[position]?.hasPromised === true && !isRivalled(by, responses[position].state, doubt) ? found : undefined,
  );
  const holders = count(promised, (found) => found === "taken" || found === "absent");
  const without = [...promised.keys()].filter((position) => promised[position] === "not");
  const quorum = doubtQuorum(world, doubt);
  const takers = responses.flatMap((answer, position) =>
    answer && promised[position] === "taken" ? [answer.state] : [],
  );
  const { fast, precommitted, needsPrecommit, isReached } = fastRule(takers, quorum);
  let isCommitted = evidence.includes("settled") || (needsPrecommit ? isReached : holders >= quorum);
  const missedFast = without.length > (world.plant === "resolver-undoes-unsure" ? 0 : responses.length - fast);
  const missedSlow = !needsPrecommit || without.length + holders - precommitted > responses.length - quorum;
  if (!isCommitted && missedFast && missedSlow) {
    yield* by.query(`restore ${doubt.stamp}`, (position) =>
      responses[position]?.hasPromised === true && responses[position].state.stamp !== doubt.stamp
        ? null
        : (drive) => drive.rollBack(fence, doubt.stamp),
    );
    return "open";
  }
  // Drives that lack the version are no source for a roll-forward: the writer may have rolled its removal back.
  const sources = world.plant === "help-without-holder" ? [doubt] : takers;
  const mayFinish = !isCommitted && holders >= doubtCopies(world, doubt);
  const areFew = holders < half(responses.length);
  if (mayFinish && (!areFew || (yield* isBasisIntact(by, fence, doubt.stamp, takers)))) {
    const isAble = (answer: Fenced | undefined, holder: State): boolean =>
      mayRollForward(by, answer, holder) && (!areFew || hasAllBefore(by, answer as Fenced, holder));
    const able = without.filter((position) => sources.some((holder) => isAble(responses[position], holder)));
    const changeFor = (position: number): Change | null =>
      derivedChange(by, doubt, (responses[position] as Fenced).state);
    isCommitted = yield* rollForward(by, { fence, stamp: doubt.stamp, able, wanted: quorum - holders, changeFor });
    if (isCommitted && needsPrecommit && world.plant !== "resolver-skips-precommit")
      isCommitted = yield* precommit(by, fence, doubt.stamp, quorum);
  }
  if (!isCommitted) return "blocked";
  // It may be a heal that dropped a leftover. Its stamp then says nothing about later writes of the same id.
  for (const { id, writeStamp } of doubt.prev?.versions ?? [])
    if (!doubt.versions.some((kept) => kept.id === id)) world.removals.push({ id, stamp: writeStamp });
  settleAll(by, doubt.stamp, []);
  return doubt.stamp;
}

/**
 * An operation that few drives have may be invisible to the fence of a change in another pool. True: that pool is as
 * its writer read it, and the fence stops changes that are in flight. Stamps alone do not show that: a resolver
 * may since have rolled an older change forward there, and drives forget the stamps of removals.
 */
function* isBasisIntact(by: Coordinator, fence: Stamp, stamp: Stamp, takers: readonly State[]): Steps<boolean> {
  if (by.other === null) return isNewestOfAllPools(by, fence, stamp);
  const basis = takers.find((state) => state.basis !== undefined)?.basis;
  const states = (yield* fenceAll(by.other, fence)).flatMap((answer) => answer?.state ?? []);
  const isAsRead = ({ prev, versions }: State): boolean =>
    by.world.plant === "few-without-basis" || (prev === null && basis !== undefined && areSame(versions, basis));
  const intact = count(states, (state) => state.promised >= fence && isAsRead(state));
  return intact >= majority(by.world.shape.size) && states.every((state) => state.stamp < stamp);
}

/** `isBasisIntact` where the other pool is one register. */
function isNewestOfAllPools({ world }: Coordinator, fence: Stamp, stamp: Stamp): boolean {
  const { otherPool, plant } = world;
  if (plant !== "few-without-fence") otherPool.promised = Math.max(otherPool.promised, fence);
  return otherPool.newest < stamp || plant === "few-are-helped";
}

/**
 * The second round of a write that missed its fast quorum. True: W drives have accepted it, so the write is committed.
 */
export function* precommit(by: Coordinator, fence: Stamp, stamp: Stamp, quorum: number): Steps<boolean> {
  const responses = yield* by.query(`precommit ${stamp}`, () => (drive) => drive.precommit(fence, stamp));
  return count(responses, (isTaken) => isTaken === true) >= quorum;
}

/** True if the drive has promised, and has what the holder had before the operation, or something older. */
export function mayRollForward({ world }: Coordinator, answer: Fenced | undefined, holder: State): boolean {
  if (answer?.hasPromised !== true) return false;
  const lastChange = ({ stamp, versions }: Held): Stamp =>
    world.plant === "help-by-stamps" ? stamp : Math.max(stamp, ...versions.map(({ changed }) => changed));
  const before = holder.prev as Held;
  const isAlike = before.versions.length > 0 && areSame(answer.state.versions, before.versions);
  return world.plant === "help-any" || isAlike || lastChange(answer.state) <= lastChange(before);
}

/** A removal can commit without the few holders, and a drive that has forgotten its stamp seems merely behind. */
function hasAllBefore({ world }: Coordinator, { state }: Fenced, { prev }: State): boolean {
  const isHeld = ({ writeStamp }: Version): boolean => state.versions.some((held) => held.writeStamp === writeStamp);
  return world.plant === "few-pass-removal" || (prev as Held).versions.every(isHeld);
}

interface RollForward {
  readonly fence: Stamp;
  readonly stamp: Stamp;
  readonly able: readonly number[];
  readonly wanted: number;
  changeFor(position: number): Change | null;
}

/** Rolls the drives forward one at a time. True: enough of them have accepted the operation. */
function* rollForward(by: Coordinator, { fence, stamp, able, wanted, changeFor }: RollForward): Steps<boolean> {
  if (wanted <= 0) return true;
  if (able.length < wanted) return false;
  let taken = 0;
  for (const position of able) {
    const change = changeFor(position);
    if (change === null) return false;
    const responses = yield* by.query(`help ${stamp}`, (asked) =>
      asked === position ? (drive) => drive.rollForward(fence, stamp, change) : null,
    );
    if (responses[position] === true && ++taken === wanted) return true;
  }
  return false;
}

/** The change that gives a drive what the operation gave its holder. Null: it is a heal of several versions. */
export function derivedChange({ world }: Coordinator, doubt: State, helped: State): Change | null {
  const { put, removed } = changeOf(doubt);
  const [version] = put;
  if (version === undefined) return removed.length === 0 ? null : { kind: "remove", ids: removed };
  const patches = put.flatMap((next) => {
    const isIt = ({ writeStamp }: Version): boolean => writeStamp === next.writeStamp;
    const [before, own] = [doubt.prev?.versions.find(isIt), helped.versions.find(isIt)];
    if (before === undefined) return [];
    return [patchBetween(world.plant === "help-patches-the-holder" ? before : (own ?? before), next)];
  });
  if (patches.length === 0) return put.length > 1 ? null : { kind: "put", version };
  const isPatch = patches.length === put.length && (put.length === 1 || put.every((v) => v.changed === doubt.stamp));
  if (!isPatch) return null;
  return { kind: "patch", patches: world.plant === "help-patches-one" ? patches.slice(0, 1) : patches };
}

/** Names only what differs. */
export function patchBetween(from: Version, { id, writeStamp, changed, tag, note }: Version): Patch {
  const set = { changed, ...(tag === from.tag ? {} : { tag }), ...(note === from.note ? {} : { note }) };
  return { id, writeStamp, set };
}
