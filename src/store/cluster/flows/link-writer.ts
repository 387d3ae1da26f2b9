/**
 * LinkWriter writes one staged file of a remote drive over links. The drive's JavaScript does not see these writes, so
 * it leases their space beforehand. Writes name their offset, so several can be in flight, each on a link of its own,
 * and one that has failed can be repeated by RPC.
 */
import { good } from "#base/core/fan-out.ts";
import type { Semaphore } from "#base/core/semaphore.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import { stagePath } from "#store/storage/drive/paths.ts";
import { LINK_MEMORY_BYTES } from "#store/storage/drive/shard-access.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { StagedFile } from "../wire/data-calls.ts";
import type { ShardLinks } from "./shard-links.ts";

/** The writes to one drive that may have a link at once. A drive that hangs keeps no more threads on either side. */
export const LINK_WRITES_MAX = 16;
/** Smaller writes are cheaper as an RPC. A whole file needs a lease of its own, which is one too. */
const BYTES_MIN = { whole: 256 * 1024, append: 64 * 1024 };
const LEASE_BYTES = 8 * 1024 * 1024;
/** While writes overlap, the next lease is requested when this much is left, so that none of them waits for it. */
const RENEW_AT_BYTES = LEASE_BYTES / 2;
/** A lease is used for a part of its term only, so that it does not lapse during a write. */
const LEASE_MS = WAIT_MS.call / 3;

export interface LinkTarget {
  readonly drive: Pick<Drive, "state" | "leaseSpace">;
  /** The peer's number for the drive. */
  readonly number: number;
  readonly links: ShardLinks;
  /** LINK_WRITES_MAX slots for all files of the drive. */
  readonly slots: Semaphore;
}

export class LinkWriter {
  /** Bytes of all writes that have begun, of those that have not ended, and the sum up to which writes may begin. */
  private sentBytes = 0;
  private inFlightBytes = 0;
  private leasedUpToBytes = 0;
  private leasedUntilMs = 0;
  private isLeaseRefused = false;
  private renewal: Promise<DriveOutcome<boolean>> | null = null;

  /**
   * Creates a writer for one staged file. `kind`: "whole" is one write that creates the file. For "append" the drive
   * has created it.
   */
  constructor(
    private readonly target: LinkTarget,
    private readonly file: StagedFile,
    private readonly kind: keyof typeof BYTES_MIN,
  ) {}

  /**
   * Writes bytes over a shard link. Returns null if they were not written, or perhaps only in part. The caller must
   * then send them by RPC.
   */
  async write(bytes: Uint8Array, offset: number): Promise<DriveOutcome<void> | null> {
    const { slots, links } = this.target;
    if (bytes.length < BYTES_MIN[this.kind] || bytes.length > LINK_MEMORY_BYTES || this.isLeaseRefused) return null;

    const arrivedMs = links.clock.elapsedMs();
    if (!slots.tryAcquire(1)) await slots.acquire(1);
    try {
      // A drive that has held all slots for this long may hang. Its circuit breaker learns that only from an RPC.
      const isStalled = links.clock.elapsedMs() - arrivedMs > WAIT_MS.transfer;
      return isStalled ? null : await this.writeInSlot(bytes, offset);
    } finally {
      slots.release(1);
    }
  }

  private async writeInSlot(bytes: Uint8Array, offset: number): Promise<DriveOutcome<void> | null> {
    const { drive, number, links } = this.target;
    const { op, dataDir, part } = this.file;
    const link = drive.state === "ok" ? links.take() : null;
    if (link === null) return null;

    const lease = this.hasLease(bytes.length) ? good(true) : await this.renewLease(bytes.length);
    const path = `${stagePath(op, dataDir)}/part.${part}`;
    const request = { drive: number, path, bytes, offset, creates: this.kind === "whole" };
    // The writes that waited for the same lease may have used it up.
    const writing = lease.ok && this.leftBytes >= bytes.length ? link.write(request) : null;
    if (writing === null) {
      links.give(link, true);
      return lease.ok ? null : lease;
    }

    const isOverlapping = this.inFlightBytes > 0;
    this.sentBytes += bytes.length;
    this.inFlightBytes += bytes.length;
    const renewal = isOverlapping && this.leftBytes < RENEW_AT_BYTES ? this.renewLease(0) : null;

    const errno = await writing;
    this.inFlightBytes -= bytes.length;
    links.give(link, errno === 0);

    // A lease that reached the drive after the commit or the unstage would create the staged directory again.
    if (renewal !== null) await renewal;

    // After a failure the RPC finds out what is wrong, and the drive's circuit breaker with it.
    return errno === 0 ? good(undefined) : null;
  }

  private get leftBytes(): number {
    return this.leasedUpToBytes - this.sentBytes;
  }

  private hasLease(bytes: number): boolean {
    return bytes <= this.leftBytes && this.target.links.clock.elapsedMs() < this.leasedUntilMs;
  }

  private renewLease(neededBytes: number): Promise<DriveOutcome<boolean>> {
    this.renewal ??= this.requestLease(this.kind === "whole" ? neededBytes : LEASE_BYTES);
    return this.renewal;
  }

  /**
   * Leases space on the drive for `bytes` more bytes. A lease replaces the one before it, so it covers the writes in
   * flight too.
   */
  private async requestLease(bytes: number): Promise<DriveOutcome<boolean>> {
    const { drive, links } = this.target;
    const upToBytes = this.sentBytes + bytes;
    const untilMs = links.clock.elapsedMs() + LEASE_MS;

    const lease = await drive.leaseSpace(this.file.op, this.file.dataDir, this.inFlightBytes + bytes);
    this.renewal = null;
    this.isLeaseRefused = !lease.ok || !lease.value;
    this.leasedUpToBytes = this.isLeaseRefused ? 0 : upToBytes;
    this.leasedUntilMs = untilMs;
    return lease;
  }
}
