/**
 * RecentRemovals: the most recent keys for which a drive received a version delete, whether or not it accepted it.
 * Listings over several pools query them (docs/internals/special-cases.md §6). Recording starts with the first query.
 */
import type { Change, ObjectPath } from "../drive/drive.ts";

const KEYS_MAX = 8192;

export class RecentRemovals {
  /** A ring buffer; null until the first query. */
  private keys: ObjectPath[] | null = null;
  /** The number of removals that have been recorded. */
  count = 0;

  note(key: ObjectPath, { kind }: Change): void {
    if (this.keys === null || (kind !== "delete-version" && kind !== "delete-versions")) return;
    this.keys[this.count % KEYS_MAX] = key;
    this.count++;
  }

  /** The paths in the bucket that were recorded since `count` had this value; null = too many to remember. */
  since(count: number, bucket: string): readonly string[] | null {
    this.keys ??= [];
    if (!(count >= 0 && count <= this.count && this.count - count <= KEYS_MAX)) return null;

    const paths = new Set<string>();
    for (let at = count; at < this.count; at++) {
      const key = this.keys[at % KEYS_MAX];
      if (key?.bucket === bucket) paths.add(key.path);
    }
    return [...paths];
  }
}
