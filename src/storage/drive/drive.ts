/**
 * Drive: the contract of one drive, which every implementation passes (test/contract). A call that fails answers with
 * an error value and never throws. A change is durable when its call answers, unless the comment of the call says
 * otherwise.
 *
 * Arguments and answers are plain data, so that a drive can be on another node. What cannot be sent is in NearDrive.
 * Stamps and times are ns since 1970, as bigint.
 */

import { OperatingError } from "../../core/errors.ts";
import type { Outcome } from "../../core/fan-out.ts";
import type { KeptFile } from "../../sys/kept-file.ts";
import type { XlMeta } from "../xl-meta/xl-meta.ts";
import type { XlHeader } from "../xl-meta/xl-meta-header.ts";
import type { DriveUpkeep } from "./drive-upkeep.ts";
import type { IndexListRequest, IndexPage } from "./index-page.ts";
import type { BucketUsage } from "./usage.ts";

export type DriveErrorCode =
  | "Io" // EIO and what else a broken drive says
  | "NoSpace"
  | "ReadOnly"
  | "Timeout"
  | "Faulty" // taken out of use by its guard
  | "NotFound" // bucket, file or upload that must exist
  | "Corrupt" // bytes that are not what was written
  | "Exists"
  | "NotEmpty"
  | "Denied"; // EACCES, a file where a directory should be
export class DriveError extends OperatingError<DriveErrorCode> {
  /** Set if the call was given up while the drive still uses the caller's buffers: resolves when it no longer does. */
  letsGo: Promise<void> | null = null;
}
export type DriveOutcome<T> = Outcome<T, DriveError>;

/** Resolves when the drive no longer uses the caller's buffers. Undefined: it does not use them now. */
export function letGo(outcome: DriveOutcome<unknown>): Promise<void> | undefined {
  return outcome.ok ? undefined : (outcome.error.letsGo ?? undefined);
}

export type DriveState = "ok" | "suspect" | "faulty";
export type Stamp = bigint;

export interface ObjectPath {
  readonly bucket: string;
  /** The path in its encoded form (key-path.ts): `__XLDIR__` instead of a trailing slash. */
  readonly path: string;
  /** `bucket/path` if the caller has it already. It saves building the text again for each drive. */
  readonly name?: string;
}

/** The name of a key, `bucket/path`, by which locks and maps find it. */
export function nameOf({ name, bucket, path }: ObjectPath): string {
  return name ?? `${bucket}/${path}`;
}

/** What a drive holds for one key. */
export interface KeyState {
  /** xl.meta, or null = absent. */
  readonly meta: Uint8Array | null;
  readonly stamp: Stamp;
  /** Set while the operation `stamp` is in doubt: the state that it replaced. */
  readonly prev: { readonly meta: Uint8Array | null; readonly stamp: Stamp } | null;
  readonly promised: Stamp;
  /** Of the operation in doubt: the `fastQuorum` of its terms, or PRECOMMITTED. Absent: its writer named none. */
  readonly fastQuorum?: number;
  /** True if a missing key or version proves nothing: the drive came empty and is not rebuilt, or its log has a gap. */
  readonly lacksKeys?: boolean;
}

/** In `KeyState.fastQuorum`: the drive has taken a `precommit` of the operation. */
export const PRECOMMITTED = 255;

/** Where the data directory of a new version comes from. */
export type DataSource =
  | { readonly kind: "inline"; readonly bytes: Uint8Array }
  | { readonly kind: "none" }
  /** Shard files that `stage` or `stageWhole` made. */
  | { readonly kind: "staged"; readonly op: string }
  /**
   * The data directory of an upload, `multipart/<…>/<dataDir>`. Parts that are not in `keepParts` are removed.
   * `sendings`: when each of these parts was sent. A drive that lacks one answers "NotFound". Absent: those in place.
   */
  | {
      readonly kind: "upload";
      readonly path: string;
      readonly keepParts: readonly number[];
      readonly sendings?: readonly Stamp[];
    };

