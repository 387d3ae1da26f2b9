/**
 * SpaceLedger: a lower bound of a file system's free space between two measurements. It subtracts what statvfs cannot
 * know yet: the backlog of each drive's log, and the claims of writes in flight. Sizes are in bytes.
 */
import type { DriveOutcome } from "../drive/drive.ts";
import type { DriveSpace } from "../drive/drive-space.ts";

/** What one claim may create: a staging directory, a shard file, the key's directory and its xl.meta. */
const INODES_PER_CLAIM = 4;

export interface SpaceAmount {
  bytes: number;
  inodes: number;
}

export interface LedgerDrive {
  /** The folder of the drive. During a resize, two pools have a slot in it. */
  readonly folder: string;
  releaseBallast(): Promise<void>;
  /** What applying its log can take at most. */
  readonly backlog: SpaceAmount;
  /** Has its log applied soon, because its removals free their space only then. */
  applySoon(): void;
  /** Applies its log. Null: no record can be applied. */
  applyNow(): Promise<unknown> | null;
}

export class SpaceLedger {
  /** The open drives of this process that are on the file system. */
  readonly drives = new Set<LedgerDrive>();
  /** Infinite if the file system reports no size. Negative if another program took what the logs need. */
  freeBytes = Number.POSITIVE_INFINITY;
  freeInodes = Number.POSITIVE_INFINITY;
  /** True if `freeBytes` includes estimates, so that it may rise when those writes have ended. */
  hasPendingWrites = false;
  /** The part of the claims that is leased to links. */
  leasedBytes = 0;
  /** True while a resize works with the reserve of a full drive (ADR 0062). */
  isLent = false;
  private readonly inFlight: SpaceAmount = { bytes: 0, inodes: 0 };
  /** For each measurement in progress, what it may miss. */
  private readonly unseen = new Set<SpaceAmount>();

  /**
   * Deducts the bytes of a write from the free space. Dispose of the claim when its bytes are on the drive, or in the
   * backlog. Only a measurement returns them.
   */
  claim(bytes: number): Disposable {
    this.freeBytes -= bytes;
    this.freeInodes -= INODES_PER_CLAIM;
    this.hasPendingWrites = true;
    for (const unseen of this.unseen) add(unseen, bytes, INODES_PER_CLAIM);

    add(this.inFlight, bytes, INODES_PER_CLAIM);
    return { [Symbol.dispose]: () => add(this.inFlight, -bytes, -INODES_PER_CLAIM) };
  }

  /** Returns the size of the file system; 0 = it is unknown, and nothing has changed. */
  async measure(statvfs: () => Promise<DriveOutcome<DriveSpace>>): Promise<number> {
    // Counted first: a write that ends between statvfs and its result would otherwise be in neither.
    const unseen = { ...this.inFlight };
    for (const { backlog } of this.drives) add(unseen, backlog.bytes, backlog.inodes);

    this.unseen.add(unseen);
    const space = await statvfs();
    this.unseen.delete(unseen);
    if (!space.ok || space.value.totalBytes === 0) return 0;

    this.freeBytes = space.value.freeBytes - unseen.bytes;
    if (space.value.totalInodes > 0) this.freeInodes = space.value.freeInodes - unseen.inodes;
    this.hasPendingWrites = unseen.bytes > 0;
    return space.value.totalBytes;
  }
}

function add(sum: SpaceAmount, bytes: number, inodes: number): void {
  sum.bytes += bytes;
  sum.inodes += inodes;
}
