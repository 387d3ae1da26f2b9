/** The simulated disk's implementation of `step.sound`, which verifies the checksums of log records. */
import { crc32c, HEADER_BYTES, paddedLength } from "#store/storage/log/log-record.ts";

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