export interface PutChange {
  readonly kind: "put";
  readonly body: Uint8Array;
  readonly versionId: string;
  readonly dataDir: string;
  readonly data: DataSource;
  /**
   * The header that belongs to `body`, made once for all drives. Without it the drive makes its own. Never sent to
   * another node.
   */
  readonly header?: XlHeader;
  /**
   * The whole xl.meta for a key that has no other version, which saves the drive the encoding. Never sent to another
   * node.
   */
  readonly alone?: LoneVersion;
}
/** An xl.meta with a single version. `writeTo` makes its bytes directly in their destination. */
export interface LoneVersion {
  readonly length: number;
  writeTo(target: Uint8Array, at: number): void;
  /** The decoded xl.meta without inline data, for the CommitSink. */
  readonly parsed: XlMeta;
  /** The id of the version if its data are inline, else null. */
  readonly inlineVersion: string | null;
}
export type Change =
  | PutChange
  | { readonly kind: "delete-version"; readonly versionId: string }
  /** Distinct ids. A drive that has only some of these versions refuses the change as "prior". */
  | { readonly kind: "delete-versions"; readonly versionIds: readonly string[] }
  | {
      readonly kind: "patch";
      readonly versionId: string;
      /** The time of the version. A drive that has another one with this id does not take the change. */
      readonly modTimeNs: bigint;
      readonly metaUsr: ReadonlyMap<string, string | null>;
      readonly metaSys: ReadonlyMap<string, Uint8Array | null>;
    }
  /**
   * Used by heals: replaces the whole xl.meta, or removes it if no version is left. The data directories in `dataDirs`
   * are taken from the staged data of `op`.
   */
  | { readonly kind: "replace"; readonly meta: Uint8Array; readonly op: string; readonly dataDirs: readonly string[] };

export interface CommitTerms {
  readonly stamp: Stamp;
  /** The change applies only if the drive still has this stamp; null = no condition. */
  readonly prior: Stamp | null;
  /**
   * The change applies only if the drive has promised nothing since it showed this. Refusals and removals of what a
   * drive lacks leave its stamp as it was. Null = no condition.
   */
  readonly promised?: Stamp | null;
  /** Stamps of operations that are known to be committed. The drive need not doubt them any more. */
  readonly settles: readonly Stamp[];
  /**
   * True: a put may replace an xl.meta that cannot be decoded. Otherwise the answer is "Corrupt", and nothing changes.
   */
  readonly overDamage?: boolean;
  /**
   * How many drives must take the change to commit it in one round, if that is more than its write quorum; else 0. The
   * drive keeps the number for those who judge the operation while it is in doubt (docs/protocol.md §3.1).
   */
  readonly fastQuorum?: number;
}
export type CommitAnswer =
  | { readonly accepted: true }
  | { readonly accepted: false; readonly reason: "stale" | "doubt" | "prior" | "missing"; readonly stamp: Stamp };

/** Receives the answer to one commit. */
export interface CommitWaiter {
  answered(outcome: DriveOutcome<CommitAnswer>): void;
}

export interface FenceAnswer {
  readonly promised: boolean;
  readonly state: KeyState;
}

export interface ShardWriter {
  /**
   * Appends a frame. `region` holds the frame from `lead` on, and `lead` is the frame's offset in the file modulo 4096.
   * The drive fills the `lead` bytes with the end of the file, so that it can write whole pages without a copy. The
   * caller must not touch the region before the call answers. Not synced.
   */
  append(region: Uint8Array, lead: number): Promise<DriveOutcome<void>>;
  /** Syncs and closes the file. */
  close(): Promise<DriveOutcome<void>>;
  /** Closes the file without a sync. The staged file stays until `unstage`. */
  abort(): Promise<void>;
}

