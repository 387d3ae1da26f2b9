/**
 * ConfigDocuments reads and writes the encrypted documents in `.minio.sys/config`. Paths are relative to `.minio.sys`.
 * Throws SealError if a document cannot be decrypted, QuorumError if too few drives respond.
 */
import type { Store } from "#store/erasure/store.ts";
import type { ConfigSeal } from "./config-seal.ts";

/** The part of the store that ConfigDocuments uses. */
export interface SystemDocuments
  extends Pick<Store, "readDocument" | "writeDocument" | "removeDocument" | "changeDocument" | "listDocuments"> {
  readVersion(bucket: string, key: string): Promise<{ readonly modTimeNs: bigint } | null>;
}

const SYSTEM = ".minio.sys";

export class ConfigDocuments {
  constructor(
    private readonly store: SystemDocuments,
    private readonly seal: ConfigSeal,
  ) {}

  /**
   * Reads and decrypts a document, or returns null if it does not exist. Throws QuorumError if too few drives respond,
   * and SealError or KmsError if decryption fails.
   */
  async read(path: string): Promise<Uint8Array | null> {
    const stored = await this.store.readDocument(path);
    return stored === null ? null : await this.seal.open(path, stored);
  }

  /**
   * Stores a document, encrypted if a KMS is configured. Throws QuorumError or KmsError if the drives or the KMS fail.
   */
  async write(path: string, plain: Uint8Array): Promise<void> {
    await this.store.writeDocument(path, await this.seal.seal(path, plain));
  }

  /**
   * Changes a document atomically. `change` returns the new content; null means absent, both as input and as output. It
   * is called again if another request changes the document concurrently. Throws like `read` and `write`.
   */
  async change(path: string, change: (plain: Uint8Array | null) => Promise<Uint8Array | null>): Promise<void> {
    await this.store.changeDocument(path, async (stored) => {
      const next = await change(stored === null ? null : await this.seal.open(path, stored));
      return next === null ? null : await this.seal.seal(path, next);
    });
  }

  /** Removes a document. Throws QuorumError if too few drives respond. */
  async remove(path: string): Promise<void> {
    await this.store.removeDocument(path);
  }

  /**
   * Returns when the document was written, in ns since 1970, or null if it does not exist. Throws QuorumError if too
   * few drives respond.
   */
  async writtenNs(path: string): Promise<bigint | null> {
    const version = await this.store.readVersion(SYSTEM, path);
    return version?.modTimeNs ?? null;
  }

  /**
   * Lists the paths of the documents below a prefix. See Store.listDocuments. Throws QuorumError if too few drives
   * respond.
   */
  async list(prefix: string, isLeaf?: (path: string) => boolean): Promise<readonly string[]> {
    return await this.store.listDocuments(prefix, isLeaf);
  }
}
