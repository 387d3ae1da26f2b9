/**
 * Divides a memory limit among a node's buffer pools and caches (ADR 0016). Each gets a fraction of the limit, capped
 * at its default size. Work waits when its pool is exhausted.
 */
import type { Log } from "#base/observe/log.ts";
import { WINDOWS_BYTES } from "#store/storage/local/folder-pages.ts";

const MIB = 1024 * 1024;
/**
 * The minimum limit: a base for up to four drives, plus an amount per additional drive, plus an amount for a cluster
 * node.
 */
const LEAST = { node: 256 * MIB, drives: 4, furtherDrive: 8 * MIB, cluster: 128 * MIB };
/** Memory per key and drive while the key is in the commit log, including garbage collector headroom. */
const KEY_BYTES = 2048;
const KEYS_MIN = 1024;
/** As much memory as the log has bytes by default. Those alone would admit several times as many tiny keys. */
const KEYS_MAX = 65_536;
/** What a busy process takes without any of the budgets. */
const BASE_BYTES = 128 * MIB;
/** What a connection takes with its request, besides the budgets, including garbage collector headroom. */
const CONNECTION_BYTES = { plain: 16 * 1024, tls: 64 * 1024 };
/** A user may have one session for this much of the limit. A session with a long policy takes a few KiB. */
const LIMIT_BYTES_PER_SESSION = 32 * 1024;

export interface MemoryBudget {
  /** Blocks of shards that are being written and read. */
  readonly writeBytes: number;
  readonly readBytes: number;
  /** Blocks for encryption, compression, archives, reads from tiers, and queries of Parquet files. */
  readonly transforms: Readonly<
    Record<"readBytes" | "writeBytes" | "unpackBytes" | "tierReadBytes" | "tierWorkBytes" | "parquetBytes", number>
  > & {
    readonly listingBytes: number;
    /** Uploads whose parts are read at once. The records of 10,000 parts take 4 MiB for each drive. */
    readonly partReads: number;
  };
  /**
   * Flows that run at once, and links in each direction. A thread takes up to 300 KiB, a served link 1 MiB more. What
   * a cold download reads ahead in each shard file is page cache, which counts towards the limit too.
   */
  readonly flows: { readonly threads: number; readonly links: number; readonly readAheadBytes: number };
  /** Bodies of slow clients. */
  readonly gatheringBytes: number;
  readonly spareBytes: number;
  /** See HELD_BYTES_MAX in http/server.ts. */
  readonly heldBytes: { readonly signed: number; readonly unsigned: number; readonly unread: number };
  /** Open connections of all ports together. */
  readonly connections: { readonly plain: number; readonly tls: number };
  /** The temporary keys that one user may have. Infinity without a memory limit. */
  readonly sessionsOfUser: number;
  readonly bucketCacheBytes: number;
  /** For all drives together: the page cache of their key indexes, and the keys that only their commit logs have. */
  readonly indexCacheBytes: number;
  readonly loggedKeys: number;
  /** For all drives together: the names of large directories that are being listed. */
  readonly nameBytes: number;
  /** Caches for keys with many versions: their xl.meta on all drives together, and their rows of the key index. */
  readonly largeMeta: { readonly fileBytes: number; readonly rowBytes: number };
  readonly queues: QueueBudget;
  /** Key derivations for the admin API that run at once. Each takes 64 MiB. */
  readonly derivations: number;
}

/** The queues of background work (ADR 0060). They fill up while their targets are down. */
export interface QueueBudget {
  /** What these three drop is found again by a scan or a sweep. */
  readonly healBytes: number;
  readonly recentKeyBytes: number;
  readonly tierBytes: number;
  /** The names that one `sherd tier verify` keeps, to find orphans. */
  readonly tierSurveyBytes: number;
  /** For all targets together: audit and log entries, and the keys whose events are set aside. */
  readonly logBytes: number;
  readonly eventLaneBytes: number;
}

