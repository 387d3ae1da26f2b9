/** The states of pools, drains and rebalances, as the admin call `pools/moves` reports them on every node. */
import { z } from "zod";

const count = z.number();
const text = z.string();

/** The drain or the rebalance of one pool. Times are ms since 1970. Null: it is not known. */
const MOVE_FACTS = z.object({
  outcome: z.enum(["running", "complete", "canceled"]),
  startedMs: count,
  endedMs: count.nullable(),
  /** Moved so far. Delete markers and the store's own documents count as versions. */
  versions: count,
  bytes: count,
  versionsLeft: count.nullable(),
  bytesLeft: count.nullable(),
  versionsPerSecond: count,
  bytesPerSecond: count,
  secondsLeft: count.nullable(),
  /** Where the mover of one set is; "" = between two passes. */
  bucket: text,
  key: text,
  /** Open uploads that a drain waits for, and the keys of some of them. */
  uploads: count,
  uploadKeys: z.array(text).readonly(),
  /** When the last of these uploads expires unless it gets another part. Absent if that is not known. */
  uploadsExpireMs: count.optional(),
  /** Keys that could not be moved and are retried, and some of them with the reason. */
  failedKeys: count,
  failures: z.array(z.object({ bucket: text, key: text, message: text })).readonly(),
  /** Nothing but failing keys has been left for minutes, the mover has lacked room for as long, or a set is offline. */
  isStuck: z.boolean(),
  /** It is stuck until the set that `obstacle` names is back. */
  awaitsSet: z.boolean().optional(),
  /** Any other reason for a delay; "" = none. A key in it is a JSON string of `bucket/key`, so it can be hidden. */
  obstacle: text,
});
export type MoveFacts = z.infer<typeof MOVE_FACTS>;

export const POOL_MOVE_FACTS = z.object({
  /** The place in the command line, from 0. */
  index: count,
  argument: text,
  state: text,
  changedMs: count,
  /** Usable bytes, without parity. */
  totalBytes: count,
  freeBytes: count,
  /** The last one; null = there has been none. */
  drain: MOVE_FACTS.nullable(),
  rebalance: MOVE_FACTS.nullable(),
});
export type PoolMoveFacts = z.infer<typeof POOL_MOVE_FACTS>;
