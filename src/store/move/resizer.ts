/**
 * Resizer starts the drain of the resize that this node was started for, once the new pools are open and every node
 * wants the same (docs/internals/special-cases.md §8). From there on it is a drain like any other.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import { type ResizeFacts, type ResizeWait, resizeFacts } from "#base/observe/status/resize-facts.ts";
import type { Clock } from "#base/sys/clock.ts";
import { isMoving, type PoolState, type WantedResize } from "#store/erasure/layout/layout.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import type { LayoutStore } from "#store/erasure/membership/layout-store.ts";
import type { PoolMembership, Surveyed } from "#store/erasure/membership/membership.ts";
import { LayoutChangeError } from "#store/erasure/move/layout-changes.ts";
import { abandonPool, isRecorded } from "#store/erasure/move/resize-changes.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { PoolMoves } from "./pool-moves.ts";

const ROUND_MS = 1_000;
/** A refused start is tried less often, because it measures all drives. */
const REFUSED_MS = 10_000;
/** A wait for other nodes is logged after this long. */
const STALLED_MS = 5_000;

const TOO_LATE =
  "the resize was reverted too late: the old pool is closed to writes. When that pool is drained, restart each " +
  "node again with the same command, and the objects move back";

export interface ResizerDeps {
  readonly wanted: WantedResize;
  readonly pools: Pools;
  readonly layoutStore: LayoutStore;
  readonly membership: PoolMembership;
  readonly moves: PoolMoves;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

export class Resizer {
  /** Null while the objects move, and afterwards. */
  waitsFor: ResizeWait | null = null;
  private sinceMs = 0;
  private readonly logged: LogLimiter;
  private readonly loop: Loop;

  constructor(private readonly deps: ResizerDeps) {
    this.logged = new LogLimiter(deps.clock, ONCE);
    this.loop = deps.loops.add({ name: "resize", everyMs: () => this.pauseMs, round: () => this.round() });
    deps.pools.layout.changes.listen(() => this.loop.wake());
  }

  /** Returns the state of the resize. `all` is the result of `PoolMoves.status`. */
  facts(all: readonly PoolMoveFacts[]): ResizeFacts {
    const { wanted, pools, clock } = this.deps;
    const sources = pools.options.pools.flatMap(({ id }, i) => (wanted.sources.includes(id) ? (all[i] ?? []) : []));
    return resizeFacts(wanted, sources, this.waitsFor, clock.elapsedMs() - this.sinceMs);
  }

