/** What a drive reports about its file system. Sizes are in bytes. */

/** What a drive is on (ADR 0034). The names mean nothing, but can be compared across nodes. Undefined = unknown. */
export interface DriveLocation {
  /** Equal for drives that use up the same space. */
  readonly fileSystem?: string | undefined;
  /** Equal for drives that fail together. */
  readonly disk?: string | undefined;
  /** It is on the root file system of its machine. */
  readonly isOnRoot?: boolean | undefined;
}

/** The space of the drive's whole file system. */
export interface DriveSpace extends DriveLocation {
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly usedBytes: number;
  readonly freeInodes: number;
  readonly totalInodes: number;
}

/** With fewer free inodes, a drive rejects new data. */
export const FREE_INODES_MIN = 64;
