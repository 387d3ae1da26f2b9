/**
 * The two interfaces to which reads and writes report what drives lack. DamageSink takes best-effort reports of keys
 * with too little redundancy; the drives remain authoritative. HintSink records which writes a drive missed. Neither
 * may block its caller.
 */
import type { ObjectPath, Stamp } from "#store/storage/drive/drive.ts";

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
export interface CommittedWrite {
  readonly key: ObjectPath;
  readonly stamp: Stamp;
  /** Ids of the versions that the write removed. */
  readonly removed: readonly string[];
  /** For each of `removed`, the newest write of that id that is gone. Default: every write up to `stamp`. */
  readonly removedUpTo?: ReadonlyMap<string, Stamp>;
}

export interface HintSink {
  /**
   * Records that the drives at these positions missed the write. `isIntact`: the caller knows that they have lost
   * nothing that they had before.
   */
  addHint(committed: CommittedWrite, positions: readonly number[], isIntact?: boolean): void;
  /** True if the drive is behind on the key only because it missed writes, and has lost nothing of it. */
  hasOnlyMissed(position: number, key: ObjectPath): boolean;
  /** Positions of the drives that missed a write of the key, so their state of it may be stale. Null = no drive. */
  behind(key: ObjectPath): ReadonlySet<number> | null;
  /** Positions of the drives that may have missed or lost more than their hints record. Null = no drive. */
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
  /** A description of what is missing. */
  readonly reason: string;
}

/** The result of healing one key. */
export interface HealOutcome {
  /** Positions of the drives that were repaired. */
  readonly healed: readonly number[];
  /**
   * Positions of the drives that still lack something: the key changed, its lock was lost, or their xl.meta is
   * unreadable and an unresponsive drive may know more.
   */
  readonly lacking: readonly number[];
  /** A version may be committed, and only an unresponsive drive could decide. What the others lack of it is unknown. */
  readonly isUndecided: boolean;
  /** Positions of the drives that did not respond. */
  readonly silent: readonly number[];
  /** Versions with too few shards left to rebuild them. Their metadata is on every drive, so they stay listed. */
  readonly lost?: readonly LostVersion[];
  readonly bytes: number;
}
