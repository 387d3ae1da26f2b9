/** Finds damaged key indexes by reading them. A drive that meets a damaged page starts to rebuild its index. */
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { Drive } from "#store/storage/drive/drive.ts";

const PAGE_ROWS = 1_000;

export interface IndexCheck {
  readonly buckets: readonly string[];
  readonly signal: AbortSignal;
  /** Called with the number of rows after each page. */
  readonly onRows?: ((rows: number) => void) | undefined;
}

/**
 * Reads the rows and the usage of the buckets, and the replication queues, on each drive of a set. Skips drives that
 * fail or have no complete index, and does not wait for a rebuild. Throws on abort.
 */
export async function checkIndexes(set: ErasureSet, check: IndexCheck): Promise<void> {
  const checkDrive = async (drive: Drive | null): Promise<void> => {
    if (drive === null || !isOnline(drive)) return;

    for (const bucket of check.buckets) {
      if (!(await readBucket(set, drive, bucket, check))) return;
    }
    await drive.maintenance.checkIndex();
  };
  await Promise.all(set.drives.map(checkDrive));
}

/**
 * Reads all index rows and the usage of a bucket on one drive. Returns false if the drive or its index is unavailable.
 */
async function readBucket(set: ErasureSet, drive: Drive, bucket: string, check: IndexCheck): Promise<boolean> {
  const request = { bucket, prefix: "", delimiter: "", inclusive: false, limit: PAGE_ROWS, allVersions: true };

  for (let after: string | null = ""; after !== null; ) {
    check.signal.throwIfAborted();
    const page = await drive.list({ ...request, after });
    if (!page.ok || page.value === null) return false;

    check.onRows?.(page.value.entries.length);
    after = page.value.resume;
    await set.clock.yieldNow(); // pages that are in memory would otherwise all be read in one turn
  }
  return (await drive.usage(bucket)).ok;
}
