/**
 * Generates access keys and secret keys like MinIO's: 20 characters of A-Z and 0-9, and 40 characters of base64 without
 * "/" and "+".
 */
import type { Rng } from "#base/sys/rng.ts";

const ALPHABET = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const ACCESS_KEY_CHARS = 20;
const SECRET_KEY_CHARS = 40;

export function newAccessKey(rng: Rng): string {
  // Bytes from 252 (7 × 36) on are skipped. They would make the first characters more likely.
  let key = "";
  while (key.length < ACCESS_KEY_CHARS) {
    for (const byte of rng.fill(new Uint8Array(ACCESS_KEY_CHARS))) {
      if (byte < 252 && key.length < ACCESS_KEY_CHARS) key += ALPHABET[byte % ALPHABET.length];
    }
  }
  return key;
}

/** Generates a random secret key of 40 letters and digits. */
export function newSecretKey(rng: Rng): string {
  let key = "";
  while (key.length < SECRET_KEY_CHARS) {
    const bytes = Buffer.from(rng.fill(new Uint8Array(SECRET_KEY_CHARS)));
    key += bytes.toString("base64").replace(/[+/=]/g, "");
  }
  return key.slice(0, SECRET_KEY_CHARS);
}
