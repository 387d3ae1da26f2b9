/** CountedKms counts the requests to a KMS by their outcome. */
import { type DataKey, type Kms, type KmsContext, KmsError, type KmsStatus } from "./kms.ts";

export class CountedKms implements Kms {
  succeeded = 0;
  /** Requests that the KMS answered with a refusal, for example because a master key does not exist. */
  refused = 0;
  /** Requests that got no response. */
  failed = 0;
  /** The last master key that had sealed something and does not exist. */
  missingKey: string | null = null;

  constructor(private readonly inner: Kms) {}

  get kind(): Kms["kind"] {
    return this.inner.kind;
  }

  get defaultKeyId(): string {
    return this.inner.defaultKeyId;
  }

  generateKey(keyId: string | null, context: KmsContext): Promise<DataKey> {
    return this.counted(this.inner.generateKey(keyId, context));
  }

  async decryptKey(keyId: string, ciphertext: Uint8Array, context: KmsContext): Promise<Uint8Array> {
    try {
      return await this.counted(this.inner.decryptKey(keyId, ciphertext, context));
    } catch (error) {
      if (error instanceof KmsError && error.code === "KeyNotFound") this.missingKey = keyId;
      throw error;
    }
  }

  createKey(keyId: string): Promise<void> {
    return this.counted(this.inner.createKey(keyId));
  }

  listKeys(prefix: string): Promise<readonly string[]> {
    return this.counted(this.inner.listKeys(prefix));
  }

  status(): Promise<KmsStatus> {
    return this.inner.status();
  }

  private async counted<T>(response: Promise<T>): Promise<T> {
    try {
      const value = await response;
      this.succeeded++;
      return value;
    } catch (error) {
      if (error instanceof KmsError && error.code === "Unavailable") this.failed++;
      else this.refused++;
      throw error;
    }
  }
}
