/**
 * Recognizes the writes that another server replicates to this one, and parses their headers. The dialect is MinIO's.
 * `X-Minio-Source-Mtime` and `X-Minio-Source-Etag` also come from ordinary clients; they have no effect there.
 * Source: docs/reference/s3.md §4.18.
 */
import { parseRfc3339 } from "#base/core/formats/go-time.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { CRC_KEY, OWN_CRC_KEY } from "#domain/object/context/version-info.ts";
import { invalidArgument } from "../wire/wire-error.ts";
import type { Call } from "./call.ts";

export const REPLICATION_CHECK = "x-minio-source-replication-check";
export const SOURCE_MARKER = "x-minio-source-deletemarker";
export const SOURCE_MTIME = "x-minio-source-mtime";
/** The headers with the time of each setting's last change. */
export const SETTING_TIMES = {
  tags: "x-minio-source-replication-tagging-timestamp",
  retention: "x-minio-source-replication-retention-timestamp",
  legalHold: "x-minio-source-replication-legalhold-timestamp",
} as const;

/** Every replicated write, part or delete has one of these headers. */
const REPLICATION_HEADERS = ["x-minio-source-replication-request", REPLICATION_CHECK, SOURCE_MARKER] as const;
const SEAL_PARTS = ["Iv", "Seal-Algorithm", "Sealed-Key"] as const;
const SEAL_TEXT = /^[\w+/=-]{1,256}$/;
/** The headers with an encrypted checksum, and the MetaSys entries in which they are stored. */
const SEALED_CHECKSUMS = [
  ["x-minio-replication-ssec-crc", CRC_KEY],
  ["x-sherd-replication-ssec-crc", OWN_CRC_KEY],
] as const;
const AHEAD_NS_MAX = 5_000_000_000n;
const TAGS_AHEAD_NS_MAX = 15n * 60n * 1_000_000_000n;

/** Whether another server replicates this write. */
export function isReplicated(headers: ReadonlyMap<string, string>): boolean {
  for (const name of REPLICATION_HEADERS) if (headers.has(name)) return true;
  return headers.get("x-amz-replication-status") === "REPLICA";
}

/**
 * Refuses, with InvalidArgument, a request that chooses the id of its new version without being replicated. Such a
 * request could overwrite an old version.
 */
export function refuseChosenVersion(call: Call): void {
  const id = call.query.get("versionId");
  if (id !== undefined && id !== "") {
    throw invalidArgument("This operation does not accept a version-id.", "versionId", id.slice(0, 128));
  }
}

/** Returns a header's time in ns since 1970; null if it is absent or Go's zero time. Throws InvalidArgument. */
function timeFrom(call: Call, name: string): bigint | null {
  const text = call.request.headers.get(name) ?? "";
  const timeNs = text === "" ? 0n : parseRfc3339(text);
  if (timeNs === null) throw invalidArgument("A time is not in the format of RFC 3339.", name, text.slice(0, 64));
  return timeNs > 0n ? timeNs : null;
}

/**
 * Like `timeFrom`, and throws ClockAhead (503) for a time in the future. A sender's wrong clock thus becomes lag.
 * Otherwise the time would raise the stamps of the drives, and with them the times of other keys.
 */
export function pastTimeFrom(call: Call, name: string): bigint | null {
  const timeNs = timeFrom(call, name);
  const aheadNs = (timeNs ?? 0n) - call.objects.clock.nowNs();
  if (aheadNs <= AHEAD_NS_MAX) return timeNs;

  const seconds = aheadNs / 1_000_000_000n;
  throw new ObjectError("ClockAhead", `${name} is ${seconds} s ahead of this server: check the clocks of both sites.`);
}

/**
 * Returns when the tags were changed. That time raises no stamps, so it may be as far ahead as the sender's signature.
 * One beyond that gets ClockAhead (503): it would outrank all changes that the real source makes until then.
 */
export function tagsTimeFrom(call: Call): bigint | null {
  const timeNs = timeFrom(call, SETTING_TIMES.tags);
  const isPlausible = (timeNs ?? 0n) - call.objects.clock.nowNs() <= TAGS_AHEAD_NS_MAX;
  return isPlausible ? timeNs : pastTimeFrom(call, SETTING_TIMES.tags);
}

/** Whether the body is the ciphertext of a version with SSE-C. */
export function hasSeal({ request }: Call): boolean {
  return SEAL_PARTS.some((part) => request.headers.has(sealHeaderOf(part)));
}

function sealHeaderOf(part: string): string {
  return `x-minio-replication-server-side-encryption-${part.toLowerCase()}`;
}

/**
 * Returns the ETag that the version has at its source; "" if the sender names none. Throws InvalidArgument for a
 * malformed ETag.
 */
export function sourceEtagFrom(call: Call): string {
  const etag = (call.request.headers.get("x-minio-source-etag") ?? "").replaceAll('"', "");
  if (!/^[\x21-\x7e]{0,256}$/.test(etag)) throw invalidArgument("The ETag is not valid.", "x-minio-source-etag");
  return etag;
}

/**
 * Returns the MetaSys entries of a version with SSE-C, which travels as ciphertext; null for any other version. Throws
 * InvalidArgument if the sealed key is incomplete or malformed.
 */
export function sealFrom(call: Call, isUpload: boolean): Map<string, Uint8Array> | null {
  const { headers } = call.request;
  if (!hasSeal(call)) return null;

  const seal = new Map<string, Uint8Array>();
  for (const part of SEAL_PARTS) {
    const value = headers.get(sealHeaderOf(part)) ?? "";
    if (!SEAL_TEXT.test(value)) throw invalidArgument("The sealed key is incomplete or not valid.", sealHeaderOf(part));
    seal.set(`X-Minio-Internal-Server-Side-Encryption-${part}`, Buffer.from(value));
  }

  // It says that each part has a key of its own, which holds for every upload.
  if (isUpload || headers.has("x-minio-replication-encrypted-multipart")) {
    seal.set("X-Minio-Internal-Encrypted-Multipart", new Uint8Array(0));
  }
  for (const [name, value] of sealedChecksumFrom(call)) seal.set(name, value);
  return seal;
}

/** Returns the MetaSys entry with the encrypted checksum of a version with SSE-C, if the request has one. */
export function sealedChecksumFrom({ request }: Call): ReadonlyMap<string, Uint8Array> {
  const entries = new Map<string, Uint8Array>();
  for (const [header, name] of SEALED_CHECKSUMS) {
    const value = request.headers.get(header) ?? "";
    if (value !== "") entries.set(name, Buffer.from(value, "base64"));
  }
  return entries;
}
