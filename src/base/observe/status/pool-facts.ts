/** The states of pools, drains and rebalances, as the admin call `pools/moves` reports them on every node. */

/** The drain or the rebalance of one pool. Times are ms since 1970. Null: it is not known. */
export interface MoveFacts {
  readonly outcome: "running" | "complete" | "canceled";
  readonly startedMs: number;
  readonly endedMs: number | null;
  /** Moved so far. Delete markers and the store's own documents count as versions. */
  readonly versions: number;
  readonly bytes: number;
  readonly versionsLeft: number | null;
  readonly bytesLeft: number | null;
  readonly versionsPerSecond: number;
  readonly bytesPerSecond: number;
  readonly secondsLeft: number | null;
  /** Where the mover of one set is; "" = between two passes. */
  readonly bucket: string;
  readonly key: string;
  /** Open uploads that a drain waits for, and the keys of some of them. */
  readonly uploads: number;
  readonly uploadKeys: readonly string[];
  /** Keys that could not be moved and are retried, and some of them with the reason. */
  readonly failedKeys: number;
  readonly failures: readonly { readonly bucket: string; readonly key: string; readonly message: string }[];
  /** Nothing but failing keys has been left for minutes, or the mover has lacked room for as long. */
  readonly isStuck: boolean;
  /** Any other reason for a delay; "" = none. A key in it is a JSON string of `bucket/key`, so it can be hidden. */
  readonly obstacle: string;
}

export interface PoolMoveFacts {
  /** The place in the command line, from 0. */
  readonly index: number;
  readonly argument: string;
  readonly state: string;
  readonly changedMs: number;
  /** Usable bytes, without parity. */
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The last one; null = there has been none. */
  readonly drain: MoveFacts | null;
  readonly rebalance: MoveFacts | null;
}
