/** What a node does: reads, writes, listings, marks, moves, and the proof of a drain. */
import type { Action } from "./history.ts";
import type { Mutant } from "./mutants.ts";
import {
  type Change,
  type Copy,
  copiesIn,
  type Pool,
  pick,
  type Reading,
  type State,
  shadowedIn,
  shownIn,
  type Version,
  type Vote,
} from "./pool.ts";
import type { World } from "./world.ts";

export type PoolState = "unlisted" | "joining" | "open" | "giving" | "draining" | "sealed" | "drained";
/** A request to a pool (or to the layout document: -1). The response is undefined if none arrived. */
export type Call = readonly [pool: number, run: (pool: Pool) => unknown];
// biome-ignore lint/suspicious/noExplicitAny: a generator cannot type its responses by the calls that it yields
export type Steps<T> = Generator<readonly Call[], T, any[]>;
export type Outcome = "ok" | "refused" | "failed" | "unknown";
/** One change in one pool. `isClients`: it is the request itself, and no preparation that clients cannot see. */
interface Step {
  pool: number;
  changeAt(stamp: number): Change;
  isClients: boolean;
  unfenced?: Mutant;
  /** A shown copy that this step shadows, and that is dropped right after it without another reading or fence. */
  drops?: Copy;
}

export class Node {
  /** The layout as this node last saw it, which may be arbitrarily stale. */
  layout: readonly PoolState[];
  /** Requests, and their messages, that began while the last pool was unlisted and have not ended. */
  withoutLastPool = 0;
  constructor(
    readonly world: World,
    readonly named: number,
    private readonly aheadBy: number,
  ) {
    this.layout = world.layout;
  }

  /** Every pool of the arguments, unless it is known to be drained. */
  get pools(): number[] {
    return [...this.layout.keys()].filter(
      (pool) => pool < this.named && !["unlisted", "drained"].includes(this.layout[pool] as string),
    );
  }
  /** Safety must not depend on the choice, so it is random. */
  target(): number | undefined {
    return this.world.pick(this.pools.filter((pool) => this.layout[pool] === "open"));
  }
  private stampAbove(floor: number): number {
    return (
      (Math.max(this.world.now + this.aheadBy, Math.floor(floor / 4096) + 1) | 0) * 4096 + (++this.world.serial % 4096)
    );
  }

  *readOnce(pools: readonly number[]): Steps<Reading | null> {
    const states: (State | undefined)[] = yield pools.map((pool) => [pool, ({ state }) => state]);
    return states.includes(undefined) ? null : new Map(pools.map((pool, i) => [pool, states[i] as State]));
  }

  /** True if a second reading shows the same. */
  *isConfirmed(first: Reading): Steps<boolean> {
    if (first.size === 1 || this.world.has("one-read")) return true;
    const second = yield* this.readOnce([...first.keys()]);
    return [...first].every(
      ([pool, { stamp, promised }]) => second?.get(pool)?.stamp === stamp && second.get(pool)?.promised === promised,
    );
  }

  /** A pool that shows a mark is authoritative. */
  *readMarkedOrAll(): Steps<Reading | null> {
    const guess = this.world.hasMarks ? yield* this.readOnce([this.world.pick(this.pools) as number]) : null;
    if (guess === null || !copiesIn(guess).some(({ isMarked }) => isMarked)) return yield* this.readOnce(this.pools);
    this.world.count("readings of a marked pool alone");
    return guess;
  }

  *read(): Steps<Copy[] | null> {
    for (let tries = 0; tries < 4; tries++) {
      const reading = yield* this.readMarkedOrAll();
      if (reading !== null && (yield* this.isConfirmed(reading))) return shownIn(reading);
    }
    return null;
  }

  /** Fences the other pools, and commits on the condition that its own is as it was read. */
  *take(reading: Reading, step: Step): Steps<Vote> {
    const stamp = this.stampAbove(
      Math.max(...[...reading.values()].flatMap(({ stamp, promised }) => [stamp, promised])),
    );
    const others = [...reading.keys()].filter((pool) => pool !== step.pool && !this.world.has(step.unfenced));
    const fenced: (State | null | undefined)[] = yield others.map((pool) => [pool, (set) => set.fence(stamp)]);
    const sign = (state: State | null | undefined): string | undefined =>
      JSON.stringify(this.world.has("fence-compares-stamp") ? state?.stamp : state?.versions);
    if (others.some((pool, i) => sign(fenced[i]) !== sign(reading.get(pool)))) return "refused";
    const [vote] = yield [
      [step.pool, (set) => set.commit(step.changeAt(stamp), stamp, reading.get(step.pool) as State)],
    ];
    if (vote === "accepted" && step.drops !== undefined) yield* this.dropSource(step.drops, reading, stamp);
    return vote ?? "unknown";
  }

