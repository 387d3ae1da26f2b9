/**
 * VersionSummary: what a listing shows of a version, and its form as a line of text in a row of the key index. The text
 * is equal on every drive that holds the same version. Sizes are those that clients sent, times ms since 1970.
 */
import { decodeChecksumRecords } from "#base/codec/checksum.ts";
import { metaSysOf, metaUsrOf } from "./version-metadata.ts";
import { VERSION_TYPE } from "./version-type.ts";
import { isTransitioned } from "./xl-meta-header.ts";
import type { AnyVersion } from "./xl-meta-version.ts";

export interface VersionSummary {
  /** "null" or a UUID as text. */
  readonly versionId: string;
  readonly modTimeMs: number;
  readonly isDeleteMarker: boolean;
  readonly sizeBytes: number;
  readonly etag: string;
  readonly storageClass: string;
  /** null = no checksum is stored, or it cannot be decoded. */
  readonly checksum: { readonly algorithm: string; readonly type: string } | null;
  /**
   * The canonical id of the owner in the version's own access control list; "" = it has no list, and belongs to the
   * owner of the bucket.
   */
  readonly owner: string;
  /** URL-encoded tags. Lifecycle rules filter by them without reading the key. */
  readonly tagging: string;
  /**
   * Marks the placeholder for a key whose metadata is damaged beyond repair. Its other fields are made up, so nothing
   * may be decided by them. An index row never has it.
   */
  readonly isPlaceholder?: true;
}

/**
 * FIELD and RECORD separate the fields and the summaries. A version whose fields contain one of them has no text form.
 */
const FIELD = "\u001f";
const RECORD = "\u001e";
const ACTUAL_SIZE_KEY = "X-Minio-Internal-actual-size";
const COMPRESSION_KEY = "X-Minio-Internal-compression";
/** The access control list, a JSON document with a field `owner` (bucket/acl.ts). */
const ACL_KEY = "x-sherd-acl";
const CHECKSUM_KEY = "x-minio-internal-crc";
const OWN_CHECKSUM_KEY = "x-minio-internal-sherd-crc";
const TIER_KEY = "x-minio-internal-transition-tier";
const ENCRYPTION_PREFIX = "x-minio-internal-server-side-encryption-";

/** The summary of a delete marker. `modTimeMs` is in ms since 1970. */
export function deleteMarkerSummary(versionId: string, modTimeMs: number): VersionSummary {
  return {
    versionId,
    modTimeMs,
    isDeleteMarker: true,
    sizeBytes: 0,
    etag: "",
    storageClass: "STANDARD",
    checksum: null,
    owner: "",
    tagging: "",
  };
}

/** The listing entry for a decoded version. */
export function summarize(version: AnyVersion): VersionSummary {
  const common = { versionId: version.versionId, modTimeMs: Number(version.modTime / 1_000_000n) };
  if (version.type === VERSION_TYPE.deleteMarker) return deleteMarkerSummary(common.versionId, common.modTimeMs);

  const meta = metaUsrOf(version);
  return {
    ...common,
    isDeleteMarker: false,
    sizeBytes: clientBytes(version),
    etag: meta.get("etag") ?? "",
    storageClass: tierOf(version) ?? meta.get("x-amz-storage-class") ?? "STANDARD",
    checksum: version.type === VERSION_TYPE.object ? checksumShape(version.metaSys) : null,
    owner: ownerOf(metaSysOf(version)),
    tagging: meta.get("X-Amz-Tagging") ?? "",
  };
}

/** The name of the remote tier that has the data; null = they are on the drives. */
function tierOf(version: AnyVersion): string | null {
  if (version.type !== VERSION_TYPE.object || !isTransitioned(version)) return null;
  return Buffer.from(version.metaSys.get(TIER_KEY) ?? []).toString("utf8");
}