  start(): void {
    this.loop.start();
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  private get pauseMs(): number {
    if (this.waitsFor === null) return UNTIL_WOKEN;
    return this.deps.membership.resizeRefusal === "" ? ROUND_MS : REFUSED_MS;
  }

  private async round(): Promise<void> {
    const { clock, log, wanted } = this.deps;
    const wait = await this.advance().catch((error: unknown) => {
      if (!(error instanceof QuorumError)) throw error;
      return { reason: error.message, needsOperator: false };
    });

    // The figures in a refusal change from one attempt to the next.
    const causeOf = (one: ResizeWait | null): string | undefined => one?.reason.replace(/[\d.]+ \w*B\b/g, "");
    if (causeOf(wait) !== causeOf(this.waitsFor)) this.sinceMs = clock.elapsedMs();
    this.waitsFor = wait;
    if (wait === null || (!wait.needsOperator && clock.elapsedMs() - this.sinceMs < STALLED_MS)) return;

    const fields = { from: wanted.from.join(" "), to: wanted.to.join(" "), message: wait.reason };
    if (!this.logged.shouldLog(causeOf(wait))) return;
    if (wait.needsOperator) log.warn("resize cannot begin", fields);
    else log.info("resize is waiting", fields);
  }

  private async advance(): Promise<ResizeWait | null> {
    const { wanted, layoutStore, membership } = this.deps;
    if (this.hasBegun) return null;
    await layoutStore.refresh();
    if (this.hasBegun) return null;

    const isSealed = (state: PoolState): boolean => state === "sealed" || state === "drained";
    if (this.statesOf(wanted.targets).some(isSealed)) return { reason: TOO_LATE, needsOperator: true };

    const nodes = await membership.surveyAll();
    if (this.statesOf(wanted.sources).includes("unlisted")) return await this.abandon(nodes);

    const disagreement = this.disagreementOf(nodes);
    if (disagreement !== null) return { reason: disagreement, needsOperator: false };

    const [joining] = membership.newPools;
    if (joining !== undefined) {
      return { reason: membership.waitsFor.get(joining.argument) ?? "the new pool is joining", needsOperator: false };
    }
    return await this.begin(nodes);
  }

  private get hasBegun(): boolean {
    const { wanted, layoutStore } = this.deps;
    const states = this.statesOf(wanted.sources);
    if (states.every((state) => state === "drained")) return true;
    return isRecorded(layoutStore.current, wanted) && states.every((state) => isMoving(state) || state === "drained");
  }

  /**
   * Gives up a resize that was turned back before its new pool joined, because some nodes may never name that pool.
   * Returns what it still waits for, or null.
   */
  private async abandon(nodes: readonly Surveyed[]): Promise<ResizeWait | null> {
    const { wanted, pools, layoutStore, clock, log } = this.deps;
    if (!wanted.isTurnedBack) return { reason: "the old pool is not a part of this store", needsOperator: true };

    const forward = nodes.filter(({ status }) => status?.resize?.targets.some((id) => wanted.sources.includes(id)));
    if (forward.length > 0) return { reason: `${namesOf(forward)}: not reverted yet`, needsOperator: false };

    for (const pool of this.poolsOf(wanted.sources).filter((one) => pools.layout.stateOf(one) === "unlisted")) {
      await layoutStore.change((layout) => abandonPool(layout, pool, clock.nowMs()));
      log.info("resize canceled before it began", { pool: pool.argument });
    }
    return null;
  }

  /** Names the nodes that were not started for this resize. Returns null if every node wants it. */
  private disagreementOf(nodes: readonly Surveyed[]): string | null {
    const { sources, targets } = this.deps.wanted;
    const complaintOf = ({ status }: Surveyed): string => {
      if (status === null) return "offline, starting, or started without --resize-from";
      const { resize } = status;
      if (resize === undefined) return "not restarted with --resize-from yet";

      const isSame = resize.sources.join() === sources.join() && resize.targets.join() === targets.join();
      return isSame ? "" : `started for a resize from ${resize.from.join(" ")} to ${resize.to.join(" ")}`;
    };

    const groups = [...Map.groupBy(nodes, complaintOf)].filter(([complaint]) => complaint !== "");
    return groups.map(([complaint, some]) => `${namesOf(some)}: ${complaint}`).join("; ") || null;
  }

  /**
   * Starts the drain of the resize, or returns what it waits for. Any node could change the layout. Only one does, and
   * the others show its refusal.
   */
  private async begin(nodes: readonly Surveyed[]): Promise<ResizeWait | null> {
    const { wanted, membership, moves } = this.deps;
    const [first] = nodes.toSorted((a, b) => a.number - b.number);
    if (first !== nodes.at(-1)) {
      const refusal = first?.status?.resize?.refusal ?? "";
      return { reason: refusal || "the layout is being changed", needsOperator: refusal !== "" };
    }

    try {
      await moves.resize(this.poolsOf(wanted.sources), this.poolsOf(wanted.targets));
      membership.resizeRefusal = "";
      return this.hasBegun ? null : { reason: "the wanted pool is not open", needsOperator: false };
    } catch (error) {
      if (!(error instanceof LayoutChangeError)) throw error;
      membership.resizeRefusal = error.message;
      return { reason: error.message, needsOperator: true };
    }
  }

  private statesOf(ids: readonly string[]): PoolState[] {
    return ids.map((id) => this.deps.pools.layout.stateOf({ id }));
  }

  private poolsOf(ids: readonly string[]): Pool[] {
    return this.deps.pools.options.pools.filter(({ id }) => ids.includes(id));
  }
}

function namesOf(nodes: readonly Surveyed[]): string {
  return [...new Set(nodes.map(({ name }) => name))].join(", ");
}
