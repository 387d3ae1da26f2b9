/**
 * Reads and writes a bucket's "own documents": the sherd-specific settings that MinIO does not know, such as CORS
 * rules, website and ownership.
 *
 * MinIO drops unknown keys when it writes `.metadata.bin`. These documents are therefore in a file next to it,
 * `buckets/<bucket>/.sherd-documents.json`, which MinIO ignores and removes with the bucket. The file records the
 * bucket's creation time, so that if the bucket was deleted and recreated while a drive was offline, the old file on
 * that drive does not apply to the new bucket.
 *
 * Some documents stand for one of MinIO's, such as a policy that MinIO could not read. Each counts only while MinIO has
 * not replaced or deleted its counterpart. That shows in the counterpart's time of change, which is therefore recorded.
 *
 * Documents are UTF-8. Names from newer releases are preserved. Throws FormatError, because an unreadable document may
 * have contained a restriction.
 */
import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import { documentType, NewerDocumentError } from "#base/core/formats/document-type.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import {
  type BucketDocument,
  type BucketMetadataFile,
  namesOwnDocuments,
  type OwnDocument,
  type OwnDocuments,
} from "./metadata-format.ts";

/** "lifecycleStarted" is not among them, because it has the digest of its rules. */
const COUNTERPARTS: ReadonlyMap<OwnDocument, BucketDocument> = new Map([
  ["ownPolicy", "policy"],
  ["ownTagging", "tagging"],
  ["transitionMinimum", "lifecycle"],
]);

/** For each own document, the times of change of its counterpart with which it counts, in ns since 1970. */
export type CounterpartTimes = Readonly<Record<string, readonly string[]>>;

const Time = z.string().regex(/^-?\d{1,20}$/);
const STORED = z.object({
  created: Time,
  documents: z.record(z.string(), z.string()),
  counterparts: z.record(z.string(), z.array(Time).readonly()).optional(),
});
/** @storedFormat */
export const DOCUMENT = documentType({
  name: "buckets/<bucket>/.sherd-documents.json",
  version: 1,
  schema: STORED,
  ifDamaged: "throw",
});

/** The path of a bucket's sherd-specific settings, relative to `.minio.sys`. */
export function ownDocumentsPath(bucket: string): string {
  return `buckets/${bucket}/.sherd-documents.json`;
}

/**
 * Encodes the documents. `created` is the creation time in the bucket's metadata, in ns since 1970, or GO_ZERO_TIME if
 * it is not known. `before`: the file that is being changed, whose unknown fields and other times are kept.
 */
export function encodeOwnDocuments(
  all: OwnDocuments,
  created: bigint,
  before: Uint8Array | null = null,
  times: CounterpartTimes = {},
): Uint8Array {
  const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const documents = Object.fromEntries([...all].map(([name, document]) => [name, text.decode(document)]));

  const earlier = DOCUMENT.decode(before);
  const kept = Object.entries({ ...earlier?.counterparts, ...times }).filter(([name]) => name in documents);
  const counterparts = kept.length === 0 ? undefined : Object.fromEntries(kept);
  return DOCUMENT.encode({ ...earlier, created: String(created), documents, counterparts });
}

/**
 * The times to record with documents whose counterparts are about to get the time `changedNs`. Their present time in
 * `metadata` counts too, because the two files are written one after the other.
 */
export function counterpartTimes(own: OwnDocuments, metadata: BucketMetadataFile, changedNs: bigint): CounterpartTimes {
  const pairs = [...COUNTERPARTS].filter(([name]) => own.has(name));
  return Object.fromEntries(pairs.map(([name, which]) => [name, [timeOf(metadata, which), String(changedNs)]]));
}

/**
 * Returns when a document was last changed. MinIO stores the bucket's creation time for a document that was never
 * changed.
 */
function timeOf({ updatedAt, created }: BucketMetadataFile, which: BucketDocument): string {
  return String(updatedAt[which] === GO_ZERO_TIME ? created : updatedAt[which]);
}

/** Decodes the documents that count with these metadata. */
export function ownDocumentsIn(bytes: Uint8Array, metadata: BucketMetadataFile, created: bigint): OwnDocuments {
  const superseded = supersededIn(bytes, metadata);
  return new Map([...decodeOwnDocuments(bytes, created)].filter(([name]) => !superseded.includes(name)));
}

/** Returns the documents in the file that no longer count, because MinIO has changed their counterparts. */
export function supersededIn(bytes: Uint8Array, metadata: BucketMetadataFile): OwnDocument[] {
  // MinIO drops this key whenever it writes. With it, other times come from concurrent requests.
  if (namesOwnDocuments(metadata)) return [];

  const { documents, counterparts } = parse(bytes);
  const isSuperseded = (name: OwnDocument, which: BucketDocument): boolean => {
    const times = counterparts?.[name] ?? [];
    return !times.includes(timeOf(metadata, which));
  };
  return [...COUNTERPARTS].flatMap(([name, which]) => (name in documents && isSuperseded(name, which) ? [name] : []));
}

/** Decodes the documents. Returns none if they belong to an earlier bucket of the same name. */
export function decodeOwnDocuments(bytes: Uint8Array, created: bigint): OwnDocuments {
  const stored = parse(bytes);
  const madeFor = BigInt(stored.created);
  const isOfAnother = created !== GO_ZERO_TIME && madeFor !== GO_ZERO_TIME && created !== madeFor;
  if (isOfAnother) return new Map();

  const text = new TextEncoder();
  return new Map(Object.entries(stored.documents).map(([name, one]) => [name as OwnDocument, text.encode(one)]));
}

/**
 * Parses the stored file. A newer version is a FormatError too: it makes this one bucket unreadable, and leaves the
 * others alone.
 */
function parse(bytes: Uint8Array): z.infer<typeof STORED> {
  try {
    return DOCUMENT.parse(bytes);
  } catch (cause) {
    throw cause instanceof NewerDocumentError ? new FormatError(cause.message, { cause }) : cause;
  }
}