export interface Frame {
  /** Memory for the hash of 32 bytes and the shard behind it. The drive fills it. */
  readonly slot: Uint8Array;
  readonly offset: number;
}
/** Frames of a shard file that lie behind each other, with their hashes and their shards apart in memory. */
export interface FrameRun {
  /** Keeps the file open for the next run. Default: it is closed. */
  readonly kept?: KeptFile | undefined;
  /** Gets 32 bytes for each frame. */
  readonly hashes: Uint8Array;
  /** Gets the shards, each `stride` bytes after the last. */
  readonly shards: Uint8Array;
  readonly stride: number;
  readonly shardBytes: number;
  /** Of the first frame in the file. */
  readonly offset: number;
  /** At most 16. */
  readonly count: number;
}
export interface ShardFile extends ObjectPath {
  readonly dataDir: string;
  readonly part: number;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly isDirectory: boolean;
}
export interface DriveSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly usedBytes: number;
  readonly freeInodes: number;
  readonly totalInodes: number;
}
/** A range of part numbers, both ends included. */
export interface PartNumbers {
  readonly first: number;
  readonly last: number;
}

/** The records (part.N.meta) of all sendings of one part. */
export interface PartSendings {
  /** The one that a Complete takes unless it names another; null = none. */
  readonly inPlace: Uint8Array | null;
  readonly aside: readonly Uint8Array[];
}

export interface BucketCalls {
  space(): Promise<DriveOutcome<DriveSpace>>;
  /**
   * Fails with NotFound if the bucket was removed at a newer stamp. Repairs give no stamp. They make no bucket that the
   * drive knows to be removed.
   */
  makeBucket(bucket: string, stamp?: Stamp): Promise<DriveOutcome<void>>;
  /**
   * Fails with NotEmpty while the bucket holds anything but empty directories, and with Exists if it was made at a
   * newer stamp.
   */
  removeBucket(bucket: string, stamp?: Stamp): Promise<DriveOutcome<void>>;
  listBuckets(): Promise<DriveOutcome<readonly { readonly name: string }[]>>;
  /** The modification time of a bucket's directory; null = the drive has no such bucket. */
  statBucket(bucket: string): Promise<DriveOutcome<bigint | null>>;
}

/** The data of objects. New data are staged first; a commit makes them part of an object. */
export interface ShardCalls {
  /** Creates part.N of a new data directory for appending. No reader sees the directory before a commit takes it. */
  stage(op: string, dataDir: string, part: number): Promise<DriveOutcome<ShardWriter>>;
  /**
   * Does `stage`, `append` and `close` in one step. The file is durable when the commit that takes it answers, or
   * earlier.
   */
  stageWhole(op: string, dataDir: string, part: number, bytes: Uint8Array): Promise<DriveOutcome<void>>;
  /** Removes what `op` staged and no commit took. Waits for a commit that is under way. */
  unstage(op: string): Promise<DriveOutcome<void>>;
  /**
   * Reads frames of one shard file and verifies their hashes. Answers "Corrupt" if a hash is wrong or the file is too
   * short.
   */
  readFrames(file: ShardFile, frames: readonly Frame[]): Promise<DriveOutcome<void>>;
  /** The size of a shard file in bytes; null = it does not exist. */
  shardSize(file: ShardFile): Promise<DriveOutcome<number | null>>;
}

