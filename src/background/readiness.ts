/**
 * Readiness decides when a node that has started calls itself ready: when its drives have caught up with what all nodes
 * owe them. A rolling update waits for that before it stops the next node. A node that is ready stays so. It serves
 * requests also before (ADR 0051).
 */
import { type ClusterHealth, clusterHealth, isOnline } from "../erasure/set/health.ts";
import { RoundWorker } from "../jobs/worker.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import { type DriveReport, type HealReports, isBehind, type Survey } from "./heal-report.ts";
import type { KeptSet } from "./kept-set.ts";

const LOOK_MS = 500;
/** A node that is connected and gives no report is waited for so long. It may be starting, or of an older version. */
const SILENT_MS = 10_000;
/** A node whose drives come no closer to the others for so long calls itself ready. */
const STALLED_MS = 5 * 60_000;

export interface ReadinessOptions {
  readonly sets: readonly KeptSet[];
  readonly reports: HealReports;
  /** Whether the store has other nodes. */
  readonly isShared: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

export class Readiness {
  isReady: boolean;
  private readonly worker: RoundWorker;
  private readonly startedMs: number;
  /** When some node last had a drive of this one for away. Later debts come from load, and are not waited for. */
  private awayMs: number;
  /** When every connected node last gave its report, and when the drives last came closer to the others. */
  private heardMs: number;
  private progressMs: number;
  private lastOwed = Number.POSITIVE_INFINITY;
  private isTold = false;

  constructor(private readonly options: ReadinessOptions) {
    const { clock, log, isShared } = options;
    this.isReady = !isShared;
    this.startedMs = this.awayMs = this.heardMs = this.progressMs = clock.elapsedMs();
    this.worker = new RoundWorker({
      name: "readiness",
      clock,
      log,
      everyMs: 3_600_000,
      round: (end) => this.wait(end),
    });
  }

  start(): void {
    this.worker.start();
  }
  stop(): Promise<void> {
    return this.worker.stop();
  }

  /** The health that the store would have without this node. Drives that are behind do not count either. */
  async withoutThisNode(): Promise<ClusterHealth> {
    const { sets, reports } = this.options;
    const behind = (await reports.survey()).drives.filter(isBehind);
    const ids = new Set(behind.map(({ set, position }) => sets[set]?.set.drives[position]?.id));
    for (const { bays } of sets) for (const { distant, guard } of bays) if (distant === null) ids.add(guard.id);
    return clusterHealth(
      sets.map(({ set }) => set),
      { without: (id) => ids.has(id) },
    );
  }

  private async wait(end: AbortSignal): Promise<void> {
    const { reports, clock } = this.options;
    while (!this.isReady) {
      this.isReady = this.judge(await reports.survey());
      if (!this.isReady) await clock.sleep(LOOK_MS, end);
    }
  }

  private judge({ others, drives }: Survey): boolean {
    const { clock, log } = this.options;
    const nowMs = clock.elapsedMs();
    const lagging = this.lagging(drives, nowMs);
    const silent = others.filter(({ peer, report }) => peer.isConnected && report === null).length;
    if (silent === 0) this.heardMs = nowMs;
    const awaited = nowMs - this.heardMs < SILENT_MS ? silent : 0;
    const ready = others.filter(({ report }) => report?.isReady === true).length;
    const owed = lagging.reduce((sum, drive) => sum + drive.owed, 0);
    if (owed < this.lastOwed || lagging.some(({ isBusy }) => isBusy)) this.progressMs = nowMs;
    this.lastOwed = owed;
    const seconds = Math.round((nowMs - this.startedMs) / 1000);
    if (lagging.length + awaited === 0) log.info("node ready", { message: "its drives have caught up", seconds });
    else if (2 * (ready + awaited) <= others.length)
      log.info("node ready", { message: "fewer than half of the nodes are ready, so this one does not wait", seconds });
    else if (nowMs - this.progressMs > STALLED_MS)
      log.warn("node ready with drives that are behind", { owed, seconds });
    else {
      if (!this.isTold && lagging.length > 0) log.info("the drives of this node catch up", { owed });
      this.isTold ||= lagging.length > 0;
      return false;
    }
    return true;
  }

  /** The reports that speak against a drive of this node. A drive that has failed cannot catch up, and is left out. */
  private lagging(drives: readonly DriveReport[], nowMs: number): readonly DriveReport[] {
    const own = drives.filter(({ set, position }) => {
      const bay = this.options.sets[set]?.bays[position];
      return bay?.distant === null && isOnline(bay.guard);
    });
    if (own.some(({ isAway }) => isAway)) this.awayMs = nowMs;
    // A survey takes up to a second, and a node may have written without the drive until the next one.
    const backMs = nowMs - this.awayMs - LOOK_MS - 2_000;
    return own.filter(
      (one) => one.isAway || one.needsComparison || one.needsRebuild || (one.owed > 0 && one.owedForMs >= backMs),
    );
  }
}
