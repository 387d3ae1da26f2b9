/**
 * Encrypts data with a password: salt[32] ‖ algorithm[1] ‖ nonce[8] ‖ stream. The admin API encrypts requests and
 * responses this way, with the caller's secret key. Before 2021, MinIO also stored its configuration this way, with the
 * root credentials. All three algorithms are read; algorithm 0 is written.
 *
 * Deriving a key takes 64 MiB and 0.1 s of a thread. Callers must be authenticated first, and only DERIVATIONS_AT_ONCE
 * run at a time. Clients are served round-robin, and nothing is derived for one that has disconnected. Throws
 * SealError. Source: docs/reference/admin.md §2, docs/internals/format.md §7.5.
 */
import * as nodeCrypto from "node:crypto";
import type { CipherName } from "#base/codec/dare.ts";
import type { Codec } from "#base/codec/native.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import { OperatingError } from "#base/core/errors.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import type { Rng } from "#base/sys/rng.ts";
import { openSegments, sealSegments } from "#domain/kms/sealed-document.ts";

export class SealError extends OperatingError<"Malformed" | "WrongKey" | "NoKey"> {}

const SALT_BYTES = 32;
const STREAM_NONCE_BYTES = 8;
const HEAD_BYTES = SALT_BYTES + 1 + STREAM_NONCE_BYTES;
const ARGON2_MEMORY_KIB = 65_536;
const PBKDF2_ROUNDS = 8192;
const KEY_BYTES = 32;
const ARGON2_GCM = 0;
const ARGON2_CHACHA = 1;
const PBKDF2_GCM = 2;
const DERIVATIONS_AT_ONCE = 2;

/** `argon2` of node:crypto, which the type definitions lack. */
interface Argon2 {
  argon2(
    algorithm: "argon2id",
    parameters: {
      readonly message: Uint8Array;
      readonly nonce: Uint8Array;
      readonly parallelism: number;
      readonly tagLength: number;
      readonly memory: number;
      readonly passes: number;
    },
    done: (error: Error | null, key: Uint8Array) => void,
  ): void;
}

/** Whether the bytes may be encrypted with a password. Text never is. */
export function looksSealed(bytes: Uint8Array): boolean {
  return bytes.length > HEAD_BYTES && (bytes[SALT_BYTES] as number) <= PBKDF2_GCM;
}

export class PasswordEnvelope {
  private readonly slots: Semaphore;

  constructor(
    private readonly codec: Codec,
    private readonly rng: Rng,
    derivations = DERIVATIONS_AT_ONCE,
  ) {
    this.slots = new Semaphore(derivations);
  }

  async seal(password: string, plain: Uint8Array, by?: Cancellation): Promise<Uint8Array> {
    const head = this.rng.fill(new Uint8Array(HEAD_BYTES));
    head[SALT_BYTES] = ARGON2_GCM;
    return await this.sealWith(head, password, plain, by);
  }

  /** Like `seal`, with a cheap derivation of the key. Only for a random secret, which cannot be guessed anyway. */
  async sealFast(secret: string, plain: Uint8Array, by?: Cancellation): Promise<Uint8Array> {
    const head = this.rng.fill(new Uint8Array(HEAD_BYTES));
    head[SALT_BYTES] = PBKDF2_GCM;
    return await this.sealWith(head, secret, plain, by);
  }

  /** Encrypts with the given salt, algorithm and nonce in `head`. */
  async sealWith(head: Uint8Array, password: string, plain: Uint8Array, by?: Cancellation): Promise<Uint8Array> {
    const { key, cipher } = await this.derive(head, password, by);
    const sealed = sealSegments(this.codec, { cipher, key, nonce: head.subarray(SALT_BYTES + 1) }, plain);

    const out = new Uint8Array(HEAD_BYTES + sealed.length);
    out.set(head);
    out.set(sealed, HEAD_BYTES);
    return out;
  }

  /** Decrypts a payload. Throws SealError if the password is wrong or the payload is damaged. */
  async open(password: string, blob: Uint8Array, by?: Cancellation): Promise<Uint8Array> {
    if (blob.length < HEAD_BYTES + 16) throw new SealError("Malformed", "an encrypted payload is truncated");

    const { key, cipher } = await this.derive(blob, password, by);
    const nonce = blob.subarray(SALT_BYTES + 1, HEAD_BYTES);
    const plain = openSegments(this.codec, { cipher, key, nonce }, blob.subarray(HEAD_BYTES));
    if (plain === null) throw new SealError("WrongKey", "wrong password, or corrupt data");
    return plain;
  }

  /**
   * Derives the key from the password and the payload's salt. The simulator replaces it, because the derivation runs on
   * other threads and in real time.
   */
  protected async derive(
    head: Uint8Array,
    password: string,
    by?: Cancellation,
  ): Promise<{ key: Uint8Array; cipher: CipherName }> {
    const salt = head.subarray(0, SALT_BYTES);
    const algorithm = head[SALT_BYTES];
    const cipher = algorithm === ARGON2_CHACHA ? "ChaCha20-Poly1305" : "AES-256-GCM";

    await this.slots.acquire(1, by?.client);
    try {
      by?.throwIfAborted();
      if (algorithm === ARGON2_GCM || algorithm === ARGON2_CHACHA) return { key: await argon2(password, salt), cipher };
      if (algorithm === PBKDF2_GCM) return { key: await pbkdf2(password, salt), cipher };
      throw new SealError("Malformed", "an encrypted payload has an unknown algorithm");
    } finally {
      this.slots.release(1, by?.client);
    }
  }
}

function argon2(password: string, salt: Uint8Array): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  const parameters = {
    message: Buffer.from(password),
    nonce: salt,
    parallelism: 4,
    tagLength: KEY_BYTES,
    memory: ARGON2_MEMORY_KIB,
    passes: 1,
  };

  (nodeCrypto as unknown as Argon2).argon2("argon2id", parameters, (error, key) =>
    error === null || error === undefined ? resolve(key) : reject(error),
  );
  return promise;
}

function pbkdf2(password: string, salt: Uint8Array): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  nodeCrypto.pbkdf2(password, salt, PBKDF2_ROUNDS, KEY_BYTES, "sha256", (error, key) =>
    error === null ? resolve(key) : reject(error),
  );
  return promise;
}
