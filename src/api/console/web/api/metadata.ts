/** User metadata as text. On the wire, text that is not printable ASCII is an encoded word of RFC 2047. */
import { base64Of, decodeUtf8 } from "./encoding.ts";

export const METADATA_PREFIX = "x-amz-meta-";

/** Decodes a header value that has one character for each byte: as UTF-8 if it is valid, otherwise as Latin-1. */
export function headerText(value: string): string {
  const text = decodeUtf8(value);
  return text.includes("\ufffd") ? value : text;
}

/** Returns an object's user metadata as pairs of a name without the prefix and a decoded value. */
export function metadataOf(headers: Readonly<Record<string, string>>): [string, string][] {
  return Object.entries(headers)
    .filter(([name]) => name.startsWith(METADATA_PREFIX))
    .map(([name, value]) => [name.slice(METADATA_PREFIX.length), decoded(value)]);
}

function decoded(value: string): string {
  const word = /^=\?UTF-8\?q\?([^?]*)\?=$/.exec(value)?.[1];
  const byte = (_: string, hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
  return headerText(word?.replaceAll("_", " ").replace(/=([0-9A-F]{2})/g, byte) ?? value);
}

/** Returns the headers that store these pairs. */
export function metadataHeaders(pairs: readonly (readonly [string, string])[]): Record<string, string> {
  const encoded = (text: string): string =>
    /^[ -~]*$/.test(text) && !text.includes("=?") ? text : `=?UTF-8?b?${base64Of(text)}?=`;
  return Object.fromEntries(pairs.map(([name, value]) => [METADATA_PREFIX + name, encoded(value)]));
}
