/**
 * HealReports: what each node knows about drives that are behind. A node knows the writes of its own that a drive has
 * missed, the damage that it has met, and the rebuilds of its own drives. Only all reports together tell the state of
 * the store (ADR 0050).
 */
import { z } from "zod";
import { PEER_TOPIC, type Peer, type Peers } from "../../core/peers.ts";
import { RpcTopic } from "../../core/rpc-topic.ts";
import type { Pools } from "../../erasure/pools/pools.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import { isOnline } from "../../erasure/set/health.ts";
import type { Clock } from "../../sys/clock.ts";
import type { MaintenanceJobs } from "../maintenance-jobs.ts";
import type { ManagedSet } from "../managed-set.ts";
import type { HealQueue } from "./heal-queue.ts";
import { type HealWork, NO_WORK } from "./heal-work.ts";

/** Hashes of keys that all nodes together send at a time, and the most answers that are asked of a node. */
const PART_KEYS = 50_000;
const PARTS_MAX = 256;
/** Names that are hashed in one turn of the event loop. The hashes of more names are kept for KEPT_MS. */
const TURN_NAMES = 10_000;
const KEPT_MS = 10_000;

/** One node's view of a drive. */
export interface DriveReport {
  /** The number of the set among all sets, and the drive's position in it. */
  readonly set: number;
  readonly position: number;
  readonly isOffline: boolean;
  /** Keys that the node owes the drive, and the age of the oldest debt. */
  readonly hintCount: number;
  readonly oldestHintMs: number;
  /** The node does not know what the drive has missed, until it has compared the drives of the set. */
  readonly needsComparison: boolean;
  /** Only the drive's own node says so. */
  readonly needsRebuild: boolean;
  /** The node compares drives now, or makes its first attempt to rebuild them. */
  readonly isBusy: boolean;
  /** The rebuild if one is needed, else the delivery of what is owed. */
  readonly work: HealWork;
}

export interface NodeReport {
  readonly isReady: boolean;
  /** Only drives that are away or behind. */
  readonly drives: readonly DriveReport[];
  /** Keys in the heal queue. */
  readonly damaged: number;
  /** Objects since the start of the node. */
  readonly scanned: number;
}

export interface Survey {
  readonly own: NodeReport;
  /** `report`: null = the node did not answer within a second. */
  readonly others: readonly { readonly peer: Peer; readonly report: NodeReport | null }[];
  /** Those of all reports. */
  readonly drives: readonly DriveReport[];
}

const COUNT = z.number().nonnegative().max(Number.MAX_SAFE_INTEGER);
const DRIVE = z.object({
  set: z.int(),
  position: z.int(),
  isOffline: z.boolean(),
  hintCount: COUNT,
  oldestHintMs: z.number(),
  needsComparison: z.boolean(),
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
  response: z.object({ isReady: z.boolean(), drives: z.array(DRIVE), damaged: COUNT, scanned: COUNT }),
});

/** Asks for the keys of these sets whose hash leaves the remainder `part` when it is divided by `parts`. */
interface KeysAsked {
  readonly sets: readonly number[];
  readonly part: number;
  readonly parts: number;
}
const KEYS = new RpcTopic<KeysAsked, readonly number[]>(PEER_TOPIC.damagedKeys, {
  request: z.object({ sets: z.array(z.int()), part: z.int(), parts: z.int() }),
  response: z.array(z.number()),
});

export interface HealReportsOptions {
  readonly pools: Pools;
  readonly sets: readonly ManagedSet[];
  readonly queue: HealQueue;
  readonly jobs: MaintenanceJobs;
  readonly isReady: () => boolean;
  readonly peers: Peers;
  readonly clock: Clock;
}

export function isBehind({ hintCount, needsComparison, needsRebuild }: DriveReport): boolean {
  return hintCount > 0 || needsComparison || needsRebuild;
}

export class HealReports {
  private surveying: Promise<Survey> | null = null;
  private hashed: { readonly of: string; readonly hashes: Promise<Float64Array> } | null = null;

  constructor(private readonly options: HealReportsOptions) {
    REPORT.handle(options.peers, () => this.report());
    KEYS.handle(options.peers, (asked) => this.hashes(asked));
  }

