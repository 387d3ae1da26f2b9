/**
 * Transforms holds what encryption and compression need: the KMS, native threads and memory. Reads and writes have
 * separate pools, because a copy holds a block from each and could otherwise deadlock with itself. The server has one
 * Transforms, built in node/assembly/.
 */

import type { Codec } from "#base/codec/native.ts";
import { Generations } from "#base/core/generations.ts";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import { MemoryPressure } from "#base/core/memory/memory-pressure.ts";
import type { SlowSenders } from "#base/core/memory/slow-senders.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import type { Disk } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { Kms } from "#domain/kms/kms.ts";
import { DigestBatches } from "#store/erasure/set/digest-batches.ts";
import type { DigestLanes } from "#store/erasure/set/digest-lanes.ts";
import { KnownMembers } from "./zip-members.ts";

/** Pool sizes. One user leaves an eighth of `unpackBytes` free, which is enough for a stream of any format. */
const POOL_SIZES = {
  readBytes: 64 * 1024 * 1024,
  writeBytes: 128 * 1024 * 1024,
  unpackBytes: 72 * 1024 * 1024,
  tierReadBytes: 192 * 1024 * 1024,
  tierWorkBytes: 48 * 1024 * 1024,
  parquetBytes: 512 * 1024 * 1024,
  listingBytes: 512 * 1024 * 1024,
  partReads: 16,
};

export interface CompressionRules {
  /** Extensions with their dot, in any case. If `types` is empty, too, all objects are compressed. */
  readonly extensions: readonly string[];
  /** Content types, either complete or like `text/*`. */
  readonly types: readonly string[];
  /** Whether encrypted objects are compressed, too. The compressed size reveals something about the content. */
  readonly encrypted: boolean;
}

/** Hashes the signed chunks that pass through the JavaScript thread. */
export type ChunkDigests = DigestBatches;

export interface Transforms {
  readonly codec: Codec;
  readonly jobs: Disk;
  readonly rng: Rng;
  readonly lanes: DigestLanes;
  readonly chunkDigests: ChunkDigests;
  readonly readBlocks: BlockPool;
  /** Memory to read from tiers for clients. */
  readonly tierReadBlocks: BlockPool;
  /** The same for restores and recalls, which must not wait for a client. */
  readonly tierWorkBlocks: BlockPool;
  /** Reports whether `readBlocks`, `tierReadBlocks` or the store's read memory is under pressure. */
  readonly reads: MemoryPressure;
  readonly writeBlocks: BlockPool;
  /** Bounds what slow clients hold of `writeBlocks`. */
  readonly senders: SlowSenders;
  /**
   * Memory to decompress uploaded archives. It is a separate pool, so that slow clients of such uploads delay no other
   * request.
   */
  readonly unpackBlocks: BlockPool;
  /** Decrypted ETags by their encrypted form, which is unique. */
  readonly etags: Generations<string>;
  /** Recently read members of zip archives. */
  readonly members: KnownMembers;
  /** Bytes for the directories of zip archives that are being downloaded. */
  readonly zipMemory: Semaphore;
  /** Bytes for the footers and pages of Parquet files that are being queried. */
  readonly parquetMemory: Semaphore;
  /** Bytes for the pages of listings that are being built. */
  readonly listingMemory: Semaphore;
  /** Slots to read the records of an upload's parts. They have their own pool, so that no write waits for listings. */
  readonly partReads: Semaphore;
  /** null if none is configured. */
  readonly kms: Kms | null;
  /** Whether new objects get SSE-S3 unless the request or the bucket asks for another encryption. */
  readonly encryptAll: boolean;
  /** null if new objects are not compressed. */
  readonly compression: CompressionRules | null;
}

export interface TransformOptions {
  readonly kmsAutoEncryption: boolean;
  readonly compressionEnable: boolean;
  readonly compressionExtensions: readonly string[];
  readonly compressionTypes: readonly string[];
  readonly compressionEncrypted: boolean;
}

/**
 * Creates the memory pools and settings for compression and encryption. `shardBlocks` are the pools into which the
 * store reads.
 */
export function newTransforms(
  deps: Pick<Transforms, "codec" | "jobs" | "rng" | "lanes" | "kms" | "senders">,
  options: TransformOptions,
  shardBlocks: readonly BlockPool[] = [],
  sizes: Readonly<typeof POOL_SIZES> = POOL_SIZES,
): Transforms {
  const compression = {
    extensions: options.compressionExtensions,
    types: options.compressionTypes,
    encrypted: options.compressionEncrypted,
  };
  const readBlocks = new BlockPool(sizes.readBytes);
  const writeBlocks = new BlockPool(sizes.writeBytes);
  const tierReadBlocks = new BlockPool(sizes.tierReadBytes);

  return {
    ...deps,
    chunkDigests: new DigestBatches(deps.jobs),
    etags: new Generations(ETAGS_MAX),
    members: new KnownMembers(),
    zipMemory: new Semaphore(sizes.readBytes),
    parquetMemory: new Semaphore(sizes.parquetBytes, HAS_LONG_WORK),
    listingMemory: new Semaphore(sizes.listingBytes, HAS_LONG_WORK),
    partReads: new Semaphore(sizes.partReads),
    readBlocks,
    tierReadBlocks,
    tierWorkBlocks: new BlockPool(sizes.tierWorkBytes),
    reads: new MemoryPressure([readBlocks, tierReadBlocks, ...shardBlocks]),
    writeBlocks,
    unpackBlocks: new BlockPool(sizes.unpackBytes, undefined, null, HAS_LONG_WORK),
    encryptAll: options.kmsAutoEncryption,
    compression: options.compressionEnable ? compression : null,
  };
}

const HAS_LONG_WORK = true;
const ETAGS_MAX = 32_768;
