/**
 * addParity: re-encodes a version that a resolver has rolled forward after its writer died, or whose writer could
 * not do so itself (ADR 0057). It has replaced an acknowledged version, and has only k shards until the node returns.
 */

import { Digest } from "#base/codec/checksum.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ObjectPath, Stamp } from "#store/storage/drive/drive.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import type { UploadHost } from "../layout/pool-layout.ts";
import { shardSources } from "../protocol/shard-sources.ts";
import { type PlacedVersion, storedVersion } from "../read/locate.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { countAvailable, parityFor, spareMin } from "../set/quorum.ts";
import { ReadPin } from "../set/read-pin.ts";
import type { CommitRequest, StoredVersion } from "../store.ts";
import { bodyOf, bytesToCopy, keptOf } from "../write/copy-version.ts";
import { ensureRedundancy, StagedShards } from "../write/staged-shards.ts";

/**
 * Replaces the version that the commit `stamp` put by a coding with spare shards, and keeps its id, time and metadata.
 * Does nothing if the version is gone, or if the available drives are enough for a heal to give it a spare shard.
 */
export async function addParity(host: UploadHost, set: ErasureSet, key: ObjectPath, stamp: Stamp): Promise<void> {
  try {
    using _ = new ReadPin([set], key);
    const located = await host.locate(key);
    const found = located.versions.find((placed) => placed.set === set && placed.merged.header.writeStamp === stamp);
    if (found === undefined || bytesToCopy(found) === null) return;

    const version = storedVersion(found.reading, found.merged, { isLatest: false, versionCount: 1 });
    const { versionId, dataShards, parityShards, sizeBytes, metaUsr } = version;
    const classParity = set.classParity(key.bucket, metaUsr.get("x-amz-storage-class") ?? "STANDARD");
    const isShort = countAvailable(set) < dataShards + spareMin(set.size, classParity);
    if (sizeBytes === 0 || !isShort || parityFor(set, classParity) <= parityShards) return;

    await using staged = await ensureRedundancy(stagedFrom(found, version, classParity));
    const decide: CommitRequest["decide"] = (_latest, versionOf) => {
      const now = versionOf(versionId);
      if (now?.writeStamp !== stamp) return null;
      return { kind: "put", versionId, staged, metaUsr: now.metaUsr, metaSys: now.metaSys, modTimeNs: now.modTimeNs };
    };
    await host.commit({ bucket: key.bucket, key: decodeKey(key.path), reads: "latest", decide, signal: NEVER_ABORTED });
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error; // the offline drives have hints, and are healed when they return
    set.trace("parity not added", key, stamp, { message: error.message });
  }
}

/** The shards of a committed version, as the source of another coding. */
function stagedFrom(
  { set, reading, merged }: PlacedVersion,
  { dataDir, parts }: StoredVersion,
  classParity: number,
): StagedShards {
  const { layout, inline } = shardSources(reading, merged);
  const isInline = inline.some((shard) => shard !== undefined);
  const digests = new Digest(set.resources.codec, 0).final();
  const kept = keptOf(bodyOf({ set, reading, merged }));

  return new StagedShards(
    set,
    { classParity, dist: set.distribution(reading.key), parts, digests, kept },
    { op: "", dataDir, parity: layout.m, holders: set.positions, inline: isInline ? (inline as Uint8Array[]) : null },
    { layoutOf: (part) => ({ ...layout, parts: [part] }) },
  );
}