/** The versions of a key: the commit protocol (docs/protocol.md). */
export interface KeyCalls {
  read(key: ObjectPath): Promise<DriveOutcome<KeyState>>;
  commit(key: ObjectPath, change: Change, terms: CommitTerms): Promise<DriveOutcome<CommitAnswer>>;
  /** Ends the doubt about a committed operation. Not synced. */
  settle(key: ObjectPath, stamp: Stamp): Promise<DriveOutcome<void>>;
  fence(key: ObjectPath, stamp: Stamp): Promise<DriveOutcome<FenceAnswer>>;
  /**
   * Takes back the operation `expect`, which is in doubt. True: the drive does not have the operation, now or already
   * before.
   */
  restore(key: ObjectPath, stamp: Stamp, expect: Stamp): Promise<DriveOutcome<boolean>>;
  /** Keys with an operation in doubt on this drive: all of them, or `only` this key if it has one. */
  doubts(only: ObjectPath | null): Promise<DriveOutcome<readonly ObjectPath[]>>;
  /**
   * Keeps the data of a key for a reader, also if they are replaced or removed, until as many `release` as `hold`.
   * False: the data directory is not there any more, and nothing is held. A lost connection releases all that it holds.
   */
  hold(key: ObjectPath, dataDir: string): Promise<DriveOutcome<boolean>>;
  release(key: ObjectPath): Promise<DriveOutcome<void>>;
  /** Gives the drive the operation `stamp`, which may have been acknowledged, under the fence `fence`. */
  help(key: ObjectPath, fence: Stamp, stamp: Stamp, change: Change): Promise<DriveOutcome<boolean>>;
  /**
   * Records that the operation `stamp` may commit without its fast quorum. True: the drive has done so, or has settled
   * the operation. False: it lacks the operation, or `fence` is not its newest fence.
   */
  precommit(key: ObjectPath, fence: Stamp, stamp: Stamp): Promise<DriveOutcome<boolean>>;
}

export interface ListCalls {
  /**
   * Lists keys in order from the key index. Null: the drive has no complete index, and the caller walks the
   * directories.
   */
  list(request: IndexListRequest): Promise<DriveOutcome<IndexPage | null>>;
  /** The exact usage of a bucket on this drive; null = the drive has no complete index. */
  usage(bucket: string): Promise<DriveOutcome<BucketUsage | null>>;
  /** Like `usage`, for several buckets together. */
  usageSum(buckets: readonly string[]): Promise<DriveOutcome<BucketUsage | null>>;
  /** Lists a directory of a bucket; "" = the bucket itself. Answers "NotFound" if it does not exist. */
  readDirectory(bucket: string, path: string): Promise<DriveOutcome<readonly DirectoryEntry[]>>;
  /** Reads a key and lists the directories below it in one step, for listings. An absent key has no directories. */
  look(key: ObjectPath): Promise<DriveOutcome<KeyLook>>;
  /** Names the keys of a bucket for which the removal of a version has arrived since the answer that gave `token`. */
  removals(bucket: string, token: string | null): Promise<DriveOutcome<Removals>>;
}
export interface Removals {
  /** Stands for the moment of this answer. */
  readonly token: string;
  /** Null: no token was given, or the drive cannot tell, after a restart or very many removals. */
  readonly paths: readonly string[] | null;
}
export interface KeyLook {
  readonly state: KeyState;
  readonly directories: readonly string[];
}

export interface UploadCalls {
  /**
   * Reads the part records of an upload, by part number. Sendings without a shard are left out.
   * `only`: the wanted part numbers.
   */
  readParts(
    uploadPath: string,
    dataDir: string,
    only?: PartNumbers,
  ): Promise<DriveOutcome<ReadonlyMap<number, PartSendings>>>;
  /**
   * Moves the staged part.1 of `op` into an upload and writes its record. Of several sendings of a part the newest is
   * in place, by the time in its record. The others are kept aside until the upload ends. Answers "NotFound" if there
   * is no such upload, or while a commit in doubt has its data.
   */
  putPart(request: {
    readonly op: string;
    readonly uploadPath: string;
    readonly dataDir: string;
    readonly part: number;
    readonly meta: Uint8Array;
  }): Promise<DriveOutcome<void>>;
  /**
   * Moves an upload's directory to the trash, and removes its parent if that is empty. Waits for a commit that takes
   * the upload's data.
   */
  removeUpload(uploadPath: string): Promise<DriveOutcome<void>>;
}

