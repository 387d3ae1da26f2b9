/**
 * Writes messages that the runtime's ciphers (BoringSSL) have sealed to a file, for runtime-ciphers-test.c.
 * Usage: bun runtime-vectors.ts FILE
 *
 * A record has three little-endian 32-bit numbers: the cipher, the length of the additional data, and the length of the
 * plaintext. The key, the nonce, the additional data, the plaintext, the ciphertext and the tag follow.
 */
import { createHash } from "node:crypto";
import { present } from "#base/core/assert.ts";

/** In the order of their numbers in codec.h. */
const CIPHERS = ["AES-GCM", "ChaCha20-Poly1305"];
/** The widest kernel takes 1,024 bytes in a step. The counters carry at 4 KiB and 16 KiB. */
const LENGTHS = [
  ...Array.from({ length: 300 }, (_, length) => length),
  ...Array.from({ length: 100 }, (_, i) => 300 + 17 * i),
  ...[512, 1_024, 2_048, 4_096, 16_384, 65_536].flatMap((length) => [length - 1, length, length + 1]),
];

/** Returns bytes that look random, and are the same in every run. */
function noise(label: string, length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createHash("shake128", { outputLength: length }).update(label).digest());
}

/** `isExtreme`: all bits of the additional data and of the ciphertext are set, for the most carries in the tag. */
async function recordOf(name: string, length: number, isExtreme: boolean): Promise<Buffer> {
  const secret = noise(`key ${length}`, 32);
  const iv = noise(`nonce ${length}`, 12);
  const additionalData = noise(`additional ${length}`, (length * 7) % 301);

  // The runtime's types lack this format, which is the only one for ChaCha20-Poly1305.
  const key = await crypto.subtle.importKey("raw-secret" as "raw", secret, name, false, ["encrypt"]);
  const seal = async (text: Uint8Array<ArrayBuffer>): Promise<Uint8Array<ArrayBuffer>> =>
    new Uint8Array(await crypto.subtle.encrypt({ name, iv, additionalData }, key, text));

  const plaintext = noise(`text ${length}`, length);
  if (isExtreme) {
    additionalData.fill(0xff);
    const sealedOnes = await seal(plaintext.fill(0xff));
    plaintext.set(sealedOnes.subarray(0, length)); // the key stream cancels itself
  }

  const header = Uint32Array.of(CIPHERS.indexOf(name), additionalData.length, length);
  return Buffer.concat([new Uint8Array(header.buffer), secret, iv, additionalData, plaintext, await seal(plaintext)]);
}

const records = CIPHERS.flatMap((name) =>
  LENGTHS.flatMap((length) => [recordOf(name, length, false), recordOf(name, length, true)]),
);
await Bun.write(present(process.argv[2], "the output file"), Buffer.concat(await Promise.all(records)));
