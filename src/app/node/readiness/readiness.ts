/**
 * Readiness decides when a starting node reports ready: once its drives have caught up with all nodes' hints. A rolling
 * update waits for that before it stops the next node. The node serves requests before then too (ADR 0051). Afterwards
 * it is unready only while it is partitioned, and until it has caught up after an outage.
 */
import { nodeOfPeer, processOfPeer } from "#base/core/peers.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { type ClusterHealth, clusterHealth, type SetHealth } from "#store/erasure/set/health.ts";
import type { ManagedSet } from "#store/heal/drives/managed-set.ts";
import { type DriveReport, type HealSurvey, isBehind, type NodeReport } from "#store/heal/heal-report.ts";
import {
  canCatchUp,
  OutageRecovery,
  type OutageRecoveryOptions,
  POLL_MS,
  REPORT_TIMEOUT_MS,
  STALLED_MS,
} from "./outage-recovery.ts";

/** After a takeover no node is ready before the drives are compared, but a large store serves after this time. */
const TAKEOVER_MS = 60_000;

export interface ReadinessOptions extends OutageRecoveryOptions {
  /** Its sets are those that requests use. A drained pool, or one that has not joined yet, may be offline. */
  readonly pools: Pick<Pools, "activeSets">;
  /** Whether the store has other nodes. */
  readonly isShared: boolean;
}

export class Readiness {
  isReady: boolean;
  private readonly loop: Loop;
  private startedMs = 0;
  /** When some node last considered a local drive offline. Later hints are due to load, and are not waited for. */
  private offlineMs = 0;
  /** When all connected nodes last reported, and when the drives last made progress. */
  private reportedMs = 0;
  private progressMs = 0;
  private lastHintCount = Number.POSITIVE_INFINITY;
  private readonly notices: LogLimiter;
  private readonly recovery: OutageRecovery;

  constructor(private readonly options: ReadinessOptions) {
    const { clock, loops, isShared } = options;
    this.isReady = !isShared;
    this.notices = new LogLimiter(clock, ONCE);
    this.recovery = new OutageRecovery(options);
    this.loop = loops.add({
      name: "readiness",
      everyMs: 3_600_000,
      hasLongRounds: true,
      round: (end) => this.wait(end),
    });
  }

  /**
   * Starts to track readiness. The waits count from here, so that a slow load of the identities does not use them up.
   */
  start(): void {
    const nowMs = this.options.clock.elapsedMs();
    this.startedMs = nowMs;
    this.offlineMs = nowMs;
    this.reportedMs = nowMs;
    this.progressMs = nowMs;

    this.loop.start();
    this.recovery.start();
  }

  async stop(): Promise<void> {
    await this.recovery.stop();
    await this.loop.stop();
  }

  /**
   * Begins a recovery when a peer or a drive is back. For all that this node knows, it was the one that was offline.
   */
  driveReturned(): void {
    if (this.isReady && this.options.isShared) this.recovery.driveReturned();
  }

  /** Begins a recovery when this process resumes after a pause. */
  resumed(): void {
    if (this.options.isShared) this.recovery.resumed();
  }

  /**
   * Keeps the peers' states recent. Call it for each probe that reports on the peers, because a probe does not wait for
   * them.
   */
  probed(): void {
    this.options.peers.watch?.();
  }

  get state(): Pick<NodeReport, "isReady" | "recovery"> {
    return { isReady: this.isReady, recovery: this.recovery.state };
  }

  /** Whether the node has caught up, since its start and since its last outage. */
  async isCaughtUp(): Promise<boolean> {
    if (!this.isReady || !this.options.isShared) return this.isReady;
    return !(await this.recovery.isUnready());
  }

  /** Whether requests that fail on this node for lack of drives may succeed on another one. */
  async isCutOff(): Promise<boolean> {
    const { pools, reports, isShared } = this.options;
    if (!isShared) return false;

    const { activeSets } = pools;
    const own = clusterHealth(activeSets);
    if (own.writable) return false;
    if (!own.sets.some(({ readable }) => readable)) return true;

    // Some sets work. If the others fail on every node, taking all nodes out would stop the working ones too.
    const others = this.oncePerNode(await reports.survey());
    const received = others.flatMap(({ report }) => report ?? []);
    if (2 * (received.length + 1) < others.length + 1) return true;

    const capabilities = (onlineIn: (set: SetHealth, number: number) => number): number =>
      own.sets.reduce((sum, set, number) => {
        const online = onlineIn(set, number);
        return sum + Number(online >= set.readQuorum) + Number(online >= set.writeQuorum);
      }, 0);
    const here = capabilities(({ online }) => online);
    return received.some(({ drives }) => {
      const offlineIn = (number: number): number =>
        drives.filter(({ set, isOffline }) => set === activeSets[number]?.id && isOffline).length;
      return capabilities((set, number) => set.drives - offlineIn(number)) > here;
    });
  }

