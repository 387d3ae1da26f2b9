/**
 * OutageRecovery keeps a running node unready after a freeze or a partition, until its drives have caught up. The
 * writes that it missed lack its shards, so whoever waits for readiness before stopping another node must go on
 * waiting. At most half of the nodes are unready for this reason (ADR 0051).
 */
import { nodeOfPeer, onOtherNodes, type Peers, processOfPeer } from "#base/core/peers.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { EventLoopLag } from "#base/observe/event-loop-lag.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { ManagedSet } from "#store/heal/drives/managed-set.ts";
import type { DriveReport, HealReports, HealSurvey, NodeReport } from "#store/heal/heal-report.ts";

export const POLL_MS = 500;
/** How long to wait for a connected node that sends no report. It may be starting, or run an older version. */
export const REPORT_TIMEOUT_MS = 10_000;
/** A node whose drives make no progress for this long reports ready anyway. */
export const STALLED_MS = 5 * 60_000;
/** After an outage, the peers reconnect within this time. */
const RECONNECT_MS = 3_000;
/** A commit that waited in the socket of a frozen node gets its hint only after the node has resumed and refused it. */
const LATE_HINTS_MS = 1_000;
/** How long a probe waits for the peers if no outage is known. Load balancers give up after a second. */
const PROBE_MS = 200;
/** A node that has caught up stays unready this long while a higher one lags. */
const HANDOVER_MS = 2_000;
/** A drive counts as full for this long after a write found no space. Hints are retried every minute at least. */
const FULL_MS = 2 * 60_000;

export interface OutageRecoveryOptions {
  readonly sets: readonly ManagedSet[];
  readonly reports: HealReports;
  readonly peers: Peers;
  readonly lag: Pick<EventLoopLag, "isResuming">;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

/** Times are on the monotonic clock. */
interface Outage {
  /** It was this node that was offline. Otherwise a peer or a drive has returned, and the reports must tell. */
  isLocal: boolean;
  readonly returnedMs: number;
  /** Later hints are due to load, and are not waited for. */
  cutoffMs: number;
  /** When all connected peers last reported, and when the drives last made progress. */
  reportedMs: number;
  progressMs: number;
  /** Load adds and removes hints all the time, so only a new minimum is progress. */
  fewestHints: number;
}

export class OutageRecovery {
  /** Whether the drives lag, or may. */
  private isCatchingUp = false;
  private outage: Outage | null = null;
  /** When this node last stopped catching up, and when it last did so for lack of progress. */
  private caughtUpMs = Number.NEGATIVE_INFINITY;
  private stalledMs = Number.NEGATIVE_INFINITY;
  private readonly loop: Loop;

  constructor(private readonly options: OutageRecoveryOptions) {
    this.loop = options.loops.add({
      name: "recovery",
      everyMs: 3_600_000,
      hasLongRounds: true,
      round: (end) => this.poll(end),
    });
  }