  /** Any later change elsewhere has fenced the source above `fence`, so the promise stands for all other pools. */
  private *dropSource({ pool, id }: Copy, reading: Reading, fence: number): Steps<void> {
    const prior = this.world.has("drop-unconditional") ? null : { ...(reading.get(pool) as State), promised: fence };
    yield* this.wait(pool, 8); // so that the drop's stamp can be above that of a change in between
    const stamp = this.stampAbove(fence);
    const [vote] = yield [[pool, (set) => set.commit({ kind: "remove", id }, stamp, prior)]];
    if (vote === "accepted") this.world.count("sources dropped under the fence of their copy");
  }

  /**
   * The loop of every write and of the mover. `next` gives the next step; null = there is nothing to do. A step in a
   * pool that was not read makes it read all pools. A mark in another pool is removed first.
   */
  *change(trustsMark: boolean, next: (reading: Reading) => Step | null): Steps<Outcome> {
    for (let tries = 0, readsAll = !trustsMark; tries < 8; tries++) {
      const reading: Reading | null = yield* readsAll ? this.readOnce(this.pools) : this.readMarkedOrAll();
      if (reading === null) continue;
      const wanted = next(reading);
      if (wanted === null && (yield* this.isConfirmed(reading))) return "refused";
      if (wanted === null) continue;
      readsAll ||= !reading.has(wanted.pool);
      if (!reading.has(wanted.pool)) continue;
      const marked = copiesIn(reading).find((copy) => copy.isMarked && copy.pool !== wanted.pool);
      const isInTheWay = marked !== undefined && !this.world.has("mark-stays");
      const step = isInTheWay ? patchStep(marked, { isMarked: false }, false) : wanted;
      const vote = yield* this.take(
        isInTheWay ? new Map([...reading].filter(([pool]) => pool === step.pool)) : reading,
        step,
      );
      if (vote === "sealed" || (!step.isClients && vote === "unknown" && this.world.fails(0.7))) return "failed";
      if (step.isClients && vote !== "refused") return vote === "accepted" ? "ok" : "unknown";
    }
    return "failed";
  }

  /** The step that puts a version into `pool`. It gets the mark if no other pool holds anything, and none has it. */
  private putStep(
    reading: Reading,
    pool: number,
    id: string,
    versionAt: (stamp: number) => Omit<Version, "isMarked">,
    upload?: number,
  ): Step {
    const { world } = this;
    const rest = copiesIn(reading).filter(
      (copy) => copy.id !== id || (copy.pool !== pool && !world.has("mark-beside-copies")),
    );
    const isMarked = world.hasMarks && rest.every((copy) => copy.pool === pool && !copy.isMarked);
    return {
      pool,
      isClients: true,
      changeAt: (stamp) => ({ kind: "put", version: { ...versionAt(stamp), isMarked }, upload }),
    };
  }

  /** The background job that marks a key which lies in one pool. */
  *mark(): Steps<Outcome> {
    return yield* this.change(true, (reading) => {
      const copies = copiesIn(reading);
      const [newest] = copies;
      if (newest === undefined || copies.some(({ pool, isMarked }) => isMarked || pool !== newest.pool)) return null;
      return { ...patchStep(newest, { isMarked: true }, false), unfenced: "mark-unfenced" };
    });
  }

  *put({ id, content, over }: Action & { kind: "put" }, pool = this.target(), upload?: number): Steps<Outcome> {
    if (pool === undefined) return "failed";
    const versionAt = (writeStamp: number) => ({ id, content, tag: 0, writeStamp, changed: writeStamp });
    if (this.pools.length === 1 && over === null && upload === undefined) {
      const stamp = this.stampAbove(0); // with one pool a PUT reads nothing
      const version = { ...versionAt(stamp), isMarked: false };
      const [vote] = yield [[pool, (set) => set.commit({ kind: "put", version }, stamp, null)]];
      return vote === "accepted" ? "ok" : (vote ?? "unknown") === "unknown" ? "unknown" : "failed";
    }
    return yield* this.change(true, (reading) => {
      if (over !== null && over !== (shownIn(reading)[0]?.content ?? 0)) return null;
      return { ...this.putStep(reading, pool, id, versionAt, upload), unfenced: "put-unfenced" };
    });
  }

  *tag(action: Action & { kind: "tag" }): Steps<Outcome> {
    return yield* this.change(true, (reading) => {
      const shown = pick(shownIn(reading), action.id);
      if (shown === undefined || shown.content === 0) return null;
      return { ...patchStep(shown, { tag: action.tag }, true), unfenced: "patch-unfenced" };
    });
  }

  /** Shadowed copies go first, each by a step of its own. */
  *remove({ id, over }: Action & { kind: "remove" }): Steps<Outcome> {
    return yield* this.change(true, (reading) => {
      const shown = pick(shownIn(reading), id);
      if (shown === undefined || (over ?? shown.content) !== shown.content) return null;
      const shadowed = this.world.has("shown-goes-first") ? undefined : pick(shadowedIn(reading), id);
      return { ...removalStep(shadowed ?? shown, shadowed === undefined), unfenced: "removal-unfenced" };
    });
  }