  /**
   * The health that the store would have without this node. Lagging drives do not count either, and no drive counts
   * while a connected node sends no report: it may be starting, with drives that only it knows to be behind.
   */
  async withoutThisNode(): Promise<ClusterHealth> {
    const { sets, pools, reports } = this.options;
    const { others, drives } = await reports.survey();
    const isUnknown = others.some(({ peer, report }) => peer.isConnected && report === null);

    const behind = drives.filter(isBehind);
    const ids = new Set(behind.map(({ set, position }) => this.setWith(set)?.set.drives[position]?.id));
    for (const { set, slots } of sets) {
      for (const [i, { remote, guard }] of slots.entries()) {
        if (remote === null) ids.add(guard.id);
        else if (set.drives[i]?.host === "") ids.add(set.drives[i].id);
      }
    }

    return clusterHealth(pools.activeSets, { without: (id) => isUnknown || ids.has(id) });
  }

  private setWith(id: number): ManagedSet | undefined {
    return this.options.sets.find(({ set }) => set.id === id);
  }

  private async wait(end: AbortSignal): Promise<void> {
    const { reports, clock } = this.options;
    while (!this.isReady) {
      this.isReady = this.evaluate(await reports.survey());
      if (!this.isReady) await clock.sleep(POLL_MS, end);
    }
  }

  /** The first process of each other node. Majorities count machines. */
  private oncePerNode({ others }: HealSurvey): HealSurvey["others"] {
    const own = nodeOfPeer(this.options.peers.place.number);
    return others.filter(({ peer }) => processOfPeer(peer.number) === 0 && peer.number !== own);
  }

  private evaluate(survey: HealSurvey): boolean {
    const { others, drives } = survey;
    const { sets, clock, log } = this.options;
    const nowMs = clock.elapsedMs();
    const lagging = this.lagging(drives, nowMs);

    const unreported = others.filter(({ peer, report }) => peer.isConnected && report === null).length;
    if (unreported === 0) this.reportedMs = nowMs;
    const awaited = nowMs - this.reportedMs < REPORT_TIMEOUT_MS ? unreported : 0;

    const hintCount = lagging.reduce((sum, drive) => sum + drive.hintCount, 0);
    if (hintCount < this.lastHintCount || lagging.some(({ isBusy }) => isBusy)) this.progressMs = nowMs;
    this.lastHintCount = hintCount;

    // Nodes that start together cannot wait for each other.
    const nodes = this.oncePerNode(survey);
    const ready = nodes.filter(({ peer, report }) => report?.isReady ?? (awaited > 0 && peer.isConnected)).length;
    const isTakeover = nowMs - this.startedMs < TAKEOVER_MS && sets.some(({ hintStore }) => hintStore.hasForeignWrites);
    const isAmongTheFirst = !isTakeover && 2 * ready <= nodes.length;

    const seconds = Math.round((nowMs - this.startedMs) / 1000);
    if (lagging.length + awaited === 0 || isAmongTheFirst) {
      log.info("node ready", { seconds });
      return true;
    }
    if (nowMs - this.progressMs > STALLED_MS) {
      log.warn("node ready with lagging drives", { hintCount, seconds });
      return true;
    }

    if (lagging.length > 0 && this.notices.shouldLog()) log.info("local drives catching up", { hintCount });
    return false;
  }

  /** The reports that show a local drive as lagging. A failed or full drive cannot catch up, and is ignored. */
  private lagging(drives: readonly DriveReport[], nowMs: number): readonly DriveReport[] {
    const own = drives.filter(({ set, position }) => {
      const slot = this.setWith(set)?.slots[position];
      return slot?.remote === null && canCatchUp(slot, nowMs);
    });

    // A comparison leaves hints for the keys that it cannot heal.
    if (own.some(({ isOffline, needsComparison }) => isOffline || needsComparison)) this.offlineMs = nowMs;

    // A survey takes up to a second, and a node may have written without the drive until the next one.
    const backMs = nowMs - this.offlineMs - POLL_MS - 2_000;
    return own.filter(
      (one) =>
        one.isOffline || one.needsComparison || one.needsRebuild || (one.hintCount > 0 && one.oldestHintMs >= backMs),
    );
  }
}
