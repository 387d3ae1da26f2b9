/** Times in msgpack, as nanoseconds since 1970: MinIO's extension 5, and the standard extension -1. */
import { FormatError } from "../format-error.ts";

const NANOS_PER_SECOND = 1_000_000_000n;
/** Size of an encoded time: the tag, the length, the type, 8 bytes of seconds, 4 bytes of nanoseconds. */
export const TIME_BYTES = 15;
const TIME_EXTENSION = 5;
const STANDARD_TIME_EXTENSION = 0xff;

/** Writes a whole value of TIME_BYTES, in extension 5. */
export function writeTime(view: DataView, at: number, nanoseconds: bigint): void {
  let seconds = nanoseconds / NANOS_PER_SECOND;
  let rest = nanoseconds % NANOS_PER_SECOND;
  if (rest < 0n) {
    seconds -= 1n;
    rest += NANOS_PER_SECOND;
  }

  view.setUint8(at, 0xc7);
  view.setUint8(at + 1, 12);
  view.setUint8(at + 2, TIME_EXTENSION);
  view.setBigInt64(at + 3, seconds);
  view.setUint32(at + 11, Number(rest));
}

/** Reads the `length` bytes after the type of an extension. Throws FormatError if they are no time. */
export function readTime(view: DataView, at: number, length: number, extension: number): bigint {
  if (length === 12 && extension === TIME_EXTENSION) {
    return view.getBigInt64(at) * NANOS_PER_SECOND + BigInt(view.getInt32(at + 8));
  }
  if (extension !== STANDARD_TIME_EXTENSION) throw new FormatError(`msgpack: extension ${extension} is not a time`);

  if (length === 4) return BigInt(view.getUint32(at)) * NANOS_PER_SECOND;
  if (length === 12) return view.getBigInt64(at + 4) * NANOS_PER_SECOND + BigInt(view.getUint32(at));
  if (length !== 8) throw new FormatError(`msgpack: time of ${length} bytes`);

  const packed = view.getBigUint64(at);
  return (packed & 0x3_ffff_ffffn) * NANOS_PER_SECOND + (packed >> 34n);
}
