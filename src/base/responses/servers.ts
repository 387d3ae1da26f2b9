/** The responses of the admin API about nodes, drives and what they hold. Source: docs/reference/admin.md §3. */
import { z } from "zod";
import { POOL_MOVE_FACTS } from "#base/observe/status/pool-facts.ts";
import { RESIZE_FACTS } from "#base/observe/status/resize-facts.ts";
import type { SlotPosition } from "#base/observe/status/status-summary.ts";

export interface ServerResponses {
  "GET info": ServerInfo;
  "POST service": { results: { host: string; err?: string }[] };
  "GET top/locks": Record<"time" | "owner" | "source" | "resource", string | undefined>[];
  "POST sherd/flush": z.infer<typeof FLUSHED>;
  "GET pools/moves": z.infer<typeof POOL_MOVES>;

  "GET lost-versions": z.infer<typeof LOST_PAGE>;
  "GET sherd/quarantine": { count: number; versions: readonly QuarantineRow[] };
  /** The progress if the request has a `clientToken`. */
  [heal: `POST heal/${string}`]: HealStart | HealProgress;

  "POST speedtest/object": SpeedLine;
  "POST speedtest/drive": SpeedLine;
  "POST speedtest/net": SpeedLine;
}

export interface ServerInfo {
  readonly deploymentID: string;
  readonly region?: string;
  readonly servers: readonly NodeInfo[];
  readonly backend: { onlineDisks: number; offlineDisks: number; standardSCParity: number };
  readonly usage: { size: number };
  readonly buckets: { count: number };
  readonly objects: { count: number };
  /** The ARNs of the event targets. */
  readonly sqsARN?: readonly string[];
  /** Lists of type → lists of name → state. */
  readonly services: { notifications?: Record<string, Record<string, { status: string }>[]>[] };
}

export interface NodeInfo {
  readonly endpoint: string;
  readonly state: string;
  /** In seconds. */
  readonly uptime: number;
  readonly version: string;
  readonly drives: readonly DriveInfo[];
}

export interface DriveInfo {
  readonly endpoint: string;
  readonly path: string;
  readonly state: string;
  readonly pool_index: number;
  readonly set_index: number;
  readonly disk_index: number;
  /** Its second slot, during a resize. */
  readonly also_at?: SlotPosition | undefined;
}

const text = z.string();

export const FLUSHED = z.object({ failures: z.array(text).readonly() });

export const POOL_MOVES = z.object({
  pools: z.array(POOL_MOVE_FACTS),
  bandwidth: z.number(),
  resize: RESIZE_FACTS.optional(),
});

export const LOST_PAGE = z.object({
  pool: z.number(),
  set: z.number(),
  readable: z.boolean(),
  overflowed: z.boolean(),
  versions: z.array(z.object({ bucket: text, key: text, versionId: text, modTime: text, found: text, reason: text })),
  nextMarker: text,
});
export type LostVersion = z.infer<typeof LOST_PAGE>["versions"][number];

type Version = { bucket: string; key: string; versionId: string };
type QuarantineRow = Version & { id: string; movedMs: number; drives: readonly string[] };

export type HealStart = { clientToken: string };
export type HealProgress = { Summary: string; Detail?: string; Items: HealResult[] | null };

export interface HealResult {
  readonly resultId: number;
  readonly type: string;
  readonly bucket: string;
  readonly object: string;
  readonly detail: string;
  readonly before: { drives: { state: string }[] };
  readonly after: { drives: { state: string }[] };
}

type Failure = { error?: string | undefined };

/** A line of any of the three tests. */
export interface SpeedLine {
  readonly endpoint?: string;
  /** Why the node could not test its drives. */
  readonly string?: string | undefined;
  readonly drivePerf?: ({ path: string; readThroughput: number; writeThroughput: number } & Failure)[];
  readonly nodeResults?: ({ endpoint: string; tx: number; rx: number } & Failure)[];
  readonly PUTStats?: ObjectSpeed;
  readonly GETStats?: ObjectSpeed;
}

export interface ObjectSpeed {
  readonly throughputPerSec: number;
  readonly objectsPerSec: number;
  /** In nanoseconds. */
  readonly responseTime: { p50: number; p99: number };
  readonly servers: { endpoint: string; err: string }[];
}
