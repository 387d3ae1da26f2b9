/**
 * BuiltinKms has the master keys that the operator sets (`MINIO_KMS_SECRET_KEY`, each `<id>:<base64 of 32 bytes>`). A
 * sealed data key is an AES-256-GCM ciphertext with its tag, followed by the 16 bytes from which the sealing key is
 * derived and a nonce of 12 bytes. This is MinIO's format; the JSON format of its older releases is read as well.
 * Source: docs/internals/format.md §7.5.
 */
import { createHmac } from "node:crypto";
import type { Codec } from "#base/codec/native.ts";
import { openSmall, type SmallAead, sealSmall } from "#base/codec/small-aead.ts";
import type { Rng } from "#base/sys/rng.ts";
import { hchacha20 } from "./hchacha20.ts";
import { contextText, type DataKey, type Kms, type KmsContext, KmsError, type KmsStatus } from "./kms.ts";

const KEY_BYTES = 32;
const IV_BYTES = 16;
const NONCE_BYTES = 12;

export interface KmsDeps {
  readonly codec: Codec;
  readonly rng: Pick<Rng, "fill">;
}

export class BuiltinKms implements Kms {
  readonly kind = "builtin";

  private constructor(
    readonly defaultKeyId: string,
    private readonly masters: ReadonlyMap<string, Uint8Array>,
    private readonly deps: KmsDeps,
  ) {}

  /**
   * Parses a list of master keys. The keys are separated by commas or white space, and the first is the default.
   * Returns null if one is not `<id>:<base64 of 32 bytes>`, or two have the same id.
   */
  static parse(text: string, deps: KmsDeps): BuiltinKms | null {
    const masters = new Map<string, Uint8Array>();

    // An id may contain a separator too, but only a key ends with the padding of base64.
    for (const one of text.split(/(?<=:[\w+/]{43}=)[,\s]+/)) {
      const colon = one.indexOf(":");
      const id = one.slice(0, colon);
      const encoded = one.slice(colon + 1);
      const key = new Uint8Array(Buffer.from(encoded, "base64"));

      if (colon <= 0 || key.length !== KEY_BYTES || Buffer.from(key).toString("base64") !== encoded) return null;
      if (masters.has(id)) return null;
      masters.set(id, key);
    }
    return new BuiltinKms(masters.keys().next().value as string, masters, deps);
  }

  generateKey(named: string | null, context: KmsContext): Promise<DataKey> {
    const keyId = named ?? this.defaultKeyId;
    const master = this.masters.get(keyId);
    if (master === undefined) return Promise.reject(this.unknown(keyId));

    const random = this.deps.rng.fill(new Uint8Array(IV_BYTES + NONCE_BYTES));
    const plaintext = this.deps.rng.fill(new Uint8Array(KEY_BYTES));
    const iv = random.subarray(0, IV_BYTES);
    const sealed = sealSmall(
      this.deps.codec,
      { cipher: "AES-256-GCM", key: sealingKey(master, iv), nonce: random.subarray(IV_BYTES) },
      plaintext,
      Buffer.from(contextText(context)),
    );

    return Promise.resolve({ keyId, plaintext, ciphertext: Buffer.concat([sealed, random]) });
  }

  async decryptKey(keyId: string, ciphertext: Uint8Array, context: KmsContext): Promise<Uint8Array> {
    const master = this.masters.get(keyId);
    if (master === undefined) throw this.unknown(keyId);

    const { aead, sealed } = this.parse(master, ciphertext);
    const key = openSmall(this.deps.codec, aead, sealed, Buffer.from(contextText(context)));
    if (key === null || key.length !== KEY_BYTES) {
      throw new KmsError("CannotDecrypt", `A data key cannot be decrypted with the master key ${keyId}.`);
    }
    return key;
  }

  createKey(keyId: string): Promise<void> {
    return Promise.reject(
      this.masters.has(keyId)
        ? new KmsError("KeyExists", `The master key ${keyId} exists.`)
        : new KmsError(
            "NotSupported",
            "The built-in KMS cannot create master keys. Add the key to SHERD_KMS_SECRET_KEY, or use KES or Vault.",
          ),
    );
  }

  listKeys(prefix: string): Promise<readonly string[]> {
    return Promise.resolve([...this.masters.keys()].filter((id) => id.startsWith(prefix)).sort());
  }

  status(): Promise<KmsStatus> {
    return Promise.resolve({ kind: this.kind, endpoints: [{ endpoint: "127.0.0.1", online: true, reason: "" }] });
  }

  private parse(master: Uint8Array, ciphertext: Uint8Array): { aead: SmallAead; sealed: Uint8Array } {
    const old = ciphertext[0] === 0x7b && ciphertext.at(-1) === 0x7d ? jsonForm(ciphertext) : null;
    if (old?.algorithm === "ChaCha20Poly1305") {
      const key = hchacha20(master, old.iv);
      return { aead: { cipher: "ChaCha20-Poly1305", key, nonce: old.nonce }, sealed: old.bytes };
    }
    if (old !== null) {
      const key = sealingKey(master, old.iv);
      return { aead: { cipher: "AES-256-GCM", key, nonce: old.nonce }, sealed: old.bytes };
    }

    const at = ciphertext.length - IV_BYTES - NONCE_BYTES;
    if (at < 0) throw new KmsError("CannotDecrypt", "An encrypted data key is too short.");
    const nonce = ciphertext.subarray(at + IV_BYTES);
    const key = sealingKey(master, ciphertext.subarray(at, at + IV_BYTES));
    return { aead: { cipher: "AES-256-GCM", key, nonce }, sealed: ciphertext.subarray(0, at) };
  }

  private unknown(keyId: string): KmsError {
    return new KmsError("KeyNotFound", `The key ${keyId} does not exist.`);
  }
}

function sealingKey(master: Uint8Array, iv: Uint8Array): Uint8Array {
  return createHmac("sha256", master).update(iv).digest();
}

/** Parses the JSON format of older MinIO releases. Returns null for a binary key that only looks like JSON. */
function jsonForm(
  ciphertext: Uint8Array,
): { algorithm: string; iv: Uint8Array; nonce: Uint8Array; bytes: Uint8Array } | null {
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.from(ciphertext).toString("utf8"));
  } catch {
    return null;
  }

  const { aead, iv, nonce, bytes } = (parsed ?? {}) as Record<string, unknown>;
  if (aead !== "AES-256-GCM-HMAC-SHA-256" && aead !== "ChaCha20Poly1305") return null;
  if (typeof iv !== "string" || typeof nonce !== "string" || typeof bytes !== "string") return null;

  const of = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64"));
  const form = { algorithm: aead, iv: of(iv), nonce: of(nonce), bytes: of(bytes) };
  return form.iv.length === IV_BYTES && form.nonce.length === NONCE_BYTES ? form : null;
}
