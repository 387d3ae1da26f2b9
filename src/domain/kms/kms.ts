/**
 * Kms is the interface to a key management service, whose master keys never leave it. It generates data keys, returns
 * each both in plaintext and sealed under a master key, and unseals them. The context is associated data that binds a
 * sealed key to its purpose. Keys have 32 bytes. Errors are KmsError, and no message contains a secret. The
 * implementations are in this directory. Source: docs/internals/format.md §5.13, §7.5.
 */
import { OperatingError } from "#base/core/errors.ts";

export type KmsErrorCode =
  /** The master key does not exist. */
  | "KeyNotFound"
  | "KeyExists"
  /** The sealed key is damaged, or belongs to another master key or context. */
  | "CannotDecrypt"
  /** The server cannot be reached, or its response is invalid. */
  | "Unavailable"
  /** The server rejects the credentials. */
  | "AccessDenied"
  | "NotSupported";

export class KmsError extends OperatingError<KmsErrorCode> {}

/** Names and values that a sealed key is bound to. */
export type KmsContext = ReadonlyMap<string, string>;

export interface DataKey {
  readonly keyId: string;
  /** 32 bytes. The caller wipes them after use. */
  readonly plaintext: Uint8Array;
  readonly ciphertext: Uint8Array;
}

export interface KmsStatus {
  readonly kind: Kms["kind"];
  readonly endpoints: readonly { readonly endpoint: string; readonly online: boolean; readonly reason: string }[];
}

export interface Kms {
  readonly kind: "builtin" | "kes" | "vault";
  readonly defaultKeyId: string;
  /** Makes a data key under the named master key. Null means the default one. */
  generateKey(keyId: string | null, context: KmsContext): Promise<DataKey>;
  /** Unseals a data key. Returns a new array of 32 bytes, which the caller wipes after use. */
  decryptKey(keyId: string, ciphertext: Uint8Array, context: KmsContext): Promise<Uint8Array>;
  createKey(keyId: string): Promise<void>;
  /** Returns the names that start with `prefix`, sorted. */
  listKeys(prefix: string): Promise<readonly string[]>;
  /** Queries the server for its state. Never throws. */
  status(): Promise<KmsStatus>;
}

/** Whether a KMS has a master key. Throws KmsError if the KMS does not say. */
export async function hasMasterKey(kms: Kms | null, keyId: string): Promise<boolean> {
  if (kms === null) return false;

  try {
    const { plaintext } = await kms.generateKey(keyId, new Map([["sherd", "probe"]]));
    plaintext.fill(0);
    return true;
  } catch (error) {
    if (error instanceof KmsError && error.code === "KeyNotFound") return false;
    throw error;
  }
}

/** Returns the canonical text of a context: a JSON object with names sorted by bytes and escaped as MinIO does. */
export function contextText(context: KmsContext): string {
  const sorted = [...context].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  return `{${sorted.map(([name, value]) => `${jsonText(name)}:${jsonText(value)}`).join(",")}}`;
}

const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
};

function jsonText(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds characters to escape
  const escaped = text.toWellFormed().replace(/[\u0000-\u001f"\\<>&\u2028\u2029]/g, (c) => {
    return SHORT_ESCAPES[c] ?? `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
  return `"${escaped}"`;
}
