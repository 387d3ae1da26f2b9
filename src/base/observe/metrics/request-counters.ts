/**
 * RequestCounters counts requests, errors, durations and bytes by operation and by bucket. Serving a request only adds
 * to numbers; names and labels are made during a scrape (`metrics.ts`). A bucket gets its own counters with its first
 * successful request, so that invented names take no memory, and at most BUCKETS_MAX buckets do. It loses them
 * when it is deleted.
 */

/** Status of a request whose client disconnected. It counts neither as a success nor as an error. */
const CANCELED = 499;
/** Upper bounds of the time to the first byte, in seconds. One more slot counts all longer times. */
export const TTFB_SECONDS = [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] as const;
export const BUCKETS_MAX = 1000;
/** A success of these operations does not show that the bucket exists. */
const WITHOUT_BUCKET: ReadonlySet<string> = new Set(["DeleteBucket", "Preflight"]);

export type Rejection = "auth" | "header" | "timestamp" | "invalid";

export interface ApiCounter {
  total: number;
  errors4xx: number;
  errors5xx: number;
  canceled: number;
  inflight: number;
  seconds: number;
  /** Number of requests per slot of TTFB_SECONDS, not cumulative. */
  readonly slots: Float64Array;
}

export interface BucketCounter {
  readonly apis: Map<string, ApiCounter>;
  bytesIn: number;
  bytesOut: number;
}

export class RequestCounters {
  readonly apis = new Map<string, ApiCounter>();
  readonly buckets = new Map<string, BucketCounter>();
  /** Requests that were rejected before their operation was known. */
  readonly rejected: Record<Rejection, number> = { auth: 0, header: 0, timestamp: 0, invalid: 0 };
  bytesIn = 0;
  bytesOut = 0;
  /** Requests for buckets without counters of their own. */
  bucketsLeftOut = 0;

  /**
   * Counts a request as in flight. `end` must follow with the same name, and with what this returns: the counter of the
   * bucket, or null if it has none yet.
   */
  begin(api: string, bucket: string): ApiCounter | null {
    this.api(api).inflight++;
    const known = this.buckets.get(bucket);
    if (known === undefined) return null;

    const own = apiOf(known.apis, api);
    own.inflight++;
    return own;
  }

  /**
   * Counts a finished request. `bucket` is "" if it concerns none. `seconds` is the time to the first byte of the
   * response, or NaN if none was sent.
   */
  end(
    api: string,
    bucket: string,
    status: number,
    seconds: number,
    bytesIn: number,
    bytesOut: number,
    begun: ApiCounter | null = null,
  ): void {
    if (begun !== null) begun.inflight--;

    const counter = this.api(api);
    counter.inflight--;
    count(counter, status, seconds);
    this.bytesIn += bytesIn;
    this.bytesOut += bytesOut;
    if (bucket === "") return;

    // A bucket that had counters when the request began, and has none now, was deleted meanwhile.
    const known = this.buckets.get(bucket) ?? (begun === null ? this.admit(api, bucket, status) : null);
    if (known === null) return;
    count(apiOf(known.apis, api), status, seconds);
    known.bytesIn += bytesIn;
    known.bytesOut += bytesOut;
  }

  /** Counts a request whose client disconnected before the end of the response. Called in addition to `end`. */
  canceled(api: string, bucket: string): void {
    this.api(api).canceled++;
    const own = this.buckets.get(bucket)?.apis.get(api);
    if (own !== undefined) own.canceled++;
  }

  /** Forgets the counters of all other buckets. */
  keepBuckets(names: ReadonlySet<string>): void {
    for (const name of this.buckets.keys()) if (!names.has(name)) this.buckets.delete(name);
  }

  private admit(api: string, bucket: string, status: number): BucketCounter | null {
    if (status >= 400 || WITHOUT_BUCKET.has(api)) return null;
    if (this.buckets.size >= BUCKETS_MAX) {
      this.bucketsLeftOut++;
      return null;
    }

    const fresh: BucketCounter = { apis: new Map(), bytesIn: 0, bytesOut: 0 };
    this.buckets.set(bucket, fresh);
    return fresh;
  }

  private api(name: string): ApiCounter {
    return apiOf(this.apis, name);
  }
}

function apiOf(apis: Map<string, ApiCounter>, name: string): ApiCounter {
  let counter = apis.get(name);
  if (counter === undefined) {
    counter = freshCounter();
    apis.set(name, counter);
  }
  return counter;
}

function freshCounter(): ApiCounter {
  return {
    total: 0,
    errors4xx: 0,
    errors5xx: 0,
    canceled: 0,
    inflight: 0,
    seconds: 0,
    slots: new Float64Array(TTFB_SECONDS.length + 1),
  };
}

function count(counter: ApiCounter, status: number, seconds: number): void {
  counter.total++;
  if (status >= 500) counter.errors5xx++;
  else if (status >= 400 && status !== CANCELED) counter.errors4xx++;
  if (Number.isNaN(seconds)) return; // no byte was sent

  counter.seconds += seconds;
  let slot = 0;
  while (slot < TTFB_SECONDS.length && seconds > (TTFB_SECONDS[slot] as number)) slot++;
  counter.slots[slot] = (counter.slots[slot] as number) + 1;
}
