/**
 * Reads and writes a bucket's "own documents": the sherd-specific settings that MinIO does not know, such as CORS
 * rules, website and ownership.
 *
 * MinIO drops unknown keys when it writes `.metadata.bin`. These documents are therefore in a file next to it,
 * `buckets/<bucket>/.sherd-documents.json`, which MinIO ignores and removes with the bucket. The file records the
 * bucket's creation time, so that if the bucket was deleted and recreated while a drive was offline, the old file on
 * that drive does not apply to the new bucket.
 *
 * Documents are UTF-8. Names from newer releases are preserved. Throws FormatError, because an unreadable document may
 * have contained a restriction.
 */
import { FormatError } from "../core/format-error.ts";
import { GO_ZERO_TIME } from "../core/formats/go-time.ts";
import type { OwnDocument, OwnDocuments } from "./metadata-format.ts";

const FORMAT_VERSION = 1;

/** The path of a bucket's sherd-specific settings, relative to `.minio.sys`. */
export function ownDocumentsPath(bucket: string): string {
  return `buckets/${bucket}/.sherd-documents.json`;
}

/**
 * Encodes the documents. `created` is the creation time in the bucket's metadata, in ns since 1970, or GO_ZERO_TIME if
 * it is not known.
 */
export function encodeOwnDocuments(all: OwnDocuments, created: bigint): Uint8Array {
  const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const documents = Object.fromEntries([...all].map(([name, document]) => [name, text.decode(document)]));
  return new TextEncoder().encode(JSON.stringify({ version: FORMAT_VERSION, created: String(created), documents }));
}

/** Decodes the documents. Returns none if they belong to an earlier bucket of the same name. */
export function decodeOwnDocuments(bytes: Uint8Array, created: bigint): OwnDocuments {
  const file = record(parsed(bytes));
  if (file["version"] !== FORMAT_VERSION) throw new FormatError("bucket documents: unknown version");
  const madeFor = time(file["created"]);
  const documents = new Map<OwnDocument, Uint8Array>();
  for (const [name, text] of Object.entries(record(file["documents"]))) {
    if (typeof text !== "string") throw new FormatError("bucket documents: a document is not a text");
    documents.set(name as OwnDocument, new TextEncoder().encode(text));
  }
  const isOfAnother = created !== GO_ZERO_TIME && madeFor !== GO_ZERO_TIME && created !== madeFor;
  return isOfAnother ? new Map() : documents;
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch {
    throw new FormatError("bucket documents: not JSON");
  }
}

function record(value: unknown): Record<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new FormatError("bucket documents: not an object");
  return value as Record<string, unknown>;
}

function time(value: unknown): bigint {
  if (typeof value !== "string" || !/^-?\d{1,20}$/.test(value)) throw new FormatError("bucket documents: not a time");
  return BigInt(value);
}
