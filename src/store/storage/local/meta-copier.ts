/**
 * MetaCopier concatenates a key's xl.meta from several local drives into a pooled buffer, without parsing. In a
 * cluster, a quick read gets its files this way, from its own node and from peers (ADR 0020).
 */
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Drive, NOT_IN_MEMORY, type ObjectPath } from "../drive/drive.ts";
import { WAIT_MS } from "../drive/wait-limits.ts";

/** An xl.meta with one version and the largest inline shard is smaller. */
export const COPY_BYTES_MAX: number = 136 * 1024;
/** Maximum concurrent disk reads per copier. */
const READS_MAX = 64;

/** The files, in a buffer that the caller returns to the pool. Null: a drive declined, or the files differ in size. */
export type Copied = Uint8Array | null;

export class MetaCopier {
  private reads = 0;

  constructor(
    private readonly spareBuffers: SpareBuffers,
    private readonly clock: Clock,
  ) {}

  /**
   * Copies a key's xl.meta from each drive into one buffer. `fileBytes`: the size that each file must have; 0 = any.
   * The result is a promise if a disk read may be needed.
   */
  copy(drives: readonly Drive[], key: ObjectPath, fileBytes: number): Copied | Promise<Copied> {
    if (fileBytes > 0) return this.copySized(drives, key, fileBytes, null);

    // The first file gives the size.
    const first = this.spareBuffers.take(COPY_BYTES_MAX);
    const bytes = drives[0]?.local?.copyNow(key, first) ?? 0;
    const copied = bytes > 0 ? this.copySized(drives, key, bytes, first.subarray(0, bytes)) : null;
    this.spareBuffers.give(first);
    return bytes === NOT_IN_MEMORY ? this.read(drives, key, 0) : copied;
  }

  /**
   * Copies files of a known size, from memory if possible. `first`: the file of the first drive, if it has been read.
   */
  private copySized(
    drives: readonly Drive[],
    key: ObjectPath,
    fileBytes: number,
    first: Uint8Array | null,
  ): Copied | Promise<Copied> {
    // One byte more than the files have, so that a longer file shows.
    const into = this.spareBuffers.take(drives.length * fileBytes + 1);
    if (first !== null) into.set(first);
    for (let i = first === null ? 0 : 1; i < drives.length; i++) {
      const bytes = drives[i]?.local?.copyNow(key, into.subarray(i * fileBytes, (i + 1) * fileBytes + 1));
      if (bytes === fileBytes) continue;
      this.spareBuffers.give(into);
      return bytes === NOT_IN_MEMORY ? this.read(drives, key, fileBytes) : null;
    }
    return into.subarray(0, -1);
  }

  /** Declines if a disk is slow, so that the caller reads each drive individually and finds the slow one. */
  private read(drives: readonly Drive[], key: ObjectPath, fileBytes: number): Promise<Copied> | null {
    if (this.reads + drives.length > READS_MAX) return null;
    this.reads += drives.length;

    const { promise, resolve, reject } = Promise.withResolvers<Copied>();
    let isLate = false;
    const stopTimer = this.clock.after(WAIT_MS.copy, () => {
      isLate = true;
      resolve(null);
    });

    Promise.all(drives.map((drive) => this.readOne(drive, key, fileBytes))).then((files) => {
      stopTimer();
      this.reads -= drives.length;
      if (!isLate) resolve(this.joined(files, fileBytes));
      for (const file of files) {
        if (file !== null) this.spareBuffers.give(file);
      }
    }, reject);
    return promise;
  }

  private async readOne(drive: Drive, key: ObjectPath, fileBytes: number): Promise<Copied> {
    const into = this.spareBuffers.take(fileBytes === 0 ? COPY_BYTES_MAX : fileBytes + 1);
    const copied = await drive.local?.copy(key, into);
    if (copied?.ok === true && copied.value > 0) return into.subarray(0, copied.value);

    if (copied?.ok === false) await copied.error.buffersFreed; // a drive that hangs may still write into the memory
    this.spareBuffers.give(into);
    return null;
  }

  private joined(files: readonly Copied[], fileBytes: number): Copied {
    const bytes = fileBytes > 0 ? fileBytes : (files[0]?.length ?? 0);
    if (files.some((file) => file?.length !== bytes)) return null;

    const into = this.spareBuffers.take(files.length * bytes);
    for (const [i, file] of files.entries()) into.set(file as Uint8Array, i * bytes);
    return into;
  }
}
