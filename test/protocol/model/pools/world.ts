/** Time, network and faults of the pools model, and the invariants that are checked after every change. */
import type { Operation } from "./history.ts";
import type { Mutant } from "./mutants.ts";
import type { Call, Node, PoolState, Steps } from "./node.ts";
import { type Copy, type Pool, shownIn } from "./pool.ts";

export class Violation extends Error {}
export const counts = new Map<string, number>();

export class World {
  now = 100;
  serial = 0;
  isCalm = false;
  layout: readonly PoolState[] = [];
  readonly pools: Pool[] = [];
  readonly nodes: Node[] = [];
  readonly history: Operation[] = [];
  /** What all pools showed together after each change. */
  readonly views: Copy[][] = [];
  readonly hasMarks: boolean;
  readonly doubtChance: number;
  private random: number;
  private readonly queue: { at: number; run(): void }[] = [];

  constructor(
    seed: number,
    private readonly mutant: Mutant | undefined,
    readonly trace?: (line: string) => void,
  ) {
    this.random = Math.imul(seed, 0x9e3779b1);
    this.hasMarks = seed % 2 === 1;
    this.doubtChance = this.pick([0.02, 0.08, 0.4]) as number;
  }
  next(): number {
    this.random = (this.random + 0x6d2b79f5) | 0;
    const x = Math.imul(this.random ^ (this.random >>> 15), this.random | 1);
    const y = x ^ (x + Math.imul(x ^ (x >>> 7), x | 61));
    return ((y ^ (y >>> 14)) >>> 0) / 2 ** 32;
  }
  pick<T>(all: readonly T[]): T | undefined {
    return all[Math.floor(this.next() * all.length)];
  }
  fails(chance: number): boolean {
    return !this.isCalm && this.next() < chance;
  }
  has(mutant: Mutant | undefined): boolean {
    return mutant !== undefined && mutant === this.mutant;
  }
  count(what: string): void {
    counts.set(what, (counts.get(what) ?? 0) + 1);
  }
  /** Most messages take a moment, and some as long as several requests. */
  delay(): number {
    return this.next() * (this.fails(0.12) ? this.pick([30, 30, 200])! : 1);
  }

  after(ms: number, run: () => void): void {
    const at = this.now + ms;
    this.queue.splice(this.queue.findLastIndex((other) => other.at > at) + 1, 0, { at, run });
  }
  runAll(): void {
    for (let event = this.queue.pop(); event !== undefined; event = this.queue.pop()) {
      this.now = event.at;
      event.run();
    }
  }

  changed(what: object): void {
    this.trace?.(`${this.now.toFixed(2)} ${JSON.stringify(what)}`);
    this.views.push(shownIn(new Map(this.pools.map(({ state }, pool) => [pool, state]))));
    for (const [pool, { state, uploads }] of this.pools.entries())
      if (this.layout[pool] === "drained" && state.versions.length + uploads.size > 0)
        throw new Violation("a drained pool holds something");
    const holders = this.pools.filter(({ state }) => state.versions.length > 0);
    if (holders.length > 1 && holders.some(({ state }) => state.versions.some(({ isMarked }) => isMarked)))
      throw new Violation("a marked key lies in two pools");
  }

  /** Runs the work of a node. It may die at any call, and what it has sent still arrives. `done` gets nothing then. */
  spawn<T>(node: Node, steps: Steps<T>, done: (result?: T) => void): void {
    const weight = node.pools.includes(this.pools.length - 1) ? 0 : 1;
    node.withoutLastPool += weight;
    const finish = (result?: T): void => {
      node.withoutLastPool -= weight;
      done(result);
    };
    const resume = (responses: unknown[]): void => {
      const { done: isOver, value: calls } = steps.next(responses);
      if (isOver) finish(calls as T);
      else
        this.send(node, calls, weight, (got) =>
          !this.nodes.includes(node) || this.fails(0.01) ? finish() : resume(got),
        );
    };
    resume([]);
  }

  private send(node: Node, calls: readonly Call[], weight: number, done: (responses: unknown[]) => void): void {
    const got = new Array(calls.length).fill(undefined);
    let open = calls.length + 1;
    const answered = (): void => {
      if (--open === 0) done(got);
    };
    for (const [i, [pool, run]] of calls.entries()) {
      const isGivenUp = this.fails(0.015);
      if (isGivenUp) this.after(2, answered);
      node.withoutLastPool += weight;
      this.after(isGivenUp ? this.next() * 300 : this.delay(), () => {
        node.withoutLastPool -= weight;
        // When a pool opens, the connections of processes that did not read it are gone.
        const isCut =
          weight > 0 && !this.nodes.includes(node) && !["unlisted", "joining"].includes(this.layout.at(-1) as string);
        const answer = isCut || this.pools[pool]?.isOffline === true ? undefined : run(this.pools[pool] as Pool);
        if (isGivenUp) return;
        got[i] = answer;
        this.after(this.next(), answered);
      });
    }
    answered();
  }

  /** The last pool is listed when every node names it, and opens when every request reads it. */
  advanceJoin(): void {
    const last = this.pools.length - 1;
    if (this.layout[last] === "unlisted" && this.nodes.every(({ named }) => named > last))
      this.layout = this.layout.with(last, "joining");
    const reads = (node: Node): boolean =>
      node.pools.includes(last) && (node.withoutLastPool === 0 || this.has("open-during-requests"));
    if (this.layout[last] === "joining" && (this.has("open-early") || this.nodes.every(reads)))
      this.layout = this.layout.with(last, "open");
  }
}
