/**
 * The durable records of lost versions: one small file ("note") for each, on every drive of its set, so that any node
 * can list them (docs/internals/format.md §10). It is named `lost/<folder>/<hash of the key>-<hash of the version>`.
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import type { MergedVersion } from "#store/erasure/protocol/merge-versions.ts";
import { readKeyUnreported } from "#store/erasure/protocol/read-version.ts";
import type { KeyReading } from "#store/erasure/protocol/reconcile-key.ts";
import type { LostVersion } from "#store/erasure/set/damage.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";

const ROOT = "lost";
/** Sixteen folders keep each listing small. A set holds up to 16,384 records; the log names every lost version. */
const FOLDER_RECORDS_MAX = 1_024;
const NAME = /^[0-9a-f]{16}-[0-9a-f]{16}$/;

const RECORD = z.object({
  bucket: z.string(),
  /** On the drives, and as the client wrote it. */
  path: z.string(),
  key: z.string(),
  /** "" if no metadata can be read. */
  versionId: z.string(),
  /** Decimal. It distinguishes the version from a later one with the same id. */
  modTimeNs: z.string().regex(/^-?\d{1,20}$/),
  /** ms since 1970. */
  foundMs: z.number(),
  reason: z.string(),
});
export type LostRecord = z.infer<typeof RECORD>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "sherd/lost/<0-f>/<name>",
  version: 1,
  schema: RECORD,
  ifDamaged: "empty",
});

/** Records and logs the versions that are not recorded yet, and copies known records to drives that lack them. */
export async function recordLost(
  set: ErasureSet,
  key: ObjectPath,
  lost: readonly LostVersion[],
  log: Log,
): Promise<void> {
  const keyHash = hashOf(nameOf(key));
  const byDrive = await namesByDrive(set, folderOf(keyHash));
  const known = new Set(byDrive.flat());

  for (const { versionId, modTimeNs, reason } of lost) {
    const name = `${keyHash}-${hashOf(`${versionId} ${modTimeNs}`)}`;
    const record = known.has(name) ? await readRecord(set, name) : null;
    const fresh: LostRecord = {
      bucket: key.bucket,
      path: key.path,
      key: decodeKey(key.path),
      versionId,
      modTimeNs: String(modTimeNs),
      foundMs: set.clock.nowMs(),
      reason,
    };

    if (known.has(name) || known.size < FOLDER_RECORDS_MAX) {
      known.add(name);
      const bytes = DOCUMENT.encode(record ?? fresh);
      const toHeal = set.drives.filter((_, i) => record === null || byDrive[i]?.includes(name) !== true);
      await Promise.all(toHeal.map(async (drive) => await drive?.maintenance.writeNote(pathOf(name), bytes, true)));
    }

    const place = { bucket: key.bucket, key: fresh.key, version: versionId, ...set.logFields };
    if (record === null) log.error("object version lost", { ...place, message: reason });
  }
}

/** Removes all records of a key, after a heal has verified every shard of it. */
export async function forgetLost(set: ErasureSet, key: ObjectPath, log: Log): Promise<void> {
  const names = await recordsOfKey(set, key);
  for (const name of names) await removeRecord(set, name);
  if (names.length > 0) log.info("lost version recovered", { bucket: key.bucket, key: decodeKey(key.path) });
}

async function recordsOfKey(set: ErasureSet, key: ObjectPath): Promise<readonly string[]> {
  const keyHash = hashOf(nameOf(key));
  return (await namesIn(set, folderOf(keyHash))).filter((name) => name.startsWith(keyHash));
}

/** The sorted names of all records that any drive has. `isFull`: more versions may be lost than could be recorded. */
export async function recordNames(
  set: ErasureSet,
): Promise<{ readonly names: readonly string[]; readonly isFull: boolean }> {
  const listed = await set.each((drive) => drive.maintenance.noteNames(ROOT));
  const folders = [...new Set(listed.flatMap((outcome) => (outcome.ok ? outcome.value : [])))].sort();
  const each = await Promise.all(folders.map((folder) => namesIn(set, `${ROOT}/${folder}`)));
  return { names: each.flat(), isFull: each.some(({ length }) => length >= FOLDER_RECORDS_MAX) };
}

/**
 * Reads a record from the first drive that has a readable copy, or returns null. Throws NewerDocumentError if the
 * record needs a newer release.
 */
export async function readRecord(set: ErasureSet, name: string): Promise<LostRecord | null> {
  for (const position of set.byNode) {
    const note = await set.drives[position]?.maintenance.readNote(pathOf(name));
    const record = note?.ok === true ? DOCUMENT.decode(note.value, `sherd/${pathOf(name)}`) : null;
    if (record !== null) return record;
  }
  return null;
}

export async function removeRecord(set: ErasureSet, name: string): Promise<void> {
  await set.each((drive) => drive.maintenance.writeNote(pathOf(name), null, false));
}

/**
 * The current state of a record's version. "gone": it was deleted or overwritten. "unknown": there is no quorum to
 * decide.
 */
export async function versionOf(
  set: ErasureSet,
  { bucket, path, versionId, modTimeNs }: LostRecord,
): Promise<{ readonly reading: KeyReading; readonly version: MergedVersion } | "gone" | "unknown"> {
  try {
    const reading = await readKeyUnreported(set, { bucket, path });
    const isIt = (header: MergedVersion["header"]): boolean =>
      header.versionId === versionId && header.modTime === BigInt(modTimeNs);

    const version = reading.merged.versions.find(({ header }) => isIt(header));
    if (version !== undefined) return { reading, version };
    return reading.merged.undecided.some(isIt) ? "unknown" : "gone";
  } catch (error) {
    if (error instanceof QuorumError) return "unknown";
    throw error;
  }
}

async function namesIn(set: ErasureSet, folder: string): Promise<readonly string[]> {
  return [...new Set((await namesByDrive(set, folder)).flat())].sort();
}

async function namesByDrive(set: ErasureSet, folder: string): Promise<readonly (readonly string[])[]> {
  const listed = await set.each((drive) => drive.maintenance.noteNames(folder));
  return listed.map((outcome) => (outcome.ok ? outcome.value.filter((name) => NAME.test(name)) : []));
}

function hashOf(text: string): string {
  return Bun.hash.xxHash64(text).toString(16).padStart(16, "0");
}

function folderOf(hash: string): string {
  return `${ROOT}/${hash.slice(0, 1)}`;
}

function pathOf(name: string): string {
  return `${folderOf(name)}/${name}`;
}