/** All calls that serve clients. drive-calls.ts says how long each is waited for. */
export interface DriveCalls extends BucketCalls, ShardCalls, KeyCalls, ListCalls, UploadCalls {}

/**
 * Calls that a drive in the caller's thread answers at once, without a promise. A method may decline for any reason;
 * the caller then uses the call of DriveCalls with the same meaning.
 */
export interface NearDrive {
  /** Like `hold`, for data that the caller is about to look for. */
  holdNow(key: ObjectPath): KeyHold;
  /** Like `read`, if all that it needs is in memory, the kernel's page cache included. Null = declined. */
  readNow(key: ObjectPath): KeyState | null;
  /** A hint: the xl.meta of the key was large when it was last written here. */
  hasLargeMeta?(key: ObjectPath): boolean;
  /** Like `readFrames` for several frames, in one step. "Corrupt" does not say which of them is wrong. */
  readRun(file: ShardFile, run: FrameRun): Promise<DriveOutcome<void>>;
  /**
   * Copies the xl.meta of a key without an operation in doubt, and returns its size in bytes. 0 or less = declined: the
   * key is absent or in doubt, its xl.meta is larger than `into`, or the drive lacks keys. NOT_IN_MEMORY: only the disk
   * can tell.
   */
  copyNow(key: ObjectPath, into: Uint8Array): number;
  /** Like `copyNow`, and waits for the disk. It declines a key that changes meanwhile. */
  copy(key: ObjectPath, into: Uint8Array): Promise<DriveOutcome<number>>;
  /**
   * Like `commit`, for a change that the drive accepts and that only has to reach the log. `waiter` gets the answer
   * later. The inline data of the change are not read after the call. False = declined, and nothing has changed.
   */
  commitNow(key: ObjectPath, change: Change, terms: CommitTerms, waiter: CommitWaiter): boolean;
}

/** An answer of NearDrive.copyNow: the negative of EAGAIN. */
export const NOT_IN_MEMORY = -11;

/**
 * Calls for several drives of one other node at once. A small request asks a dozen drives the same thing, and one
 * message for each node costs a fraction of one for each drive (ADR 0054).
 */
export interface DriveNode {
  /** Does `settle` on each of the drives. Answers when all have, with an error if one of them failed. */
  settle(drives: readonly Drive[], key: ObjectPath, stamp: Stamp): Promise<DriveOutcome<void>>;
  /**
   * Does NearDrive.copy on each of the drives. `fileBytes`: the size of each xl.meta; 0 = any, the same for all.
   * Null: a drive declines or is slow, or its xl.meta has another size. The caller then uses `read`.
   */
  copyMetas(drives: readonly Drive[], key: ObjectPath, fileBytes: number): Promise<DriveOutcome<MetaCopies | null>>;
}

/** The xl.meta of each drive that was asked, one behind the other. The memory is used again after disposal. */
export interface MetaCopies extends Disposable {
  readonly files: Uint8Array;
}

export interface KeyHold {
  /** Resolves when the data that nobody else holds are removed. */
  release(): Promise<void>;
}

export interface Drive extends DriveCalls {
  /** The drive's UUID in format.json. */
  readonly id: string;
  /** The endpoint as the operator wrote it. */
  readonly endpoint: string;
  readonly state: DriveState;
  /** Whether the drive's node says nothing now. Absent: the drive is one of this process. */
  readonly isSilent?: boolean;
  /** The same object for all drives of one other node. Absent: the drive is one of this process. */
  readonly node?: DriveNode;
  /** null = the drive is in another thread or node. */
  readonly near: NearDrive | null;
  /** The calls for maintenance. */
  readonly upkeep: DriveUpkeep;
}

/** A data directory that a commit adds to a key. */
export interface NewDirectory {
  readonly name: string;
  /** The directory's place before the commit, relative to the drive's root. */
  readonly from: string;
  /** For an upload: the parts to keep when the commit is settled. Null = not from an upload. */
  readonly keepParts: readonly number[] | null;
}
