/**
 * Sealed documents are small system objects (IAM, configuration) in the form in which MinIO stores them when it has a
 * KMS. A header names the master key and holds the sealed data key. The content follows in segments of 16 KiB, each
 * with a tag. Source: docs/internals/format.md §7.5.
 */

import type { CipherName } from "#base/codec/dare.ts";
import type { Codec } from "#base/codec/native.ts";
import { openSmall, sealSmall, TAG_BYTES } from "#base/codec/small-aead.ts";
import type { Rng } from "#base/sys/rng.ts";
import { type Kms, type KmsContext, KmsError } from "./kms.ts";

const SEGMENT_BYTES = 16 * 1024;
const HEADER_MAX = 1024 * 1024;
const DOCUMENT_MAX = 64 * 1024 * 1024;
const NONCE_BYTES = 8;
const FORMAT = 1;
/** The format's byte and the header's length, a u32. */
const PREFIX_BYTES = 5;
const LAST_SEGMENT = 0x80;
const NOTHING = new Uint8Array(0);

/** Whether the document is sealed. Sealed documents begin with a byte 1, which text never does. */
export function isSealedDocument(bytes: Uint8Array): boolean {
  return bytes.length > PREFIX_BYTES && bytes[0] === FORMAT;
}

/**
 * Returns the context of a document's data key. `path` is below `.minio.sys`, for example
 * "config/iam/users/x/identity.json".
 */
function contextOf(path: string, withRoot: boolean): KmsContext {
  return new Map([[".minio.sys", withRoot ? `.minio.sys/${path}` : path]]);
}

/**
 * Encrypts a document under the default master key, bound to `path` (relative to `.minio.sys`). Throws KmsError if the
 * KMS cannot make a data key.
 */
export async function sealDocument(
  kms: Kms,
  deps: { readonly codec: Codec; readonly rng: Pick<Rng, "fill"> },
  path: string,
  plaintext: Uint8Array,
): Promise<Uint8Array> {
  const key = await kms.generateKey(null, contextOf(path, true));
  const nonce = deps.rng.fill(new Uint8Array(NONCE_BYTES));

  try {
    const header = Buffer.from(
      JSON.stringify({
        keyid: key.keyId,
        kmskey: Buffer.from(key.ciphertext).toString("base64"),
        algorithm: "AES-256-GCM",
        nonce: Buffer.from(nonce).toString("base64"),
      }),
    );

    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix[0] = FORMAT;
    prefix.writeUInt32LE(header.length, 1);

    const body = sealSegments(deps.codec, { cipher: "AES-256-GCM", key: key.plaintext, nonce }, plaintext);
    return new Uint8Array(Buffer.concat([prefix, header, body]));
  } finally {
    key.plaintext.fill(0);
  }
}

/** Decrypts a document. Throws KmsError with CannotDecrypt if it is damaged or sealed with another key. */
export async function openDocument(kms: Kms, codec: Codec, path: string, sealed: Uint8Array): Promise<Uint8Array> {
  const { keyId, kmsKey, cipher, nonce, body } = parse(sealed);
  const key = await openKey(kms, keyId, kmsKey, path);
  try {
    const plaintext = openSegments(codec, { cipher, key, nonce }, body);
    if (plaintext === null) throw damaged("its content is not authentic");
    return plaintext;
  } finally {
    key.fill(0);
  }
}

/** The name of the master key that has sealed the document; null = it is not a sealed one. */
export function masterKeyOf(stored: Uint8Array): string | null {
  try {
    return isSealedDocument(stored) ? parse(stored).keyId : null;
  } catch (error) {
    if (error instanceof KmsError) return null;
    throw error;
  }
}

/** Unseals a document's data key. In older MinIO releases its context is the path without `.minio.sys`. */
async function openKey(kms: Kms, keyId: string, kmsKey: Uint8Array, path: string): Promise<Uint8Array> {
  try {
    return await kms.decryptKey(keyId, kmsKey, contextOf(path, true));
  } catch (error) {
    if (!(error instanceof KmsError) || error.code !== "CannotDecrypt") throw error;
    return await kms.decryptKey(keyId, kmsKey, contextOf(path, false));
  }
}

function damaged(why: string, cause?: unknown): KmsError {
  const options = cause === undefined ? undefined : { cause };
  return new KmsError("CannotDecrypt", `A system object cannot be decrypted: ${why}.`, {}, options);
}

