/**
 * PoolMembership lets pools join and leave a running cluster (docs/internals/special-cases.md §8). A pool takes its
 * first key only when every request of every node reads it:
 *
 * 1. Unlisted. When every node has the pool in its arguments and can write to it, the layout lists it as joining.
 * 2. Joining. Each node reads the pool from now on, waits for its requests that do not, and makes sure that pool.bin
 *    lists the pool, so that it cannot restart without it. When every node has done so, the pool opens.
 *
 * A drained pool that is in no node's arguments is marked as removed, after which its argument can name a new pool.
 */

import { z } from "zod";
import { assert } from "#base/core/assert.ts";
import { nodeOfPeer, PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Log } from "#base/observe/log.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { entryOf, type Layout, type PoolState, type WantedResize, withEntry, withNewPool } from "../layout/layout.ts";
import type { Pool } from "../layout/pool-layout.ts";
import { POOL_META_PATH } from "../layout/pool-meta.ts";
import type { Pools } from "../pools/pools.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { setHealth } from "../set/health.ts";
import { type LayoutStore, singlePoolStore } from "./layout-store.ts";

const ROUND_MS = 500;
/** A join that has not advanced for this long is explained in the log. */
const STALLED_MS = 5_000;

/** Ids of pools. */
const IDS = z.array(z.string());
const WORDS = z.array(z.string());
/** See WantedResize, and `resizeRefusal`. */
const RESIZE = z.object({ from: WORDS, to: WORDS, sources: IDS, targets: IDS, refusal: z.string() });
const NODE_STATUS = z.object({ named: IDS, writable: IDS, read: IDS, resize: RESIZE.optional() });
const STATUS = new RpcTopic(PEER_TOPIC.poolMembership, { request: z.object({}), response: NODE_STATUS });

type NodeStatus = z.infer<typeof NODE_STATUS>;

export interface Surveyed {
  readonly name: string;
  readonly number: number;
  /** Null: the node did not respond. */
  readonly status: NodeStatus | null;
}

export interface MembershipDeps {
  readonly pools: Pools;
  readonly layoutStore: LayoutStore;
  /** The resize that this node was started for. */
  readonly resize: WantedResize | null;
  readonly peers: Peers;
  /** The numbers of the nodes that have drives of the set. */
  readonly nodesOf: (set: ErasureSet) => readonly number[];
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

export class PoolMembership {
  /** Why each pool is not open yet, keyed by its command-line argument. */
  readonly waitsFor = new Map<string, string>();
  /** Why this node could not start the drain of its resize, for the other nodes to show; "" = it was not refused. */
  resizeRefusal = "";
  /** Ids of the joining pools that every request of this node reads. */
  private readonly read = new Set<string>();
  private readonly logged = new Map<string, { readonly reason: string; sinceMs: number }>();
  private readonly loop: Loop;

  constructor(private readonly deps: MembershipDeps) {
    this.loop = deps.loops.add({
      name: "pool-membership",
      everyMs: () => this.pauseMs,
      hasLongRounds: true, // a round waits for earlier requests
      round: () => this.attempt(),
    });

    STATUS.handle(deps.peers, () => this.status());
    deps.pools.layout.changes.listen(() => {
      if (!this.loop.isRunning) this.loop.wake();
    });
  }

