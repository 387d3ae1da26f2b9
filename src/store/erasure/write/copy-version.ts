/**
 * Copies one version into another pool as it is stored: encrypted and compressed parts stay as they are, and only the
 * erasure coding is new. The copy keeps the version's id, time and metadata. Its commit stamp becomes its `writeStamp`,
 * so it shadows its source (docs/internals/special-cases.md §7).
 */

import { Digest } from "#base/codec/checksum.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { type ByteSink, sourceOf } from "#base/core/streams/byte-stream.ts";
import { pipeContent } from "#base/core/streams/pipe-content.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { dataDirectoryName } from "#store/storage/drive/key-path.ts";
import { isUuidText, NULL_VERSION_ID } from "#store/storage/xl-meta/uuid.ts";
import { metaSysOf, metaUsrOf } from "#store/storage/xl-meta/version-metadata.ts";
import { hasLocalData } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { INLINE_DATA_KEY, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { AnyVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { commitChange } from "../protocol/commit-version.ts";
import { otherPools } from "../protocol/other-pools.ts";
import { storedParts, versionOn } from "../protocol/shard-sources.ts";
import type { PlacedVersion } from "../read/locate.ts";
import type { OpenedData } from "../read/open-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { countAvailable, parityFor, quorumsOf } from "../set/quorum.ts";
import { type PartSource, type Shards, stageParts, stageShards } from "../shards/write-shards.ts";
import type { StoredPart } from "../store.ts";
import {
  committedHeader,
  type LockedKey,
  type NewVersion,
  putChanges,
  putDeleteMarker,
  putVersion,
  readingOf,
  requireSpareCopy,
  Underreplicated,
} from "./change-version.ts";
import { hasLargeMeta, inlineFits } from "./inline-data.ts";
import { ensureRedundancy, nextDataDir, StagedShards } from "./staged-shards.ts";

type Metadata = Pick<NewVersion, "metaSys" | "metaUsr">;

/** The version with the metadata that were changed last. Throws FormatError if the version is malformed. */
export function bodyOf({ reading, merged }: PlacedVersion): AnyVersion {
  return decodedVersion(versionOn(reading, merged, merged.holders[0] as number));
}

/**
 * The stored bytes that a copy needs; null = it is metadata only: a delete marker, or a tiered or purged version.
 * Throws like `bodyOf`.
 */
export function bytesToCopy(source: PlacedVersion): number | null {
  const body = bodyOf(source);
  return body.type !== VERSION_TYPE.deleteMarker && hasLocalData(source.merged.header, body) ? body.sizeBytes : null;
}

/** The parity that the version's storage class has in this set. */
export function classParityOf(set: ErasureSet, { bucket }: ObjectPath, body: AnyVersion): number {
  return set.classParity(bucket, metadataOf(body).metaUsr.get("x-amz-storage-class") ?? "STANDARD");
}

/**
 * Stages the data of `source` in `target`. `pace` is awaited for every piece that is read from files. Throws
 * QuorumError if the data cannot be read or written.
 */
export async function stageCopy(
  source: PlacedVersion,
  data: OpenedData,
  target: ErasureSet,
  pace: (bytes: number) => Promise<void>,
): Promise<StagedShards> {
  const { key } = source.reading;
  const body = bodyOf(source);
  const parts = storedParts(body);
  const classParity = classParityOf(target, key, body);
  const parity = parityFor(target, classParity);
  const coding = { parity, classParity, dist: target.distribution(key), dataDir: dataDirOfCopy(body, target) };

  const content = parts.length <= 1 && (parts[0]?.number ?? 1) === 1 ? data.inline : null;
  const isInline = content !== null && staysInline(target, key, body, { sizeBytes: content.length, parity });
  const whole = { sizeIsMax: false, digests: 0, inlineAllowed: true, isPart: false, signal: NEVER_ABORTED };
  const shards: Shards = isInline
    ? await stageShards(target, { ...coding, ...whole, body: sourceOf(content), sizeBytes: content.length })
    : await stageParts(target, coding, partSources(parts, data, pace), target.positions);

  const digests = new Digest(target.resources.codec, 0).final();
  const staged = new StagedShards(target, { ...coding, parts, digests, kept: keptOf(body) }, shards);
  return isInline ? staged : await ensureRedundancy(staged);
}

function staysInline(
  target: ErasureSet,
  key: ObjectPath,
  { versionId }: AnyVersion,
  { sizeBytes, parity }: { readonly sizeBytes: number; readonly parity: number },
): boolean {
  if (sizeBytes === 0) return true;
  if (versionId === NULL_VERSION_ID) return inlineFits(target, "unversioned", sizeBytes, parity);
  return !hasLargeMeta(target, key) && inlineFits(target, "versioned", sizeBytes, parity);
}

/**
 * Names the data directory of a copy. A repeated CompleteMultipartUpload finds its version by the beginning of this
 * name.
 */
function dataDirOfCopy(body: AnyVersion, { resources: { rng } }: ErasureSet): string {
  const isNamed = body.type === VERSION_TYPE.object && isUuidText(body.dataDir);
  return isNamed ? nextDataDir(body.dataDir, rng.uuid()) : dataDirectoryName(rng.uuid());
}

function partSources(
  parts: readonly StoredPart[],
  data: OpenedData,
  pace: (bytes: number) => Promise<void>,
): PartSource[] {
  const stream = (sink: ByteSink, offset: number, length: number): Promise<void> => {
    const write = async (bytes: Uint8Array): Promise<void> => {
      await pace(bytes.length);
      await sink.write(bytes);
    };
    return data.stream({ write }, offset, length);
  };

  let end = 0;
  return parts.map(({ number, sizeBytes }) => {
    const offset = end;
    end += sizeBytes;
    return { number, sizeBytes, open: () => pipeContent({ stream }, offset, sizeBytes) };
  });
}

/**
 * Commits a copy whose data are staged, and returns its header. `source` is from the quorum read in `at`, so no change
 * of its tags is lost. Throws QuorumError if the commit fails, or reaches too few drives to be acknowledged.
 */
export async function commitCopy(
  at: LockedKey,
  source: PlacedVersion,
  staged: StagedShards,
  edited?: Metadata,
): Promise<XlHeader> {
  const body = bodyOf(source);
  const { versionId, modTime } = source.merged.header;
  const put = { kind: "put", versionId, staged, modTimeNs: modTime, ...metadataOf(body, edited) } as const;

  try {
    return committedHeader(put, (await putVersion(at, put)).stamp);
  } catch (error) {
    if (error instanceof Underreplicated) error.reencodeLater(at.key);
    throw error;
  }
}

/**
 * Commits the copy of a version that has no data on the drives. Throws QuorumError if the commit fails; see
 * `commitChange`.
 */
export async function commitMetadataCopy(
  at: LockedKey,
  source: PlacedVersion,
  target: ErasureSet,
  edited?: Metadata & { readonly dataDir: string },
): Promise<void> {
  const { key, located, above, background } = at;
  const body = bodyOf(source);
  const { versionId, modTime: modTimeNs } = source.merged.header;
  const { metaSys, metaUsr } = metadataOf(body, edited);

  if (body.type === VERSION_TYPE.deleteMarker) {
    await putDeleteMarker(at, target, { kind: "delete-marker", versionId, modTimeNs, metaSys });
    return;
  }

  const m = parityFor(target, classParityOf(target, key, body));
  const k = target.size - m;
  const version: NewVersion = {
    versionId,
    modTimeNs,
    metaSys,
    metaUsr,
    k,
    m,
    dist: target.distribution(key),
    kept: keptOf(body),
    dataDir: edited?.dataDir ?? body.dataDir,
    sizeBytes: body.sizeBytes,
    parts: storedParts(body),
  };

  const quorums = quorumsOf({ kind: "shardless", k, available: countAvailable(target) }, target);
  const plan = {
    key,
    quorums,
    changesAt: putChanges(version, () => ({ kind: "none" })),
    reading: readingOf(located, target),
    above,
    elsewhere: otherPools(located, target),
    missedBy: requireSpareCopy(target, quorums),
  };
  await commitChange(target, plan, background);
}

function metadataOf(body: AnyVersion, edited?: Metadata): Metadata {
  const metaSys = new Map(edited?.metaSys ?? metaSysOf(body));
  metaSys.delete(INLINE_DATA_KEY);
  return { metaSys, metaUsr: edited?.metaUsr ?? metaUsrOf(body) };
}

/** The fields that only MinIO writes, which every new coding of the version keeps. */
export function keptOf(body: AnyVersion): NewVersion["kept"] {
  if (body.type !== VERSION_TYPE.object) return undefined;
  const { partEtags, partIndices, writerRelease = null, unknownKeys } = body;
  return { partEtags, partIndices, writerRelease, ...(unknownKeys === undefined ? {} : { unknownKeys }) };
}
