/**
 * The note `.minio.sys/sherd/level` says which level a build must run to use the drive (ADR 0146). It is read before
 * the commit log, and before anything is written. A drive without one is at level 1. Every later release must write the
 * note in a form that this one reads.
 */
import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import { documentType, NewerDocumentError } from "#base/core/formats/document-type.ts";
import { FIRST_LEVEL, levelRefusal } from "#base/core/level.ts";
import type { VersionRange } from "#base/core/versions.ts";
import { type Disk, Errno, step } from "#base/sys/disk.ts";
import { errnoText } from "../drive/errno-text.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import type { DriveNotes } from "./drive-notes.ts";

const NAME = "level";
const BYTES_MAX = 4096;

const LEVEL_NOTE = z.object({
  level: z.int().min(FIRST_LEVEL),
  /** The release that has written the note, so that an older one can say what to install. */
  release: z.string(),
});
export type LevelNote = z.infer<typeof LEVEL_NOTE>;

/** @storedFormat */
export const LEVEL_DOCUMENT = documentType({ name: "sherd/level", version: 1, schema: LEVEL_NOTE, ifDamaged: "throw" });

export type FoundLevel =
  | { readonly kind: "noted"; readonly note: LevelNote }
  | { readonly kind: "absent" }
  /** The note is damaged or of a later form, so the drive may be at any level. */
  | { readonly kind: "unknown"; readonly reason: string }
  /** The drive has failed the read. That says nothing about its level. */
  | { readonly kind: "unreadable"; readonly reason: string };

/** Reads the note of the slot at the absolute path `root`. */
export async function readLevel(disk: Disk, root: string): Promise<FoundLevel> {
  const path = `${root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${NAME}`;
  const buffer = new Uint8Array(new ArrayBuffer(BYTES_MAX));
  const { error, results } = await disk.run([step.readFile(path, buffer)]);
  if (error === Errno.ENOENT || error === Errno.ENOTDIR) return { kind: "absent" };
  if (error !== 0) return { kind: "unreadable", reason: `${path} cannot be read: ${errnoText(error)}` };

  try {
    return { kind: "noted", note: LEVEL_DOCUMENT.parse(buffer.subarray(0, results[0]), path) };
  } catch (cause) {
    if (cause instanceof NewerDocumentError) return { kind: "unknown", reason: cause.message };
    if (!(cause instanceof FormatError)) throw cause;
    return { kind: "unknown", reason: `${cause.message}: copy it from another drive of the store` };
  }
}

/** Why a build with these levels must leave the drive alone, and what to do; null = it may use the drive. */
export function driveLevelRefusal(found: FoundLevel, levels: VersionRange): string | null {
  if (found.kind === "absent") return null;
  if (found.kind !== "noted") return found.reason;

  const refusal = levelRefusal(found.note.level, levels, found.note.release);
  return refusal === null ? null : `it ${refusal}`;
}

/** The level of an open drive. */
export class DriveLevel {
  private raising: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly notes: DriveNotes,
    private durable: number,
  ) {}

  /**
   * The drive's level. Records and files of this level may be written to the drive: no build that lacks the level will
   * open it.
   */
  get current(): number {
    return this.durable;
  }

  /**
   * Raises the drive's level to the level in `note`, and never lowers it. If the drive fails, `current` stays as it is.
   */
  raise(note: LevelNote): Promise<void> {
    // In turn, or a slow write of a lower level could replace the note of a higher one.
    const raised = this.raising.then(() => this.write(note));
    this.raising = raised;
    return raised;
  }

  private async write(note: LevelNote): Promise<void> {
    if (note.level <= this.durable) return;

    const written = await this.notes.write(NAME, LEVEL_DOCUMENT.encode(note), true);
    if (written.ok) this.durable = note.level;
  }
}
