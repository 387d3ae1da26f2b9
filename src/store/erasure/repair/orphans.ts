/**
 * Garbage collection of data directories that no xl.meta names, and of abandoned uploads. Four conditions must hold: a
 * majority of the set responds, no drive has the key in doubt, the data is older than the limit, and a second check
 * under the key's lock finds the same. A drive refuses to remove what its own xl.meta names.
 */
import { assert } from "#base/core/assert.ts";
import { FormatError } from "#base/core/format-error.ts";
import type { Locks } from "#base/core/locks.ts";
import { type Drive, isInDoubt, nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { isUploadKey, SYSTEM_BUCKET, uploadInitiatedNs } from "#store/storage/drive/paths.ts";
import { decodePartMeta } from "#store/storage/xl-meta/part-meta.ts";
import { isUuidText } from "#store/storage/xl-meta/uuid.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { namesOnAll } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { majorityOf } from "../set/quorum.ts";
import { type DriveView, readViews } from "./walk-set.ts";

type Views = readonly (DriveView | null)[];

/** Directories that look like data and that no drive's xl.meta names, with the position of their drive. */
function unnamedDirectories(set: ErasureSet, views: Views): readonly { position: number; name: string }[] {
  const responded = views.filter((view) => view !== null);
  const isClear = responded.every((view) => view.named !== null && !view.inDoubt);
  if (responded.length < majorityOf(set.size) || !isClear) return [];

  const named = new Set(responded.flatMap((view) => [...(view.named ?? [])]));
  return views.flatMap((view, position) =>
    (view?.directories ?? [])
      .filter((name) => isUuidText(name) && !named.has(name))
      .map((name) => ({ position, name })),
  );
}

/** Removes unreferenced data directories that are unmodified since `untouchedSinceNs`. Returns the count. */
export async function removeOrphans(
  set: ErasureSet,
  key: ObjectPath,
  views: Views,
  how: { readonly locks: Locks; readonly untouchedSinceNs: bigint },
): Promise<number> {
  if (isUploadKey(key)) return 0; // an upload's xl.meta need not name the directory of its parts
  const suspects = unnamedDirectories(set, views);
  if (suspects.length === 0) return 0;

  const old: (typeof suspects)[number][] = [];
  for (const suspect of suspects) {
    if (await isOldData(set.drives[suspect.position], key, suspect.name, how)) old.push(suspect);
  }
  if (old.length === 0) return 0;

  using _ = await how.locks.acquire(nameOf(key));
  if (set.unsettled.has(nameOf(key))) return 0;
  const still = unnamedDirectories(set, await readViews(set, key));

  let removed = 0;
  for (const { position, name } of old) {
    const drive = set.drives[position];
    if (drive == null || !still.some((s) => s.position === position && s.name === name)) continue;
    if (!(await isOldData(drive, key, name, how))) continue;

    assert(isUuidText(name), "a folder that is discarded has the name of a data directory");
    if ((await drive.maintenance.discardData(key, name)).ok) removed++;
  }
  return removed;
}

async function isOldData(
  drive: Drive | null | undefined,
  key: ObjectPath,
  name: string,
  how: { readonly untouchedSinceNs: bigint },
): Promise<boolean> {
  const found = await drive?.maintenance.dataDirectory(key, name);
  if (found?.ok !== true || found.value === null) return false;
  return found.value.onlyParts && found.value.changedNs < how.untouchedSinceNs;
}

/**
 * Removes the uploads in a folder that began, and got their last part, before the limit. Returns how many. Throws
 * QuorumError if no complete drive lists the folder.
 */
export async function removeStaleUploads(
  set: ErasureSet,
  folder: string,
  locks: Locks,
  beforeNs: bigint,
): Promise<number> {
  let removed = 0;
  for await (const uploadDir of namesOnAll(set, SYSTEM_BUCKET, folder)) {
    const initiatedNs = uploadInitiatedNs(uploadDir);
    if (initiatedNs !== null && initiatedNs >= beforeNs) continue;

    const path = `${folder}/${uploadDir}`;
    using _ = await locks.acquire(`${SYSTEM_BUCKET}/${path}`); // parts and the end of the upload take this lock too
    if (!(await isStale(set, path, beforeNs))) continue;

    const gone = await set.each((drive) => drive.removeUpload(path));
    if (gone.some((o) => o.ok)) removed++;
  }
  return removed;
}

/** True if a majority of drives respond, and none shows activity in the upload since the limit. */
async function isStale(set: ErasureSet, path: string, beforeNs: bigint): Promise<boolean> {
  const activeNs = await lastUploadActivityNs(set, path);
  return activeNs !== null && activeNs < beforeNs;
}

/** Returns when an upload began or got its last part, in ns since 1970. Null if no majority of drives responds. */
export async function lastUploadActivityNs(set: ErasureSet, path: string): Promise<bigint | null> {
  const newest = await Promise.all(set.drives.map((drive) => (drive === null ? null : lastActivity(drive, path))));
  const responses = newest.filter((ns) => ns !== null);
  if (responses.length < majorityOf(set.size)) return null;

  return responses.sort((a, b) => Number(a - b)).at(-1) ?? null;
}

/**
 * The time of the last activity in an upload on one drive, in ns since 1970. 0 = the drive has nothing of it; null =
 * the drive does not respond, or is in doubt.
 */
async function lastActivity(drive: Drive, path: string): Promise<bigint | null> {
  const state = await drive.read({ bucket: SYSTEM_BUCKET, path });
  if (!state.ok || isInDoubt(state.value)) return null;

  let newest = 0n;
  const see = (ns: bigint): void => {
    if (ns > newest) newest = ns;
  };

  const names = await drive.readDirectory(SYSTEM_BUCKET, path);
  if (!names.ok) return names.error.code === "NotFound" ? 0n : null;

  try {
    if (state.value.meta !== null) {
      for (const { header } of XlMeta.decode(state.value.meta).versions) see(header.modTime);
    }
    for (const { name, isDirectory } of names.value) {
      if (!isDirectory) continue;
      const folder = await drive.maintenance.dataDirectory({ bucket: SYSTEM_BUCKET, path }, name);
      if (!folder.ok) return null;
      see(folder.value?.changedNs ?? 0n);
      const parts = await drive.readParts(path, name);
      if (!parts.ok) return null;
      for (const { inPlace, aside } of parts.value.values()) {
        for (const record of inPlace === null ? aside : [inPlace, ...aside]) see(decodePartMeta(record).modTime);
      }
    }
  } catch (error) {
    if (error instanceof FormatError) return newest; // a damaged record shows no activity
    throw error;
  }
  return newest;
}
