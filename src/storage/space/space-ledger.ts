/**
 * SpaceLedger: a lower bound of a drive's free space between two measurements. It subtracts what the file system
 * cannot know yet: the backlog of the log, and the claims of writes in flight. Sizes are in bytes. No I/O.
 */
import type { DriveSpace } from "../drive/drive.ts";

/** What one claim may create: a staging directory, a shard file, the key's directory and its xl.meta. */
const INODES_PER_CLAIM = 4;

/** What applying the log can take at most. */
export interface Backlog {
  readonly bytes: number;
  readonly inodes: number;
}

export class SpaceLedger {
  /** Infinite if the file system reports no size. Negative if another program took what the log needs. */
  freeBytes = Number.POSITIVE_INFINITY;
  freeInodes = Number.POSITIVE_INFINITY;
  /** The number of claims in flight. */
  private claims = 0;
  private claimedBytes = 0;
  /** What the latest measurement may have missed. */
  private unseenBytes = 0;
  private unseenInodes = 0;

  /** True if `freeBytes` includes estimates, so that it may rise when those writes have ended. */
  get hasPendingWrites(): boolean {
    return this.unseenBytes > 0;
  }

  /** Dispose of the claim when its bytes are on the drive, or in the backlog. Only a measurement returns them. */
  claim(bytes: number): Disposable {
    this.freeBytes -= bytes;
    this.freeInodes -= INODES_PER_CLAIM;
    this.unseenBytes += bytes;
    this.unseenInodes += INODES_PER_CLAIM;

    this.claims++;
    this.claimedBytes += bytes;
    return {
      [Symbol.dispose]: () => {
        this.claims--;
        this.claimedBytes -= bytes;
      },
    };
  }

  /** Call it before statvfs. A write that ends between statvfs and its result would otherwise be counted by neither. */
  beginMeasurement(backlog: Backlog): void {
    this.unseenBytes = backlog.bytes + this.claimedBytes;
    this.unseenInodes = backlog.inodes + INODES_PER_CLAIM * this.claims;
  }

  endMeasurement(space: DriveSpace): void {
    this.freeBytes = space.freeBytes - this.unseenBytes;
    if (space.totalInodes > 0) this.freeInodes = space.freeInodes - this.unseenInodes;
  }
}
