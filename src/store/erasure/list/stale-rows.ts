/**
 * Reconciles the key indexes with the drives after files were changed outside of the server, and removes the data
 * directories left by a key without an xl.meta. The index is a cache; each drive's directory tree is authoritative.
 * Drives that fail or hang are left to the scanner (ADR 0007).
 */

import { QuorumError } from "#base/core/quorum-error.ts";
import type { Drive, ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { readKey } from "../protocol/read-version.ts";
import { placeOf } from "../read/locate.ts";
import { namesInTime } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { pollDrives, queryDrives } from "../set/query-drives.ts";
import { isOnline, majorityOf } from "../set/quorum.ts";
import { writeToDrives } from "../set/write-to-drives.ts";

const ROWS_AT_ONCE = 256;

/** Corrects the row of a key on every drive that has one. Returns whether any was wrong. */
export async function recheckRow(set: ErasureSet, bucket: string, key: string): Promise<boolean> {
  let wasWrong = false;
  await pollDrives(
    set,
    (drive) => drive.maintenance.recheckRow(bucket, key),
    (_, outcome) => {
      wasWrong ||= outcome.ok && outcome.value;
    },
  );
  return wasWrong;
}

/**
 * Corrects the index rows of a key that has not been read, unless the key may exist. Returns whether a row was wrong.
 * The rows of an existing key may be all that proves it, so they are left to the heal that restores the drives'
 * xl.meta. A key that cannot be healed keeps its rows too: if the key left the listings, `mirror --remove` would delete
 * the key's backup.
 */
export async function recheckUnlessLost(set: ErasureSet, bucket: string, key: string): Promise<boolean> {
  const path = await placeOf({ setsOf: () => [set] }, bucket, key);
  try {
    const { merged } = await readKey(set, path, true);
    if (merged.versions.length + merged.undecided.length > 0) return false;
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error;
    return false;
  }
  return await recheckRow(set, bucket, key);
}

/**
 * Corrects stale index rows after a read has found no such key. That is common, so only one drive, preferably a local
 * one, checks its index. A listing shows a stale row only if the drives agree on it.
 */
export async function recheckAfterMiss(sets: readonly ErasureSet[], bucket: string, key: string): Promise<void> {
  if (bucket === SYSTEM_BUCKET) return;
  for (const set of sets) {
    const position = set.byNode.find((one) => set.readPenalty(one) === 0);
    const drive = position === undefined ? null : set.drives[position];
    if (position === undefined || drive == null) continue;
    const [outcome] = await set.readTimeout.wait([position], [drive.maintenance.recheckRow(bucket, key)]);
    if (outcome?.ok === true && outcome.value) await recheckRow(set, bucket, key);
  }
}

/**
 * Corrects the rows of all keys with a prefix. It reads the xl.meta of each, and may go a few keys beyond them. Throws
 * the signal's reason when it aborts.
 */
export async function recheckPrefix(
  set: ErasureSet,
  { bucket, prefix }: { readonly bucket: string; readonly prefix: string },
  signal: AbortSignal,
): Promise<void> {
  if (bucket === SYSTEM_BUCKET) return;
  if (prefix !== "") await recheckUnlessLost(set, bucket, prefix);

  const verify = async (drive: Drive | null): Promise<void> => {
    if (drive === null) return;

    for (let after: string | null = prefix; isOnline(drive) && after?.startsWith(prefix) === true; ) {
      signal.throwIfAborted();
      const verified = await drive.maintenance.verifyIndex(bucket, after, ROWS_AT_ONCE);
      if (!verified.ok) return;

      for (const key of verified.value?.vanished ?? []) await recheckUnlessLost(set, bucket, key);
      after = verified.value?.last ?? null;
    }
  };
  await Promise.all(set.drives.map(verify));
}

/** Adds a key found by a walk to the index of every drive that has its xl.meta but no row. */
export async function addMissingRow(set: ErasureSet, { bucket, path }: ObjectPath): Promise<void> {
  if (bucket === SYSTEM_BUCKET) return;
  await pollDrives(
    set,
    (drive) => drive.maintenance.indexMissing(bucket, [path]),
    () => undefined,
  );
}

/**
 * Removes the stale index rows and leftover folders of a key, after a delete has found nothing to delete. `path` is the
 * location of `key` on the drives.
 */
export async function clearAfterDelete(set: ErasureSet, path: ObjectPath, key: string): Promise<void> {
  const { bucket } = path;
  await recheckRow(set, bucket, key);
  // A folder with keys below it can have millions of entries. It is left to the scanner.
  const below = { bucket, prefix: `${key}/`, delimiter: "", after: "", inclusive: false, limit: 1, allVersions: true };
  const [page] = await queryDrives(set, {
    needed: 1,
    ofAll: false,
    call: (drive) => drive.list(below),
    extract: (outcome) => (outcome.ok ? outcome.value : null),
  });
  if (page?.entries.length === 0) await removeLeftovers(set, path);
}

/**
 * Removes the data folders below a directory of a bucket that is being deleted. Stops and returns false at the first
 * key that exists.
 */
export async function removeLeftoversBelow(set: ErasureSet, bucket: string, directory = ""): Promise<boolean> {
  for await (const name of namesInTime(set, bucket, directory)) {
    const path = directory === "" ? name : `${directory}/${name}`;
    if (!(await removeLeftovers(set, { bucket, path }))) return false;
    if (!(await removeLeftoversBelow(set, bucket, path))) return false;
  }
  return true;
}

/**
 * Removes a key's data directories if a majority of drives report no xl.meta and none reports one: a drive that lost
 * only its own xl.meta still holds shards that a heal needs. Returns whether the key is absent.
 */
async function removeLeftovers(set: ErasureSet, key: ObjectPath): Promise<boolean> {
  let voters = 0;
  let folders = 0;
  let isThere = false;
  await pollDrives(
    set,
    (drive) => drive.maintenance.leftovers(key, false),
    (position, outcome) => {
      if (!outcome.ok) return;
      if (!set.rebuilding.has(position)) voters++;
      if (outcome.value === null) isThere = true;
      else folders += outcome.value;
    },
  );

  if (isThere || voters < majorityOf(set.size)) return false;
  const call = (drive: Drive) => drive.maintenance.leftovers(key, true);
  if (folders > 0) await writeToDrives(set, { positions: set.present(), needed: majorityOf(set.size), call });
  return true;
}