interface ParsedDocument {
  readonly keyId: string;
  readonly kmsKey: Uint8Array;
  readonly cipher: CipherName;
  readonly nonce: Uint8Array;
  readonly body: Uint8Array;
}

function parse(sealed: Uint8Array): ParsedDocument {
  if (!isSealedDocument(sealed)) throw damaged("it is not in the format");
  const length = Buffer.from(sealed.buffer, sealed.byteOffset, sealed.length).readUInt32LE(1);
  const bodyAt = PREFIX_BYTES + length;
  if (length > HEADER_MAX || sealed.length > DOCUMENT_MAX || bodyAt > sealed.length) {
    throw damaged("its header is too long");
  }

  let header: unknown;
  try {
    header = JSON.parse(Buffer.from(sealed.subarray(PREFIX_BYTES, bodyAt)).toString("utf8"));
  } catch (cause) {
    throw damaged("its header is not JSON", cause);
  }

  const { keyid, kmskey, algorithm, nonce } = (header ?? {}) as Record<string, unknown>;
  if (typeof keyid !== "string" || typeof kmskey !== "string" || typeof nonce !== "string") {
    throw damaged("its header lacks a field");
  }
  if (algorithm !== "AES-256-GCM" && algorithm !== "ChaCha20-Poly1305") throw damaged("its cipher is not known");

  const nonceBytes = new Uint8Array(Buffer.from(nonce, "base64"));
  if (nonceBytes.length !== NONCE_BYTES) throw damaged("its nonce has a wrong length");

  return {
    keyId: keyid,
    kmsKey: new Uint8Array(Buffer.from(kmskey, "base64")),
    cipher: algorithm,
    nonce: nonceBytes,
    body: sealed.subarray(bodyAt),
  };
}

export interface SegmentKey {
  readonly cipher: CipherName;
  /** 32 bytes. */
  readonly key: Uint8Array;
  /** 8 bytes. */
  readonly nonce: Uint8Array;
}

function segmentNonce({ nonce }: SegmentKey, number: number): Uint8Array {
  const out = new Uint8Array(12);
  out.set(nonce);
  new DataView(out.buffer).setUint32(NONCE_BYTES, number, true);
  return out;
}

/**
 * Returns the associated data of the segments, which binds them to their stream. The first byte marks the last segment.
 */
function segmentAad(codec: Codec, stream: SegmentKey): Uint8Array {
  const aad = new Uint8Array(1 + TAG_BYTES);
  aad.set(sealSmall(codec, { ...stream, nonce: segmentNonce(stream, 0) }, NOTHING, NOTHING), 1);
  return aad;
}

/**
 * Encrypts the segments without a header. MinIO's older format with a password has the same segments after its own
 * header.
 */
export function sealSegments(codec: Codec, stream: SegmentKey, plaintext: Uint8Array): Uint8Array {
  const aad = segmentAad(codec, stream);
  const count = Math.max(1, Math.ceil(plaintext.length / SEGMENT_BYTES));

  const sealed: Uint8Array[] = [];
  for (let i = 0; i < count; i++) {
    aad[0] = i === count - 1 ? LAST_SEGMENT : 0;
    const segment = plaintext.subarray(i * SEGMENT_BYTES, (i + 1) * SEGMENT_BYTES);
    sealed.push(sealSmall(codec, { ...stream, nonce: segmentNonce(stream, i + 1) }, segment, aad));
  }
  return new Uint8Array(Buffer.concat(sealed));
}

/** Decrypts segments. Returns null if they are not authentic. */
export function openSegments(codec: Codec, stream: SegmentKey, sealed: Uint8Array): Uint8Array | null {
  const aad = segmentAad(codec, stream);
  const step = SEGMENT_BYTES + TAG_BYTES;
  const count = Math.max(1, Math.ceil(sealed.length / step));

  const opened: Uint8Array[] = [];
  for (let i = 0; i < count; i++) {
    aad[0] = i === count - 1 ? LAST_SEGMENT : 0;
    const segment = sealed.subarray(i * step, (i + 1) * step);
    const plaintext = openSmall(codec, { ...stream, nonce: segmentNonce(stream, i + 1) }, segment, aad);
    if (plaintext === null) return null;
    opened.push(plaintext);
  }
  return new Uint8Array(Buffer.concat(opened));
}
