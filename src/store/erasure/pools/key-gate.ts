/** KeyGate decides which keys may be written, in a store whose file system cannot hold every combination of keys. */
import type { ObjectPath } from "#store/storage/drive/drive.ts";

export interface KeyGate {
  /** Called before each commit. Dispose the result when the commit has ended. Throws QuorumError. */
  admit(key: ObjectPath): Promise<Admission>;
}

export interface Admission extends Disposable {
  /** The error for the client if the key does not exist and cannot be created, otherwise null. */
  readonly refusal: Error | null;
}
