/**
 * Reads small objects from the files on drives, without a store, a lock or a write, even while a server uses the
 * drives. It does not see what sherd's commit log holds and has not applied yet.
 */
import { HASH_BYTES } from "#base/codec/bitrot.ts";
import type { Codec } from "#base/codec/native.ts";
import { FormatError } from "#base/core/format-error.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { type ObjectVersion, WRITER_RELEASE } from "#store/storage/xl-meta/xl-meta-version.ts";

export interface ReadOnlyFiles {
  /** null = the file does not exist. */
  read(path: string): Uint8Array | null;
  names(path: string): readonly string[];
}

/** The latest version in the `xl.meta` of a folder; null = no version, or a delete marker. */
function peekVersion(
  files: ReadOnlyFiles,
  folder: string,
): { readonly version: ObjectVersion; readonly inline: Uint8Array | null; readonly stamp: bigint } | null {
  const bytes = files.read(`${folder}/xl.meta`);
  if (bytes === null || bytes.length === 0) return null;

  const meta = XlMeta.decode(bytes);
  const latest = meta.latest();
  const version = latest === undefined ? undefined : decodedVersion(latest);
  if (latest === undefined || version?.type !== VERSION_TYPE.object) return null;
  return { version, inline: meta.inlineData(latest.header.versionId) ?? null, stamp: latest.header.writeStamp };
}

export interface PeekedObject {
  /** As the client wrote it. */
  readonly key: string;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
  /** Time of the MinIO release that wrote it, in ms since 1970. Null if it is not known, or if sherd wrote it. */
  readonly releaseMs: number | null;
}

/**
 * The latest version of an object, from the first drive that can show it. Null: it is a delete marker, or absent.
 * Throws FormatError if no drive can show it. `path`: below the bucket.
 */
export function peekObject(
  files: ReadOnlyFiles,
  drives: readonly string[],
  { bucket, path }: { readonly bucket: string; readonly path: string },
): PeekedObject | null {
  let failure: FormatError | null = null;
  for (const drive of drives) {
    try {
      const version = peekVersion(files, `${drive}/${bucket}/${path}`)?.version;
      if (version === undefined) return null;
      const release = version.writerRelease ?? 0;
      const isMinio = release > 0 && release !== WRITER_RELEASE;
      return { key: decodeKey(path), metaSys: version.metaSys, releaseMs: isMinio ? release * 1000 : null };
    } catch (error) {
      if (!(error instanceof FormatError)) throw error;
      failure = error; // perhaps it is damaged on this drive only
    }
  }

  if (failure !== null) throw failure;
  return null;
}

/**
 * The content of an object of at most one block. `folders`: the key's folder on each drive of its set. Null: the object
 * is absent, or too few good shards are left.
 */
export function peekDocument(codec: Codec, files: ReadOnlyFiles, folders: readonly string[]): Uint8Array | null {
  const found = folders.flatMap((folder) => {
    const one = peekVersion(files, folder);
    return one === null ? [] : [{ folder, ...one }];
  });

  // A re-encoded version keeps its time, so only the stamp tells which shards belong together.
  found.sort((a, b) => (a.stamp > b.stamp ? -1 : 1));
  const first = found[0]?.version;
  if (first === undefined || first.sizeBytes > first.blockSizeBytes) return null;

  const { dataShards: k, parityShards: m, sizeBytes } = first;
  const shardBytes = Math.ceil(sizeBytes / k);
  const stride = HASH_BYTES + shardBytes;
  const slots = new Uint8Array(new ArrayBuffer((k + m) * stride));
  let have = 0;
  for (const { folder, version, inline, stamp } of found) {
    if (stamp !== found[0]?.stamp) break;
    const frame = inline ?? files.read(`${folder}/${version.dataDir}/part.1`);
    const shard = version.erasureIndex - 1;
    if (frame?.length !== stride || !codec.verifyFrame(frame) || shard >= k + m) continue;
    slots.set(frame, shard * stride);
    have |= 1 << shard;
  }

  const want = ((1 << k) - 1) & ~have;
  if (want !== 0 && !codec.rebuildSlots({ k, m }, slots, { stride, shardBytes, have, want })) return null;

  const out = new Uint8Array(k * shardBytes);
  for (let shard = 0; shard < k; shard++) {
    out.set(slots.subarray(shard * stride + HASH_BYTES, (shard + 1) * stride), shard * shardBytes);
  }
  return out.subarray(0, sizeBytes);
}
