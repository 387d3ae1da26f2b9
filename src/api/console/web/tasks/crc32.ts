/** The CRC-32 that the server verifies for each uploaded part. */
import { base64Of } from "../api/encoding.ts";

/** Hashing this much takes a few milliseconds. The page runs between two slices. */
const SLICE_BYTES = 2 * 1024 * 1024;

/** Four tables of 256 entries, for four bytes per step ("slicing by 4"). */
const TABLE = new Int32Array(4 * 256);
const at = (index: number): number => TABLE[index] as number;
for (let byte = 0; byte < 256; byte++) {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? 0xedb88320 ^ (crc >>> 1) : crc >>> 1;
  TABLE[byte] = crc;
}
for (let i = 256; i < TABLE.length; i++) TABLE[i] = at(at(i - 256) & 0xff) ^ (at(i - 256) >>> 8);

function update(start: number, view: DataView): number {
  const table = TABLE as unknown as Record<number, number>;
  let crc = start;
  let i = 0;

  for (const end = view.byteLength - 3; i < end; i += 4) {
    crc ^= view.getInt32(i, true);
    crc =
      table[768 + (crc & 0xff)]! ^
      table[512 + ((crc >>> 8) & 0xff)]! ^
      table[256 + ((crc >>> 16) & 0xff)]! ^
      table[crc >>> 24]!;
  }

  for (; i < view.byteLength; i++) crc = at((crc ^ view.getUint8(i)) & 0xff) ^ (crc >>> 8);
  return crc;
}

/** Returns the checksum in base64, as `x-amz-checksum-crc32` has it. */
export async function crc32Of(blob: Blob): Promise<string> {
  let crc = -1;
  for (let from = 0; from < blob.size; from += SLICE_BYTES)
    crc = update(crc, new DataView(await blob.slice(from, from + SLICE_BYTES).arrayBuffer()));
  return base64Of(Uint8Array.from([24, 16, 8, 0], (shift) => (~crc >>> shift) & 0xff));
}
