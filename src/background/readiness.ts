/**
 * Readiness decides when a starting node reports ready: once its drives have caught up with all nodes' hints. A rolling
 * update waits for that before it stops the next node. The node serves requests before then too (ADR 0051). Afterwards
 * it is unready only while it is partitioned, and until it has caught up after that (ADR 0061).
 */
import { nodeOfPeer, processOfPeer } from "../core/peers.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import { type ClusterHealth, clusterHealth, isOnline, type SetHealth } from "../erasure/set/health.ts";
import { RoundWorker } from "../jobs/worker.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import { type DriveReport, type HealReports, isBehind, type Survey } from "./heal/heal-report.ts";
import type { ManagedSet } from "./managed-set.ts";

const POLL_MS = 500;
/** How long to wait for a connected node that sends no report. It may be starting, or run an older version. */
const REPORT_TIMEOUT_MS = 10_000;
/** A node whose drives make no progress for this long reports ready anyway. */
const STALLED_MS = 5 * 60_000;
/** After a takeover no node is ready before the drives are compared, but a large store serves after this time. */
const TAKEOVER_MS = 60_000;
/** After an outage, the peers reconnect within this time. */
const RECONNECT_MS = 3_000;
/** A node that is catching up after an outage reports ready anyway if it makes no progress for this long. */
const OUTAGE_STALLED_MS = 30_000;

export interface ReadinessOptions {
  readonly sets: readonly ManagedSet[];
  /** Its sets are those that requests use. A drained pool, or one that has not joined yet, may be offline. */
  readonly pools: Pick<Pools, "allSets">;
  readonly reports: HealReports;
  /** Whether the store has other nodes. */
  readonly isShared: boolean;
  /** The number of this process among the peers. Only a node with several processes needs it. */
  readonly number?: number;
  readonly clock: Clock;
  readonly log: Log;
}

export class Readiness {
  isReady: boolean;
  private readonly worker: RoundWorker;
  private readonly startedMs: number;
  /** When some node last considered a local drive offline. Later hints are due to load, and are not waited for. */
  private offlineMs: number;
  /** When all connected nodes last reported, and when the drives last made progress. */
  private reportedMs: number;
  private progressMs: number;
  private lastHintCount = Number.POSITIVE_INFINITY;
  private isLogged = false;
  /** When a peer or a drive last came back. Null: this node has caught up since. */
  private returnedMs: number | null = null;
  /** The last check found that this node is catching up after an outage. */
  private isCatchingUp = false;

