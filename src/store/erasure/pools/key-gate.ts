/** KeyGate decides which keys may be written, in a store whose file system cannot hold every combination of keys. */
import type { ObjectPath } from "#store/storage/drive/drive.ts";

export interface KeyGate {
  /**
   * Decides whether a key may be written, before each commit. Dispose the result when the commit has ended. Throws
   * QuorumError if too few drives respond.
   */
  admit(key: ObjectPath): Promise<Admission>;
}

export interface Admission extends Disposable {
  /** The error for the client if the key does not exist and cannot be created, otherwise null. */
  readonly refusal: Error | null;
}