  /** Runs rounds whenever a pool joins or leaves. Resolves after the first one. */
  async start(): Promise<void> {
    await this.attempt();
    this.loop.start(this.pauseMs);
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /** The pools of the command line that are not open yet. */
  get newPools(): readonly Pool[] {
    const { layout, options } = this.deps.pools;
    return options.pools.filter((pool) => ["unlisted", "joining"].includes(layout.stateOf(pool)));
  }

  /** Ids of the drained pools that are not in this node's arguments but may be in its peers'. */
  private get leaving(): readonly string[] {
    const { named } = this.status();
    const drained = this.deps.layoutStore.current.pools.filter(
      ({ state, isRemoved }) => state === "drained" && !isRemoved,
    );
    return drained.map(({ id }) => id).filter((id) => !named.includes(id));
  }

  private status(): NodeStatus {
    const named = this.deps.pools.options.pools;
    const writable = named.filter(({ sets }) => sets.every((set) => setHealth(set).writable));
    const status = { named: named.map(({ id }) => id), writable: writable.map(({ id }) => id), read: [...this.read] };
    if (this.deps.resize === null) return status;

    const { from, to, sources, targets } = this.deps.resize;
    const refusal = this.resizeRefusal;
    return {
      ...status,
      resize: { from: [...from], to: [...to], sources: [...sources], targets: [...targets], refusal },
    };
  }

  /** The status of every node that may serve requests. This one comes last. */
  async surveyAll(): Promise<readonly Surveyed[]> {
    return [...(await this.survey()), this.own];
  }

  private get own(): Surveyed {
    return { name: "this node", number: this.deps.peers.place.number, status: this.status() };
  }

  private get hasWork(): boolean {
    return this.newPools.length + this.leaving.length > 0;
  }

  private get pauseMs(): number {
    return this.hasWork ? ROUND_MS : UNTIL_WOKEN;
  }

  private async attempt(): Promise<void> {
    try {
      if (this.hasWork) await this.round();
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error;
      for (const pool of this.newPools) this.wait(pool, error.message);
    }

    if (!this.hasWork) this.waitsFor.clear();
  }

  private async round(): Promise<void> {
    const { pools, layoutStore, peers } = this.deps;
    await layoutStore.refresh();

    const joining = this.newPools.filter((pool) => pools.layout.stateOf(pool) === "joining");
    if (joining.length > 0) {
      await pools.earlierRequests();
      await layoutStore.publish();
    }

    // The status RPC follows those requests on the same connections, so even a commit that timed out has arrived by
    // then.
    const others = await this.survey();
    if (others.every(({ status }) => status !== null)) {
      for (const { id } of joining) this.read.add(id);
    }

    const nodes = [...others, this.own];
    // Any node could change the layout. Only one does, to avoid conflicts.
    const acts = nodes.every(({ number }) => number >= peers.place.number);
    for (const pool of this.newPools) {
      const state = pools.layout.stateOf(pool);
      const obstacle = obstacleTo(pool, state, nodes);
      this.wait(pool, obstacle ?? "the layout is being changed");
      if (obstacle === null && acts) await this.advance(pool, state);
    }

    if (!acts) return;
    const removed = this.leaving.filter((id) => nodes.every(({ status }) => status?.named.includes(id) === false));
    for (const id of removed) await layoutStore.change((layout) => withEntry(layout, id, { isRemoved: true }));
  }

  /** The peers that may serve requests. Those of a drained pool may be permanently gone. */
  members(): readonly Peer[] {
    const { pools, peers, nodesOf } = this.deps;
    const needed = new Set(pools.configuredSets.filter((set) => pools.stateOf(set) !== "drained").flatMap(nodesOf));
    return peers.others.filter(({ number, isConnected }) => isConnected || needed.has(nodeOfPeer(number)));
  }

  private async survey(): Promise<readonly Surveyed[]> {
    const queried = this.members();
    const responses = await STATUS.broadcast(queried, {}, this.deps.clock);
    return queried.map(({ name, number }, i) => ({ name, number, status: responses[i] ?? null }));
  }

  private async advance(pool: Pool, from: PoolState): Promise<void> {
    assert(from !== "joining" || this.read.has(pool.id), "a node opens a pool only when all its own requests read it");

    const { pools, layoutStore, clock, log } = this.deps;
    // A pool with a pool.bin has been in use before, for example one that was abandoned as lost.
    const startsEmpty = (await singlePoolStore(pools.options, pool).readDocument(POOL_META_PATH)) === null;

    const next = (layout: Layout): Layout => {
      if ((entryOf(layout, pool)?.state ?? "unlisted") !== from) return layout;
      if (from === "unlisted") return withNewPool(layout, { ...pool, startsEmpty }, "joining", clock.nowMs());
      return withEntry(layout, pool.id, { state: "open", changedMs: clock.nowMs() });
    };

    await layoutStore.change(next);
    if (from === "joining") log.info("pool joined", { pool: pool.argument });
  }

  private wait({ argument }: Pool, reason: string): void {
    const { clock, log } = this.deps;
    this.waitsFor.set(argument, reason);

    const last = this.logged.get(argument);
    if (last?.reason !== reason) {
      this.logged.set(argument, { reason, sinceMs: clock.elapsedMs() });
    } else if (clock.elapsedMs() - last.sinceMs >= STALLED_MS) {
      last.sinceMs = Number.POSITIVE_INFINITY; // each reason is logged once
      log.info("new pool is waiting", { pool: argument, message: reason });
    }
  }
}

/** Why the pool cannot leave its state yet; null = it can. */
function obstacleTo({ id }: Pool, state: PoolState, nodes: readonly Surveyed[]): string | null {
  const checks: [string, (status: NodeStatus | null) => boolean][] = [
    ["offline, starting, or not restarted with this pool yet", (status) => status !== null],
    [
      "not restarted with this pool yet, or its argument is spelled differently",
      (status) => status?.named.includes(id) === true,
    ],
    ["cannot reach enough of its drives", (status) => status?.writable.includes(id) === true],
    ["finishing earlier requests", (status) => state !== "joining" || status?.read.includes(id) === true],
  ];

  for (const [reason, passes] of checks) {
    const failing = nodes.filter(({ status }) => !passes(status));
    if (failing.length > 0) return `${[...new Set(failing.map(({ name }) => name))].join(", ")}: ${reason}`;
  }
  return null;
}
