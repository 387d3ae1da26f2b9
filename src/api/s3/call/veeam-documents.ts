/**
 * The two documents of Veeam's Smart Object Storage API, from which a backup server learns a repository's capacity.
 * They are virtual: every bucket has them, but they are neither stored nor listed. Source: docs/reference/s3.md §4.24.
 */
import { createHash } from "node:crypto";
import { quotaBytes } from "#domain/bucket/quota.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { WireError } from "../wire/wire-error.ts";
import { xmlDocument } from "../wire/xml.ts";
import { type Call, type S3Reply, xmlReply } from "./call.ts";
import { httpDate, quoted, rangeFrom } from "./headers.ts";

const FOLDER = ".system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/";
const SYSTEM = `${FOLDER}system.xml`;
const CAPACITY = `${FOLDER}capacity.xml`;
/** The block size in KiB that Veeam proposes for new jobs. Large blocks make fewer objects. */
const BLOCK_KIB = 4096;

export function isVeeamDocument(key: string): boolean {
  return key === SYSTEM || key === CAPACITY;
}

/** Serves GET and HEAD of a key for which `isVeeamDocument` holds. */
export async function veeamDocument(call: Call): Promise<S3Reply> {
  const document = call.key === SYSTEM ? systemDocument() : await capacityDocument(call);
  const headers = {
    ETag: quoted(createHash("md5").update(document).digest("hex")),
    "Last-Modified": httpDate(call.objects.clock.nowNs()),
    "Accept-Ranges": "bytes",
  };

  const range = rangeFrom(call.request.headers.get("range"), document.length); // the text is ASCII
  if (range === null) return xmlReply(200, document, headers);

  const { first, last } = range;
  const part = { ...headers, "Content-Range": `bytes ${first}-${last}/${document.length}` };
  return xmlReply(206, document.slice(first, last + 1), part);
}

function systemDocument(): string {
  const capabilities = [
    ["CapacityInfo", true],
    ["UploadSessions", false],
    ["IAMSTS", false],
  ] as const;
  return xmlDocument(
    "SystemInfo",
    [
      ["ProtocolVersion", '"1.0"'], // the quotes are part of the protocol
      ["ModelName", '"sherd"'],
      ["ProtocolCapabilities", capabilities],
      ["SystemRecommendations", [["KbBlockSize", BLOCK_KIB]]],
    ],
    null,
  );
}

/**
 * Builds the capacity document for Veeam. All figures are bytes. What is available is bounded by the drives, which
 * other buckets fill, too.
 */
async function capacityDocument({ objects, bucket: name, usableSpace }: Call): Promise<string> {
  const [bucket, usage, space] = await Promise.all([bucketOf(objects, name), objects.store.usage(name), usableSpace()]);
  if (usage === null) throw new WireError("SlowDownRead", "The size of the bucket is not known yet.");

  const capacity = quotaBytes(bucket.metadata.documents.quota) ?? space.totalBytes;
  return xmlDocument(
    "CapacityInfo",
    [
      ["Capacity", capacity],
      ["Available", Math.max(0, Math.min(capacity - usage.bytes, space.freeBytes))],
      ["Used", usage.bytes],
    ],
    null,
  );
}
