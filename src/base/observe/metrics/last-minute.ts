/** LastMinute sums the count and duration of operations over a sliding minute, in buckets of one second. */
const SECONDS = 60;

export interface TimedCount {
  readonly count: number;
  readonly ms: number;
}

export class LastMinute {
  private readonly buckets = Array.from({ length: SECONDS }, () => ({ second: -SECONDS, count: 0, ms: 0 }));

  /** Records `count` operations that took `ms` in total. `elapsedMs` is the monotonic time. */
  add(elapsedMs: number, count: number, ms: number): void {
    const second = Math.floor(elapsedMs / 1000);
    const bucket = this.buckets[second % SECONDS] as (typeof this.buckets)[number];
    if (bucket.second !== second) {
      bucket.second = second;
      bucket.count = 0;
      bucket.ms = 0;
    }

    bucket.count += count;
    bucket.ms += ms;
  }

  total(elapsedMs: number): TimedCount {
    const recent = this.buckets.filter(({ second }) => second > Math.floor(elapsedMs / 1000) - SECONDS);
    return recent.reduce((sum, { count, ms }) => ({ count: sum.count + count, ms: sum.ms + ms }), { count: 0, ms: 0 });
  }
}
