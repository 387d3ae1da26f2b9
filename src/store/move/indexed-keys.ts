/**
 * The keys of one set according to its key indexes. A walk of the directories reads every xl.meta from every drive,
 * which the move of the key then does again. The indexes omit some keys, such as those with only tombstones, so a walk
 * must follow.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { storedOn } from "#store/erasure/list/bucket-usage.ts";
import { listPage } from "#store/erasure/list/list-page.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { ListPage } from "#store/erasure/store.ts";
import type { Entry } from "#store/jobs/job.ts";
import { requireQuorum } from "#store/jobs/walk-keys.ts";
import { decodeKey, pathOf } from "#store/storage/drive/key-path.ts";

/** A page is decoded in one turn of the event loop, which clients wait for. */
const PAGE_KEYS = 128;

/**
 * Yields the keys of a bucket after `path`. Ends early if the indexes are incomplete, or at a page that cannot be
 * listed because of a damaged key. Throws QuorumError when the set has no quorum, and on abort.
 */
export async function* indexedKeys(
  set: ErasureSet,
  { bucket, path }: Entry["key"],
  signal: AbortSignal,
): AsyncGenerator<Entry> {
  // Without indexes, every page would read its directories again.
  if ((await storedOn([set], [bucket])) === null) return requireQuorum(set);

  const where = { setsOf: () => [set], activeSets: [set], bucket, prefix: "", signal };
  const request = { ...where, delimiter: "", inclusive: false, limit: PAGE_KEYS, allVersions: true };
  for (let after = decodeKey(path); ; ) {
    let page: ListPage;
    try {
      page = await listPage(where, { ...request, after });
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error;
      return requireQuorum(set);
    }

    for (const { key } of page.entries) yield { key: pathOf(bucket, key) };
    if (!page.isTruncated) return;
    after = page.next;
  }
}
