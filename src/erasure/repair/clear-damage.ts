/**
 * clearDamage: makes room for a delete that drives refuse because they cannot read their xl.meta of the key (ADR 0032).
 * If the other drives can tell what the file held, the key is healed, and the drives take the delete.
 *
 * Otherwise the key is beyond reading: so many files are damaged that the other drives, even with those that are
 * silent, have too few copies of any version. Listings show such a key as a delete marker, and the delete removes what
 * is left of it. Throws DriveError and QuorumError.
 */
import { present } from "../../core/assert.ts";
import type { Locks } from "../../core/locks.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import { type Drive, type DriveOutcome, type KeyState, nameOf, type ObjectPath } from "../../storage/drive/drive.ts";
import { isUploadKey, SYSTEM_BUCKET } from "../../storage/drive/paths.ts";
import { isUuidText, NULL_VERSION_ID } from "../../storage/xl-meta/uuid.ts";
import { deleteMarkerSummary, type VersionSummary } from "../../storage/xl-meta/version-summary.ts";
import { isReadable, XlMeta } from "../../storage/xl-meta/xl-meta.ts";
import { copiesMin } from "../protocol/judge-key.ts";
import { readKey } from "../protocol/read-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { pollDrives } from "../set/query-drives.ts";
import type { Remains } from "../store.ts";
import { healKey } from "./heal-version.ts";
import { quarantineId, replaceOn } from "./quarantine-version.ts";

/** The version id under which quarantine keeps data without a readable version. */
const DAMAGED = "damaged";

/**
 * The versions that a listing shows of a key that is beyond reading: one delete marker, so that a client can delete the
 * key.
 */
export const REMAINS: readonly VersionSummary[] = [deleteMarkerSummary(NULL_VERSION_ID, 0)];

interface Rest {
  readonly drive: Drive;
  readonly state: KeyState;
}
interface Damage {
  /** The number of drives whose xl.meta cannot be decoded. */
  readonly drives: number;
  /** What is left of the key, if it is beyond reading; else empty. */
  readonly rests: readonly Rest[];
}

/** True if drives refused because they cannot decode their xl.meta. */
export function isOfDamage(error: unknown): boolean {
  return error instanceof QuorumError && error.detail["isDamaged"] === true;
}

/** Returns true if something changed, so that the delete may be tried again. */
export async function clearDamage(
  sets: readonly ErasureSet[],
  key: ObjectPath,
  how: { readonly locks: Locks; readonly remains: Remains },
): Promise<boolean> {
  let isChanged = false;
  for (const set of sets) {
    const { drives, rests } = await damageOf(set, key);
    if (drives > 0 && rests.length === 0) {
      await healKey(set, key, how.locks, { deep: false });
      isChanged ||= (await damageOf(set, key)).drives < drives; // true also if somebody else healed it
    } else if (drives === 0) isChanged = true;
    else if (how.remains !== "keep") isChanged = (await removeRests(set, key, how)) || isChanged;
  }
  return isChanged;
}

async function removeRests(
  set: ErasureSet,
  key: ObjectPath,
  { locks, remains }: { readonly locks: Locks; readonly remains: Remains },
): Promise<boolean> {
  using _ = await locks.acquire(nameOf(key));
  const { rests } = await damageOf(set, key);
  for (const rest of rests) await removeFrom(set, key, rest, remains === "set aside");
  return rests.length > 0;
}

/**
 * True if something of the key is there, but no pool can read any of it. Always false for sherd's own documents: one
 * that is damaged may hold a restriction and must not pass for deleted.
 */
export async function isBeyondReading(sets: readonly ErasureSet[], key: ObjectPath): Promise<boolean> {
  if (key.bucket === SYSTEM_BUCKET && !isUploadKey(key)) return false;
  let isDamaged = false;
  for (const set of sets) {
    if ((await damageOf(set, key)).rests.length > 0) isDamaged = true;
    else if ((await readKey(set, key, true)).merged.versions.length > 0) return false;
  }
  return isDamaged;
}

async function damageOf(set: ErasureSet, key: ObjectPath): Promise<Damage> {
  const behind = set.hints?.behind(key) ?? null;
  const rests: Rest[] = [];
  /** The number of drives that may still have a version: all but those that show none or a damaged file. */
  let mayHold = set.size;
  let damaged = 0;
  const take = (position: number, answer: DriveOutcome<KeyState>): void => {
    const canVote = !set.rebuilding.has(position) && behind?.has(position) !== true;
    if (!answer.ok || !canVote || answer.value.prev !== null) return;
    const { meta } = answer.value;
    if (meta !== null) rests.push({ drive: present(set.drives[position], "a drive"), state: answer.value });
    if (meta !== null && !isReadable(meta)) damaged++;
    if (meta === null || !isReadable(meta)) mayHold--;
  };
  await pollDrives(set, (drive) => drive.read(key), take);
  return { drives: damaged, rests: damaged > 0 && mayHold < copiesMin(set, key) ? rests : [] };
}

async function removeFrom(
  set: ErasureSet,
  key: ObjectPath,
  { drive, state }: Rest,
  keepsAside: boolean,
): Promise<void> {
  const entries = await drive.readDirectory(key.bucket, key.path);
  if (!entries.ok && entries.error.code !== "NotFound") throw entries.error;
  const dataDirs = (entries.ok ? entries.value : [])
    .filter(({ name, isDirectory }) => isDirectory && isUuidText(name))
    .map(({ name }) => name);
  if (keepsAside)
    for (const dataDir of dataDirs.length === 0 ? [""] : dataDirs) {
      const modTimeNs = state.stamp;
      const kept = await drive.maintenance.quarantine({
        ...key,
        id: quarantineId(key, { versionId: `${DAMAGED} ${dataDir}`, modTimeNs }),
        versionId: DAMAGED,
        modTimeNs,
        movedNs: set.resources.clock.nowNs(),
        dataDir,
        meta: state.meta ?? new Uint8Array(0),
      });
      if (!kept.ok) throw kept.error;
    }
  await replaceOn(set, drive, key, { prior: state.stamp, meta: XlMeta.empty(), op: "", dataDirs: [] });
  const left = await drive.read(key);
  if (!left.ok) throw left.error;
  if (left.value.meta !== null) return; // somebody has written the key since
  for (const name of dataDirs) {
    const gone = await drive.maintenance.discardData(key, name);
    if (!gone.ok) throw gone.error;
  }
}
