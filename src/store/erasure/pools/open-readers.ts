/** Opens versions for reading: finds them over all pools, and pins their data on the drives. */
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { TRANSITION_STATUS_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { recheckAfterMiss } from "../list/stale-rows.ts";
import { type Deciding, readLocked } from "../protocol/when-decided.ts";
import type { KeyLocator } from "../read/key-locator.ts";
import { entriesIn, type Found, findVersion, type LocatedKey, placeOf, storedIn } from "../read/locate.ts";
import { NO_DATA, openData, PinnedVersion } from "../read/open-version.ts";
import { quickRead } from "../read/quick-read.ts";
import { ReadPin } from "../set/read-pin.ts";
import type { KeyReader, VersionReader } from "../store.ts";

/** The pin of data that are in memory and need none. */
const NOTHING_TO_KEEP: Disposable = {
  [Symbol.dispose]() {
    /* deliberately nothing */
  },
};
/** Maximum restarts of a read because the version was replaced. After that, whatever data remains is read. */
const REPLACED_MAX = 20;
/** After this many restarts, a read in a cluster takes the key's locks. */
const REPLACED_UNLOCKED = 4;

/** What is needed of `Pools`. */
interface KeySource extends Deciding {
  readonly locator: KeyLocator;
  locate(path: ObjectPath, isLocked?: boolean): Promise<LocatedKey>;
}

interface VersionRequest {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string | undefined;
}

/**
 * Opens a version and pins its data, for `Store.openVersion`. `tries`: how often the version was replaced between
 * reading its metadata and pinning it.
 */
export async function openVersion(pools: KeySource, request: VersionRequest, tries = 0): Promise<VersionReader | null> {
  const { bucket, key, versionId } = request;
  const place = placeOf(pools, bucket, key);
  const path = place instanceof Promise ? await place : place;
  const sets = pools.setsOf(path);

  const tried =
    sets.length === 1 ? quickRead(sets, path, versionId, true) : pools.locator.quickRead(sets, path, versionId, true);
  const quick = tried instanceof Promise ? await tried : tried;
  if (quick !== null) return new PinnedVersion(quick.version, quick.data, quick.pin ?? NOTHING_TO_KEEP);

  const pin = new ReadPin(sets, path); // before reading, so that what is found stays
  let reader: VersionReader | null = null;
  try {
    const located = await pools.locate(path, tries >= REPLACED_UNLOCKED);
    const found = findVersion(located, versionId);
    if (found === undefined) {
      if (located.versions.length === 0) await recheckAfterMiss(sets, bucket, key);
      return null;
    }

    reader = await openFound(located, found, pin, tries === REPLACED_MAX);
    if (reader !== null) return reader;
  } finally {
    if (reader === null) pin[Symbol.dispose]();
  }

  const again = (): Promise<VersionReader | null> => openVersion(pools, request, tries + 1);
  return await (tries + 1 === REPLACED_UNLOCKED ? readLocked(pools, path, null, again) : again());
}

/**
 * Reads a key once so that any of its versions can be opened, for `Store.openKey`. Reading the key again for each of n
 * versions would move n whole xl.meta from every drive.
 */
export async function openKey(pools: KeySource, bucket: string, key: string): Promise<KeyReader> {
  const path = await placeOf(pools, bucket, key);
  const sets = pools.setsOf(path);

  const keyPin = new ReadPin(sets, path);
  let located: LocatedKey;
  let versions: KeyReader["versions"];
  try {
    located = await pools.locate(path);
    versions = entriesIn(located);
  } catch (error) {
    keyPin[Symbol.dispose]();
    throw error;
  }

  const open = async (versionId: string): Promise<VersionReader | null> => {
    const found = findVersion(located, versionId);
    const pin = new ReadPin(sets, path);
    let reader: VersionReader | null = null;
    try {
      if (found !== undefined) reader = await openFound(located, found, pin, false);
    } finally {
      if (reader === null) pin[Symbol.dispose]();
    }
    return reader ?? (await openVersion(pools, { bucket, key, versionId }));
  };

  return { versions, open, [Symbol.dispose]: () => keyPin[Symbol.dispose]() };
}

/**
 * Opens a reader for a version that has been located. The reader takes over `pin`. Null: the data were removed since
 * the read. `isLastTry`: open what is left of them.
 */
async function openFound(
  located: LocatedKey,
  found: Found,
  pin: ReadPin,
  isLastTry: boolean,
): Promise<VersionReader | null> {
  const version = storedIn(located, found);
  const isRemote = !found.merged.header.usesDataDir && version.metaSys.has(TRANSITION_STATUS_KEY);
  const opening = version.isDeleteMarker || isRemote ? NO_DATA : openData(found.set, found.reading, found.merged);
  const data = opening instanceof Promise ? await opening : opening;
  if (data === null) return null;

  const held = data.files === null || pin.reach(found.set, data.files);
  const isHeld = held instanceof Promise ? await held : held;
  return isHeld || isLastTry ? new PinnedVersion(version, data, pin) : null;
}
