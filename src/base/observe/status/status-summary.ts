/**
 * The response of the admin call `sherd/summary`, which `sherd status` and the console show. Pools and sets are counted
 * from 0, times are in seconds, and null stands for "not known". Source: docs/reference/admin.md §3.11.
 */

import { z } from "zod";
import { LEVEL_FACTS } from "./level-facts.ts";
import { RESIZE_FACTS } from "./resize-facts.ts";

/** From best to worst. */
export const STORE_STATES = ["safe", "degraded", "at-risk", "data-lost", "no-write", "no-read"] as const;
export type StoreState = (typeof STORE_STATES)[number];

const count = z.number();
const text = z.string();
const estimate = count.nullable();

const SET = z.object({
  pool: count,
  set: count,
  drives: count,
  parity: count,
  online: count,
  /** Online drives that are still being rebuilt. */
  rebuilding: count,
  /** How many more drives may fail before writes stop, and before reads stop. Negative: they have stopped. */
  writeTolerance: count,
  readTolerance: count,
  /** Only if some of its drives share a disk: how many disks may fail before reads stop. */
  diskTolerance: count.optional(),
});

/** The disk that a drive is on, or was on when it was last seen. Texts are "" if they are unknown. */
export const DISK = z.object({ device: text, model: text, serial: text });
export type DiskLabel = z.infer<typeof DISK>;

/** A disk with several drives of one set. */
const SHARED_DISK = z.object({
  /** The endpoints of those drives, of all such sets. */
  drives: z.array(text),
  /** What its failure would cost. */
  loses: z.enum(["all data", "some data", "redundancy"]),
});

/** The bytes on the drives' file systems, each counted once. Objects and their parity are estimates. */
const SPACE = z.object({ objectBytes: count, parityBytes: count, otherBytes: count, freeBytes: count });

const SLOT_POSITION = z.object({ pool: count, set: count, position: count });
export type SlotPosition = z.infer<typeof SLOT_POSITION>;

/** A row of the admin call `sherd/drives`. What its node or the drive does not report is null. */
export interface DriveDetails {
  readonly endpoint: string;
  readonly node: string;
  readonly path: string;
  readonly pool: number;
  readonly set: number;
  readonly position: number;
  /** Its second slot, during a resize. */
  readonly alsoAt?: SlotPosition | undefined;
  readonly disk: DiskLabel | null;
  /** Of its whole file system. */
  readonly space: Readonly<Record<"totalBytes" | "usedBytes" | "totalInodes" | "freeInodes", number>> | null;
  /** I/O errors and timeouts since its node started. */
  readonly errors: number | null;
  /** The mean time of its calls in the last minute, in ms. */
  readonly latencyMs: number | null;
}

/** A drive that is not in order. */
const DRIVE = z.object({
  endpoint: text,
  node: text,
  path: text,
  pool: count,
  set: count,
  position: count,
  /** Its second slot, during a resize. The state is the worse of the two. */
  alsoAt: SLOT_POSITION.optional(),
  /**
   * "unreachable": its node is offline. "damaged-log": it waits for `sherd drive repair`. "failing": it is online, but
   * returns errors.
   */
  state: z.enum(["unreachable", "offline", "damaged-log", "failing", "full", "rebuilding", "catching-up"]),
  /** Why it is offline, according to its node, or "". */
  reason: text,
  /** What to do about that, or "" if the reason says it. */
  advice: text.optional(),
  /** It is full because its file system has run out of inodes. Its free bytes then count as used. */
  lacksInodes: z.boolean().optional(),
  disk: DISK.optional(),
  /** Keys, while it is rebuilding or catching up. */
  progress: z
    .object({ done: count, total: estimate, failed: count, bytesPerSecond: count, secondsLeft: estimate })
    .nullable(),
});

const MOVE = z.object({
  pool: count,
  kind: z.enum(["drain", "rebalance"]),
  bytes: count,
  bytesLeft: estimate,
  bytesPerSecond: count,
  secondsLeft: estimate,
  isStuck: z.boolean(),
  /** Only while it waits for an offline set: which one. */
  obstacle: text.optional(),
});

/** A drive whose key index is being built. How many keys it has is known only at the end. */
export const INDEX_BUILD = z.object({ endpoint: text, keys: count, keysPerSecond: count });
export type IndexBuild = z.infer<typeof INDEX_BUILD>;

