/**
 * A version can be visible with fewer shards than a write is acknowledged with, if drives failed during its commit
 * (ADR 0057). So nobody may acknowledge it, or drop its source, just because it is there.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { DriveError, nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { UploadHost } from "../layout/pool-layout.ts";
import { findVersion, type LocatedKey, type PlacedVersion, storedIn } from "../read/locate.ts";
import { dataState, healKey } from "../repair/heal-version.ts";
import { countAvailable, fastQuorumFor, readQuorum } from "../set/quorum.ts";
import type { StoredVersion } from "../store.ts";
import { bodyOf, classParityOf } from "../write/copy-version.ts";
import { isCodingOf } from "../write/staged-shards.ts";
import { addParity } from "./add-parity.ts";

/** Numbers of drives. */
export interface ShardCount {
  /** They have the version, and its data if it has any. */
  readonly found: number;
  /** So many can serve it. */
  readonly needed: number;
  /** So many would acknowledge it. */
  readonly wanted: number;
}

/**
 * Counts the shards that a version has, and how many it needs. Looks at the files too, because a heal gives the
 * metadata of a lost version to all drives.
 */
export async function countShards(version: PlacedVersion): Promise<ShardCount> {
  const { set, reading, merged } = version;
  const positions = merged.copies.filter((position) => set.drives[position] != null);
  const how = { deep: false };
  const states = await Promise.all(positions.map((position) => dataState(set, reading, merged, { position, how })));
  const found = states.filter((state) => state === "ok").length;

  const body = bodyOf(version);
  const needed =
    body.type === VERSION_TYPE.deleteMarker || body.sizeBytes === 0 ? readQuorum(set.size) : body.dataShards;
  const parity = Math.min(classParityOf(set, reading.key, body), set.size - needed);
  return { found, needed, wanted: fastQuorumFor(set, needed, parity, countAvailable(set)) };
}

/** Checks that a version has enough shards to be acknowledged. If not, has the key healed and throws QuorumError. */
export async function requireSpareShards(version: PlacedVersion): Promise<void> {
  const { found, wanted } = await countShards(version);
  if (found >= wanted) return;

  const { set, reading } = version;
  const { bucket, path } = reading.key;
  set.resources.damage.report({ bucket, path, why: "shard" });

  const has = `is on ${found} of ${wanted} needed drives`;
  throw new QuorumError("WriteQuorum", `the copy of ${bucket}/${path} in pool ${set.poolIndex + 1} ${has}`);
}

interface SpareHost extends UploadHost {
  /** Reads the key on all drives, for a caller that holds its lock. */
  locateLocked(key: ObjectPath): Promise<LocatedKey>;
}

/** Implements Store.ensureDurable. */
export async function ensureSpareShards(host: SpareHost, key: ObjectPath, version: StoredVersion): Promise<void> {
  const find = async (): Promise<PlacedVersion> => {
    using _ = await host.locks.acquire(nameOf(key));
    const located = await host.locateLocked(key);
    const found = findVersion(located, version.versionId);
    if (found !== undefined && isCodingOf(storedIn(located, found).dataDir, version.dataDir)) return found;

    throw new QuorumError("WriteQuorum", "the version was replaced or removed during the request");
  };

  const before = await find();
  const { found, wanted } = await countShards(before);
  if (found >= wanted) return;

  await addParity(host, before.set, key, before.merged.header.writeStamp);
  await healKey(before.set, key, host.locks, { deep: false }).catch((error: unknown) => {
    if (!(error instanceof DriveError)) throw error; // the other drives may suffice
  });

  await requireSpareShards(await find());
}
