/** A writer reads several pools once, at different instants. Its fences confirm the reading, or a second one does. */
import { AssertionError } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { versionName } from "../protocol/merge-versions.ts";
import { headersIn } from "../protocol/other-pools.ts";
import { whenDecided } from "../protocol/when-decided.ts";
import { WriteConflict } from "../protocol/write-on-read.ts";
import { isSameReading, type LocatedKey, readPools } from "../read/locate.ts";

/**
 * Returns the result of `decide` for a writer's reading. A request that ends without a change (null, or an error) sends
 * no fence that would confirm the reading, so it rereads the pools. Throws WriteConflict if they have changed.
 */
export async function decideOn<T>(
  host: Parameters<typeof whenDecided>[0],
  path: ObjectPath,
  located: LocatedKey | null,
  decide: () => T | null,
): Promise<T | null> {
  const confirm = async (): Promise<void> => {
    if (located === null || located.pools.length === 1) return;
    const sets = located.pools.map(({ set }) => set);
    const again = await whenDecided(host, nameOf(path), () => readPools(sets, path, true));
    if (!isSameReading(located, again) || versionsOf(located) !== versionsOf(again)) throw changed(path);
  };

  let decision: T | null;
  try {
    decision = decide();
  } catch (error) {
    if (!(error instanceof AssertionError)) await confirm();
    throw error;
  }

  if (decision === null) await confirm();
  return decision;
}

/**
 * Returns the versions of a reading as text, for a comparison with another reading. Equal stamps vouch only for the
 * second reading. A drive that only the first one heard may have taken a removal since, which the others count for
 * without a change.
 */
function versionsOf({ pools }: LocatedKey): string {
  return headersIn(pools)
    .map((header) => `${versionName(header)} ${header.signature}`)
    .join();
}

/** Makes the writer read the key again. */
export function changed(path: ObjectPath): WriteConflict {
  return new WriteConflict(path, new QuorumError("WriteQuorum", `${nameOf(path)} keeps changing in several pools`));
}
