/**
 * CachedKms keeps the decrypted data keys of a remote KMS for TTL_MS. Reading an object in ranges, or listing a page of
 * objects, then calls the KMS once. Keys are wiped when they leave the cache. A revoked master key therefore stays
 * usable for at most TTL_MS. The state of the KMS is cached for STATUS_MS.
 */
import type { Clock } from "#base/sys/clock.ts";
import { contextText, type DataKey, type Kms, type KmsContext, type KmsStatus } from "./kms.ts";

const KEYS_MAX = 1024;
const TTL_MS = 10_000;
const STATUS_MS = 2000;

interface Remembered {
  readonly plaintext: Uint8Array;
  readonly untilMs: number;
}

/** Adds a cache to a remote KMS. The built-in KMS is faster than a cache. */
export function withCache(kms: Kms | null, clock: Pick<Clock, "elapsedMs">): Kms | null {
  return kms === null || kms.kind === "builtin" ? kms : new CachedKms(kms, clock);
}

export class CachedKms implements Kms {
  /** Oldest first. All entries live equally long, so the first one expires first. */
  private readonly known = new Map<string, Remembered>();

  private state: { readonly status: Promise<KmsStatus>; readonly untilMs: number } | null = null;

  constructor(
    private readonly inner: Kms,
    private readonly clock: Pick<Clock, "elapsedMs">,
  ) {}

  get kind(): Kms["kind"] {
    return this.inner.kind;
  }

  get defaultKeyId(): string {
    return this.inner.defaultKeyId;
  }

  generateKey(keyId: string | null, context: KmsContext): Promise<DataKey> {
    return this.inner.generateKey(keyId, context);
  }

  async decryptKey(keyId: string, ciphertext: Uint8Array, context: KmsContext): Promise<Uint8Array> {
    const name = JSON.stringify([keyId, Buffer.from(ciphertext).toString("base64"), contextText(context)]);
    this.forgetOld();
    const found = this.known.get(name);
    if (found !== undefined) return found.plaintext.slice();

    const plaintext = await this.inner.decryptKey(keyId, ciphertext, context);
    if (this.known.size >= KEYS_MAX) this.forget(this.known.keys().next().value as string);
    this.forget(name); // two calls may have asked for the same key
    this.known.set(name, { plaintext: plaintext.slice(), untilMs: this.clock.elapsedMs() + TTL_MS });
    return plaintext;
  }

  createKey(keyId: string): Promise<void> {
    return this.inner.createKey(keyId);
  }

  listKeys(prefix: string): Promise<readonly string[]> {
    return this.inner.listKeys(prefix);
  }

  status(): Promise<KmsStatus> {
    const now = this.clock.elapsedMs();
    if (this.state === null || this.state.untilMs <= now) {
      this.state = { status: this.inner.status(), untilMs: now + STATUS_MS };
    }
    return this.state.status;
  }

  private forgetOld(): void {
    const now = this.clock.elapsedMs();
    for (const [name, { untilMs }] of this.known) {
      if (untilMs > now) return;
      this.forget(name);
    }
  }

  private forget(name: string): void {
    this.known.get(name)?.plaintext.fill(0);
    this.known.delete(name);
  }
}
