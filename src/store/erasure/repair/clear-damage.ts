/**
 * Unblocks a delete that drives refuse because they cannot read their xl.meta of the key (ADR 0018). If the other
 * drives know what the file held, the key is healed, and the drives then accept the delete.
 *
 * Otherwise the key is unreadable: so many files are corrupt that the other drives, even counting unresponsive ones,
 * have too few copies of any version. Listings show such a key from its index rows, or else as an empty object. The
 * delete removes the remains. Throws DriveError and QuorumError.
 */
import { present } from "#base/core/assert.ts";
import type { Locks } from "#base/core/locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type Drive,
  DriveError,
  type DriveOutcome,
  isInDoubt,
  type KeyState,
  nameOf,
  type ObjectPath,
} from "#store/storage/drive/drive.ts";
import { pagesOnDrive } from "#store/storage/drive/name-pages.ts";
import { isUploadKey, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { isUuidText, NULL_VERSION_ID } from "#store/storage/xl-meta/uuid.ts";
import { deleteMarkerSummary, type VersionSummary } from "#store/storage/xl-meta/version-summary.ts";
import { isReadable, XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { readKey } from "../protocol/read-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { pollDrives } from "../set/query-drives.ts";
import { copiesMin } from "../set/quorum.ts";
import type { DamagedKeyPolicy } from "../store.ts";
import { healKey } from "./heal-version.ts";
import { quarantineId, replaceOn } from "./quarantine-version.ts";

/** The version id under which quarantine keeps data without a readable version. */
const DAMAGED = "damaged";

/**
 * The listing entry for an unreadable key: an empty object of 1970, whose download fails. A delete marker would hide
 * the key, and a mirror would then delete the key's backup.
 */
export const PLACEHOLDER: readonly VersionSummary[] = [
  { ...deleteMarkerSummary(NULL_VERSION_ID, 0), isDeleteMarker: false, isPlaceholder: true },
];

interface Remnant {
  readonly drive: Drive;
  readonly state: KeyState;
}

interface Damage {
  /** The number of drives whose xl.meta cannot be decoded. */
  readonly drives: number;
  /** The remains of the key, if it is unreadable; else empty. */
  readonly remnants: readonly Remnant[];
}

/** True if drives refused because they cannot decode their xl.meta. */
export function isCorruptMetaError(error: unknown): boolean {
  return error instanceof QuorumError && error.detail.isDamaged === true;
}

/**
 * Heals or removes the damaged xl.meta files that block the delete of a key. Returns true if something changed, so that
 * the delete may be tried again. Throws QuorumError if too few drives respond, and DriveError if a drive fails.
 */
export async function clearDamage(
  sets: readonly ErasureSet[],
  key: ObjectPath,
  how: { readonly locks: Locks; readonly onDamage: DamagedKeyPolicy },
): Promise<boolean> {
  let isChanged = false;
  for (const set of sets) {
    const { drives, remnants } = await damageOf(set, key);
    if (drives > 0 && remnants.length === 0) {
      await healKey(set, key, how.locks, { deep: false });
      isChanged ||= (await damageOf(set, key)).drives < drives; // also true if it was healed concurrently
    } else if (drives === 0) {
      isChanged = true;
    } else if (how.onDamage !== "keep") {
      isChanged = (await removeRemnants(set, key, remnants, how)) || isChanged;
    }
  }
  return isChanged;
}

async function removeRemnants(
  set: ErasureSet,
  key: ObjectPath,
  seen: readonly Remnant[],
  { locks, onDamage }: { readonly locks: Locks; readonly onDamage: DamagedKeyPolicy },
): Promise<boolean> {
  using _ = await locks.acquire(nameOf(key));
  const { remnants } = await damageOf(set, key);

  // Most drives respond with their damage, another node overwrites the key, and the others respond with that version.
  const wasSeen = ({ drive, state }: Remnant): boolean =>
    seen.some((one) => one.drive === drive && one.state.stamp === state.stamp);
  if (!remnants.every(wasSeen)) return true;

  for (const remnant of remnants) await removeFrom(set, key, remnant, onDamage === "quarantine");
  return remnants.length > 0;
}

/**
 * Copies the remains of an unreadable key into quarantine, so that a put can replace the key's xl.meta without
 * destroying the older versions. Returns false if a drive has failed. Does nothing if other drives can heal the key.
 */
export async function quarantineRemains(set: ErasureSet, key: ObjectPath): Promise<boolean> {
  try {
    const { remnants } = await damageOf(set, key);
    for (const remnant of remnants) await quarantineOn(set, key, remnant);
    return true;
  } catch (error) {
    if (error instanceof DriveError || error instanceof QuorumError) return false;
    throw error;
  }
}

/**
 * True if the key has remains, but no pool can read any of them. Always false for sherd's own documents: a corrupt one
 * may hold a restriction and must not pass for deleted. Throws QuorumError if too few drives respond.
 */
export async function isUnrecoverable(sets: readonly ErasureSet[], key: ObjectPath): Promise<boolean> {
  if (key.bucket === SYSTEM_BUCKET && !isUploadKey(key)) return false;
  let isDamaged = false;
  for (const set of sets) {
    if ((await damageOf(set, key)).remnants.length > 0) isDamaged = true;
    else if ((await readKey(set, key, true)).merged.versions.length > 0) return false;
  }
  return isDamaged;
}

async function damageOf(set: ErasureSet, key: ObjectPath): Promise<Damage> {
  const behind = set.hints?.behind(key) ?? null;
  const remnants: Remnant[] = [];
  /** The number of drives that may still have a version: all but those that show none or a damaged file. */
  let mayHold = set.size;
  let damaged = 0;

  const take = (position: number, response: DriveOutcome<KeyState>): void => {
    const canVote = !set.rebuilding.has(position) && behind?.has(position) !== true;
    if (!response.ok || !canVote || isInDoubt(response.value)) return;

    const { meta } = response.value;
    if (meta !== null) remnants.push({ drive: present(set.drives[position], "a drive"), state: response.value });
    if (meta !== null && !isReadable(meta)) damaged++;
    if (meta === null || !isReadable(meta)) mayHold--;
  };

  await pollDrives(set, (drive) => drive.read(key), take);
  return { drives: damaged, remnants: damaged > 0 && mayHold < copiesMin(set, key) ? remnants : [] };
}

/** Returns the names of the key's data directories on a drive. */
async function dataDirsOn(drive: Drive, key: ObjectPath): Promise<string[]> {
  const dataDirs: string[] = [];
  for await (const page of pagesOnDrive(drive, key)) {
    if (!page.ok) throw page.error;

    for (const name of page.value.names.filter(isUuidText)) {
      if (await isDataDir(drive, key, name)) dataDirs.push(name);
    }
  }
  return dataDirs;
}

/** Tells a data directory of the key `photos` from the directory of another key, such as `photos/<uuid>/small.jpg`. */
async function isDataDir(drive: Drive, key: ObjectPath, name: string): Promise<boolean> {
  const directory = await drive.maintenance.dataDirectory(key, name);
  if (!directory.ok) throw directory.error;
  if (directory.value?.onlyParts === true) return true;

  // A stray file beside the shards, such as .DS_Store, must not keep a version out of the quarantine.
  const firstPart = await drive.shardSize({ ...key, dataDir: name, part: 1 });
  if (!firstPart.ok) throw firstPart.error;
  return firstPart.value !== null;
}

async function quarantineOn(set: ErasureSet, key: ObjectPath, { drive, state }: Remnant): Promise<void> {
  const dataDirs = await dataDirsOn(drive, key);

  for (const dataDir of dataDirs.length === 0 ? [""] : dataDirs) {
    const modTimeNs = state.stamp;
    const quarantined = await drive.maintenance.quarantine({
      ...key,
      id: quarantineId(key, { versionId: `${DAMAGED} ${dataDir}`, modTimeNs }),
      versionId: DAMAGED,
      modTimeNs,
      movedNs: set.resources.clock.nowNs(),
      dataDir,
      meta: state.meta ?? new Uint8Array(0),
    });
    if (!quarantined.ok) throw quarantined.error;
  }
}

async function removeFrom(set: ErasureSet, key: ObjectPath, remnant: Remnant, quarantines: boolean): Promise<void> {
  const { drive, state } = remnant;
  if (quarantines) await quarantineOn(set, key, remnant);

  await replaceOn(set, drive, key, { prior: state.stamp, meta: XlMeta.empty(), op: "", dataDirs: [] });

  // Remove only shard files. A directory with a UUID as its name can also hold other keys.
  const removed = await drive.maintenance.leftovers(key, true);
  if (!removed.ok) throw removed.error;
}
