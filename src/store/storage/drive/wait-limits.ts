/**
 * WAIT_MS: all drive timeouts, in milliseconds, shortest first.
 *
 * A drive is **hung** for a kind of call while such a call has exceeded its timeout and not ended; callers that can do
 * without the drive do not wait for it. A drive is **slow** when a call has exceeded half of the timeout. If more
 * drives of a set are slow than the set can do without, the cause is load, and none counts as hung.
 */
export const WAIT_MS = {
  /**
   * Grace period for the remaining drives once enough have accepted a commit. Most respond within it, and tracking a
   * late response costs more.
   */
  commitGrace: 1,
  /** The same for a drive that responds but lags far behind. It keeps clients from outrunning the drive. */
  commitBehind: 100,
  /**
   * Grace period for the other overdue drives once one of them has completed the quorum of a write. Drives that stall
   * together resume together, and what one of them misses must be rebuilt.
   */
  overdueGrace: 100,
  /** A batched read of one node's drives (meta-copier.ts). After that, each drive is read individually. */
  copy: 100,
  /** A read that can be hedged on other drives. A loaded disk may take this long, and a client hardly notices. */
  read: 200,
  /** A commit, fence or rollback. A drive is hung if it has completed none of its late commits for this long. */
  commit: 500,
  /**
   * A commit that needs the drive for its spare shards, counted from the drive's last response to any commit. Without
   * the drive the object must be re-encoded.
   */
  spare: 800,
  /**
   * Storing data, parts and buckets. What a drive misses must be rebuilt, so this exceeds an fsync on a busy disk. It
   * leaves time to re-encode the object before the request has taken three seconds.
   */
  transfer: 1_600,
  /** A report of a drive's space, in addition to `read`. The report would call a drive that is only busy offline. */
  report: 1_800,
  /**
   * Any call (guarded-drive.ts). A drive that exceeds it is offline until it responds again, if its set can spare it.
   */
  call: 30_000,
} as const;