/** All buckets that replicate to one host. */
const TARGET = z.object({
  host: text,
  buckets: count,
  isOnline: z.boolean(),
  /** The target is a site that has yet to create new buckets. */
  isBeingSetUp: z.boolean().optional(),
  pending: count,
  pendingBytes: count,
  failed: count,
  lagSeconds: count,
  secondsLeft: estimate,
  /** False while versions are still being queued, or drives are missing. The backlog may then be larger. */
  isBacklogComplete: z.boolean(),
  /** Of all its buckets. `endedMs` is when the oldest of their last comparisons ended, in ms since 1970. */
  comparison: z.object({
    state: z.enum(["equal", "differs", "unknown"]),
    endedMs: z.number().nullable(),
    differences: count,
  }),
});

export const QUEUE_KIND = z.enum([
  "events",
  "audit",
  "logger",
  "replication",
  "tier-journal",
  "restores",
  "transitions",
  "heal",
  "unknown", // reported by a node of a later release
]);
export type QueueKind = z.infer<typeof QUEUE_KIND>;

/** The stuck parts of one queue, on all nodes together. */
const STUCK_QUEUE = z.object({
  kind: QUEUE_KIND,
  /** "" for a queue that has no target. */
  target: text,
  length: count,
  oldestSeconds: count,
  /** The last error. Null if there is none, and the queue just does not move. */
  failure: text.nullable(),
});

/** The stuck background loops of one name. `seconds` and `failure` are of the one that has been stuck longest. */
const STUCK_LOOP = z.object({
  name: text,
  nodes: z.array(text),
  seconds: count,
  /** The last error. Null if a round does not end. */
  failure: text.nullable(),
});

/** What a node has found wrong with its surroundings. The store is no better than `state` while it lasts. */
export const FINDING = z.object({
  state: z.enum(STORE_STATES).catch("degraded"),
  /** Names no bucket and no key, because alerts show it. */
  headline: text,
  text,
  action: text,
  /** Each new kind sends an alert. Default: the headline without its digits. */
  kind: text.optional(),
});
export type Finding = z.infer<typeof FINDING>;

const RANGE = z.object({ lowest: count, highest: count });

/** A build (core/build.ts), and the online nodes that run it. */
const BUILD = z.object({
  version: text,
  commit: text,
  wire: RANGE,
  levels: RANGE,
  driveFormat: count,
  nodes: z.array(text),
});

export const STATUS_SUMMARY = z.object({
  state: z.enum(STORE_STATES),
  /** The state in one or two sentences. */
  headline: text,
  /** What else to know about the safety of the data, in whole sentences. It needs no action. */
  notes: z.array(text),
  /** What needs an operator, most urgent first. `action` says what to do. */
  problems: z.array(z.object({ text, action: text })),
  sets: z.array(SET),
  drives: z.array(DRIVE),
  /** Only if these differ from the sums over the sets: during a resize a drive is in two sets. */
  driveCounts: z.object({ online: count, all: count }).optional(),
  nodes: z.object({ online: count, all: count, offline: z.array(text) }),
  /** That of the responding node first. */
  builds: z.array(BUILD),
  /** The offline nodes that run, but have no wire version in common with the responding one. */
  incompatible: z.array(z.object({ node: text, reason: text })),
  /** Objects with less than full redundancy, and the time until they have it again. */
  belowFullRedundancy: estimate,
  secondsLeft: estimate,
  /**
   * Present if `belowFullRedundancy` is not 0 although nothing has failed. "takeover": MinIO's drives have yet to be
   * compared. "recent-writes": a slow drive has missed writes of the last seconds.
   */
  routineWork: z.enum(["takeover", "recent-writes"]).optional(),
  /** The drive with the fewest keys first. */
  indexing: z.array(INDEX_BUILD),
  lostVersions: count,
  /** Without parity. `usedBytes` includes the files of other programs. */
  usedBytes: count,
  usableBytes: count,
  /** Absent while the objects cannot be counted. */
  space: SPACE.optional(),
  /** The worst first. */
  sharedDisks: z.array(SHARED_DISK),
  /** Running drains and rebalances. Empty during a resize, which has their sum. */
  moves: z.array(MOVE),
  /** Absent if there is none. */
  resize: RESIZE_FACTS.optional(),
  /** The level of the store. */
  level: count,
  /** Absent unless the release of this node runs a higher level. */
  upgrade: LEVEL_FACTS.optional(),
  replication: z.array(TARGET),
  /** Oldest first. */
  stuckQueues: z.array(STUCK_QUEUE),
  stuckLoops: z.array(STUCK_LOOP),
  findings: z.array(FINDING),
});
export type StatusSummary = z.infer<typeof STATUS_SUMMARY>;
/** The part of a summary that is measured. The rest is derived from it. */
export type StatusFacts = Omit<StatusSummary, "state" | "headline" | "notes" | "problems">;
