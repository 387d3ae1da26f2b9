/**
 * The calls of a drive that only maintenance uses: durable notes (small named files), comparing its key key index with
 * other drives and with its tree, removing unreferenced data, and quarantine. Errors are returned as values, as in
 * drive.ts.
 */

import type { QueueEntry, QueueRange, QueueSummary } from "../xl-meta/outbox-queue.ts";
import type { DriveOutcome, ObjectPath } from "./drive.ts";

export interface IndexRangeRequest {
  readonly bucket: string;
  /** Keys after this one, in the client's form. */
  readonly after: string;
  /** The last key of the range, included; null = as far as `limit` reaches. */
  readonly last: string | null;
  readonly limit: number;
}
export interface IndexRangeResponse {
  /** Hash over the parts of the rows that must be the same on every drive. */
  readonly hash: bigint;
  readonly keys: number;
  /** The last key that was covered; null = nothing comes after. */
  readonly last: string | null;
  /** Key -> hash of its row; null unless requested. */
  readonly rows: ReadonlyMap<string, bigint> | null;
}
export interface IndexVerified {
  readonly keys: number;
  /** The number of rows that differed from the tree and were corrected. */
  readonly repaired: number;
  /**
   * The keys that have a row and no readable xl.meta. Their rows are kept, because they may be the only proof
   * that a version is lost. `recheckRow` corrects them.
   */
  readonly vanished: readonly string[];
  readonly last: string | null;
}

export interface DataDirectory {
  /** When an entry was last added or removed, in ns since 1970. */
  readonly changedNs: bigint;
  /** True if the directory holds nothing but shard files. */
  readonly onlyParts: boolean;
}

export interface QuarantinedVersion {
  /** The name of its folder in the quarantine. */
  readonly id: string;
  readonly bucket: string;
  readonly path: string;
  readonly versionId: string;
  /** ns since 1970. */
  readonly modTimeNs: bigint;
  readonly movedNs: bigint;
  readonly dataDir: string;
  /** An xl.meta with this version only. */
  readonly meta: Uint8Array;
}

export interface DriveMaintenance {
  /** Reads a note by its name, for example `a/b`; null = there is none. */
  readNote(name: string): Promise<DriveOutcome<Uint8Array | null>>;
  /**
   * Writes a note atomically; null removes it. The content is fsynced on return. The directory entry is durable after
   * the next syncfs, or on return if `isUrgent`.
   */
  writeNote(name: string, bytes: Uint8Array | null, isUrgent: boolean): Promise<DriveOutcome<void>>;
  /** Names of the notes in a folder of notes. */
  noteNames(folder: string): Promise<DriveOutcome<readonly string[]>>;

  /** Hashes a range of the key index; null = there is no complete index. */
  indexRange(asked: IndexRangeRequest, withRows: boolean): Promise<DriveOutcome<IndexRangeResponse | null>>;
  /** Compares the next keys of the index with the tree, and corrects the index; null = there is no complete index. */
  verifyIndex(bucket: string, after: string, limit: number): Promise<DriveOutcome<IndexVerified | null>>;
  /** Adds the keys with these paths that the index lacks. Returns how many it lacked. */
  indexMissing(bucket: string, paths: readonly string[]): Promise<DriveOutcome<number>>;
  /** Compares the row of a key with the tree if the index has one, and corrects it. Returns whether it was wrong. */
  recheckRow(bucket: string, key: string): Promise<DriveOutcome<boolean>>;
  /** If the index has a row of the key and its xl.meta is gone or damaged: the fingerprint of that file. Else null. */
  vanishedFile(key: ObjectPath): Promise<DriveOutcome<string | null>>;
  /** Reads the whole index file. Returns false if it is corrupt; it is then rebuilt. */
  checkIndex(): Promise<DriveOutcome<boolean>>;
  /** Summaries of the non-empty replication queues, by name. Null: the drive has no complete index. */
  queues(range: QueueRange): Promise<DriveOutcome<readonly QueueSummary[] | null>>;
  /** Entries of one replication queue, oldest first. Null: the drive has no complete index. */
  queueEntries(range: QueueRange): Promise<DriveOutcome<readonly QueueEntry[] | null>>;

  /** Describes a data directory; null = there is no such directory. */
  dataDirectory(key: ObjectPath, name: string): Promise<DriveOutcome<DataDirectory | null>>;
  /**
   * Removes an unreferenced data directory, via the trash. Fails with "NotEmpty" while the key is held or refers to it.
   */
  discardData(key: ObjectPath, name: string): Promise<DriveOutcome<void>>;
  /**
   * Counts the data directories of a key that has no xl.meta, and removes their shards if `removes`. Null: the key has
   * an xl.meta, is in doubt, or is being read.
   */
  leftovers(key: ObjectPath, removes: boolean): Promise<DriveOutcome<number | null>>;
  /**
   * Removes staged data and unfinished files that belong to no local operation and are unmodified since the given time.
   * Returns the count.
   */
  sweepStaging(untouchedSinceNs: bigint): Promise<DriveOutcome<number>>;

  /**
   * Makes the drive refuse every new version from now on, durably, with "Denied" (docs/protocol.md §3.8). Excepted are
   * a put that takes the data of an upload on this drive, and pool-local documents. Resolves when no earlier commit is
   * in flight.
   */
  seal(): Promise<DriveOutcome<void>>;

  /** Copies a version's metadata and data into the quarantine, durably. The key itself stays as it is. */
  quarantine(version: QuarantinedVersion): Promise<DriveOutcome<void>>;
  quarantined(): Promise<DriveOutcome<readonly QuarantinedVersion[]>>;
  quarantinedIds(): Promise<DriveOutcome<readonly string[]>>;
  /** Stages the data of a quarantined version as operation `op`. */
  stageQuarantined(version: QuarantinedVersion, op: string): Promise<DriveOutcome<void>>;
  dropQuarantined(id: string): Promise<DriveOutcome<void>>;
}
