/**
 * Creates and opens the key of an encrypted object. It is stored in the version's metadata, encrypted by the client's
 * key or by a data key of the KMS. Part keys, the encrypted ETag and encrypted checksums are derived from it. Keys have
 * 32 bytes. Callers must overwrite them after use. Source: docs/internals/format.md §5.13.
 */
import { createHash, createHmac } from "node:crypto";
import { openStream, sealStream } from "#base/codec/dare.ts";
import { type KmsContext, KmsError } from "#domain/kms/kms.ts";
import { ObjectError } from "./errors.ts";
import type { Transforms } from "./transforms.ts";
import type { Encryption, EncryptionKind } from "./types.ts";

const PREFIX = "X-Minio-Internal-Server-Side-Encryption-";
const IV = `${PREFIX}Iv`;
const ALGORITHM = `${PREFIX}Seal-Algorithm`;
export const KMS_KEY_ID = `${PREFIX}S3-Kms-Key-Id`;
const KMS_DATA_KEY = `${PREFIX}S3-Kms-Sealed-Key`;
export const KMS_CONTEXT = `${PREFIX}Context`;
export const ENCRYPTED_MULTIPART = "X-Minio-Internal-Encrypted-Multipart";
const SEALED_KEY: Readonly<Record<EncryptionKind, string>> = {
  "SSE-KMS": `${PREFIX}Kms-Sealed-Key`,
  "SSE-S3": `${PREFIX}S3-Sealed-Key`,
  "SSE-C": `${PREFIX}Sealed-Key`,
};
const SEAL = "DAREv2-HMAC-SHA256";
const OLD_SEAL = "DARE-SHA256";
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const CONTEXT_BYTES_MAX = 16 * 1024;

/** The dependencies for opening a key. */
export type Opening = Pick<Transforms, "kms" | "codec">;
type MetaSys = ReadonlyMap<string, Uint8Array>;

export interface KeyBinding {
  readonly bucket: string;
  readonly key: string;
  /** More entries of the KMS context. */
  readonly bound?: KmsContext;
}

/** Returns how a version is encrypted, or null if it is not. */
export function encryptionKind(metaSys: MetaSys): EncryptionKind | null {
  if (metaSys.has(SEALED_KEY["SSE-KMS"])) return "SSE-KMS";
  if (metaSys.has(SEALED_KEY["SSE-S3"])) return "SSE-S3";
  return metaSys.has(SEALED_KEY["SSE-C"]) ? "SSE-C" : null;
}

/** Returns the name of the master key that a version needs, or null if the version needs none. */
export function masterKeyIn(metaSys: MetaSys): string | null {
  const kind = encryptionKind(metaSys);
  return kind === "SSE-S3" || kind === "SSE-KMS" ? text(metaSys, KMS_KEY_ID) : null;
}

/** Returns the encryption of an SSE-S3 or SSE-KMS version, with the default master key in place of its own. */
export function underDefaultKey(metaSys: MetaSys): Encryption {
  if (encryptionKind(metaSys) === "SSE-S3") return { kind: "SSE-S3" };
  return { kind: "SSE-KMS", keyId: null, context: text(metaSys, KMS_CONTEXT) };
}

function text(metaSys: MetaSys, name: string): string {
  return Buffer.from(metaSys.get(name) ?? new Uint8Array(0)).toString("utf8");
}

function decoded(metaSys: MetaSys, name: string): Uint8Array {
  return new Uint8Array(Buffer.from(text(metaSys, name), "base64"));
}

function hmac(key: Uint8Array, ...parts: (string | Uint8Array)[]): Uint8Array {
  const mac = createHmac("sha256", key);
  for (const part of parts) mac.update(part);
  return new Uint8Array(mac.digest());
}

/**
 * Returns the path that is part of the encryption of the object key. MinIO normalizes it; for valid keys that only
 * removes a trailing slash.
 */
function pathOf({ bucket, key }: KeyBinding): string {
  const path = `${bucket}/${key}`;
  return path.endsWith("/") ? path.slice(0, -1) : path;
}

/**
 * Creates an object key, or takes `given`. Returns it with the metadata that contain its encrypted form. Throws
 * ObjectError if a needed KMS is missing or unavailable, or does not have the master key.
 */