  /** Asks all nodes. Callers share a survey that is under way, so that no number of clients can flood the nodes. */
  survey(): Promise<Survey> {
    const { peers, clock } = this.options;
    this.surveying ??= REPORT.broadcast(peers.others, {}, clock).then((reports) => {
      this.surveying = null;
      const own = this.report();
      const others = peers.others.map((peer, i) => ({ peer, report: reports[i] ?? null }));
      return { own, others, drives: [own, ...reports].flatMap((report) => report?.drives ?? []) };
    });
    return this.surveying;
  }

  /**
   * Counts the keys of these sets that any node of the survey owes to a drive or knows to be damaged, each key once.
   * Null: a node stopped answering, or has more keys than can be asked for.
   */
  async countKeys({ others }: Survey, sets: readonly number[]): Promise<number | null> {
    const sizeOf = ({ report }: Survey["others"][number]): number =>
      report?.drives.reduce((sum, { set, hintCount }) => sum + (sets.includes(set) ? hintCount : 0), report.damaged) ??
      0;
    const asked = others.filter((one) => sizeOf(one) > 0).map(({ peer }) => peer);
    const parts = Math.min(PARTS_MAX, Math.ceil(others.reduce((sum, one) => sum + sizeOf(one), 1) / PART_KEYS));
    let count = 0;
    for (let part = 0; part < parts && sets.length > 0; part++) {
      const request = { sets, part, parts };
      const answers = await Promise.all([this.hashes(request), ...asked.map((peer) => KEYS.call(peer, request))]);
      if (answers.includes(null)) return null;
      count += new Set(answers.flat()).size;
    }
    return count;
  }

  private report(): NodeReport {
    const { sets, queue, jobs, isReady } = this.options;
    const drives = sets.flatMap((kept, number) => this.drivesOf(kept, number));
    return {
      isReady: isReady(),
      drives: drives.filter((drive) => drive.isOffline || isBehind(drive)),
      damaged: queue.length + queue.givenUp.size,
      scanned: jobs.scanned.objects,
    };
  }

  private drivesOf({ set, hintStore, bays }: ManagedSet, number: number): DriveReport[] {
    const { jobs, clock } = this.options;
    const rebuild = jobs.rebuild.on(set);
    const isRebuilding = rebuild?.isRunning === true && rebuild.job.repeats === 0;
    return hintStore.facts().map(({ position, keys, oldestMs, isIncomplete }) => {
      const drive = set.drives[position] ?? null;
      const needsRebuild = bays[position]?.remote === null && bays[position].isIncomplete;
      return {
        set: number,
        position,
        isOffline: !isOnline(drive),
        hintCount: keys,
        oldestHintMs: oldestMs === null ? 0 : clock.nowMs() - oldestMs,
        needsComparison: isIncomplete,
        needsRebuild,
        isBusy: needsRebuild ? isRebuilding : isIncomplete && jobs.comparison.on(set)?.isRunning === true,
        work: (needsRebuild ? rebuild?.job.work : jobs.replay.on(set)?.job.workOn(drive)) ?? NO_WORK,
      };
    });
  }

  private async hashes({ sets, part, parts }: KeysAsked): Promise<readonly number[]> {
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
      if (++names % TURN_NAMES === 0) await clock.yieldNow();
    }
    const forget = (): void => {
      this.hashed = null;
    };
    if (names < TURN_NAMES) forget();
    else clock.after(KEPT_MS, forget);
    return Float64Array.from(hashes);
  }

  private *namesIn(numbers: readonly number[]): Iterable<string> {
    const { pools, queue } = this.options;
    const asked = this.options.sets.filter((_, number) => numbers.includes(number));
    const sets = new Set<ErasureSet>(asked.map(({ set }) => set));
    for (const { hintStore } of asked) yield* hintStore.hintedNames();
    for (const name of queue.names()) {
      const slash = name.indexOf("/");
      const key = { bucket: name.slice(0, slash), path: name.slice(slash + 1) };
      if (pools.setsOf(key).every((set) => sets.has(set))) yield name;
    }
  }
}
