/**
 * The background maintenance of a running server, started and stopped as a unit: hinted handoff, rebuild of empty
 * drives, scanner, scrub, and drive monitoring. It is throttled under client load.
 */

import { z } from "zod";
import { onOtherNodes, PEER_TOPIC } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { EventLoopLag } from "#base/observe/event-loop-lag.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { DoubtSweep } from "#store/heal/doubt-sweep.ts";
import { DriveWatch } from "#store/heal/drives/drive-watch.ts";
import { HealJobs, type HealSettings } from "#store/heal/heal-jobs.ts";
import { HealReports } from "#store/heal/heal-report.ts";
import { HealSequences } from "#store/heal/heal-sequences.ts";
import { OrphanedHints } from "#store/heal/hints/orphaned-hints.ts";
import { RemovalReplay } from "#store/heal/hints/removal-replay.ts";
import { ClientLoad } from "#store/jobs/client-load.ts";
import { JobTable } from "#store/jobs/job-table.ts";
import { SetLeases } from "#store/jobs/set-leases.ts";
import { addMoveJobs, type MoveJobs } from "#store/move/move-jobs.ts";
import type { MoveSettings } from "#store/move/mover.ts";
import { PoolMoves } from "#store/move/pool-moves.ts";
import { Resizer } from "#store/move/resizer.ts";
import { Readiness } from "../readiness/readiness.ts";
import type { AssembledStore } from "../store/assemble-store.ts";

/**
 * Triggers hint replay on the peers. A drive that missed a delete cannot remove the bucket, and only the node that
 * deleted the version has the hint for it.
 */
const REPLAY_HINTS = new RpcTopic(PEER_TOPIC.replayHints, { request: z.object({}), response: z.object({}) });

const HEAL_AGAIN_MS = 60 * 60_000;

export interface MaintenanceOptions {
  readonly store: AssembledStore;
  readonly settings: HealSettings & MoveSettings;
  readonly clock: Clock;
  /** Returns a view of `clock` that attributes event loop stalls to `job`. */
  readonly clockOf: (job: string) => Clock;
  readonly log: Log;
  /** Returns the CPU time of the JavaScript thread, by which moves are paced. Default: work takes none. */
  readonly threadCpuMs?: () => number;
  /** Default: a new one. */
  readonly load?: ClientLoad;
}

export class Maintenance {
  /** Counts client requests, so that background work can yield to them. */
  readonly load: ClientLoad;
  readonly lag: EventLoopLag;
  readonly jobs: JobTable;
  readonly healJobs: HealJobs;
  readonly leases: SetLeases;
  readonly reports: HealReports;
  readonly readiness: Readiness;
  readonly heals: HealSequences;
  readonly moves: PoolMoves;
  readonly moveJobs: MoveJobs;
  /** Null unless this node was started for a resize that had not ended. */
  readonly resizer: Resizer | null;
  private readonly drives: DriveWatch;
  private readonly removals: RemovalReplay;
  private readonly failedHeals: Loop;
  /** For the sets that have drives of this process. Empty if no other node writes to them. */
  private readonly doubts: readonly DoubtSweep[];

  constructor({
    store,
    settings,
    clock,
    clockOf,
    log,
    threadCpuMs = () => 0,
    load = new ClientLoad(),
  }: MaintenanceOptions) {
    const { pools, sets, background, peers, layoutStore, membership, resize, nodesOf, loops } = store;
    const { locks } = pools;
    const { rng } = store.resources;

    this.load = load;
    const lag = new EventLoopLag(clock);
    const eventLoopLag = (): number => lag.lastSeconds;
    this.lag = lag;

    this.leases = new SetLeases({ sets: pools.configuredSets, nodesOf, locks: store.nodeLocks, peers, loops });
    const lease = (set: ErasureSet): AbortSignal | null => this.leases.of(set);
    const jobs = new JobTable({ pools, lease, clockOf, loops, log, load, eventLoopLag });
    this.jobs = jobs;

    this.healJobs = new HealJobs(jobs, {
      store: pools,
      sets,
      locks,
      log,
      settings,
      left: new OrphanedHints(peers, clock),
    });
    const rebuild = (): void => this.healJobs.rebuild.wake();
    const isDrained = (set: ErasureSet): boolean => pools.stateOf(set) === "drained";
    this.drives = new DriveWatch({ sets, locks, background, log, loops, rebuild, isDrained });
    this.failedHeals = loops.add({
      name: "failed-heals",
      everyMs: HEAL_AGAIN_MS,
      round: () => store.healQueue.retryGivenUp(),
    });
    this.heals = new HealSequences({ store: pools, peers, clock, rng, log });
    this.removals = new RemovalReplay(pools, peers, clock);
    pools.useRemovalReplay(this.removals);

    const shared = pools.isShared ? sets.filter(({ slots }) => slots.some(({ remote }) => remote === null)) : [];
    this.doubts = shared.map(({ set }) => new DoubtSweep({ set, locks, background, clock: clockOf("doubts"), loops }));

    this.moveJobs = addMoveJobs(jobs, { pools, layoutStore, settings, clockOf, log, load, eventLoopLag, threadCpuMs });
    this.moves = new PoolMoves({ pools, layoutStore, settings, resize, clock, rng, log });
    const { moves } = this;
    this.resizer = resize && new Resizer({ wanted: resize, pools, layoutStore, membership, moves, clock, log, loops });

    this.reports = new HealReports({
      pools,
      sets,
      nodesOf,
      queue: store.healQueue,
      jobs: this.healJobs,
      readiness: () => this.readiness.state,
      peers,
      clock,
    });
    const isShared = pools.isShared && onOtherNodes(peers).length > 0;
    this.readiness = new Readiness({ sets, pools, reports: this.reports, isShared, peers, lag, clock, log, loops });

    this.wakeOnEvents(store, clock);
  }

  private wakeOnEvents({ pools, peers, background, reconnects, healQueue }: AssembledStore, clock: Clock): void {
    const { jobs, healJobs, readiness } = this;
    this.leases.acquisitions.listen(() => jobs.leaseAcquired());
    this.lag.pauses.listen(() => readiness.resumed());
    healQueue.overflows.listen(() => healJobs.scanner.wake("forced"));

    reconnects.listen(() => {
      jobs.driveReturned();
      readiness.driveReturned();
      for (const sweep of this.doubts) sweep.driveReturned();
    });

    // The sets of a pool that has joined have had no jobs so far.
    let setCount = pools.activeSets.length;
    pools.layout.changes.listen(() => {
      if (pools.activeSets.length > setCount) jobs.driveReturned();
      setCount = pools.activeSets.length;
    });

    REPLAY_HINTS.handle(peers, () => {
      healJobs.replay.wake("forced");
      return {};
    });
    pools.leftovers.listen(() => {
      healJobs.replay.wake("forced");
      background.track(REPLAY_HINTS.broadcast(peers.others, {}, clock).then(() => undefined));
    });
  }

  start(): void {
    this.lag.start();
    this.leases.start();
    this.jobs.start();
    this.drives.start();
    this.failedHeals.start();
    for (const sweep of this.doubts) sweep.start();
    this.readiness.start();
    this.resizer?.start();
  }

  async stop(): Promise<void> {
    this.drives.stop();
    this.removals.stop();
    await this.resizer?.stop();
    await this.readiness.stop();
    await this.heals.stop();
    await this.failedHeals.stop();
    await Promise.all(this.doubts.map((sweep) => sweep.stop()));
    await this.jobs.stop();
    this.leases.stop();
    this.lag.stop();
  }
}