export function memoryBudget(limitBytes = Number.POSITIVE_INFINITY): MemoryBudget {
  const limit = Math.max(limitBytes, LEAST.node);
  const share = (parts: number, mostMib: number): number => Math.min(Math.floor(limit / parts / MIB), mostMib) * MIB;
  // Unlike the pools, these queues are all full at once, and stay so for as long as their targets are down.
  const queueShare = (mostMib: number): number => Math.min(Math.floor((limit - BASE_BYTES) / 32 / MIB), mostMib) * MIB;

  // Waiting uploads fill their share while all pools are in use, and those that are dropped leave garbage.
  const signedBytes = Math.min(share(4, 2048), Math.floor(((limit - BASE_BYTES) * 0.4) / MIB) * MIB);

  return {
    writeBytes: share(16, 192),
    readBytes: share(16, 96),
    transforms: {
      readBytes: share(32, 64),
      writeBytes: share(16, 128),
      unpackBytes: share(16, 72),
      tierReadBytes: share(16, 192),
      tierWorkBytes: share(32, 48),
      parquetBytes: share(8, 512),
      listingBytes: share(8, 512),
      partReads: share(64, 16) / MIB,
    },
    flows: { threads: share(8, 512) / MIB, links: share(32, 256) / MIB, readAheadBytes: share(1, 4096) / 1024 },
    gatheringBytes: share(32, 128),
    spareBytes: share(32, 32),
    heldBytes: { signed: signedBytes, unsigned: share(8, 256), unread: share(8, 256) },
    connections: {
      plain: Math.floor((limit - BASE_BYTES) / CONNECTION_BYTES.plain),
      tls: Math.floor((limit - BASE_BYTES) / CONNECTION_BYTES.tls),
    },
    sessionsOfUser: Math.floor(limit / LIMIT_BYTES_PER_SESSION),
    bucketCacheBytes: share(8, 128),
    indexCacheBytes: limit / 64,
    loggedKeys: limit / 8 / KEY_BYTES,
    nameBytes: limit / 32,
    largeMeta: { fileBytes: limit / 64, rowBytes: share(32, 20) },
    queues: {
      healBytes: share(128, 8),
      recentKeyBytes: share(256, 8),
      tierBytes: queueShare(32),
      tierSurveyBytes: share(32, 64),
      logBytes: queueShare(128),
      eventLaneBytes: queueShare(128),
    },
    derivations: limit < 1024 * MIB ? 1 : 2,
  };
}

/** The keys that the commit log of one drive may hold in memory. */
export function loggedKeysOfDrive({ loggedKeys }: MemoryBudget, drives: number): number {
  return Math.min(Math.max(KEYS_MIN, Math.floor(loggedKeys / drives)), KEYS_MAX);
}

/** The bytes of names that one drive may keep for listings of large directories. */
export function nameBytesOfDrive({ nameBytes }: MemoryBudget, drives: number): number {
  return Math.min(Math.max(MIB, Math.floor(nameBytes / drives)), WINDOWS_BYTES);
}

/** The bytes of large xl.meta that one drive may keep in memory. */
export function cachedMetaOfDrive({ largeMeta }: MemoryBudget, drives: number): number {
  return Math.min(2 * MIB, Math.floor(largeMeta.fileBytes / drives));
}

/** Warns if the limit is below the minimum for a node with this many local drives. */
export function checkMemoryLimit(limitBytes: number, node: { drives: number; isClustered: boolean }, log: Log): void {
  const further = Math.max(0, node.drives - LEAST.drives) * LEAST.furtherDrive;
  const leastBytes = LEAST.node + further + (node.isClustered ? LEAST.cluster : 0);
  if (limitBytes < leastBytes) {
    log.warn("the memory limit is too low", { limitMiB: Math.floor(limitBytes / MIB), leastMiB: leastBytes / MIB });
  }
}
