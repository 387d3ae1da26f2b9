/** Reads the xl.meta of an open upload on its set. Throws QuorumError. */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { UploadHost } from "../layout/pool-layout.ts";
import { agreeing } from "../protocol/reconcile-key.ts";
import { whenDecided } from "../protocol/when-decided.ts";
import { combine, findVersion, locateKey, type PlacedVersion } from "../read/locate.ts";
import { isCorruptMetaError, isUnrecoverable } from "../repair/clear-damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { pollDrives } from "../set/query-drives.ts";

/** Finds an upload for a request that uses it, or returns undefined. A creation that is in doubt is resolved first. */
export async function findUpload(
  { locks, background }: UploadHost,
  set: ErasureSet,
  key: ObjectPath,
): Promise<PlacedVersion | undefined> {
  const sets = [set];
  const by = { locks, background, activeSets: sets, setsOf: () => sets };
  return findVersion(await whenDecided(by, null, () => locateKey(sets, key)), undefined);
}

/**
 * Finds an upload for a listing. The uploads of all buckets share one folder, so one upload whose state cannot be
 * determined must not fail it. An upload that may exist, because a node died while it created or removed it, is listed.
 * One whose xl.meta is damaged beyond repair is not: no client can continue it, and it is removed as stale.
 */
export async function findListedUpload(set: ErasureSet, key: ObjectPath): Promise<PlacedVersion | undefined> {
  try {
    return findVersion(await locateKey([set], key), undefined);
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error;
    if (isCorruptMetaError(error) && (await isUnrecoverable([set], key))) return undefined;

    const copy = await anyCopy(set, key);
    if (copy === undefined) throw error;
    return copy;
  }
}

async function anyCopy(set: ErasureSet, key: ObjectPath): Promise<PlacedVersion | undefined> {
  let found: PlacedVersion | undefined;
  await pollDrives(
    set,
    (drive) => drive.read(key),
    (_, response) => {
      if (!response.ok) return;
      const reading = agreeing(set, key, new Array(set.size).fill({ ...response.value, prev: null }), set.size);
      found ??= reading === null ? undefined : combine([set], [reading]).versions[0];
    },
  );
  return found;
}