function ownerOf(metaSys: ReadonlyMap<string, Uint8Array>): string {
  const list = metaSys.get(ACL_KEY);
  if (list === undefined || list.length === 0) return "";

  try {
    const { owner } = JSON.parse(Buffer.from(list).toString("utf8")) as { owner?: unknown };
    return typeof owner === "string" ? owner : "";
  } catch {
    return ""; // a list that cannot be decoded counts as absent
  }
}

/** The size that the client sent. The stored size may differ, after compression or encryption. */
function clientBytes(version: Exclude<AnyVersion, { type: typeof VERSION_TYPE.deleteMarker }>): number {
  const metaSys = metaSysOf(version);
  const text = metaSys.get(ACTUAL_SIZE_KEY);
  if (text !== undefined) {
    const size = Number(Buffer.from(text).toString("latin1"));
    if (Number.isSafeInteger(size) && size >= 0) return size;
  }

  if (!metaSys.has(COMPRESSION_KEY) && !isEncrypted(metaSys)) return version.sizeBytes;

  const sizes =
    version.type === VERSION_TYPE.object
      ? version.partActualSizes
      : version.parts.map(({ actualBytes }) => actualBytes);
  return sizes.reduce((sum, size) => sum + Math.max(0, size), 0);
}

function isEncrypted(metaSys: ReadonlyMap<string, Uint8Array>): boolean {
  for (const name of metaSys.keys()) if (name.toLowerCase().startsWith(ENCRYPTION_PREFIX)) return true;
  return false;
}

function checksumShape(metaSys: ReadonlyMap<string, Uint8Array>): VersionSummary["checksum"] {
  const own = metaSys.get(OWN_CHECKSUM_KEY);
  const bytes = own ?? metaSys.get(CHECKSUM_KEY);
  if (bytes === undefined || isEncrypted(metaSys)) return null;

  try {
    const [record] = decodeChecksumRecords(bytes, own !== undefined);
    return record === undefined ? null : { algorithm: record.algorithm, type: record.type };
  } catch {
    return null; // a checksum that cannot be decoded is not shown; the data have hashes of their own
  }
}

/** The text form; null = a field has characters that the text form cannot hold. */
export function summaryText(v: VersionSummary): string | null {
  const { etag, storageClass, checksum, owner, tagging } = v;
  const algorithm = checksum?.algorithm ?? "";
  const type = checksum?.type ?? "";

  const texts = `${etag} ${storageClass} ${algorithm} ${type} ${owner} ${tagging}`;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these two are the separators
  if (/[\u001e\u001f]/.test(texts) || !texts.isWellFormed()) return null;

  const numbers = `${v.versionId}${FIELD}${v.modTimeMs}${FIELD}${v.isDeleteMarker ? 1 : 0}${FIELD}${v.sizeBytes}`;
  const text = `${numbers}${FIELD}${etag}${FIELD}${storageClass}${FIELD}${algorithm}${FIELD}${type}`;
  // Empty fields at the end are left out.
  if (tagging !== "") return `${text}${FIELD}${owner}${FIELD}${tagging}`;
  return owner === "" ? text : `${text}${FIELD}${owner}`;
}

/** The summary in the fields of a text, the first of them at index `at`. */
export function summaryOfFields(fields: readonly string[], at: number): VersionSummary {
  const algorithm = fields[at + 6] as string;
  return {
    versionId: fields[at] as string,
    modTimeMs: Number(fields[at + 1]),
    isDeleteMarker: fields[at + 2] === "1",
    sizeBytes: Number(fields[at + 3]),
    etag: fields[at + 4] as string,
    storageClass: fields[at + 5] as string,
    checksum: algorithm === "" ? null : { algorithm, type: fields[at + 7] as string },
    owner: fields[at + 8] ?? "",
    tagging: fields[at + 9] ?? "",
  };
}

export function joinSummaries(texts: readonly string[]): string {
  return texts.join(RECORD);
}

export function splitSummaries(text: string): VersionSummary[] {
  return text === "" ? [] : text.split(RECORD).map((one) => summaryOfFields(one.split(FIELD), 0));
}
