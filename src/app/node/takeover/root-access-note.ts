/**
 * Each drive keeps the stored value of `api root_access` in a plain note. The note needs neither a quorum nor a master
 * key, so root stays off while the stored settings are unreadable.
 */
import { good } from "#base/core/fan-out.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { pollDrives } from "#store/erasure/set/query-drives.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";

export const ROOT_ACCESS_NOTE = "root-access";

export type RootAccess = "on" | "off";

/** Returns "off" if any online drive says so, and null if sherd has never applied the settings of this store. */
export async function readRootAccess(sets: readonly ErasureSet[]): Promise<RootAccess | null> {
  const texts = new Set<string | null>();
  const read = (drive: Drive) => drive.maintenance.readNote(ROOT_ACCESS_NOTE);
  await Promise.all(sets.map((set) => pollDrives(set, read, (_, note) => texts.add(textOf(note)))));

  if (texts.has("off")) return "off";
  return texts.has("on") ? "on" : null;
}

/** Updates the notes on the drives of this process. A failure is ignored, because any drive's note is enough. */
export async function saveRootAccess(sets: readonly ErasureSet[], value: RootAccess): Promise<void> {
  const save = async ({ node, maintenance }: Drive): Promise<DriveOutcome<void>> => {
    if (node !== undefined) return good(undefined);
    if (textOf(await maintenance.readNote(ROOT_ACCESS_NOTE)) === value) return good(undefined);

    return await maintenance.writeNote(ROOT_ACCESS_NOTE, Buffer.from(value), true);
  };
  await Promise.all(sets.map((set) => pollDrives(set, save, () => undefined)));
}

function textOf(note: DriveOutcome<Uint8Array | null>): string | null {
  return note.ok && note.value !== null ? Buffer.from(note.value).toString() : null;
}
