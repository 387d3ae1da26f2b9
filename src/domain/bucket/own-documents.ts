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
import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import { documentType, NewerDocumentError } from "#base/core/formats/document-type.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import type { OwnDocument, OwnDocuments } from "./metadata-format.ts";

const STORED = z.object({ created: z.string().regex(/^-?\d{1,20}$/), documents: z.record(z.string(), z.string()) });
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
 * it is not known. `before`: the file that is being changed, whose unknown fields are kept.
 */
export function encodeOwnDocuments(all: OwnDocuments, created: bigint, before: Uint8Array | null = null): Uint8Array {
  const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const documents = Object.fromEntries([...all].map(([name, document]) => [name, text.decode(document)]));
  return DOCUMENT.encode({ ...DOCUMENT.decode(before), created: String(created), documents });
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

/** A newer version is a FormatError too: it makes this one bucket unreadable, and leaves the others alone. */
function parse(bytes: Uint8Array): z.infer<typeof STORED> {
  try {
    return DOCUMENT.parse(bytes);
  } catch (cause) {
    throw cause instanceof NewerDocumentError ? new FormatError(cause.message, { cause }) : cause;
  }
}
