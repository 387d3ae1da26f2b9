/**
 * Rewrites a version with or without data on the drives, for tiers. Like a move between pools, it is a put that keeps
 * the version's id and time, so the commit protocol needs no rule of its own for it (ADR 0095).
 */
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { dataDirectoryName } from "#store/storage/drive/key-path.ts";
import type { Pools } from "../pools/pools.ts";
import { whenDecided } from "../protocol/when-decided.ts";
import { writeOnRead } from "../protocol/write-on-read.ts";
import { findVersion, highestOf, type LocatedKey, placeOf, readPools, storedIn } from "../read/locate.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { StoredVersion, VersionReader } from "../store.ts";
import { type LockedKey, removeIn } from "../write/change-version.ts";
import { commitCopy, commitMetadataCopy, stageCopy } from "../write/copy-version.ts";

export interface Rewrite {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  /** The stored bytes to put on the drives. Null: the version keeps none, and those that it has are freed. */
  readonly data: Pick<VersionReader, "stream"> | null;
  /**
   * Changes copies of the current metadata, under the key's lock. Returns false if the version is no longer the one
   * that was meant; then nothing changes.
   */
  edit(current: StoredVersion, metaUsr: Map<string, string>, metaSys: Map<string, Uint8Array>): boolean;
}

/** Returns whether the version was rewritten. Throws QuorumError, and what reading `data` throws. */
export async function rewriteVersion(pools: Pools, { bucket, key, versionId, data, edit }: Rewrite): Promise<boolean> {
  const path = await placeOf(pools, bucket, key);
  const seen = data === null ? undefined : findVersion(await pools.locate(path), versionId);
  if (data !== null && seen === undefined) return false;

  await using staged =
    data === null || seen === undefined
      ? null
      : await stageCopy(
          seen,
          { inline: null, files: null, stream: (sink, offset, length) => data.stream(sink, offset, length) },
          await targetOf(pools, path, seen.set),
          () => Promise.resolve(),
        );

  return await underLock(pools, path, async (at, located) => {
    const found = findVersion(located, versionId);
    if (found === undefined) return false;
    if (seen !== undefined && seen.merged.header.writeStamp !== found.merged.header.writeStamp) return false;

    const current = storedIn(located, found);
    const metadata = { metaUsr: new Map(current.metaUsr), metaSys: new Map(current.metaSys) };
    if (!edit(current, metadata.metaUsr, metadata.metaSys)) return false;

    const above = { ...at, above: later(at.above, current.writeStamp) };
    if (staged !== null) {
      if (!located.pools.some(({ set }) => set === staged.set)) return false; // its pool was drained meanwhile
      await commitCopy(above, found, staged, metadata);
      return true;
    }

    // A put frees the data directory that it replaces only if it names another one.
    const dataDir = dataDirectoryName(found.set.resources.rng.uuid());
    await commitMetadataCopy(above, found, await targetOf(pools, path, found.set), { ...metadata, dataDir });
    return true;
  });
}

/** Removes one of MinIO's free versions from a set, if it is there. Throws QuorumError. */
export function removeFreeVersion(pools: Pools, set: ErasureSet, path: ObjectPath, versionId: string): Promise<void> {
  return underLock(pools, path, async (at, located) => {
    const own = located.pools.find((pool) => pool.set === set);
    const isThere = own?.reading.merged.versions.some(
      ({ header }) => header.isFreeVersion && header.versionId === versionId,
    );
    if (own !== undefined && isThere === true) await removeIn(at, own, [versionId], false);
  });
}

function targetOf(pools: Pools, path: ObjectPath, home: ErasureSet): Promise<ErasureSet> {
  if (!pools.hasSeveralPools || pools.stateOf(home) === "open") return Promise.resolve(home);
  return pools.chooser.choose(pools.setsOf(path), path, { sizeBytes: 0, home });
}

async function underLock<T>(
  pools: Pools,
  key: ObjectPath,
  step: (at: LockedKey, located: LocatedKey) => Promise<T>,
): Promise<T> {
  const name = nameOf(key);
  using _ = await pools.locks.acquire(name);

  const sets = pools.setsOf(key);
  return await writeOnRead(sets, name, async () => {
    const located = await whenDecided(pools, name, () => readPools(sets, key, true));
    return await step({ key, located, above: highestOf(located), background: pools.background }, located);
  });
}
