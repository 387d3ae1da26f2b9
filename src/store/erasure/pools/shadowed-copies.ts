/**
 * Copies of a version that another pool's copy shadows (docs/internals/special-cases.md §6). Clients never see them,
 * but they take space, and would be shown again if the copy that shadows them were removed first.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { headersIn } from "../protocol/other-pools.ts";
import type { PoolReading } from "../protocol/read-version.ts";
import { type LocatedKey, type PlacedVersion, placedEntries } from "../read/locate.ts";
import { type LockedKey, removeIn } from "../write/change-version.ts";
import { requireSpareShards } from "./spare-shards.ts";

interface Hidden {
  readonly pool: PoolReading;
  readonly versionIds: readonly string[];
}

/** True if the pool holds the version, or may hold it on drives that did not respond. */
export function mayHold({ reading: { merged } }: PoolReading, versionId: string): boolean {
  return (
    merged.versions.some(({ header }) => header.versionId === versionId) ||
    merged.undecided.some((header) => header.versionId === versionId)
  );
}

/**
 * Removes shadowed or undecided copies of these versions from one pool, in one commit. False: there are none. True: the
 * key must be read again, and more may be left.
 */
export async function dropShadowed(at: LockedKey, versionIds: readonly string[]): Promise<boolean> {
  const hidden = at.located === null ? null : firstHidden(at.located, new Set(versionIds));
  if (hidden === null) return false;

  try {
    await removeIn(at, hidden.pool, hidden.versionIds, true);
  } catch (error) {
    // No client can see whether the copy was removed, so its request must not fail with an unknown outcome.
    if (!(error instanceof QuorumError) || error.code !== "OutcomeUnknown") throw error;
  }
  return true;
}

/**
 * Checks that the copies of moved versions are durable. Throws QuorumError if a version has no spare shards, and
 * shadows the source from which it was copied.
 */
export async function requireDurableCopies(located: LocatedKey): Promise<void> {
  const shown = shownById(located);
  for (const { set, reading } of located.pools) {
    for (const { versionId, modTime } of [...headersIn([{ set, reading }]), ...reading.merged.undecided]) {
      const copy = shown.get(versionId);
      if (copy?.merged.header.modTime === modTime && copy.set !== set) await requireSpareShards(copy);
    }
  }
}

function shownById(located: LocatedKey): ReadonlyMap<string, PlacedVersion> {
  return new Map(placedEntries(located).map((version) => [version.merged.header.versionId, version]));
}

function firstHidden(located: LocatedKey, ids: ReadonlySet<string>): Hidden | null {
  const shown = shownById(located);
  for (const pool of located.pools) {
    // An undecided copy that is newer than the shown one may be an acknowledged write.
    const isHidden = ({ versionId, writeStamp }: XlHeader): boolean => {
      const other = ids.has(versionId) ? shown.get(versionId) : undefined;
      return other !== undefined && other.set !== pool.set && writeStamp <= other.merged.header.writeStamp;
    };

    const { versions: held, undecided } = pool.reading.merged;
    const shadowed = held.filter((version) => isHidden(version.header));
    const holders = shadowed[0]?.copies.join();
    const sameCopies = shadowed.filter(({ copies }) => copies.join() === holders);
    if (sameCopies.length > 0) return { pool, versionIds: sameCopies.map(({ header }) => header.versionId) };

    const unknown = undecided.find(isHidden);
    if (unknown !== undefined) return { pool, versionIds: [unknown.versionId] };
  }
  return null;
}
