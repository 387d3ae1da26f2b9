/**
 * pool.bin as a report of the layout. Every pool has its own copy, which is never moved. MinIO reads its own fields
 * from it. sherd reads the layout from it when it cannot read the layout document, which needs all pools.
 */
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Store } from "../store.ts";
import { type Drain, LAYOUT_DOCUMENT, type Layout, type PoolEntry } from "./layout.ts";
import {
  type Decommission,
  decodePoolMeta,
  encodePoolMeta,
  layoutInPoolMeta,
  POOL_META_PATH,
  type PoolStatus,
} from "./pool-meta.ts";

const NS_PER_MS = 1_000_000n;

/** The documents of a single pool, whatever the others have under the same path. */
export type PoolDocuments = Pick<Store, "readDocument" | "changeDocument">;

export interface Reports {
  /** MinIO's fields of the newest copy; empty = no pool has one. */
  readonly pools: readonly PoolStatus[];
  /** The newest layout in any copy; null = sherd has written none of them. */
  readonly layout: Layout | null;
  /** A hash of the copy if MinIO wrote it, else "". */
  readonly minioHash: string;
  /** Why a pool could not be read; null = all were. */
  readonly failure: QuorumError | null;
}

/** Reads pool.bin in each of these pools. Throws FormatError. */
export async function readReports(each: readonly PoolDocuments[]): Promise<Reports> {
  const copies: { bytes: Uint8Array; layout: Layout | null }[] = [];
  let failure: QuorumError | null = null;
  for (const outcome of await Promise.allSettled(each.map((pool) => pool.readDocument(POOL_META_PATH)))) {
    if (outcome.status === "rejected") {
      if (!(outcome.reason instanceof QuorumError)) throw outcome.reason;
      failure = outcome.reason;
    } else if (outcome.value !== null) {
      copies.push({ bytes: outcome.value, layout: layoutIn(outcome.value) });
    }
  }

  const [newest] = copies.sort((a, b) => (b.layout?.revision ?? 0) - (a.layout?.revision ?? 0));
  if (newest === undefined) return { pools: [], layout: null, minioHash: "", failure };

  const minioHash = newest.layout === null ? Bun.hash.xxHash64(newest.bytes).toString(16) : "";
  return { pools: decodePoolMeta(newest.bytes), layout: newest.layout, minioHash, failure };
}

function layoutIn(report: Uint8Array): Layout | null {
  return LAYOUT_DOCUMENT.decode(layoutInPoolMeta(report));
}

/** Writes the report to one pool, unless that has one of this revision or a newer one. Throws QuorumError. */
export async function writeReport(pool: PoolDocuments, layout: Layout): Promise<void> {
  await pool.changeDocument(POOL_META_PATH, (current) => {
    if (current !== null && (layoutIn(current)?.revision ?? 0) >= layout.revision) return current;

    const statuses = layout.pools.filter(({ isRemoved }) => !isRemoved).map(statusOf);
    return encodePoolMeta(statuses, LAYOUT_DOCUMENT.encode(layout));
  });
}

function statusOf(entry: PoolEntry, id: number): PoolStatus {
  const lastUpdate = BigInt(entry.changedMs) * NS_PER_MS;
  return { id, argument: entry.argument, lastUpdate, decommission: decommissionOf(entry) };
}

/**
 * Returns MinIO's decommission record for a pool, or null. MinIO writes nothing to a pool that has this record,
 * whatever its flags say. So an open pool has none.
 */
function decommissionOf({ state, drain }: PoolEntry): Decommission | null {
  if (drain === null || state === "open" || state === "giving" || state === "joining") return null;

  const isComplete = state === "drained" || (state === "closed" && drain.isCompleteInMinio);
  const isCanceled = state === "closed" && !isComplete;
  return {
    startTime: isCanceled ? GO_ZERO_TIME : BigInt(drain.startedMs) * NS_PER_MS,
    startSizeBytes: drain.startFreeBytes,
    totalSizeBytes: drain.totalBytes,
    currentSizeBytes: isComplete ? drain.totalBytes : drain.startFreeBytes,
    isComplete,
    // MinIO resumes a running drain from its list of buckets. With an empty list it would call the pool complete.
    isFailed: state === "draining" || state === "sealed",
    isCanceled,
    queuedBuckets: [],
    doneBuckets: [],
    bucket: "",
    prefix: "",
    object: "",
    itemsDone: drain.moved.versions,
    itemsFailed: 0,
    bytesDone: drain.moved.bytes,
    bytesFailed: 0,
  };
}

/**
 * Takes over what MinIO has recorded: a pool that it began to decommission is closed, and nothing moves until an
 * operator starts a drain. Pools that sherd has sealed stay as they are, because their drives refuse new data.
 */
export function withMinioReport(layout: Layout, { pools, minioHash }: Reports, nowMs: number): Layout {
  if (minioHash === "" || minioHash === layout.imported) return layout;

  const imported = layout.pools.map((entry): PoolEntry => {
    if (entry.state === "sealed" || entry.state === "drained" || entry.state === "joining") return entry;
    const status = pools.find(({ argument }) => argument === entry.argument)?.decommission ?? null;
    const drain = status === null ? null : drainOf(status, nowMs);
    return { ...entry, state: drain === null ? "open" : "closed", changedMs: nowMs, drain };
  });
  return { ...layout, pools: imported, rebalance: null, imported: minioHash };
}

function drainOf(status: Decommission, nowMs: number): Drain {
  return {
    id: "",
    startedMs: status.startTime > 0n ? Number(status.startTime / NS_PER_MS) : nowMs,
    endedMs: nowMs,
    startFreeBytes: status.startSizeBytes,
    totalBytes: status.totalSizeBytes,
    moved: { versions: status.itemsDone, bytes: status.bytesDone },
    isCompleteInMinio: status.isComplete,
  };
}