  constructor(private readonly options: ReadinessOptions) {
    const { clock, log, isShared } = options;
    this.isReady = !isShared;
    this.startedMs = this.offlineMs = this.reportedMs = this.progressMs = clock.elapsedMs();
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

  /** Called when a peer or a drive is back. For all that this node knows, it was the one that was offline. */
  driveReturned(): void {
    if (!this.isReady || !this.options.isShared) return;
    this.returnedMs = this.progressMs = this.options.clock.elapsedMs();
    this.lastHintCount = Number.POSITIVE_INFINITY;
  }

  /**
   * Whether the node has caught up, since its start and since its last outage. Until then the writes that it missed
   * lack its shards, so whoever waits for readiness before stopping another node must go on waiting.
   */
  async isCaughtUp(): Promise<boolean> {
    if (!this.isReady || this.returnedMs === null) return this.isReady;
    const { reports, sets, clock } = this.options;
    const { drives } = await reports.survey();
    const nowMs = clock.elapsedMs();
    const sinceMs = nowMs - (this.returnedMs ?? Number.NEGATIVE_INFINITY);
    // Younger hints are due to load. A peer that still has the drive offline cannot replay, and is not waited for.
    const missed = drives.filter(
      (one) => one.hintCount > 0 && one.oldestHintMs >= sinceMs && (!one.isOffline || sinceMs < RECONNECT_MS),
    );
    const hintCount = missed.reduce((sum, drive) => sum + drive.hintCount, 0);
    if (hintCount < this.lastHintCount) this.progressMs = nowMs;
    this.lastHintCount = hintCount;
    const hasProgress = nowMs - this.progressMs < OUTAGE_STALLED_MS;
    this.isCatchingUp = hasProgress && sets.some((set) => wasOffline(set, missed, this.isCatchingUp));
    if (this.isCatchingUp) return false;
    if (sinceMs >= RECONNECT_MS) this.returnedMs = null;
    return true;
  }

  /** Whether requests that fail on this node for lack of drives may succeed on another one. */
  async isCutOff(): Promise<boolean> {
    const { pools, reports, isShared } = this.options;
    if (!isShared) return false;
    const { allSets } = pools;
    const own = clusterHealth(allSets);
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
        drives.filter(({ set, isOffline }) => set === allSets[number]?.id && isOffline).length;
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
    for (const { set, slots } of sets)
      for (const [i, { remote, guard }] of slots.entries())
        if (remote === null) ids.add(guard.id);
        else if (set.drives[i]?.host === "") ids.add(set.drives[i].id);
    return clusterHealth(pools.allSets, { without: (id) => isUnknown || ids.has(id) });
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
  private oncePerNode({ others }: Survey): Survey["others"] {
    const own = nodeOfPeer(this.options.number ?? -1);
    return others.filter(({ peer }) => processOfPeer(peer.number) === 0 && peer.number !== own);
  }

  private evaluate(survey: Survey): boolean {
    const { others, drives } = survey;
    const { sets, clock, log } = this.options;
    const nowMs = clock.elapsedMs();
    const lagging = this.lagging(drives, nowMs);
    const unreported = others.filter(({ peer, report }) => peer.isConnected && report === null).length;
    if (unreported === 0) this.reportedMs = nowMs;
    const awaited = nowMs - this.reportedMs < REPORT_TIMEOUT_MS ? unreported : 0;
    const nodes = this.oncePerNode(survey);
    const ready = nodes.filter(({ peer, report }) => report?.isReady ?? (awaited > 0 && peer.isConnected)).length;
    const hintCount = lagging.reduce((sum, drive) => sum + drive.hintCount, 0);
    if (hintCount < this.lastHintCount || lagging.some(({ isBusy }) => isBusy)) this.progressMs = nowMs;
    this.lastHintCount = hintCount;
    const seconds = Math.round((nowMs - this.startedMs) / 1000);
    const isTakeover = nowMs - this.startedMs < TAKEOVER_MS && sets.some(({ hintStore }) => hintStore.hasForeignWrites);
    if (lagging.length + awaited === 0)
      log.info("node ready", { message: "all writable local drives have caught up", seconds });
    else if (!isTakeover && 2 * ready <= nodes.length)
      log.info("node ready", { message: "fewer than half of the nodes are ready, so this one does not wait", seconds });
    else if (nowMs - this.progressMs > STALLED_MS) log.warn("node ready with lagging drives", { hintCount, seconds });
    else {
      if (!this.isLogged && lagging.length > 0) log.info("local drives catching up", { hintCount });
      this.isLogged ||= lagging.length > 0;
      return false;
    }
    return true;
  }

  /** The reports that show a local drive as lagging. A failed or full drive cannot catch up, and is ignored. */
  private lagging(drives: readonly DriveReport[], nowMs: number): readonly DriveReport[] {
    const own = drives.filter(({ set, position }) => {
      const slot = this.setWith(set)?.slots[position];
      return slot?.remote === null && canCatchUp(slot);
    });
    if (own.some(({ isOffline }) => isOffline)) this.offlineMs = nowMs;
    // A survey takes up to a second, and a node may have written without the drive until the next one.
    const backMs = nowMs - this.offlineMs - POLL_MS - 2_000;
    return own.filter(
      (one) =>
        one.isOffline || one.needsComparison || one.needsRebuild || (one.hintCount > 0 && one.oldestHintMs >= backMs),
    );
  }
}

/**
 * True if all local drives of the set missed writes, and most drives did not: half of the nodes stay ready. Once the
 * outage `isKnown`, one lagging drive suffices, or the node would be ready as soon as its first drive has caught up.
 */
function wasOffline({ set, slots }: ManagedSet, missed: readonly DriveReport[], isKnown: boolean): boolean {
  const lagging = new Set(missed.filter((one) => one.set === set.id).map(({ position }) => position));
  const own = [...slots.entries()].filter(([, slot]) => slot.remote === null && canCatchUp(slot));
  const behind = own.filter(([position]) => lagging.has(position)).length;
  return behind > 0 && (isKnown || behind === own.length) && 2 * lagging.size <= set.size;
}

function canCatchUp({ guard, drive }: ManagedSet["slots"][number]): boolean {
  return isOnline(guard) && guard.noSpaceErrors === 0 && !drive?.writeFailure;
}
