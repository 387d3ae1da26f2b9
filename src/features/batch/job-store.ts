/**
 * JobStore keeps each batch job in one system document: its definition, its cursor and its counts. With a KMS the
 * document is encrypted, because a definition can hold secret keys. All methods throw QuorumError and KmsError.
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { JOB_TYPES } from "./definition.ts";

export const JOB_FOLDER = "config/sherd-batch/";
const ID = /^[a-z]+-[0-9A-Za-z]{22}:0$/;

const count = z.number().default(0);
const COUNTS = z.object({
  objects: count,
  objectsFailed: count,
  deleteMarkers: count,
  deleteMarkersFailed: count,
  bytesTransferred: count,
  bytesFailed: count,
});
export type JobCounts = z.infer<typeof COUNTS>;

const CONNECTION = z.object({
  isAddressKnown: z.boolean(),
  isSchemeKnown: z.boolean(),
  tlsVersion: z.string().nullable(),
});

const RECORD = z.object({
  id: z.string(),
  type: z.enum(JOB_TYPES),
  /** As `readYaml` returned it. */
  document: z.unknown(),
  bucket: z.string(),
  /** Distinguishes the bucket from a later one of the same name. In ns since 1970. */
  bucketCreated: z.string(),
  user: z.string(),
  /** The key whose permissions the job has. Null stands for root, whose key may change. */
  accessKey: z.string().nullable(),
  /** Of the key's secret, by `secretDigestOf`. Null for root. */
  secretDigest: z.string().nullable(),
  /** Of the request that started the job. */
  origin: z.object({ address: z.string(), isTls: z.boolean(), connection: CONNECTION, userAgent: z.string() }),
  /** Later versions are left alone. In ms since 1970, like the other times. */
  startedMs: z.number(),
  /** The start by the cautious clock. Ages count back from it. */
  agesFromMs: z.number(),
  updatedMs: z.number(),
  state: z.enum(["running", "complete", "failed"]).default("running"),
  isNotified: z.boolean().default(false),
  /** Every key up to this one is done, and `settled` counts them. A resumed job starts here. */
  cursor: z.string().default(""),
  settled: COUNTS.prefault({}),
  /** With the keys beyond the cursor. */
  counts: COUNTS.prefault({}),
  lastKey: z.string().default(""),
  retries: count,
  /** The last reason for which a key or the job failed, or for which the job waits. */
  failure: z.string().default(""),
});
export type JobRecord = z.infer<typeof RECORD>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-batch/<job>.json",
  version: 1,
  schema: RECORD,
  ifDamaged: "empty",
});

/** Fills in the progress of a job that has not begun. */
export function newRecord(fields: z.input<typeof RECORD>): JobRecord {
  return RECORD.parse(fields);
}

/** The path of a job's document. */
export function pathOf(id: string): string {
  return `${JOB_FOLDER}${id.replace(":0", "")}.json`;
}

export class JobStore {
  constructor(private readonly documents: Pick<ConfigDocuments, "read" | "write" | "change" | "remove" | "list">) {}

  async ids(): Promise<string[]> {
    const paths = await this.documents.list(JOB_FOLDER);
    return paths.map((path) => `${path.slice(JOB_FOLDER.length, -".json".length)}:0`);
  }

  /**
   * Reads the record of a job, or returns null if there is no such job. Throws QuorumError if too few drives respond.
   */
  async read(id: string): Promise<JobRecord | null> {
    return ID.test(id) ? await DOCUMENT.at(this.documents, pathOf(id)).read() : null;
  }

  create(record: JobRecord): Promise<void> {
    return DOCUMENT.at(this.documents, pathOf(record.id)).write(record);
  }

  /** Saves the progress. Returns false if the job was cancelled, or another node has ended it. */
  async update(record: JobRecord): Promise<boolean> {
    // Encoded at once, because the running job goes on to change the record.
    const bytes = DOCUMENT.encode(record);
    const { id, state } = record;

    let isSaved = false;
    await this.documents.change(pathOf(id), (current) => {
      const stored = DOCUMENT.decode(current, pathOf(id))?.state;
      isSaved = stored === "running" || stored === state;
      return Promise.resolve(isSaved ? bytes : current);
    });
    return isSaved;
  }

  async remove(id: string): Promise<void> {
    if (ID.test(id)) await DOCUMENT.at(this.documents, pathOf(id)).remove();
  }
}
