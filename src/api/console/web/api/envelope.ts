/**
 * The admin API's encryption of bodies, with algorithm 2 (PBKDF2 and AES-256-GCM): salt[32] ‖ algorithm[1] ‖ nonce[8] ‖
 * segments of 16 KiB. Source: docs/reference/admin.md §2.
 */
import { gcm } from "@noble/ciphers/aes.js";
import { pbkdf2Async } from "@noble/hashes/pbkdf2.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

const SALT_BYTES = 32;
const HEAD_BYTES = SALT_BYTES + 1 + 8;
const PBKDF2_GCM = 2;
const SEGMENT_BYTES = 16 * 1024;
const TAG_BYTES = 16;
const LAST_SEGMENT = 0x80;

/** Whether the bytes are an envelope. JSON and text never have a byte of value 2 at this place. */
export function isSealed(bytes: Uint8Array): boolean {
  return bytes.length >= HEAD_BYTES + TAG_BYTES && bytes[SALT_BYTES] === PBKDF2_GCM;
}

/** Encrypts `plain` with the secret key that signs the request. */
export async function seal(secret: string, plain: Uint8Array): Promise<Uint8Array> {
  const head = crypto.getRandomValues(new Uint8Array(HEAD_BYTES));
  head[SALT_BYTES] = PBKDF2_GCM;
  return concatBytes(head, await transform("encrypt", secret, head, plain));
}

/** Decrypts an envelope. Throws if it is not authentic. */
export function unseal(secret: string, sealed: Uint8Array): Promise<Uint8Array> {
  return transform("decrypt", secret, sealed.subarray(0, HEAD_BYTES), sealed.subarray(HEAD_BYTES));
}

async function transform(direction: "encrypt" | "decrypt", secret: string, head: Uint8Array, input: Uint8Array) {
  const key = await pbkdf2Async(sha256, secret, head.subarray(0, SALT_BYTES), { c: 8192, dkLen: 32 });
  const nonce = (n: number): Uint8Array => Uint8Array.of(...head.subarray(SALT_BYTES + 1), n, n >> 8, n >> 16, n >> 24);
  const tag = gcm(key, nonce(0)).encrypt(new Uint8Array(0));

  const step = SEGMENT_BYTES + (direction === "decrypt" ? TAG_BYTES : 0);
  const count = Math.max(1, Math.ceil(input.length / step));

  const segments = Array.from({ length: count }, (_, i) => {
    const cipher = gcm(key, nonce(i + 1), Uint8Array.of(i === count - 1 ? LAST_SEGMENT : 0, ...tag));
    return cipher[direction](input.subarray(i * step, (i + 1) * step));
  });

  return concatBytes(...segments);
}