  /** The rows of the pools are read at any time between the two queries for removals. */
  *list(): Steps<Copy[] | null> {
    const { pools } = this;
    const ask = pools.map((pool): Call => [pool, ({ removals }) => removals]);
    const before = yield ask;
    const rows = yield* this.readOnce(pools);
    const after = yield ask;
    if (rows === null || [...before, ...after].includes(undefined)) return null;
    const isRemoved = pools.length > 1 && `${before}` !== `${after}` && !this.world.has("list-without-removals");
    const holders = [...rows.values()].filter(({ versions }) => versions.length > 0);
    return isRemoved || holders.length > 1 ? yield* this.read() : shownIn(rows);
  }

  /** One version leaves the pool `from`. A mover acts on its instructions, however stale they are. */
  *move(from: number, to: number): Steps<void> {
    const { world } = this;
    const sourceIn = (reading: Reading): Copy[] =>
      (world.has("copy-of-shadowed") ? copiesIn(reading) : shownIn(reading)).filter(({ pool }) => pool === from);
    const first = yield* this.readOnce(this.pools);
    const staged = first === null ? undefined : world.pick(sourceIn(first));
    yield* this.change(false, (reading) => {
      const source = sourceIn(reading).find(
        ({ id, writeStamp }) => id === staged?.id && writeStamp === staged.writeStamp,
      );
      const [shadowed] = shadowedIn(reading);
      if (shadowed !== undefined && !(source !== undefined && world.has("copy-of-shadowed")))
        return removalStep(shadowed, false);
      if (source === undefined) return null;
      const { id, content, writeStamp, changed, tag } = world.has("copy-of-old-metadata") ? (staged as Copy) : source;
      const copyAt = (stamp: number) => ({
        id,
        content,
        tag,
        writeStamp,
        changed: world.has("copy-without-stamp") ? changed : stamp,
      });
      // A copy that does not shadow its source is noticed only where the source is left for a later step.
      const drops = world.next() < 0.5 && !world.has("copy-without-stamp") ? { drops: source } : {};
      return { ...this.putStep(reading, to, id, copyAt), isClients: false, unfenced: "copy-unfenced", ...drops };
    });
  }

  /** The pool is checked alone. */
  *isEmpty(pool: number): Steps<boolean> {
    const checks: Call[] = [
      [pool, ({ uploads }) => uploads.size],
      [pool, ({ state }) => state.versions.length],
    ];
    for (const call of this.world.has("keys-before-uploads") ? checks.reverse() : checks) {
      if ((yield [call])[0] !== 0) return false;
      yield* this.wait(pool, 6);
    }
    return true;
  }
  /** Lets the time of some calls pass. */
  *wait(pool: number, calls: number): Steps<void> {
    for (let left = this.world.next() * calls; left > 0; left--) yield [[pool, () => true]];
  }

  /** Changes the state of a pool in the layout document, on a condition. A last open pool stays open. */
  *setState(pool: number, from: readonly PoolState[], to: PoolState): Steps<boolean> {
    const { world } = this;
    const [isDone] = yield [
      [
        -1,
        () => {
          const next = world.layout.with(pool, to);
          if (!from.includes(world.layout[pool] as PoolState) || !next.includes("open")) return false;
          world.layout = next;
          world.count(`pools that became ${to}`);
          world.changed(next);
          return true;
        },
      ],
    ];
    return isDone === true;
  }

  /** One round of a mover. Empty, sealed, empty again, drained. Safety must not depend on the first check. */
  *round(): Steps<void> {
    const from = this.world.pick(
      this.pools.filter((pool) => !["open", "joining"].includes(this.layout[pool] as string)),
    );
    const to = this.target();
    if (from === undefined || to === undefined) return;
    const state = this.layout[from];
    yield* this.move(from, to);
    if (state === "giving") return;
    if (state === "draining" && !this.world.fails(0.2) && !(yield* this.isEmpty(from))) return;
    if (state === "draining" && !(yield* this.setState(from, ["draining"], "sealed"))) return;
    if (!this.world.has("no-seal") && (yield [[from, (set) => set.seal()]])[0] !== true) return;
    if (yield* this.isEmpty(from)) yield* this.setState(from, ["sealed"], "drained");
  }
}

function patchStep({ pool, id }: Copy, set: Partial<Version>, isClients: boolean): Step {
  return { pool, isClients, changeAt: (changed) => ({ kind: "patch", id, set: { ...set, changed } }) };
}
function removalStep({ pool, id }: Copy, isClients: boolean): Step {
  return { pool, isClients, changeAt: () => ({ kind: "remove", id }) };
}
