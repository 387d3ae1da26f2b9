/** The simulated disk's implementation of `step.sound`, which verifies the checksums of log records. */
import { Errno } from "#base/sys/disk.ts";
import { crc32c, HEADER_BYTES, paddedLength } from "#store/storage/log/log-record.ts";
import { FsError } from "./simulated-files.ts";

/** The offset of the first invalid record in `bytes`, or of the first with a wrong checksum. */
export function soundRecords(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  for (let at = 0; ; ) {
    const length = at + HEADER_BYTES > bytes.length ? 0 : view.getUint32(at, true);
    if (length < HEADER_BYTES || at + length > bytes.length) return at;
    if (crc32c(bytes.subarray(at + 8, at + length)) !== view.getUint32(at + 4, true)) return at;
    at += paddedLength(length);
  }
}

/** Throws EBADMSG unless `bytes` begin with an intact record of this sequence. Returns the step's result, 0. */
export function verifyRecord(bytes: Uint8Array, sequence: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const hasSequence = bytes.length >= HEADER_BYTES && view.getBigUint64(8, true) === BigInt(sequence);
  if (!hasSequence || soundRecords(bytes.subarray(0, view.getUint32(0, true))) === 0) throw new FsError(Errno.EBADMSG);
  return 0;
}
