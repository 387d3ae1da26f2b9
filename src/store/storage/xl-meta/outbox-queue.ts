/**
 * The replication outbox as a drive reports it: queues of versions, derived from their xl.meta by the key index
 * (ADR 0080). A queue entry is only a hint. The committed version decides whether anything has to be sent.
 */

/**
 * "pending" and "failed" hold the versions and purges with that status for one target. "confirmed" holds a bucket's
 * tombstones that no target is waiting for; its ARN is "".
 */
export type OutboxState = "pending" | "failed" | "confirmed";

export interface QueueId {
  readonly bucket: string;
  readonly state: OutboxState;
  readonly arn: string;
}

export interface QueueSummary {
  /** See `queueName`. */
  readonly name: string;
  readonly versions: number;
  readonly bytes: number;
  /** The position of the oldest entry. */
  readonly first: string;
}

export interface QueueEntry {
  /** See `queuePosition`. Entries are ordered by it. */
  readonly position: string;
  /** Object size as clients see it; 0 for delete markers and purges. */
  readonly bytes: number;
}

export interface QueuedVersion {
  /** When it was queued, or last refused, or last purged, depending on the queue. In ns since 1970. */
  readonly dueNs: bigint;
  readonly versionId: string;
  readonly key: string;
}

/** A page of queue summaries or of one queue's entries. Only the first page is sure to include the latest commits. */
export interface QueueRange {
  /** For summaries a prefix of the queue names; for entries the name of the queue. */
  readonly name: string;
  /** The page starts after this name or position. */
  readonly after: string;
  readonly limit: number;
}

const TIME_DIGITS = 19;

/** Returns the name of a queue. Names sort by bucket, so `${bucket}/` selects the queues of one. */
export function queueName({ bucket, state, arn }: QueueId): string {
  return `${bucket}/${state}/${arn}`;
}

/** The inverse of `queueName`. */
export function parseQueueName(name: string): QueueId {
  const [bucket = "", state, ...arn] = name.split("/");
  return { bucket, state: state as OutboxState, arn: arn.join("/") };
}

/** Positions sort by time. */
export function queuePosition({ dueNs, versionId, key }: QueuedVersion): string {
  return `${(dueNs < 0n ? 0n : dueNs).toString().padStart(TIME_DIGITS, "0")}/${versionId}/${key}`;
}

/** The inverse of `queuePosition`. */
export function parseQueuePosition(position: string): QueuedVersion {
  const keyAt = position.indexOf("/", TIME_DIGITS + 1) + 1;
  return {
    dueNs: BigInt(position.slice(0, TIME_DIGITS)),
    versionId: position.slice(TIME_DIGITS + 1, keyAt - 1),
    key: position.slice(keyAt),
  };
}
