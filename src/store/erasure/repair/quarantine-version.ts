/**
 * Moves dangling versions into the quarantine of the drives that hold them, restores them, and drops them. A drive
 * first copies the version into its quarantine durably. A commit then removes it from the key, under the key's lock and
 * after rereading all drives.
 */
import { assert, present } from "#base/core/assert.ts";
import type { Locks } from "#base/core/locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { QuarantinedVersion } from "#store/storage/drive/drive.ts";
import { type Drive, nameOf, type ObjectPath, type Stamp } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { QUARANTINE_FOLDER, readQuarantined } from "#store/storage/local/quarantine.ts";
import { isReadable, XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { readKeyWaitingForAll } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import { hasWriteInDoubt } from "../protocol/resolve-doubt.ts";
import { type FolderPage, mergedPages } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { type Dangling, danglingVersions } from "./inspect-key.ts";

const ID = /^[\w-]+$/;
const QUARANTINE: ObjectPath = { bucket: SYSTEM_BUCKET, path: `${SYSTEM_PATHS.sherd}/${QUARANTINE_FOLDER}` };

export interface QuarantinedPart {
  readonly drive: Drive;
  readonly version: QuarantinedVersion;
}

/** The id of a version in quarantine. It is the same on every drive that holds a part of the version. */
export function quarantineId(key: ObjectPath, version: { versionId: string; modTimeNs: bigint }): string {
  const text = `${key.bucket}/${key.path} ${version.versionId} ${version.modTimeNs}`;
  return (Bun.hash.xxHash64(text) as bigint).toString(16).padStart(16, "0");
}

/** Moves those of the `wanted` versions that still dangle. Returns how many. Throws DriveError and QuorumError. */
export async function quarantineVersions(
  set: ErasureSet,
  key: ObjectPath,
  wanted: readonly Dangling[],
  locks: Locks,
): Promise<number> {
  using _ = await locks.acquire(nameOf(key));
  const reading = await readKeyWaitingForAll(set, key);
  const still = danglingVersions(set, reading).filter((found) =>
    wanted.some(
      (w) => w.position === found.position && w.versionId === found.versionId && w.modTimeNs === found.modTimeNs,
    ),
  );

  for (const [position, versions] of Map.groupBy(still, (found) => found.position)) {
    await moveFrom(set, reading, position, versions);
  }
  return still.length;
}

async function moveFrom(
  set: ErasureSet,
  reading: KeyReading,
  position: number,
  versions: readonly Dangling[],
): Promise<void> {
  const { key } = reading;
  const drive = present(set.drives[position], "a drive with the dangling version");
  const state = present(reading.states[position], "its state");
  const meta = XlMeta.decode(present(state.meta, "its xl.meta")); // a copy, because others use the bytes that were read

  for (const version of versions) {
    const isCommitted = reading.merged.versions.some(({ header }) => header.versionId === version.versionId);
    assert(!isCommitted, "no committed version is quarantined");

    const single = XlMeta.empty();
    single.setEncoded(present(meta.find(version.versionId), "its version"), meta.inlineData(version.versionId));
    const quarantined = await drive.maintenance.quarantine({
      ...key,
      id: quarantineId(key, version),
      versionId: version.versionId,
      modTimeNs: version.modTimeNs,
      movedNs: set.resources.clock.nowNs(),
      dataDir: single.dataDirFreedBy(version.versionId),
      meta: single.encode(),
    });
    if (!quarantined.ok) throw quarantined.error;
  }

  for (const { versionId } of versions) meta.removeVersion(versionId);
  await replaceOn(set, drive, key, { prior: state.stamp, meta, op: "", dataDirs: [] });
}

/** Replaces the xl.meta of a key on one drive only. Nothing happens if the key has changed since `prior`. */
export async function replaceOn(
  set: ErasureSet,
  drive: Drive,
  key: ObjectPath,
  change: { readonly prior: Stamp; readonly meta: XlMeta; readonly op: string; readonly dataDirs: readonly string[] },
): Promise<void> {
  const state = await drive.read(key);
  if (!state.ok) throw state.error;

  const { promised, stamp: held } = state.value;
  const stamp = set.resources.stamps.above(later(promised, held));
  const { prior, op, dataDirs } = change;
  const meta = change.meta.encode();
  const response = await drive.commit(key, { kind: "replace", meta, op, dataDirs }, { stamp, prior, settles: [] });
  if (!response.ok) throw response.error;
  if (!response.value.accepted) return; // the key has changed

  const settled = await drive.settle(key, stamp);
  if (!settled.ok) throw settled.error;
}

/**
 * Restores a version on every drive that has a part of it in quarantine, and returns the number of drives. A drive that
 * has the version again keeps its own. Throws QuorumError if a write of the key is in doubt, and DriveError if a drive
 * fails.
 */
export async function restoreQuarantined(set: ErasureSet, id: string, locks: Locks): Promise<number> {
  let restored = 0;
  for (const { drive, version } of await quarantinedParts(set, id)) {
    if (await restoreOn(set, drive, version, locks)) restored++;
  }
  return restored;
}

/**
 * Permanently removes a version from quarantine, and returns the number of drives. Throws DriveError if a drive cannot
 * remove its part.
 */
export async function dropQuarantined(set: ErasureSet, id: string): Promise<number> {
  if (!ID.test(id)) return 0;
  const folders = await set.each((drive) => drive.readDirectory(QUARANTINE.bucket, `${QUARANTINE.path}/${id}`));

  let dropped = 0;
  for (const [position, folder] of folders.entries()) {
    if (!folder.ok) continue;
    const gone = await present(set.drives[position], "a drive that responded").maintenance.dropQuarantined(id);
    if (!gone.ok) throw gone.error;
    dropped++;
  }
  return dropped;
}

/** What the drives that respond have of a version in quarantine. */
async function quarantinedParts(set: ErasureSet, id: string): Promise<QuarantinedPart[]> {
  if (!ID.test(id)) return [];

  const found = await set.each((drive) => readQuarantined((name) => drive.maintenance.readNote(name), id));
  return found.flatMap((part, position) => {
    const drive = set.drives[position];
    return drive != null && part.ok && part.value !== null ? [{ drive, version: part.value }] : [];
  });
}

/** The parts of the first `limit` versions in quarantine, by id. */
export async function firstQuarantined(set: ErasureSet, limit: number): Promise<QuarantinedPart[][]> {
  const versions: QuarantinedPart[][] = [];
  for await (const { names } of quarantinePages(set)) {
    for (const id of names) {
      if (versions.length >= limit) return versions;

      const parts = await quarantinedParts(set, id);
      if (parts.length > 0) versions.push(parts);
    }
  }
  return versions;
}

/** The number of versions in quarantine. */
export async function countQuarantine(set: ErasureSet): Promise<number> {
  let count = 0;
  for await (const { names } of quarantinePages(set)) count += names.length;
  return count;
}

function quarantinePages(set: ErasureSet): AsyncGenerator<FolderPage> {
  return mergedPages(QUARANTINE, async (call) => {
    const pages = await set.each(call);
    return pages.flatMap((page) => (page.ok ? [page.value] : []));
  });
}

async function restoreOn(set: ErasureSet, drive: Drive, version: QuarantinedVersion, locks: Locks): Promise<boolean> {
  const key = { bucket: version.bucket, path: version.path };
  using _ = await locks.acquire(nameOf(key));
  // Nothing may be written while an operation is in doubt: the newer stamp would imply that it is resolved.
  if (await hasWriteInDoubt(set, key)) {
    throw new QuorumError("ReadQuorum", `a write of ${key.bucket}/${key.path} is in doubt and must be resolved first`);
  }

  const state = await drive.read(key);
  if (!state.ok) throw state.error;
  const meta = state.value.meta === null ? XlMeta.empty() : XlMeta.decode(state.value.meta);
  if (meta.find(version.versionId) !== undefined) return false;
  if (!isReadable(version.meta)) return false; // it was corrupt when it was quarantined

  const single = XlMeta.decode(version.meta);
  const own = present(single.find(version.versionId), "the version in quarantine");
  meta.setEncoded(own, single.inlineData(version.versionId));

  const op = set.resources.rng.uuid();
  const staged = await drive.maintenance.stageQuarantined(version, op);
  if (!staged.ok) throw staged.error;
  const made = await drive.makeBucket(key.bucket);
  if (!made.ok && made.error.code !== "Exists") throw made.error;

  const dataDirs = version.dataDir === "" ? [] : [version.dataDir];
  await replaceOn(set, drive, key, { prior: state.value.stamp, meta, op, dataDirs });
  const now = await drive.read(key);
  if (!now.ok) throw now.error;
  if (now.value.meta === null || XlMeta.decode(now.value.meta).find(version.versionId) === undefined) return false;

  const dropped = await drive.maintenance.dropQuarantined(version.id);
  if (!dropped.ok) throw dropped.error;
  return true;
}
