/**
 * Prepares the data directories of a commit. Its record may be written only when the data and their names are durable,
 * because a replay finds the data by those names.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Errno, Ignore, step } from "#base/sys/disk.ts";
import { DriveError, type DriveOutcome, type NewDirectory, nameOf, type ObjectPath } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { directoriesUpTo } from "../files/group-sync.ts";

/**
 * Makes the staged data of a commit and the key's directory durable. Fails with the drive's error if the data cannot be
 * listed or synced. The value is false if the key's directory is not ready; the move then retries, and reports the
 * error. If no record follows, call `abandonKeyDirectory`.
 *
 * Set `mayReuseName` if the key may have had a data directory with the same name, so that the removal of that directory
 * is synced too. Crash: (1) the old directory is removed; (2) the new record becomes durable; (3) a power failure
 * undoes the removal. Without the sync, the replay would mistake the old shards for the new shards.
 */
export async function syncCommitData(
  files: DriveFiles,
  key: ObjectPath,
  newDirs: readonly NewDirectory[],
  mayReuseName: boolean,
): Promise<DriveOutcome<boolean>> {
  // The key's directory comes before the syncs so that, with a journal, the fsync of the shard already commits it.
  const [madeError, staged] = await Promise.all([files.makeKeyDirectory(key), listStagedFiles(files, newDirs)]);
  if (!staged.ok) return staged;
  const isMade = madeError === 0;

  const sources = new Set(newDirs.flatMap(({ from }) => directoriesUpTo(`${files.root}/${from}`, files.system)));
  sources.delete(files.system); // its entries are durable since the start
  const targets = isMade ? files.ancestorsOf(key) : [];
  if (isMade && mayReuseName) targets.push(files.objectDirectory(key));

  const [ofTargets, ...ofData] = await Promise.all([
    files.syncDirectories(targets),
    ...[...staged.value].map(([directory, names]) => files.syncStagedFiles(directory, names)),
    files.syncDirectories([...sources]),
  ]);

  const error = ofData.find((errno) => errno !== 0);
  if (error !== undefined) return bad(files.error(`sync the staged data of ${nameOf(key)}`, error));
  if (ofTargets === Errno.EIO) return bad(files.error(`sync the directory of ${nameOf(key)}`, ofTargets));
  return good(isMade && ofTargets === 0);
}

/** Returns the names of the files that need a sync, by the absolute path of their staged directory. */
async function listStagedFiles(
  files: DriveFiles,
  newDirs: readonly NewDirectory[],
): Promise<DriveOutcome<ReadonlyMap<string, readonly string[]>>> {
  const staged = new Map<string, readonly string[]>();
  for (const { from, keepParts } of newDirs) {
    if (keepParts !== null) continue; // the parts of an upload were synced when they arrived

    const directory = `${files.root}/${from}`;
    const entries = await files.readDirectory(directory);
    if (!entries.ok) return entries;

    const names = entries.value.map(({ name }) => name);
    staged.set(directory, names);
  }
  return good(staged);
}

/** Removes the directories that `syncCommitData` has made, if they are still empty. */
export async function abandonKeyDirectory(files: DriveFiles, key: ObjectPath): Promise<void> {
  await files.disk.run([step.rmdirUp(files.objectDirectory(key), files.baseDirectory(key), Ignore.any)], true);
}

/**
 * Ensures that the key has no data directory with one of the new names. Returns null, "Denied" if a commit finds such a
 * directory, or the drive's error.
 *
 * Race: (1) an upload is completed twice, and this drive still has the first directory; (2) the second record becomes
 * durable; (3) the second move fails, and the source is removed. Without this check, a retry or a replay would mistake
 * the old shards for the new shards.
 *
 * A roll-forward removes the old directory instead, as the next heal would. Half of the drives have accepted the change
 * and so had no directory of that name, which proves that no committed version uses the directory.
 */
export async function vacate(
  files: DriveFiles,
  key: ObjectPath,
  newDirs: readonly NewDirectory[],
  isRollForward: boolean,
): Promise<DriveError | null> {
  for (const { name, from } of newDirs) {
    const steps = [step.stat(`${files.root}/${from}`), step.stat(`${files.objectDirectory(key)}/${name}`)];
    const { error, failedStep } = await files.disk.run(steps, true);
    if (failedStep === 0) return files.error(`staged data of ${nameOf(key)}`, error);
    if (error === Errno.ENOENT || error === Errno.ENOTDIR) continue;
    if (error !== 0) return new DriveError("Denied", files.error(`stat ${nameOf(key)}/${name}`, error).message);
    if (!isRollForward)
      return new DriveError("Denied", `${files.endpoint}: ${nameOf(key)} already has data in ${name}`);

    const gone = await files.discardDirectory(key, name);
    if (!gone.ok) return gone.error;
  }
  return null;
}
