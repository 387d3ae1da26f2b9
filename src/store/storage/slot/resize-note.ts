/**
 * The note `.minio.sys/sherd/resize` remembers the last resize that a node was started for (ADR 0145). Every slot of
 * the node has a copy. It is read before the node knows its pools, so it cannot be a document of the store.
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import { type DriveDisk, step } from "#base/sys/disk.ts";
import type { Drive } from "../drive/drive.ts";
import { innerSlotOf, risingSlotOf, SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";

const NAME = "resize";
const BYTES_MAX = 256 * 1024;

export const RESIZE_NOTE = z.object({
  /** Grows with every change. A drive that was offline has a lower one. */
  serial: z.int(),
  /** The arguments of the old shape and of the wanted one, as on a command line. */
  from: z.array(z.string()),
  to: z.array(z.string()),
  /** The pools of `to` are the older ones, which lie at the roots of the drives. */
  isTurnedBack: z.boolean(),
  /** The pools that only `from` has are drained, and pool.bin says so. */
  hasEnded: z.boolean(),
  /** Ids of the pools that resizes have drained, and of those that have taken their objects. */
  drained: z.array(z.string()),
  filled: z.array(z.string()),
});
export type ResizeNote = z.infer<typeof RESIZE_NOTE>;

/** @storedFormat */
export const DOCUMENT = documentType({ name: "sherd/resize", version: 1, schema: RESIZE_NOTE, ifDamaged: "empty" });

/** The notes of all slots of the drive at `root`. One that cannot be read is left out. Throws NewerDocumentError. */
export async function readResizeNotes(disk: DriveDisk, root: string): Promise<ResizeNote[]> {
  const buffer = new Uint8Array(new ArrayBuffer(BYTES_MAX));
  const notes: ResizeNote[] = [];
  for (const slot of [root, innerSlotOf(root), risingSlotOf(root)]) {
    const path = `${slot}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${NAME}`;
    const { error, results } = await disk.run([step.readFile(path, buffer)]);
    const note = error === 0 ? DOCUMENT.decode(buffer.subarray(0, results[0]), path) : null;
    if (note !== null) notes.push(note);
  }
  return notes;
}

/** Durably writes the note, unless the slot has it or a later one. Returns false if the drive has failed. */
export async function saveResizeNote({ maintenance }: Drive, note: ResizeNote): Promise<boolean> {
  const stored = await maintenance.readNote(NAME);
  if (!stored.ok) return false;
  if ((DOCUMENT.decode(stored.value)?.serial ?? 0) >= note.serial) return true;

  return (await maintenance.writeNote(NAME, DOCUMENT.encode(note), true)).ok;
}
