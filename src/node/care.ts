/**
 * Background work of a running server, started and stopped together: replay of debts, rebuild of empty drives, scanner,
 * scrub, and the watch for drives that come and go. It slows down while clients send requests.
 */

import { CareShare } from "../background/care-share.ts";
import { ClientLoad } from "../background/client-load.ts";
import { DoubtSweep } from "../background/doubt-sweep.ts";
import { DriveWatch } from "../background/drive-watch.ts";
import { HealReports } from "../background/heal/heal-report.ts";
import { HealSequences } from "../background/heal/heal-sequences.ts";
import { OrphanedHints } from "../background/orphaned-hints.ts";
import { Readiness } from "../background/readiness.ts";
import { Upkeep, type UpkeepSettings } from "../background/upkeep.ts";
import { JsonTopic } from "../core/json-topic.ts";
import { PEER_TOPIC } from "../core/peers.ts";
import { EventLoopLag } from "../observe/event-loop-lag.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import type { AssembledStore } from "./assemble-store.ts";

/** A drive that missed a removal cannot remove its bucket. Only the node that removed the version has the proof. */
const REPLAY_HINTS = new JsonTopic(PEER_TOPIC.replayHints, { question: {}, answer: {} });

export interface CareOptions {
  readonly store: AssembledStore;
  readonly settings: UpkeepSettings;
  readonly clock: Clock;
  /** A view of `clock` whose long turns are reported under the name of the job. */
  readonly clockOf: (job: string) => Clock;
  readonly log: Log;
}

export class Care {
  /** Counts the clients' requests, so that background work can give way to them. */
  readonly load = new ClientLoad();
  readonly lag: EventLoopLag;
  readonly upkeep: Upkeep;
  readonly share: CareShare;
  readonly reports: HealReports;
  readonly readiness: Readiness;
  readonly heals: HealSequences;
  private readonly drives: DriveWatch;
  /** Empty if no other node writes to the drives. */
  private readonly doubts: readonly DoubtSweep[];

  constructor({ store, settings, clock, clockOf, log }: CareOptions) {
    const { pools, sets, background, returns, peers, healQueue: queue } = store;
    const { locks } = pools;
    this.lag = new EventLoopLag(clock);
    this.drives = new DriveWatch({ sets, locks, background, clock, log, rebuild: () => this.upkeep.rebuild.wake() });
    this.share = new CareShare({ sets: pools.allSets, nodesOf: store.nodesOf, locks: store.nodeLocks, peers, clock });
    this.upkeep = new Upkeep({
      sets,
      lease: (set) => this.share.of(set),
      locks,
      clockOf,
      log,
      load: this.load,
      left: new OrphanedHints(peers, clock),
      lateness: () => this.lag.lastSeconds,
      settings,
    });
    const { upkeep } = this;
    const isReady = (): boolean => this.readiness.isReady;
    this.reports = new HealReports({ pools, sets, queue, upkeep, isReady, peers, clock });
    this.readiness = new Readiness({ sets, reports: this.reports, isShared: pools.isShared, clock, log });
    this.heals = new HealSequences({ store: pools, peers, clock, rng: store.resources.rng, log });
    this.share.gains.listen(() => upkeep.leaseGained());
    queue.overflows.listen(() => upkeep.scanner.wake("forced"));
    returns.listen(() => upkeep.driveReturned());
    REPLAY_HINTS.answer(peers, () => {
      upkeep.replay.wake("forced");
      return {};
    });
    pools.leftovers.listen(() => {
      upkeep.replay.wake("forced");
      background.track(REPLAY_HINTS.askAll(peers.others, {}, clock).then(() => undefined));
    });
    const shared = pools.isShared ? pools.allSets : [];
    this.doubts = shared.map((set) => new DoubtSweep({ set, locks, background, clock: clockOf("doubts"), log }));
  }

  start(): void {
    this.lag.start();
    this.share.start();
    this.upkeep.start();
    this.drives.start();
    for (const sweep of this.doubts) sweep.start();
    this.readiness.start();
  }

  async stop(): Promise<void> {
    this.drives.stop();
    await this.readiness.stop();
    await this.heals.stop();
    await Promise.all(this.doubts.map((sweep) => sweep.stop()));
    await this.upkeep.stop();
    this.share.stop();
    this.lag.stop();
  }
}
