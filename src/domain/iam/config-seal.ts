/**
 * ConfigSeal encrypts and decrypts configuration documents. MinIO stores them as text without a KMS, sealed with one,
 * and before 2021 sealed with the root credentials. All three forms are read. Documents are written sealed if there is
 * a KMS, otherwise as text. Throws KmsError and SealError. Source: docs/internals/format.md §7.5.
 */
import type { Codec } from "#base/codec/native.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { Kms } from "#domain/kms/kms.ts";
import { isSealedDocument, openDocument, sealDocument } from "#domain/kms/sealed-document.ts";
import { looksSealed, type PasswordEnvelope, SealError } from "./password-envelope.ts";

export interface ConfigSealOptions {
  readonly codec: Codec;
  readonly rng: Rng;
  /** Null if no KMS is configured. */
  readonly kms: Kms | null;
  readonly envelope: PasswordEnvelope;
  readonly rootUser: string;
  readonly rootPassword: string;
}

export class ConfigSeal {
  constructor(private readonly options: ConfigSealOptions) {}

  /**
   * Decrypts a document. `path` is relative to `.minio.sys`. Throws SealError or KmsError if the document is damaged,
   * or if its key is wrong or unavailable.
   */
  async open(path: string, stored: Uint8Array): Promise<Uint8Array> {
    const { kms, codec, envelope, rootUser, rootPassword } = this.options;
    if (isText(stored)) return stored;

    if (hasKmsHead(stored)) {
      if (kms !== null) return await openDocument(kms, codec, path, stored);
      throw new SealError(
        "NoKey",
        `${path} is encrypted by a KMS, but none is configured: set the MINIO_KMS_… variables that MinIO had`,
      );
    }

    if (!looksSealed(stored)) throw new SealError("Malformed", `${path} is neither text nor encrypted`);
    return await envelope.open(`${rootUser}:${rootPassword}`, stored);
  }

  async seal(path: string, plain: Uint8Array): Promise<Uint8Array> {
    const { kms, codec, rng } = this.options;
    return kms === null ? plain : await sealDocument(kms, { codec, rng }, path, plain);
  }
}

function isText(bytes: Uint8Array): boolean {
  if (isSealedDocument(bytes)) return false;

  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return true;
  } catch (error) {
    if (error instanceof TypeError) return false;
    throw error;
  }
}

/**
 * Whether the KMS sealed the document. The random salt of the older form may begin with the same byte, but is not
 * followed by JSON.
 */
function hasKmsHead(bytes: Uint8Array): boolean {
  return isSealedDocument(bytes) && bytes[5] === 0x7b;
}
