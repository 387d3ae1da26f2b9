/**
 * Names on a drive: buckets, the folders of the system bucket, and uploads. Keys are in key-path.ts. Pure text. Source:
 * docs/internals/format.md §1, §6.1.
 */
import { isUuidText } from "../xl-meta/uuid.ts";

export const SYSTEM_BUCKET = ".minio.sys";
/** Begins the name of a folder in `.minio.sys/sherd` into which a repair has moved a damaged commit log. */
export const DAMAGED_LOG_PREFIX = "damaged-log-";
export const META_FILE = "xl.meta";

/** Paths relative to SYSTEM_BUCKET. */
export const SYSTEM_PATHS = {
  format: "format.json",
  tmp: "tmp",
  trash: "tmp/.trash",
  tmpOld: "tmp-old",
  multipart: "multipart",
  buckets: "buckets",
  config: "config",
  healing: "buckets/.healing.bin",
  /** The folder for sherd's own files. MinIO ignores it and leaves it in place. */
  sherd: "sherd",
} as const;

/** The folders of SYSTEM_BUCKET whose keys a rebuild or a comparison must heal, besides the buckets. */
export const HEALED_SYSTEM_FOLDERS = [SYSTEM_PATHS.config, SYSTEM_PATHS.buckets, SYSTEM_PATHS.multipart] as const;

/** MinIO's usage and listing caches, which can be in any set, whichever set their key hashes to. */
const MINIO_SET_CACHE = /^buckets\/(?:[^/]+\/)?(?:\.usage-cache\.bin(?:\.bkp)?|\.metacache)(?:\/|$)/;

const MINIO_SCANNER_STATE = /^buckets\/\.(?:usage\.json(?:\.bkp)?|bloomcycle\.bin|background-heal\.json)$/;

/** True for a system object that sherd does not need, and that MinIO re-creates by itself. */
export function isMinioCache({ bucket, path }: { readonly bucket: string; readonly path: string }): boolean {
  return bucket === SYSTEM_BUCKET && (MINIO_SET_CACHE.test(path) || MINIO_SCANNER_STATE.test(path));
}

/** True for a document of which every pool has its own copy. It is never moved, and a sealed drive still takes it. */
export function isPoolLocal({ bucket, path }: { readonly bucket: string; readonly path: string }): boolean {
  if (bucket !== SYSTEM_BUCKET) return false;
  return path === "pool.bin" || path.startsWith("config/.sherd-changes") || isMinioCache({ bucket, path });
}

const BUCKET_NAME = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;
/** Names that older MinIO servers accepted. Such buckets are listed, but cannot be created. */
const OLD_BUCKET_NAME = /^[A-Za-z0-9][A-Za-z0-9._:-]{1,61}[A-Za-z0-9]$/;
const IP_ADDRESS = /^(\d+\.){3}\d+$/;

function isReserved(name: string): boolean {
  return name === "minio" || name === SYSTEM_BUCKET || name === ".minio";
}

function hasBadDots(name: string): boolean {
  return name.includes("..") || name.includes(".-") || name.includes("-.") || IP_ADDRESS.test(name);
}

/** True if a client may create a bucket with this name. */
export function isBucketName(name: string): boolean {
  return BUCKET_NAME.test(name) && !isReserved(name) && !hasBadDots(name);
}

/** True if a directory in a drive's root is a bucket. */
export function isBucketDirectory(name: string): boolean {
  return OLD_BUCKET_NAME.test(name) && !isReserved(name) && !hasBadDots(name);
}

// ---- uploads

const UPLOAD_DIR = /^([0-9a-f-]{36})(?:x(\d{1,19}))?$/i;

/** The folder of all uploads of a key. `key`: in the client's form. */
export function uploadParent(bucket: string, key: string): string {
  return new Bun.CryptoHasher("sha256").update(`${bucket}/${key}`).digest("hex");
}

/** Names the directory of an upload. `initiatedNs` is in ns since 1970. */
export function uploadDirName(uuid: string, initiatedNs: bigint): string {
  return `${uuid}x${initiatedNs}`;
}

/** Path of an upload below SYSTEM_BUCKET. */
export function uploadPath(bucket: string, key: string, uploadDir: string): string {
  return `${SYSTEM_PATHS.multipart}/${uploadParent(bucket, key)}/${uploadDir}`;
}

/** True if the key is an upload's directory, or anything else below the uploads directory. */
export function isUploadKey(key: { readonly bucket: string; readonly path: string }): boolean {
  return key.bucket === SYSTEM_BUCKET && key.path.startsWith(`${SYSTEM_PATHS.multipart}/`);
}

/**
 * When an upload began, from the name of its directory. Null for names from before 2025: only the upload's xl.meta has
 * the time.
 */
export function uploadInitiatedNs(uploadDir: string): bigint | null {
  const nanoseconds = UPLOAD_DIR.exec(uploadDir)?.[2];
  return nanoseconds === undefined ? null : BigInt(nanoseconds);
}

/** The upload id that clients get. */
export function encodeUploadId(deploymentId: string, uploadDir: string): string {
  return Buffer.from(`${deploymentId}.${uploadDir}`, "utf8").toString("base64url");
}

/** The directory that a client's upload id names. Null: the id is not valid, so there is no such upload. */
export function decodeUploadId(uploadId: string): string | null {
  const decoded = Buffer.from(uploadId, "base64url").toString("latin1");
  const dot = decoded.indexOf(".");
  const name = dot < 0 ? uploadId : decoded.slice(dot + 1);
  const uuid = UPLOAD_DIR.exec(name)?.[1];
  return uuid !== undefined && isUuidText(uuid) ? name : null;
}

/** The directory of the shard files that `op` has staged, in the form that a drive's read calls take. */
export function stagedFolder(op: string, dataDir: string): { bucket: string; path: string; dataDir: string } {
  return { bucket: SYSTEM_BUCKET, path: "tmp", dataDir: `${op}.${dataDir}` };
}

/** The path of staged data, relative to the drive's root. */
export function stagePath(op: string, dataDir: string): string {
  const folder = stagedFolder(op, dataDir);
  return `${folder.bucket}/${folder.path}/${folder.dataDir}`;
}

/** The file of the key index on the drive at `root`. */
export function indexPath(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/index.db`;
}

// ---- resizes

/** In the root of a drive. It begins with a dot, so that neither sherd nor MinIO takes it for a bucket. */
export const RESIZE_FOLDER = ".sherd-resize";
const INNER_SLOT = `/${RESIZE_FOLDER}/new`;

/** The endpoint or path of the second slot that a drive has during a resize. */
export function innerSlotOf(drive: string): string {
  return `${drive}${INNER_SLOT}`;
}

/** Where the inner slot is while its entries move to the root of the drive. */
export function risingSlotOf(drive: string): string {
  return `${drive}/${RESIZE_FOLDER}/rising`;
}

/** An empty folder on a drive whose objects a resize has moved away, until the drive is used again. */
export function freedFlagOf(drive: string): string {
  return `${drive}/${RESIZE_FOLDER}/freed`;
}

/** The endpoint or path of the drive that a slot is on. The two slots of a drive in a resize give the same. */
export function driveOf(slot: string): string {
  return slot.endsWith(INNER_SLOT) ? slot.slice(0, -INNER_SLOT.length) : slot;
}
