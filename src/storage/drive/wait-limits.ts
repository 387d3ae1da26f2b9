/**
 * WAIT_MS: how long a drive is waited for, in milliseconds. Every such limit is here, the shortest first.
 *
 * Two words have one meaning in all files. A drive **hangs** in one kind of call while a call of that kind is over its
 * limit and has not ended: callers that can do without the drive do not wait for it. A drive is **slow** when its call
 * is over half of the limit. When more drives of a set are slow than may be missing, the cause is load, and no drive
 * counts as hanging.
 */
export const WAIT_MS = {
  /**
   * After enough drives have taken a commit: for the others. Most answer within this time, and following a late answer
   * costs more.
   */
  commitGrace: 1,
  /**
   * After enough drives have taken a commit: for a drive that answers, but is behind by much. It keeps clients from
   * outrunning the drive.
   */
  commitBehind: 100,
  /** The drives of one node that are read together (meta-copier.ts). Then each of them is asked by itself. */
  copy: 100,
  /** A read that other drives can answer. A disk under load may take this long, and a client hardly notices. */
  read: 200,
  /** A commit, fence or rollback. A drive hangs if it has answered none of its late commits for this long. */
  commit: 500,
  /**
   * A commit that needs the drive for its spare shards, counted from the drive's last answer to any commit. Without the
   * drive the object must be coded again.
   */
  spare: 800,
  /**
   * Storing data, parts and buckets. What a drive misses must be rebuilt, so the limit is longer than a sync on a busy
   * disk. It leaves time to code the object again before the request has taken three seconds.
   */
  transfer: 1_600,
  /** Any call (guarded-drive.ts). A drive that exceeds it is out of use until it answers again. */
  call: 30_000,
} as const;
