/**
 * findLost: which versions of a key cannot be read, even if every offline drive came back. It tells a heal that may
 * succeed later from one that never will. Changes nothing.
 */
import { decodeInline, HASH_BYTES, shardBytesOf } from "../../codec/bitrot.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import type { ObjectPath } from "../../storage/drive/drive.ts";
import type { KeyReading } from "../read/judge-key.ts";
import { type ShardSources, shardSources } from "../read/open-version.ts";
import { readKeyUnreported } from "../read/read-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { isOnline } from "../set/health.ts";

export interface LostVersion {
  /** "" if no metadata can be read. */
  readonly versionId: string;
  /** ns since 1970; 0 if no metadata can be read. */
  readonly modTimeNs: bigint;
  /** What is missing, in words. */
  readonly reason: string;
}

/** Null: the key has no verdict now, and may get one later. Reads up to k shards of every block of every version. */
export async function findLost(set: ErasureSet, key: ObjectPath): Promise<readonly LostVersion[] | null> {
  using _pin = set.pin(key); // an overwrite must not take the shards away while they are counted
  let reading: KeyReading;
  try {
    reading = await readKeyUnreported(set, key);
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error;
    return "answers" in error.detail ? await withoutVerdict(set, key) : null;
  }
  const lost: LostVersion[] = [];
  for (const version of reading.merged.versions) {
    if (version.header.type !== 1) continue;
    const reason = await shortage(set, shardSources(reading, version), offlineDrives(set, reading));
    if (reason !== null) lost.push({ versionId: version.header.versionId, modTimeNs: version.header.modTime, reason });
  }
  // Another node may have replaced a version, and removed its shards, while they were counted.
  const { versions } = lost.length === 0 ? reading.merged : (await readKeyUnreported(set, key)).merged;
  return lost.filter(({ modTimeNs }) => versions.some(({ header }) => header.modTime === modTimeNs));
}

/** Too few drives have a readable xl.meta. That is final if all of them answer and no write is in doubt. */
async function withoutVerdict(set: ErasureSet, key: ObjectPath): Promise<readonly LostVersion[] | null> {
  const states = (await set.each((drive) => drive.read(key))).flatMap((read) => (read.ok ? [read.value] : []));
  if (states.length < set.size || states.some(({ prev }) => prev !== null)) return null;
  if (states.every(({ meta }) => meta === null)) return [];
  const hasVerdictNow = await readKeyUnreported(set, key).then(
    () => true,
    () => false,
  );
  return hasVerdictNow ? null : [{ versionId: "", modTimeNs: 0n, reason: "too few drives have a readable xl.meta" }];
}

/** The number of drives that did not answer and may have a shard. */
function offlineDrives(set: ErasureSet, { states }: KeyReading): number {
  const isEmpty = (i: number): boolean => set.rebuilding.has(i) && isOnline(set.drives[i] ?? null);
  return set.drives.filter((_, i) => states[i] === undefined && !isEmpty(i)).length;
}

/** Names the first block with fewer than k shards. Shards that are damaged in different blocks lose nothing. */
async function shortage(set: ErasureSet, sources: ShardSources, offline: number): Promise<string | null> {
  const { layout, inline, sizeBytes } = sources;
  const { k, m, blockBytes } = layout;
  if (sizeBytes === 0) return null;
  if (inline.some((shard) => shard !== undefined)) {
    const isRead = decodeInline(set.resources.codec, inline, { sizeBytes, k, m, blockBytes }).data !== null;
    const mayReturn = offline > 0 && inline.filter((shard) => shard !== undefined).length + offline >= k;
    return isRead || mayReturn ? null : `fewer than ${k} inline shards are good`;
  }
  const frameBytes = HASH_BYTES + shardBytesOf(blockBytes, k);
  using buffer = await set.resources.blocks.acquire(frameBytes);
  for (const part of layout.parts)
    for (let block = 0; block * blockBytes < part.sizeBytes; block++) {
      const length = HASH_BYTES + shardBytesOf(Math.min(blockBytes, part.sizeBytes - block * blockBytes), k);
      const frame = { slot: buffer.bytes.subarray(0, length), offset: block * frameBytes };
      let possible = offline;
      for (const place of layout.places) {
        const drive = place === null ? null : set.drives[place.position];
        if (place === null || drive == null || possible >= k) continue;
        const read = await drive.readFrames({ ...layout.key, dataDir: place.dataDir, part: part.number }, [frame]);
        if (!read.ok) await read.error.letsGo; // the drive may write into the buffer until then
        if (read.ok || read.error.code === "Timeout" || !isOnline(drive)) possible++;
      }
      if (possible < k) return `block ${block} of part ${part.number} has ${possible} of ${k} needed shards`;
    }
  return null;
}
