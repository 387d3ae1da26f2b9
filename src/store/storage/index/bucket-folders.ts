/** Finds bucket folders that the key index does not describe, because they were changed by hand or are links. */
import { step } from "#base/sys/disk.ts";
import { parseStat, STAT_BYTES } from "#base/sys/disk-queries.ts";
import { isBucketDirectory } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";

const STATS_PER_TASK = 64;

/**
 * A hash of the name, inode and time of change of each bucket's folder; null = they cannot be read. The inode alone
 * would not do, because a file system gives a freed one to the next folder.
 */
export async function bucketFoldersHash(files: DriveFiles): Promise<string | null> {
  const entries = await files.readDirectory(files.root);
  if (!entries.ok) return null;

  const names = entries.value.flatMap(({ name, isDirectory }) =>
    isDirectory && isBucketDirectory(name) ? [name] : [],
  );
  names.sort();

  let hash = 0n;
  for (let at = 0; at < names.length; at += STATS_PER_TASK) {
    const some = names.slice(at, at + STATS_PER_TASK);
    const facts = new ArrayBuffer(STATS_PER_TASK * STAT_BYTES);
    const steps = some.map((name, i) => step.stat(files.bucketDirectory(name), new Uint8Array(facts, i * STAT_BYTES)));
    if ((await files.disk.run(steps)).error !== 0) return null;

    for (const [i, name] of some.entries()) {
      const { inode, modTimeNs } = parseStat(new Uint8Array(facts, i * STAT_BYTES));
      hash = Bun.hash.xxHash64(`${name} ${inode} ${modTimeNs}`, hash) as bigint;
    }
  }
  return hash.toString(16);
}

/**
 * Returns the names in the drive's root that may be symbolic links to buckets, or no names if the root cannot be read.
 * Requests follow such a link, but the index build does not, because the link can lead to any other program's files.
 */
export async function linkedBuckets(files: DriveFiles): Promise<Set<string>> {
  const entries = await files.readDirectory(files.root);
  if (!entries.ok) return new Set();

  const links = entries.value.filter(({ name, isDirectory }) => !isDirectory && isBucketDirectory(name));
  return new Set(links.map(({ name }) => name));
}
