/** HealWork: one node's progress in bringing one drive up to date. */
export interface HealWork {
  /** Time since the work began. */
  readonly ms: number;
  /** Keys that are done, and keys that failed in this attempt. */
  readonly done: number;
  readonly failed: number;
  /** Bytes of shards written. */
  readonly bytes: number;
  /** Attempts before this one. */
  readonly retries: number;
  /** The key that was examined last. */
  readonly bucket: string;
  readonly key: string;
}

export const NO_WORK: HealWork = { ms: 0, done: 0, failed: 0, bytes: 0, retries: 0, bucket: "", key: "" };

/** Counts work in progress. */
export class WorkCounter {
  done = 0;
  failed = 0;
  bytes = 0;
  retries = 0;
  bucket = "";
  key = "";

  constructor(private readonly startedMs: number) {}

  at(elapsedMs: number): HealWork {
    const { done, failed, bytes, retries, bucket, key } = this;
    return { ms: elapsedMs - this.startedMs, done, failed, bytes, retries, bucket, key };
  }
}

/** Seconds that `left` more keys take at the speed so far. Null: no key is done yet. */
export function secondsFor(left: number, { ms, done }: HealWork): number | null {
  return done > 0 ? Math.ceil((left * ms) / done / 1000) : null;
}
