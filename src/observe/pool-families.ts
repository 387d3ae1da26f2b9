/** Metrics about the states of pools, drains and rebalances. Every node gives the same values. */
import type { Families, Row } from "./metrics/families.ts";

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
  /** Nothing but failing keys has been left for minutes. */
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

const GAUGES = [
  ["moved_versions", "Versions that the running drain or rebalance has moved out of the pool", "versions"],
  ["moved_bytes", "Bytes that the running drain or rebalance has moved out of the pool", "bytes"],
  ["left_versions", "Versions that a draining pool still has", "versionsLeft"],
  ["left_bytes", "Bytes that are still to be moved", "bytesLeft"],
  ["bytes_per_second", "Recent rate of the drain or rebalance", "bytesPerSecond"],
  ["left_seconds", "Estimate of the time until all is moved", "secondsLeft"],
  ["failed_keys", "Keys that could not be moved and are retried", "failedKeys"],
  ["open_uploads", "Multipart uploads that a drain waits for", "uploads"],
] as const;

export function poolFamilies({ gauge }: Families, pools: readonly PoolMoveFacts[]): void {
  const states = pools.map(({ index, state }): Row => [{ pool: String(index), state }, 1]);
  gauge("sherd_pool_state", "1 = the pool is in this state", states);
  for (const [name, help, field] of GAUGES) {
    const rows = pools.flatMap((pool) =>
      (["drain", "rebalance"] as const).flatMap((kind): Row[] => {
        const value = pool[kind]?.outcome === "running" ? pool[kind][field] : null;
        return value === null ? [] : [[{ pool: String(pool.index), kind }, value]];
      }),
    );
    gauge(`sherd_pool_move_${name}`, help, rows);
  }
}