export async function newObjectKey(
  transforms: Transforms,
  place: KeyBinding,
  encryption: Encryption,
  given?: Uint8Array,
): Promise<{ readonly objectKey: Uint8Array; readonly metaSys: ReadonlyMap<string, Uint8Array> }> {
  const { rng, codec } = transforms;
  const data = encryption.kind === "SSE-C" ? null : await dataKey(transforms, place, encryption);
  const external = data?.plaintext ?? (encryption as Encryption & { kind: "SSE-C" }).key;
  const iv = rng.fill(new Uint8Array(KEY_BYTES));
  const objectKey = given ?? hmac(external, "object-encryption-key generation", rng.fill(new Uint8Array(KEY_BYTES)));

  const sealingKey = hmac(external, iv, encryption.kind, SEAL, pathOf(place));
  const sealed = sealStream(codec, sealingKey, rng.fill(new Uint8Array(NONCE_BYTES)), objectKey);
  sealingKey.fill(0);
  data?.plaintext.fill(0);

  const base64 = (bytes: Uint8Array): Uint8Array => Buffer.from(Buffer.from(bytes).toString("base64"));
  const metaSys = new Map<string, Uint8Array>([
    [ALGORITHM, Buffer.from(SEAL)],
    [IV, base64(iv)],
    [SEALED_KEY[encryption.kind], base64(sealed)],
  ]);
  if (data !== null) {
    metaSys.set(KMS_KEY_ID, Buffer.from(data.keyId));
    metaSys.set(KMS_DATA_KEY, base64(data.ciphertext));
  }
  if (encryption.kind === "SSE-KMS" && encryption.context !== "") {
    metaSys.set(KMS_CONTEXT, Buffer.from(encryption.context));
  }
  return { objectKey, metaSys };
}

/**
 * Encrypts a version's object key with a new data key of the KMS. Returns the MetaSys entries to change; null removes
 * one. They are opened once before, because they will replace the only way to the content. Throws ObjectError if the
 * KMS fails or the object key cannot be decrypted.
 */
export async function resealObjectKey(
  transforms: Transforms,
  place: KeyBinding,
  current: MetaSys,
  encryption: Encryption,
): Promise<Map<string, Uint8Array | null>> {
  const objectKey = await openObjectKey(transforms, place, current, null);
  try {
    const { metaSys } = await newObjectKey(transforms, place, encryption, objectKey);
    const reopened = await openObjectKey(transforms, place, metaSys, null);
    reopened.fill(0);

    const stale = [...Object.values(SEALED_KEY), KMS_CONTEXT].filter((name) => current.has(name));
    return new Map<string, Uint8Array | null>([...stale.map((name) => [name, null] as const), ...metaSys]);
  } finally {
    objectKey.fill(0);
  }
}

/** Whether two states of a version have the same encrypted object key. Each encryption has a random IV. */
export function hasSameSeal(a: MetaSys, b: MetaSys): boolean {
  return text(a, IV) === text(b, IV);
}

async function dataKey(transforms: Transforms, place: KeyBinding, encryption: Exclude<Encryption, { kind: "SSE-C" }>) {
  const keyId = encryption.kind === "SSE-KMS" ? encryption.keyId : null;
  const given = encryption.kind === "SSE-KMS" ? encryption.context : "";

  const kms = kmsOf(transforms);
  const context = kmsContext(place, given);
  return await translated(() => kms.generateKey(keyId, context));
}

function kmsOf({ kms }: Opening): NonNullable<Transforms["kms"]> {
  if (kms === null) {
    throw new ObjectError("KmsNotConfigured", "Server side encryption specified but KMS is not configured.");
  }
  return kms;
}

/**
 * Returns the KMS context: the client's entries and the object's path. `encoded` is JSON in base64, or "". Throws
 * InvalidArgument.
 */
export function kmsContext(place: KeyBinding, encoded: string): KmsContext {
  const context = encoded === "" ? new Map<string, string>() : parseContext(encoded);

  for (const [name, value] of place.bound ?? []) context.set(name, value);
  if (!context.has(place.bucket)) context.set(place.bucket, pathOf(place));
  return context;
}

function parseContext(encoded: string): Map<string, string> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.from(encoded, "base64").toString("utf8"));
  } catch (cause) {
    throw new ObjectError("InvalidArgument", "The encryption context is not base64 of JSON.", {}, { cause });
  }
  if (typeof parsed !== "object" || parsed === null || encoded.length > CONTEXT_BYTES_MAX) {
    throw new ObjectError("InvalidArgument", "The encryption context is not a JSON object of a reasonable size.");
  }

  const context = new Map<string, string>();
  for (const [name, value] of Object.entries(parsed)) {
    if (typeof value !== "string") {
      throw new ObjectError("InvalidArgument", "A value of the encryption context is not text.");
    }
    context.set(name, value);
  }
  return context;
}

/**
 * Decrypts the object key. `customerKey` is the client's key for SSE-C. Throws ObjectError if the client's key is
 * missing or wrong, if the KMS fails, or if the metadata is damaged.
 */
export async function openObjectKey(
  transforms: Opening,
  place: KeyBinding,
  metaSys: MetaSys,
  customerKey: Uint8Array | null,
): Promise<Uint8Array> {
  const kind = encryptionKind(metaSys);
  if (kind === null) throw new ObjectError("ObjectTampered", "The object's encryption metadata are incomplete.");

  if (kind === "SSE-C") {
    if (customerKey === null) {
      throw new ObjectError(
        "InvalidRequest",
        "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.",
      );
    }

    const key = unseal(transforms, place, metaSys, { kind, external: customerKey });
    if (key === null) {
      throw new ObjectError(
        "WrongKey",
        "Requests specifying Server Side Encryption with Customer provided keys must provide the correct secret key.",
      );
    }
    return key;
  }

  const external = await translated(() => openDataKey(kmsOf(transforms), place, metaSys, kind));
  const key = unseal(transforms, place, metaSys, { kind, external });
  external.fill(0);
  if (key === null) throw new ObjectError("ObjectTampered", "The object's key cannot be decrypted.");
  return key;
}

