/**
 * OutageRecovery keeps a running node unready after a freeze or a partition, until its drives have caught up. The writes
 * that it missed lack its shards, so whoever waits for readiness before stopping another node must go on waiting. At
 * most half of the nodes are unready for this reason (ADR 0122).
 */
import { nodeOfPeer, onOtherNodes, type Peers, processOfPeer } from "../core/peers.ts";
import { isOnline } from "../erasure/set/health.ts";
import { RoundWorker } from "../jobs/worker.ts";
import type { EventLoopLag } from "../observe/event-loop-lag.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import type { DriveReport, HealReports, NodeReport, Survey } from "./heal/heal-report.ts";
import type { ManagedSet } from "./managed-set.ts";

export const POLL_MS = 500;
/** How long to wait for a connected node that sends no report. It may be starting, or run an older version. */
export const REPORT_TIMEOUT_MS = 10_000;
/** A node whose drives make no progress for this long reports ready anyway. */
export const STALLED_MS = 5 * 60_000;
/** After an outage, the peers reconnect within this time. */
const RECONNECT_MS = 3_000;
/** A commit that waited in the socket of a frozen node gets its hint only after the node has resumed and refused it. */
const LATE_HINTS_MS = 1_000;

export interface OutageRecoveryOptions {
  readonly sets: readonly ManagedSet[];
  readonly reports: HealReports;
  readonly peers: Peers;
  readonly lag: Pick<EventLoopLag, "isResuming">;
  readonly clock: Clock;
  readonly log: Log;
}

/** Times are on the monotonic clock. */
interface Outage {
  /** It was this node that was offline. Otherwise a peer or a drive has returned, and only the reports can tell. */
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
  /** Whether the drives lag, or may. Peers see it, so that they agree on which nodes are unready. */
  isCatchingUp = false;
  private outage: Outage | null = null;
  private readonly worker: RoundWorker;

  constructor(private readonly options: OutageRecoveryOptions) {
    const { clock, log } = options;
    this.worker = new RoundWorker({ name: "recovery", clock, log, everyMs: 3_600_000, round: (end) => this.poll(end) });
  }

  start(): void {
    this.worker.start();
  }
  stop(): Promise<void> {
    return this.worker.stop();
  }

  /** Called when a peer or a drive is back. If it is the first peer to reconnect, this node was the one cut off. */
  driveReturned(): void {
    const nodes = onOtherNodes(this.options.peers).filter(({ number }) => processOfPeer(number) === 0);
    this.begin(2 * nodes.filter(({ isConnected }) => isConnected).length <= nodes.length);
  }

  /** Called when this process resumes after a pause. Its connections may have survived, so nothing reconnects. */
  resumed(): void {
    this.begin(true);
  }

  /** Whether this node must report unready. Surveys the peers if it has not caught up since its last outage. */
  async isUnready(): Promise<boolean> {
    if (this.options.lag.isResuming) this.resumed();
    if (this.outage === null) return false;
    const { others } = await this.check();
    if (!this.isCatchingUp) return false;
    // Lower numbers go first. So one node at least is unready while any lags, and half of them still get clients.
    const own = nodeOfPeer(this.options.peers.place.number);
    const nodes = new Set([own]);
    const unready = new Set<number>();
    for (const { peer, report } of others) {
      const node = nodeOfPeer(peer.number);
      nodes.add(node);
      if (report !== null && node !== own && (!report.isReady || (report.isCatchingUp && node < own)))
        unready.add(node);
    }
    return 2 * (unready.size + 1) <= nodes.size;
  }

  private begin(isLocal: boolean): void {
    const nowMs = this.options.clock.elapsedMs();
    const cutoffMs = Math.max(nowMs + (isLocal ? LATE_HINTS_MS : 0), this.outage?.cutoffMs ?? 0);
    this.outage = {
      isLocal: isLocal || this.outage?.isLocal === true,
      returnedMs: nowMs,
      cutoffMs,
      reportedMs: nowMs,
      progressMs: nowMs,
      fewestHints: Number.POSITIVE_INFINITY,
    };
    this.isCatchingUp ||= isLocal;
    this.worker.wake();
  }

  private async poll(end: AbortSignal): Promise<void> {
    while (this.outage !== null) {
      await this.options.clock.sleep(POLL_MS, end);
      if (this.outage !== null) await this.check();
    }
  }

  private async check(): Promise<Survey> {
    const { reports, sets, clock, log } = this.options;
    const survey = await reports.survey();
    const { outage } = this;
    if (outage === null) return survey;
    const nowMs = clock.elapsedMs();
    const lagging = sets.flatMap((set) => laggingDrives(set, survey, outage));
    // Once all local drives have been seen to lag, the node must not be ready as soon as the first one has caught up.
    outage.isLocal ||= lagging.length > 0;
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
    if (isStalled && lagging.length > 0) log.warn("node ready with lagging drives", { hintCount });
    this.isCatchingUp = !isStalled && outage.isLocal && (lagging.length > 0 || isUnknown);
    if (isStalled || !(this.isCatchingUp || isUnknown || isSilent || isEarly)) this.outage = null;
    return survey;
  }
}

/**
 * The reports that show a local drive of the set as lagging because of the outage. Unless the outage is known to be this
 * node's, all its drives must lag: one slow drive must not move the load to other nodes.
 */
function laggingDrives({ set, slots }: ManagedSet, survey: Survey, { isLocal, cutoffMs }: Outage): DriveReport[] {
  const own = new Set([...slots.keys()].filter((i) => slots[i]?.remote === null && canCatchUp(slots[i])));
  const laggingIn = (report: NodeReport | null): readonly DriveReport[] => {
    const drives = report?.drives.filter((drive) => drive.set === set.id) ?? [];
    // A node that has crashed compares all drives, and is unready itself meanwhile.
    const comparesAll = drives.filter(({ needsComparison }) => needsComparison).length === set.size;
    return drives.filter(
      (drive) =>
        own.has(drive.position) &&
        ((drive.hintCount > 0 && drive.oldestHintMs >= survey.beganMs - cutoffMs) ||
          (drive.needsComparison && !comparesAll) ||
          (drive.isOffline && isLocal)),
    );
  };
  const lagging = [survey.own, ...survey.others.map(({ report }) => report)].flatMap(laggingIn);
  return isLocal || new Set(lagging.map(({ position }) => position)).size === own.size ? lagging : [];
}

/** False for a drive that has failed or is full. Readiness does not wait for it. */
export function canCatchUp({ guard, drive }: ManagedSet["slots"][number]): boolean {
  return isOnline(guard) && guard.noSpaceErrors === 0 && !drive?.writeFailure;
}
