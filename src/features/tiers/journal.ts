/**
 * The tier journal: one system document for each piece of unfinished work. A record is written before the change that
 * it is about, and says only which key to check. The key's committed versions decide what is done (ADR 0095).
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { Store } from "#store/erasure/store.ts";

const FOLDER = "config/sherd-tier-journal/";
/** A sweep lists one folder at a time, which bounds its memory. */
export const JOURNAL_FOLDERS: readonly string[] = [..."0123456789abcdef"].map((digit) => `${FOLDER}${digit}/`);

const REMOTE = z.object({ tier: z.string(), name: z.string(), versionId: z.string() });
const COMMON = z.object({ bucket: z.string(), key: z.string(), createdMs: z.number() });
const RECORD = z.discriminatedUnion("kind", [
  /** The key may have dropped its references to these objects. `recalledId`: the version that took their data back. */
  COMMON.extend({ kind: z.literal("release"), remotes: z.array(REMOTE).readonly(), recalledId: z.string().optional() }),
  /** This object may have been uploaded without being committed. */
  COMMON.extend({ kind: z.literal("upload"), remote: REMOTE, isMultipart: z.boolean() }),
  /** This version may need a restored copy, or have one that will expire. `isRecall`: it may need a recall. */
  COMMON.extend({ kind: z.literal("restore"), versionId: z.string(), isRecall: z.boolean().optional() }),
]);
export type JournalRecord = z.infer<typeof RECORD>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-tier-journal/<0-f>/<hash>.json",
  version: 1,
  schema: RECORD,
  ifDamaged: "empty",
});

/**
 * Returns the record's path. Records with the same `id` replace each other. Throws QuorumError and
 * NewerDocumentError.
 */
export async function writeRecord(store: Store, id: string, record: JournalRecord): Promise<string> {
  const hash = new Bun.CryptoHasher("sha256").update(id).digest("hex");
  const path = `${FOLDER}${hash[0]}/${hash.slice(1, 33)}.json`;
  const document = DOCUMENT.at(store, path);

  // Only the id of a restore comes again. The others are new, and their writers need not wait for a read.
  if (record.kind === "restore") await document.change(() => record);
  else await document.write(record);
  return path;
}

/**
 * Reads a journal record, or returns null if the record is gone or damaged. Throws QuorumError if too few drives
 * respond, and NewerDocumentError for a record of a newer release.
 */
export function readRecord(store: Store, path: string): Promise<JournalRecord | null> {
  return DOCUMENT.at(store, path).read();
}

/** Removes the record, unless it has been replaced since it was read. Throws QuorumError. */
export async function removeRecord(store: Store, path: string, { createdMs }: JournalRecord): Promise<void> {
  await DOCUMENT.at(store, path).change((stored) => (stored?.createdMs === createdMs ? "remove" : "keep"));
}