async function openDataKey(
  kms: NonNullable<Transforms["kms"]>,
  place: KeyBinding,
  metaSys: MetaSys,
  kind: EncryptionKind,
): Promise<Uint8Array> {
  const given = kind === "SSE-KMS" ? text(metaSys, KMS_CONTEXT) : "";
  const open = (context: string): Promise<Uint8Array> =>
    kms.decryptKey(text(metaSys, KMS_KEY_ID), decoded(metaSys, KMS_DATA_KEY), kmsContext(place, context));

  try {
    return await open(given);
  } catch (error) {
    if (given === "" || !(error instanceof KmsError) || error.code !== "CannotDecrypt") throw error;
    return await open(""); // MinIO copies the context with an object but encrypts the copy without it
  }
}

function unseal(
  { codec }: Opening,
  place: KeyBinding,
  metaSys: MetaSys,
  { kind, external }: { kind: EncryptionKind; external: Uint8Array },
): Uint8Array | null {
  const iv = decoded(metaSys, IV);
  const algorithm = text(metaSys, ALGORITHM);
  if (algorithm !== SEAL && algorithm !== OLD_SEAL) return null;

  const sealingKey =
    algorithm === SEAL
      ? hmac(external, iv, kind, SEAL, pathOf(place))
      : new Uint8Array(createHash("sha256").update(external).update(iv).digest());
  const key = openStream(codec, sealingKey, decoded(metaSys, SEALED_KEY[kind]));
  sealingKey.fill(0);
  return key?.length === KEY_BYTES ? key : null;
}

async function translated<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (!(cause instanceof KmsError)) throw cause;
    if (cause.code === "KeyNotFound") throw new ObjectError("KmsKeyNotFound", cause.message, {}, { cause });
    if (cause.code === "CannotDecrypt") throw new ObjectError("ObjectTampered", cause.message, {}, { cause });
    throw new ObjectError("KmsUnavailable", cause.message, {}, { cause });
  }
}

// ---- derived from the object key

/** Returns the key of a part of a multipart object. */
export function partKey(objectKey: Uint8Array, number: number): Uint8Array {
  const id = new Uint8Array(4);
  new DataView(id.buffer).setUint32(0, number, true);
  return hmac(objectKey, id);
}

/**
 * Encrypts an MD5 and returns 96 hex digits, as they are stored. The nonce is derived from the MD5. Therefore a part
 * that is sent twice has the same ETag, and different MD5s never share a nonce.
 */
export function sealEtag({ codec }: Transforms, objectKey: Uint8Array, md5: Uint8Array): string {
  const key = hmac(objectKey, "SSE-etag");
  return Buffer.from(sealStream(codec, key, hmac(key, md5).subarray(0, NONCE_BYTES), md5)).toString("hex");
}

/** Whether a stored ETag is encrypted. */
export function isSealedEtag(etag: string): boolean {
  return etag.length === 96 && /^20[01]/.test(etag) && !etag.includes("-");
}

/** Returns what clients see of an encrypted ETag without the key. For SSE-C and SSE-KMS they never see more. */
export function opaqueEtag(etag: string): string {
  return isSealedEtag(etag) ? etag.slice(-32) : etag;
}

/**
 * Returns the ETag that clients see: the MD5 for SSE-S3, otherwise an opaque value. Throws ObjectTampered if the ETag
 * cannot be decrypted.
 */
export function shownEtag(
  codec: Transforms["codec"],
  kind: EncryptionKind,
  objectKey: Uint8Array,
  etag: string,
): string {
  if (!isSealedEtag(etag) || kind !== "SSE-S3") return opaqueEtag(etag);

  const md5 = openStream(codec, hmac(objectKey, "SSE-etag"), Buffer.from(etag, "hex"));
  if (md5 === null) throw new ObjectError("ObjectTampered", "The object's ETag cannot be decrypted.");
  return Buffer.from(md5).toString("hex");
}

/** Values that are stored encrypted in an object's metadata. */
export type SideValue = "object-checksum" | "compression-index";

export function sealSide({ codec, rng }: Transforms, objectKey: Uint8Array, what: SideValue, plain: Uint8Array) {
  return sealStream(codec, hmac(objectKey, what), rng.fill(new Uint8Array(NONCE_BYTES)), plain);
}

/** Decrypts such a value. Returns null if it is not authentic. */
export function openSide(
  codec: Transforms["codec"],
  objectKey: Uint8Array,
  what: SideValue,
  sealed: Uint8Array,
): Uint8Array | null {
  return openStream(codec, hmac(objectKey, what), sealed);
}

/** Returns the MD5 of a client's key in base64, for response headers. */
export function keyMd5(key: Uint8Array): string {
  return createHash("md5").update(key).digest("base64");
}
