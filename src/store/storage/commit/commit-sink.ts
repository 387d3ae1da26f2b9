/** CommitSink: receives every change on a drive, in order, and persists what it needs. The key index is one. */
import type { ObjectPath, Stamp } from "../drive/drive.ts";
import type { FoundMeta } from "../xl-meta/xl-meta.ts";

export interface CommitSink {
  /**
   * Announces at startup that changes from the sequence `first` on will be replayed. `first` is null if the log cannot
   * determine which changes the sink has missed. `after` is valid once this call has resolved.
   */
  replayFrom(first: number | null): Promise<void>;
  /** The last sequence that the sink has persisted. Only later changes are replayed. */
  readonly after: number;
  /**
   * The key now has this xl.meta. Called before the change is acknowledged, with increasing sequences. Must not block.
   */
  changed(sequence: number, key: ObjectPath, meta: FoundMeta, stamp: Stamp): void;
  /** The bucket is removed, with all its keys. */
  dropped(sequence: number, bucket: string): void;
  /** True if a change must wait for `backpressure`. */
  readonly isBehind: boolean;
  /** Resolves when the sink has room for the caller's change. False: that would outlast the deadline of a call. */
  backpressure(): Promise<boolean>;
  /**
   * Writes all changes up to `sequence`, which a checkpoint is about to release. The checkpoint's sync makes the
   * changes durable. A sink that cannot write discards its data instead of failing.
   */
  keep(sequence: number): Promise<void>;
  /** Changes whenever the sink has written something. */
  readonly progress: number;
  /** Invalidates the sink's data, because the sink makes no progress or has missed changes. */
  giveUp(why: string): void;
}
