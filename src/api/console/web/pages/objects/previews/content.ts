/** Reads parts of a file for its preview. All functions throw ApiError. */
import type { Entry } from "../../../api/objects.ts";
import { s3 } from "../../../api/s3.ts";

export const TEXT_BYTES_MAX = 256 * 1024;
/** A file of an unknown kind is taken for text if this much of it is. */
const SNIFFED_BYTES = 4096;
const BYTE_ORDER_MARKS = new Map([
  [0xfffe, "utf-16le"],
  [0xfeff, "utf-16be"],
]);

export interface PreviewProps {
  bucket: string;
  entry: Entry;
  contentType: string;
}

/** Returns the bytes from `start` up to `end`, which is not included, or up to the end of the file. */
export async function readRange(
  bucket: string,
  key: string,
  { start = 0, end, signal }: { start?: number; end: number; signal: AbortSignal },
): Promise<Uint8Array<ArrayBuffer>> {
  const response = await s3("GET", bucket, { key, headers: { range: `bytes=${start}-${end - 1}` }, signal });
  return new Uint8Array(await response.arrayBuffer());
}

/** Returns the first TEXT_BYTES_MAX of a file as text. */
export async function readText(bucket: string, key: string, signal: AbortSignal): Promise<string> {
  return textOf(await readRange(bucket, key, { end: TEXT_BYTES_MAX, signal }));
}

/** Like `readText`, but returns null unless the file begins like text. */
export async function readIfText(bucket: string, { key, size }: Entry, signal: AbortSignal): Promise<string | null> {
  const start = textOf(await readRange(bucket, key, { end: SNIFFED_BYTES, signal }));
  // Tabs, line ends, form feeds and the escapes of coloured logs are the only control characters of text.
  const odd = [...start].filter((sign) => sign === "\ufffd" || (sign < " " && !"\t\n\r\f\x1b".includes(sign)));
  if (odd.length > 0) return null;

  return size <= SNIFFED_BYTES ? start : await readText(bucket, key, signal);
}

/** Decodes UTF-8, or UTF-16 with a byte order mark. A character that the end of the bytes cuts is left out. */
function textOf(bytes: Uint8Array): string {
  const mark = ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0);
  const encoding = BYTE_ORDER_MARKS.get(mark) ?? "utf-8";
  return new TextDecoder(encoding).decode(bytes, { stream: true });
}
