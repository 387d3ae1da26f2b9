/**
 * The two interfaces to which reads and writes report what drives lack. DamageSink takes hints about keys with too
 * little redundancy; the drives remain the truth. HintSink keeps which writes a drive missed. Neither may make its
 * caller wait.
 */
import type { ObjectPath, Stamp } from "../../storage/drive/drive.ts";

export interface DamageReport {
  readonly bucket: string;
  /** Encoded path below the bucket. */
  readonly path: string;
  readonly why: "missed-write" | "differs" | "shard";
}
export interface DamageSink {
  report(damage: DamageReport): void;
}

/** A write that is acknowledged, or about to be. */
export interface Committed {
  readonly key: ObjectPath;
  readonly stamp: Stamp;
  /** Ids of the versions that the write removed. */
  readonly removed: readonly string[];
}
export interface HintSink {
  /** Notes that the drives at these positions missed the write. */
  addHint(committed: Committed, positions: readonly number[]): void;
  /**
   * Positions of the drives that missed a write of the key, so that their answers about it may be out of date. Null =
   * no drive.
   */
  behind(key: ObjectPath): ReadonlySet<number> | null;
  /** Positions of the drives that may have missed or lost more than is noted. Null = no drive. */
  unaccounted(): ReadonlySet<number> | null;
  /**
   * The removals of this key that the drive at the position missed: version id -> stamp of the removal. Null = none.
   */
  removed(position: number, key: ObjectPath): ReadonlyMap<string, Stamp> | null;
}

export interface LostVersion {
  /** "" if no metadata can be read. */
  readonly versionId: string;
  /** ns since 1970; 0 if no metadata can be read. */
  readonly modTimeNs: bigint;
  /** What is missing, in words. */
  readonly reason: string;
}

/** What a heal of one key has done. */
export interface HealOutcome {
  /** Positions of the drives that were given something. */
  readonly healed: readonly number[];
  /**
   * Positions of the drives that still lack something: the key changed, its lock was lost, or their xl.meta cannot be
   * read and a silent drive may know more.
   */
  readonly lacking: readonly number[];
  /** A version may be committed, and only a drive that is silent can tell. What the others lack of it is not known. */
  readonly isUndecided: boolean;
  /** Positions of the drives that did not answer. */
  readonly silent: readonly number[];
  /** Versions with too few shards left to rebuild them. Their metadata is on every drive, so they stay listed. */
  readonly lost?: readonly LostVersion[];
  readonly bytes: number;
}
