/** CommitSink: receives every change on a drive, in order, and persists what it needs. The key index is one. */
import type { ObjectPath, Stamp } from "../drive/drive.ts";
import type { FoundMeta } from "../xl-meta/xl-meta.ts";

export interface CommitSink {
  /**
   * Called first, at startup: changes from this sequence on will be replayed. Null: the log cannot determine which
   * changes the sink missed. `after` is valid from then on.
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
   * Everything up to `sequence` has been delivered and will not be replayed. Resolves when the sink has written it; the
   * next syncfs makes that durable. A sink that cannot write discards its data.
   */
  keep(sequence: number): Promise<void>;
  /** Changes whenever the sink has written something. */
  readonly progress: number;
  /** The sink makes no progress or has missed changes. Its data must no longer be used. */
  giveUp(why: string): void;
}
