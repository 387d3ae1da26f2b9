/**
 * DriveRecords keeps what each local drive is on in a note on the other drives of its set (ADR 0034). A drive that is
 * dead at the next start can then still be named by its serial number, and a mount point be told from a directory.
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { ReadOnlyFiles } from "#store/erasure/read/peek-document.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { pollDrives } from "#store/erasure/set/query-drives.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { DriveRecord } from "#store/storage/slot/drive-identity.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import { canRebuild } from "#store/storage/slot/use-drive.ts";

/** After a drive has refused a note, for example because it is full. */
const RETRY_MS = 30_000;

const text = z.string();
const RECORD = z.object({
  path: text,
  mountPoint: text,
  isOnRoot: z.boolean(),
  device: text,
  model: text,
  serial: text,
});
/** @storedFormat */
export const DOCUMENT = documentType({
  name: "sherd/drives/<position>",
  version: 1,
  schema: RECORD,
  ifDamaged: "empty",
});

export class DriveRecords {
  /** For each drive, the records that it is known to have. */
  private readonly saved = new Map<Drive, WeakSet<DriveRecord>>();
  private readonly retryMs = new Map<Drive, number>();
  private saving: Promise<unknown> | null = null;

  constructor(
    private readonly set: ErasureSet,
    private readonly slots: readonly DriveSlot[],
  ) {}

  /** Gives each online drive the records that it lacks. Makes no call if all have them. */
  save(): void {
    if (this.saving !== null || this.slots.every(({ record }) => record === null)) return;

    const due: Drive[] = [];
    for (const drive of this.set.drives) {
      if (drive === null) continue;
      // Another disk may come back in its place.
      if (!isOnline(drive)) this.saved.delete(drive);
      else if (this.isDue(drive)) due.push(drive);
    }
    if (due.length === 0) return;

    this.saving = Promise.all(due.map((drive) => this.saveOn(drive))).finally(() => {
      this.saving = null;
    });
    this.set.resources.background.track(this.saving.then(() => undefined));
  }

  /** The last record of the drive at a position. Null: there is none, or too few drives respond to trust one. */
  async recall(position: number): Promise<DriveRecord | null> {
    const responses: (Uint8Array | null)[] = [];
    await pollDrives(
      this.set,
      (drive) => drive.maintenance.readNote(noteOf(position)),
      (_, note) => {
        // A record of a newer release counts as no response, because an error would keep the drive offline.
        if (note.ok && !DOCUMENT.isNewer(note.value)) responses.push(note.value);
      },
    );
    if (!canRebuild(responses.length, this.set.size)) return null;

    // A drive that was offline has missed the move to a disk. Its record must not lead back to the root file system.
    const records = responses.flatMap((bytes) => DOCUMENT.decode(bytes) ?? []);
    return records.find(({ isOnRoot }) => !isOnRoot) ?? records[0] ?? null;
  }

  private isDue(drive: Drive): boolean {
    return this.unsavedOn(drive).length > 0 && this.set.clock.elapsedMs() >= (this.retryMs.get(drive) ?? 0);
  }

  private unsavedOn(drive: Drive): { readonly position: number; readonly record: DriveRecord }[] {
    return this.slots.flatMap(({ record, drive: open }, position) => {
      if (record === null || open === null || this.set.drives[position] === drive) return [];
      return this.saved.get(drive)?.has(record) === true ? [] : [{ position, record }];
    });
  }

  private async saveOn(drive: Drive): Promise<void> {
    const saved = this.saved.get(drive) ?? new WeakSet();
    this.saved.set(drive, saved);

    for (const { position, record } of this.unsavedOn(drive)) {
      if (!(await writeIfChanged(drive, noteOf(position), record))) {
        this.retryMs.set(drive, this.set.clock.elapsedMs() + RETRY_MS);
        return;
      }
      saved.add(record);
    }
  }
}

/** What the drive at `root` has noted about the one at a position of its set, read without a server; null = nothing. */
export function peekRecord(files: ReadOnlyFiles, root: string, position: number): DriveRecord | null {
  const bytes = files.read(`${root}/${SYSTEM_BUCKET}/sherd/${noteOf(position)}`);
  return DOCUMENT.isNewer(bytes) ? null : DOCUMENT.decode(bytes);
}

function noteOf(position: number): string {
  return `drives/${position}`;
}

/**
 * Writes a record to a drive, unless the drive has the same record or one of a newer release. Returns false if the
 * drive has failed.
 */
async function writeIfChanged({ maintenance }: Drive, note: string, record: DriveRecord): Promise<boolean> {
  const stored = await maintenance.readNote(note);
  if (!stored.ok) return false;
  if (DOCUMENT.isNewer(stored.value)) return true;

  const known = DOCUMENT.decode(stored.value);
  const next = { ...known, ...record };
  if (Bun.deepEquals(next, known)) return true;

  // After a power loss an older record could reappear, so a change is synced.
  const isUrgent = stored.value !== null;
  return (await maintenance.writeNote(note, DOCUMENT.encode(next), isUrgent)).ok;
}
