/**
 * Sets the pool mark of a key, which proves that no other pool holds it (docs/internals/special-cases.md §9). It is set
 * with a new version, or by a separate commit.
 */
import { assert } from "#base/core/assert.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import type { UploadHost } from "../layout/pool-layout.ts";
import { commitChange } from "../protocol/commit-version.ts";
import { otherPools } from "../protocol/other-pools.ts";
import { holdsNothing, MARK_KEY, markEntry, markedVersion, markPlan } from "../protocol/pool-mark.ts";
import { writeOnRead } from "../protocol/write-on-read.ts";
import { highestOf, type LocatedKey, placedEntries } from "../read/locate.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { changed } from "./confirm-reading.ts";
import { dropShadowed, requireDurableCopies } from "./shadowed-copies.ts";

const LEGACY_VERSION = 3;

interface NewEntry {
  readonly versionId: string;
  readonly metaSys?: ReadonlyMap<string, Uint8Array>;
}

/**
 * Returns the new version with the mark, if no other pool holds anything of the key and no version that stays has it.
 * Otherwise it has none, whatever it was copied from. `era`: null = no mark is set now.
 */
export function withMark<T extends NewEntry>(entry: T, located: LocatedKey, set: ErasureSet, era: number | null): T {
  const isCovered = located.pools.length > 1 || located.pools[0]?.set === set;
  assert(isCovered, "a version leaves the pool that has the mark only after a reading of all pools");

  const isMarked =
    era !== null &&
    located.pools.every((pool) =>
      pool.set === set ? markedVersion(pool.reading, era, entry.versionId) === undefined : holdsNothing(pool),
    );
  if (!isMarked && entry.metaSys?.has(MARK_KEY) !== true) return entry;

  const metaSys = new Map(entry.metaSys);
  if (isMarked) metaSys.set(MARK_KEY, markEntry(era));
  else metaSys.delete(MARK_KEY);
  return { ...entry, metaSys };
}

export interface MarkHost extends Pick<UploadHost, "locks" | "background"> {
  /** The era from which on marks count; null = none does now. */
  readonly markEra: number | null;
  /** Reads the key for a writer that holds its lock. The result has one pool if the key has its mark. */
  locateLocked(key: ObjectPath): Promise<LocatedKey>;
}

/**
 * "marked": by this call. "unchanged": the key has its mark, or needs none. "spread": its versions reside in several
 * pools, or all have a format without MetaSys.
 */
export type Marking = "marked" | "unchanged" | "spread";

/**
 * Marks a key that is in one pool. Clients see no change. `dropsShadowed`: copies that another pool shadows are
 * removed first. Throws QuorumError.
 */
export async function markKey(host: MarkHost, key: ObjectPath, dropsShadowed: boolean): Promise<Marking> {
  const name = nameOf(key);
  using _ = await host.locks.acquire(name);

  return await writeOnRead([], name, async () => {
    const { markEra, background } = host;
    const located = await host.locateLocked(key);
    const [home, other] = located.pools.filter((pool) => !holdsNothing(pool));
    if (home === undefined || located.pools.length === 1) return "unchanged";

    const above = highestOf(located);
    if (other !== undefined) {
      if (!dropsShadowed) return "spread";
      await requireDurableCopies(located);

      const ids = placedEntries(located).map(({ merged }) => merged.header.versionId);
      const isDropped = await dropShadowed({ key, located, above, background }, ids);
      if (!isDropped) return "spread";
      throw changed(key);
    }

    if (markEra === null) return "unchanged";
    // A patch would postpone the removal of a tombstone.
    const version = located.versions.find(({ merged }) => merged.header.type !== LEGACY_VERSION);
    if (version === undefined) return located.versions.length === 0 ? "unchanged" : "spread";

    const plan = markPlan(home, version.merged, markEntry(markEra));
    await commitChange(home.set, { ...plan, above, elsewhere: otherPools(located, home.set) }, background);
    return "marked";
  });
}
