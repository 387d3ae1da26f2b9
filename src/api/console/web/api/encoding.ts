/** Bytes as text, and SHA-256. It is computed in JavaScript, because plain http has no `crypto.subtle`. */
import { Sha256 } from "@aws-crypto/sha256-js";

/** Returns the SHA-256 of a text, or with `key` its HMAC. */
export function sha256Of(text: string, key?: string): Uint8Array {
  const hash = new Sha256(key);
  hash.update(text);
  return hash.digestSync();
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Encodes bytes or text as base64. A string is encoded as UTF-8 first. */
export function base64Of(content: Uint8Array | string): string {
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

/** Encodes bytes or text as base64url, without padding. */
export function base64UrlOf(content: Uint8Array | string): string {
  return base64Of(content).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Decodes UTF-8 from a string that has one character for each byte, such as a header or the result of `atob`. */
export function decodeUtf8(binary: string): string {
  return new TextDecoder().decode(Uint8Array.from(binary, (sign) => sign.charCodeAt(0)));
}
