/**
 * FrameAppender appends frames to a shard file. Drives take whole pages, and frames are no multiple of a page. So what
 * a frame has beyond its last whole page is kept here, and is written with the next one (ADR 0002).
 */
import { assert } from "#base/core/assert.ts";
import { good } from "#base/core/fan-out.ts";
import { PAGE_BYTES } from "#base/sys/disk.ts";
import type { DriveOutcome, ShardWriter } from "#store/storage/drive/drive.ts";

export interface Frames {
  /** `lead` bytes of headroom, and then one frame or several. Aligned to a page, so that the drive needs no copy. */
  readonly region: Uint8Array;
  /** The offset of the frames in their file, modulo a page. */
  readonly lead: number;
  /** They are known to end the file, which saves a write. */
  readonly isLast: boolean;
}

export class FrameAppender {
  private readonly tail = new Uint8Array(new ArrayBuffer(PAGE_BYTES));
  private tailBytes = 0;
  private writtenBytes = 0;

  constructor(private readonly file: ShardWriter) {}

  /**
   * Appends frames in whole pages, and keeps the remainder for the next call unless this is the last. The caller must
   * not touch the region until the call returns.
   */
  append({ region, lead, isLast }: Frames): Promise<DriveOutcome<void>> {
    assert(lead === this.tailBytes, "frames have headroom for the tail of those before");
    region.set(this.tail.subarray(0, lead));

    const bytes = isLast ? region.length : region.length - (region.length % PAGE_BYTES);
    this.tail.set(region.subarray(bytes));
    this.tailBytes = region.length - bytes;

    return this.write(region.subarray(0, bytes));
  }

  /** Syncs and closes the file. */
  async close(): Promise<DriveOutcome<void>> {
    const written = await this.write(this.tail.subarray(0, this.tailBytes));
    if (written.ok) return await this.file.close();

    await this.file.abort();
    return written;
  }

  /** Closes the file without a sync. */
  abort(): Promise<void> {
    return this.file.abort();
  }

  private write(bytes: Uint8Array): Promise<DriveOutcome<void>> {
    if (bytes.length === 0) return Promise.resolve(good(undefined));

    const offset = this.writtenBytes;
    this.writtenBytes += bytes.length;
    return this.file.write(bytes, offset);
  }
}