  start(): void {
    this.loop.start();
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /** The state of this node's recovery. Peers see it, so that they agree on which nodes are unready. */
  get state(): NodeReport["recovery"] {
    if (this.isCatchingUp) return "catching-up";
    return this.options.clock.elapsedMs() - this.caughtUpMs < HANDOVER_MS ? "done" : "none";
  }

  /**
   * Begins a recovery when a peer or a drive is back. If it is the first peer to reconnect, this node was the one cut
   * off.
   */
  driveReturned(): void {
    const unused = this.options.reports.unusedNodes();
    const nodes = onOtherNodes(this.options.peers).filter(
      ({ number }) => processOfPeer(number) === 0 && !unused.has(number),
    );
    this.begin(2 * nodes.filter(({ isConnected }) => isConnected).length <= nodes.length);
  }

  /**
   * Begins a recovery when this process resumes after a pause. Its connections may have survived, so nothing
   * reconnects.
   */
  resumed(): void {
    this.begin(true);
  }

  /** Whether this node must report unready. Surveys the peers. */
  async isUnready(): Promise<boolean> {
    const { lag, peers, clock } = this.options;
    if (lag.isResuming) this.resumed();
    const survey = await (this.outage === null ? withTimeout(clock, PROBE_MS, this.check()) : this.check());
    // A node without peers takes no writes that it could have missed, and may be the only one left to serve reads.
    if (survey === null || !survey.others.some(({ peer }) => peer.isConnected)) return false;

    const own = nodeOfPeer(peers.place.number);
    const nodesThat = (matches: (report: NodeReport | null, node: number) => boolean): number => {
      const found = survey.others.filter(({ peer, report }) => matches(report, nodeOfPeer(peer.number)));
      return new Set([own, ...found.map(({ peer }) => nodeOfPeer(peer.number))]).size - 1;
    };

    if (!this.isCatchingUp) {
      // A higher node may just have answered "ready" because this one was not. Another node must be left to serve.
      const serves = (report: NodeReport | null, node: number): boolean =>
        report?.isReady === true && (report.recovery === "none" || (report.recovery === "done" && node > own));
      const isAwaited = nodesThat((report, node) => report?.recovery === "catching-up" && node > own) > 0;
      return this.state === "done" && isAwaited && nodesThat(serves) > 0;
    }

    // Lower numbers go first. So one node at least is unready while any lags, and half of them still get clients.
    const unready = nodesThat(
      (report, node) => report !== null && (!report.isReady || (report.recovery === "catching-up" && node < own)),
    );
    return 2 * (unready + 1) <= nodesThat(() => true) + 1;
  }

  private begin(isLocal: boolean): void {
    const nowMs = this.options.clock.elapsedMs();
    const open = this.outage;
    // A peer or a drive that flaps must not restart the wait for progress.
    const waiting = open !== null && this.isCatchingUp && !isLocal ? open : null;
    this.outage = {
      isLocal: isLocal || open?.isLocal === true,
      returnedMs: nowMs,
      cutoffMs: Math.max(nowMs + (isLocal ? LATE_HINTS_MS : 0), open?.cutoffMs ?? 0),
      reportedMs: nowMs,
      progressMs: waiting?.progressMs ?? nowMs,
      fewestHints: waiting?.fewestHints ?? Number.POSITIVE_INFINITY,
    };

    this.isCatchingUp ||= isLocal;
    this.loop.wake();
  }

  private async poll(end: AbortSignal): Promise<void> {
    while (this.outage !== null) {
      await this.options.clock.sleep(POLL_MS, end);
      if (this.outage !== null) await this.check();
    }
  }

  private async check(): Promise<HealSurvey> {
    const { reports, sets, clock, log } = this.options;
    const survey = await reports.survey();
    const nowMs = clock.elapsedMs();

    // Peers may have had this node offline although its own connections held, and its timers were on time.
    if (this.outage?.isLocal !== true && sets.some((set) => this.wasOffline(set, survey, nowMs))) this.begin(true);
    const { outage } = this;
    if (outage === null) return survey;

    const lagging = outage.isLocal ? sets.flatMap((set) => laggingDrives(set, survey, outage.cutoffMs, nowMs)) : [];
    const hintCount = lagging.reduce((sum, drive) => sum + drive.hintCount, 0);
    if (hintCount < outage.fewestHints || lagging.some(({ isBusy }) => isBusy)) outage.progressMs = nowMs;
    outage.fewestHints = Math.min(outage.fewestHints, hintCount);
    if (lagging.some(({ isOffline, needsComparison }) => isOffline || needsComparison)) {
      // Until the next survey the drive may miss more writes, and a comparison leaves hints for what it cannot heal.
      outage.cutoffMs = nowMs + LATE_HINTS_MS;
      outage.fewestHints = hintCount;
    }

    const isSilent = survey.others.some(({ peer, report }) => peer.isConnected && report === null);
    if (!isSilent) outage.reportedMs = nowMs;
    const isEarly = nowMs - outage.returnedMs < RECONNECT_MS;
    const isUnknown =
      survey.beganMs < outage.cutoffMs ||
      (isSilent && nowMs - outage.reportedMs < REPORT_TIMEOUT_MS) ||
      (isEarly && survey.others.some(({ report }) => report === null));

    const isStalled = nowMs - outage.progressMs > STALLED_MS;
    if (isStalled && lagging.length > 0) {
      log.warn("node ready with lagging drives", { hintCount });
      this.stalledMs = nowMs;
    }

    const isCatchingUp = !isStalled && outage.isLocal && (lagging.length > 0 || isUnknown);
    if (this.isCatchingUp && !isCatchingUp) this.caughtUpMs = nowMs;
    this.isCatchingUp = isCatchingUp;
    if (isStalled || !(isCatchingUp || isUnknown || isSilent || isEarly)) this.outage = null;
    return survey;
  }

  /**
   * Whether all of this node's drives in the set lack writes that they missed while they were offline. One slow drive
   * must not move the load to other nodes.
   */
  private wasOffline({ set, slots }: ManagedSet, survey: HealSurvey, nowMs: number): boolean {
    const isNew = (agoMs: number | null): boolean => agoMs !== null && nowMs - agoMs > this.stalledMs;
    // A drive is compared for other reasons too, so that counts only just after a return.
    const hasReturned = this.outage !== null && nowMs - this.stalledMs > STALLED_MS;
    const missed = reportsOn(set, survey).filter(
      (one) => isNew(one.offlineAgoMs) || (hasReturned && one.needsComparison),
    );

    const own = [...slots.entries()].filter(
      ([i, slot]) => (slot.remote === null || set.drives[i]?.host === "") && canCatchUp(slot, nowMs),
    );
    return own.length > 0 && own.every(([i]) => missed.some(({ position }) => position === i));
  }
}

/** What all nodes report on the drives of a set. `needsComparison` is true only where it singles out some drives. */
function reportsOn({ id, size }: ManagedSet["set"], { own, others }: HealSurvey): DriveReport[] {
  return [own, ...others.map(({ report }) => report)].flatMap((report) => {
    const drives = report?.drives.filter(({ set }) => set === id) ?? [];
    // A node that has crashed compares all drives, and is unready itself meanwhile.
    const comparesAll = drives.filter(({ needsComparison }) => needsComparison).length === size;
    return comparesAll ? drives.map((drive) => ({ ...drive, needsComparison: false })) : drives;
  });
}

/** The reports that show one of this process's drives in the set as lagging since before `cutoffMs`. */
function laggingDrives({ set, slots }: ManagedSet, survey: HealSurvey, cutoffMs: number, nowMs: number): DriveReport[] {
  return reportsOn(set, survey).filter((one) => {
    const slot = slots[one.position];
    if (slot?.remote !== null || !canCatchUp(slot, nowMs)) return false;
    return one.isOffline || one.needsComparison || (one.hintCount > 0 && one.oldestHintMs >= survey.beganMs - cutoffMs);
  });
}

/** Returns whether a drive can catch up. A failed or full drive cannot, so readiness does not wait for it. */
export function canCatchUp({ guard, drive }: ManagedSet["slots"][number], nowMs: number): boolean {
  return isOnline(guard) && nowMs - guard.noSpaceMs > FULL_MS && !drive?.writeFailure;
}
