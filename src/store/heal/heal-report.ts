/**
 * HealReports: what each node knows about lagging drives. A node knows which of its own writes a drive has missed, the
 * damage that it has found, and the rebuilds of its own drives. Only all reports together describe the store (ADR
 * 0050).
 */
import { z } from "zod";
import { nodeOfPeer, PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { HintFacts } from "#store/erasure/repair/hint-store.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { ManagedSet } from "./drives/managed-set.ts";
import type { HealJobs } from "./heal-jobs.ts";
import type { HealQueue } from "./heal-queue.ts";
import { type HealWork, NO_WORK } from "./heal-work.ts";

/** Key hashes that all nodes together send per request round, and the maximum number of requests per node. */
const PART_KEYS = 50_000;
const PARTS_MAX = 256;
/** Names hashed per event-loop tick. The hashes of a larger list are cached for CACHE_MS. */
const NAMES_PER_TICK = 10_000;
const CACHE_MS = 10_000;

/** One node's view of a drive. */
export interface DriveReport {
  /** The id of the set, and the drive's position in it. */
  readonly set: number;
  readonly position: number;
  readonly isOffline: boolean;
  /** Keys for which the node has hints for the drive, and the age of the oldest hint. */
  readonly hintCount: number;
  readonly oldestHintMs: number;
  /** How long ago the drive last missed a write because it was offline. Null: those hints have been replayed. */
  readonly offlineAgoMs: number | null;
  /** The node does not know what the drive has missed until it has compared the set's drives. */
  readonly needsComparison: boolean;
  /** The only reason for that comparison is that MinIO has used the drive. */
  readonly isTakenOver: boolean;
  /** Reported only by the drive's own node. */
  readonly needsRebuild: boolean;
  /** The node compares drives now, or makes its first attempt to rebuild them. */
  readonly isBusy: boolean;
  /** The rebuild if one is needed, else the hint replay. */
  readonly work: HealWork;
}

export interface NodeReport {
  /** The node has caught up since its start, or has stopped waiting for that. */
  readonly isReady: boolean;
  /** Whether the node's drives lag after a freeze or a partition. "done": they did until a moment ago. */
  readonly recovery: "none" | "catching-up" | "done";
  /** Only drives that are offline or behind. */
  readonly drives: readonly DriveReport[];
  /** Keys in the heal queue. */
  readonly damaged: number;
  /** Some of them are not explained by concurrent writes. */
  readonly showsFault: boolean;
  /** Objects since the start of the node. */
  readonly scanned: number;
}

export interface HealSurvey {
  /** When the requests were sent, on the monotonic clock. A shared survey may be older than its caller. */
  readonly beganMs: number;
  readonly own: NodeReport;
  /** `report`: null = the node did not respond within a second. */
  readonly others: readonly { readonly peer: Peer; readonly report: NodeReport | null }[];
  /** The drives of all reports. */
  readonly drives: readonly DriveReport[];
}

const COUNT = z.number().nonnegative().max(Number.MAX_SAFE_INTEGER);
const DRIVE = z.object({
  set: z.int(),
  position: z.int(),
  isOffline: z.boolean(),
  hintCount: COUNT,
  oldestHintMs: z.number(),
  offlineAgoMs: z.number().nullable(),
  needsComparison: z.boolean(),
  isTakenOver: z.boolean(),
  needsRebuild: z.boolean(),
  isBusy: z.boolean(),
  work: z.object({
    ms: z.number(),
    done: COUNT,
    failed: COUNT,
    bytes: COUNT,
    retries: COUNT,
    bucket: z.string(),
    key: z.string(),
  }),
});
const REPORT = new RpcTopic<object, NodeReport>(PEER_TOPIC.healReport, {
  request: z.object({}),
  response: z.object({
    isReady: z.boolean(),
    recovery: z.enum(["none", "catching-up", "done"]).catch("catching-up"),
    drives: z.array(DRIVE),
    damaged: COUNT,
    showsFault: z.boolean(),
    scanned: COUNT,
  }),
});

/** Requests the keys of these sets whose hash modulo `parts` is `part`. */
interface KeysRequest {
  readonly sets: readonly number[];
  readonly part: number;
  readonly parts: number;
}

const KEYS = new RpcTopic<KeysRequest, readonly number[]>(PEER_TOPIC.damagedKeys, {
  request: z.object({ sets: z.array(z.int()), part: z.int(), parts: z.int() }),
  response: z.array(z.number()),
});

export interface HealReportsOptions {
  readonly pools: Pools;
  readonly sets: readonly ManagedSet[];
  /** The numbers of the nodes that have drives of the set. */
  readonly nodesOf: (set: ErasureSet) => readonly number[];
  readonly queue: HealQueue;
  readonly jobs: HealJobs;
  readonly readiness: () => Pick<NodeReport, "isReady" | "recovery">;
  readonly peers: Peers;
  readonly clock: Clock;
}

/** True if the drive has hints, or needs a comparison or a rebuild. */
export function isBehind({ hintCount, needsComparison, needsRebuild }: DriveReport): boolean {
  return hintCount > 0 || needsComparison || needsRebuild;
}

export class HealReports {
  private surveying: Promise<HealSurvey> | null = null;
  private hashed: { readonly of: string; readonly hashes: Promise<Float64Array> } | null = null;

  constructor(private readonly options: HealReportsOptions) {
    REPORT.handle(options.peers, () => this.report());
    KEYS.handle(options.peers, (selected) => this.hashes(selected));
  }

  /** Queries all nodes. Concurrent callers share one survey, so that clients cannot flood the nodes. */
  survey(): Promise<HealSurvey> {
    const { peers, clock } = this.options;
    const asked = peers.others;
    const beganMs = clock.elapsedMs();

    this.surveying ??= REPORT.broadcast(asked, {}, clock).then((reports) => {
      this.surveying = null;
      const own = this.report();
      const unused = this.unusedNodes();
      const others = asked
        .map((peer, i) => ({ peer, report: reports[i] ?? null }))
        .filter(({ peer, report }) => report !== null || !unused.has(nodeOfPeer(peer.number)));
      return { beganMs, own, others, drives: [own, ...reports].flatMap((report) => report?.drives ?? []) };
    });
    return this.surveying;
  }

  /** The nodes whose pools have not joined yet, or are drained. They are not missed if they are offline. */
  unusedNodes(): ReadonlySet<number> {
    const { pools, nodesOf } = this.options;
    return new Set(pools.configuredSets.flatMap(nodesOf)).difference(new Set(pools.activeSets.flatMap(nodesOf)));
  }

  /**
   * Counts the distinct keys of these sets for which any surveyed node has a hint or a damage report. Null: a node
   * stopped responding, or has too many keys to transfer.
   */
  async countKeys({ others }: HealSurvey, sets: readonly number[]): Promise<number | null> {
    const sizeOf = ({ report }: HealSurvey["others"][number]): number => {
      if (report === null) return 0;
      const ofSets = report.drives.filter(({ set }) => sets.includes(set));
      return ofSets.reduce((sum, { hintCount }) => sum + hintCount, report.damaged);
    };
    const selected = others.filter((one) => sizeOf(one) > 0).map(({ peer }) => peer);
    const keysAtMost = others.reduce((sum, one) => sum + sizeOf(one), 1);
    const parts = Math.min(PARTS_MAX, Math.ceil(keysAtMost / PART_KEYS));

    let count = 0;
    for (let part = 0; part < parts && sets.length > 0; part++) {
      const request = { sets, part, parts };
      const responses = await Promise.all([this.hashes(request), ...selected.map((peer) => KEYS.call(peer, request))]);
      if (responses.includes(null)) return null;
      count += new Set(responses.flat()).size;
    }
    return count;
  }

  private report(): NodeReport {
    const { pools, sets, queue, jobs, readiness } = this.options;
    const drives = sets
      .filter(({ set }) => pools.activeSets.includes(set))
      .flatMap((managed) => this.drivesOf(managed));
    return {
      ...readiness(),
      drives,
      damaged: queue.length + queue.givenUp.size,
      showsFault: queue.showsFault,
      scanned: jobs.scanned.objects,
    };
  }

  /** The drives that are offline or behind. Mostly there are none, and every node asks every other. */
  private drivesOf({ set, hintStore, slots }: ManagedSet): DriveReport[] {
    const { jobs, clock } = this.options;
    const awaitsRebuild = (position: number): boolean =>
      slots[position]?.remote === null && slots[position].isRebuilding;
    const isListed = ({ position, keys, isIncomplete }: HintFacts): boolean =>
      keys > 0 || isIncomplete || awaitsRebuild(position) || !isOnline(set.drives[position] ?? null);

    const listed = hintStore.facts().filter(isListed);
    if (listed.length === 0) return [];

    const rebuild = jobs.rebuild.on(set);
    const isRebuilding = rebuild?.isRunning === true && rebuild.job.repeats === 0;

    return listed.map(({ position, keys, oldestMs, offlineMs, isIncomplete, isTakenOver }) => {
      const drive = set.drives[position] ?? null;
      const needsRebuild = awaitsRebuild(position);
      return {
        set: set.id,
        position,
        isOffline: !isOnline(drive),
        hintCount: keys,
        oldestHintMs: oldestMs === null ? 0 : clock.nowMs() - oldestMs,
        offlineAgoMs: offlineMs === null ? null : clock.nowMs() - offlineMs,
        needsComparison: isIncomplete,
        isTakenOver,
        needsRebuild,
        isBusy: needsRebuild ? isRebuilding : isIncomplete && jobs.comparison.on(set)?.isRunning === true,
        work: (needsRebuild ? rebuild?.job.work : jobs.replay.on(set)?.job.workOn(drive)) ?? NO_WORK,
      };
    });
  }

  private async hashes({ sets, part, parts }: KeysRequest): Promise<readonly number[]> {
    if (this.hashed?.of !== sets.join()) this.hashed = { of: sets.join(), hashes: this.hashAll(sets) };
    return Array.from((await this.hashed.hashes).filter((hash) => hash % parts === part));
  }

  /** 53 bits of the hash of each key's name. */
  private async hashAll(sets: readonly number[]): Promise<Float64Array> {
    const { clock } = this.options;
    const hashes = new Set<number>();
    let names = 0;

    await clock.yieldNow();
    for (const name of this.namesIn(sets)) {
      hashes.add(Number(Bun.hash.xxHash64(name) >> 11n));
      names++;
      if (names % NAMES_PER_TICK === 0) await clock.yieldNow();
    }

    const forget = (): void => {
      this.hashed = null;
    };
    if (names < NAMES_PER_TICK) forget();
    else clock.after(CACHE_MS, forget);
    return Float64Array.from(hashes);
  }

  private *namesIn(ids: readonly number[]): Iterable<string> {
    const { pools, queue } = this.options;
    const selected = this.options.sets.filter(({ set }) => ids.includes(set.id));
    const sets = new Set<ErasureSet>(selected.map(({ set }) => set));
    for (const { hintStore } of selected) yield* hintStore.hintedNames();

    for (const name of queue.names()) {
      const slash = name.indexOf("/");
      const key = { bucket: name.slice(0, slash), path: name.slice(slash + 1) };
      if (pools.setsOf(key).every((set) => sets.has(set))) yield name;
    }
  }
}
