/** The rule of a full drive (ADR 0062): what a write needs at worst, and what it must leave to others. No I/O. */
import type { Change, ObjectPath } from "../drive/drive.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { LogSize } from "../log/log-segments.ts";
import type { Overlay } from "../log/overlay.ts";
import { PURGE_STATUS_KEY } from "../xl-meta/replication-status.ts";

export const MIB = 1024 * 1024;
/** What a directory takes, and the unit in which files grow. */
export const BLOCK_BYTES = 4096;
/** The maximum number of segments on a small drive, and the unit to which their size is rounded. */
const SMALL_LOG = { segments: 16, unitBytes: MIB / 4 };
/** A change stores the new and the old xl.meta beside the log, and applying it writes a third copy. */
const LARGE_META_COPIES = 3;

/** On a small drive a segment and the ballast take at most these shares, so that several can share a file system. */
const SEGMENT_SHARE = 1 / 1024;
const BALLAST_SHARE = 1 / 64;
const BALLAST_MIB = { min: 4, max: 64 };

/**
 * What space is used for, in the order in which a drive that fills up refuses it.
 * - data: shards, inline objects, uploads, and heals that add any of these.
 * - bookkeeping: hints and other notes of more than a block, and the build of the key index.
 * - metadata: what users may need before they can remove: delete markers, changes of locks, and documents.
 * - removal: every change that leaves its key no larger, and the tombstones with which an expiry may begin.
 */
export type Purpose = "data" | "bookkeeping" | "metadata" | "removal";

/** What each purpose must leave, in units of the ballast. The ballast itself counts as space that is left. */
const BALLASTS_LEFT: Readonly<Record<Purpose, number>> = { data: 1.5, bookkeeping: 1, metadata: 0.5, removal: 0 };

/** The bytes that `purpose` must leave. `oversizedBytes`: the largest oversized xl.meta, or 0. */
export function bytesToLeave(purpose: Purpose, ballastBytes: number, oversizedBytes: number): number {
  if (purpose === "removal") return 0;
  return BALLASTS_LEFT[purpose] * ballastBytes + LARGE_META_COPIES * oversizedBytes;
}

/** True if a removal from such an xl.meta needs more than half of what is always left for removals. */
export function isOversized(metaBytes: number, ballastBytes: number): boolean {
  return LARGE_META_COPIES * metaBytes > (BALLASTS_LEFT.metadata * ballastBytes) / 2;
}

/** The xl.meta of a key before and after a change; 0 bytes = there is none. */
export interface MetaSizes {
  readonly oldBytes: number;
  readonly newBytes: number;
  /** One of them is too large for a record of the log. */
  readonly isLarge: boolean;
}

export interface SpaceNeed {
  readonly purpose: Purpose;
  /** What the key takes more once the change is applied. */
  readonly growthBytes: number;
  /** The most that the change takes until then. Its shards have been claimed already. */
  readonly peakBytes: number;
  /** The change needs free blocks before it can be logged. */
  readonly isLarge: boolean;
}

export function needOf(key: ObjectPath, change: Change, sizes: MetaSizes): SpaceNeed {
  const { isLarge } = sizes;
  const oldBytes = wholeBlocks(sizes.oldBytes);
  const newBytes = wholeBlocks(sizes.newBytes);

  const isNewKey = oldBytes === 0 && newBytes > 0;
  const directoryBytes = isNewKey ? key.path.split("/").length * BLOCK_BYTES : 0;
  const imageBytes = isLarge ? oldBytes + newBytes : 0;
  const growthBytes = Math.max(0, directoryBytes + newBytes - oldBytes);
  const peakBytes = directoryBytes + imageBytes + newBytes;

  return { purpose: purposeOf(key, change, growthBytes), growthBytes, peakBytes, isLarge };
}

function purposeOf(key: ObjectPath, change: Change, growthBytes: number): Purpose {
  if (change.kind === "replace") return growthBytes > 0 || change.dataDirs.length > 0 ? "data" : "removal";

  const isDocument = key.bucket === SYSTEM_BUCKET && !key.path.startsWith("multipart/");
  if (change.kind === "put" && change.data.kind !== "none" && !isDocument) return "data";
  return growthBytes > 0 && !precedesRemoval(change) ? "metadata" : "removal";
}

/** True for the patch that turns versions into tombstones, which the next commit removes (purge-versions.ts). */
export function precedesRemoval(change: Change): boolean {
  return change.kind === "patch-versions" && change.patches.every(({ metaSys }) => metaSys.has(PURGE_STATUS_KEY));
}

/** The most that applying the log can take. `fileBytes`: the size of the images that are files beside the log. */
export function backlogBytes(overlay: Overlay, fileBytes: number): number {
  return (overlay.directories + overlay.size) * BLOCK_BYTES + overlay.imageBytes + fileBytes;
}

export function ballastBytesFor(driveBytes: number): number {
  const mib = Math.floor((driveBytes * BALLAST_SHARE) / MIB);
  return Math.min(Math.max(mib, BALLAST_MIB.min), BALLAST_MIB.max) * MIB;
}

/** The size of the commit log on a drive of `driveBytes`: as configured, unless the drive is too small for that. */
export function logSizeFor(wanted: LogSize, driveBytes: number): LogSize {
  const { segments, unitBytes } = SMALL_LOG;
  const fitting = Math.max(1, Math.floor((driveBytes * SEGMENT_SHARE) / unitBytes)) * unitBytes;
  // Some file systems in user space report no size.
  if (driveBytes <= 0 || fitting >= wanted.segmentBytes) return wanted;
  return { segmentBytes: fitting, totalBytes: segments * fitting };
}

function wholeBlocks(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}
