/**
 * RequestCounters counts requests, errors, durations and bytes by operation and by bucket. Serving a request only adds
 * to numbers; names and labels are made during a scrape (`metrics.ts`). A bucket gets its own counters with its first
 * successful request, so that invented names take no memory, and at most BUCKETS_MAX buckets do. It loses them
 * when it is deleted.
 */
import type { RequestKind, ServedOperation } from "../served-operation.ts";

/** Status of a request whose client disconnected. It counts neither as a success nor as an error. */
const CANCELED = 499;
/** Upper bounds of the time to the first byte, in seconds. One more slot counts all longer times. */
export const TTFB_SECONDS = [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] as const;
export const BUCKETS_MAX = 1000;

export type Rejection = "auth" | "header" | "timestamp" | "invalid";

export interface ApiCounter {
  readonly kind: RequestKind | null;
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
   * Counts a request as in flight. `end` must follow with the same operation, and with what this returns: the counter
   * of the bucket, or null if it has none yet.
   */
  begin(operation: ServedOperation, bucket: string): ApiCounter | null {
    apiOf(this.apis, operation).inflight++;
    const known = this.buckets.get(bucket);
    if (known === undefined) return null;

    const own = apiOf(known.apis, operation);
    own.inflight++;
    return own;
  }

  /**
   * Counts a finished request. `bucket` is "" if it concerns none. `seconds` is the time to the first byte of the
   * response, or NaN if none was sent.
   */
  end(
    operation: ServedOperation,
    bucket: string,
    status: number,
    seconds: number,
    bytesIn: number,
    bytesOut: number,
    begun: ApiCounter | null = null,
  ): void {
    if (begun !== null) begun.inflight--;

    const counter = apiOf(this.apis, operation);
    counter.inflight--;
    count(counter, status, seconds);
    this.bytesIn += bytesIn;
    this.bytesOut += bytesOut;
    if (bucket === "") return;

    // A bucket that had counters when the request began, and has none now, was deleted meanwhile.
    const known = this.buckets.get(bucket) ?? (begun === null ? this.admit(operation, bucket, status) : null);
    if (known === null) return;
    count(apiOf(known.apis, operation), status, seconds);
    known.bytesIn += bytesIn;
    known.bytesOut += bytesOut;
  }

  /** Counts a request whose client disconnected before the end of the response. Called in addition to `end`. */
  canceled(operation: ServedOperation, bucket: string): void {
    apiOf(this.apis, operation).canceled++;
    const own = this.buckets.get(bucket)?.apis.get(operation.name);
    if (own !== undefined) own.canceled++;
  }

  /** Forgets the counters of all other buckets. */
  keepBuckets(names: ReadonlySet<string>): void {
    for (const name of this.buckets.keys()) if (!names.has(name)) this.buckets.delete(name);
  }

  private admit(operation: ServedOperation, bucket: string, status: number): BucketCounter | null {
    if (status >= 400 || !operation.provesBucket) return null;
    if (this.buckets.size >= BUCKETS_MAX) {
      this.bucketsLeftOut++;
      return null;
    }

    const fresh: BucketCounter = { apis: new Map(), bytesIn: 0, bytesOut: 0 };
    this.buckets.set(bucket, fresh);
    return fresh;
  }
}

function apiOf(apis: Map<string, ApiCounter>, { name, counts }: ServedOperation): ApiCounter {
  let counter = apis.get(name);
  if (counter === undefined) {
    counter = freshCounter(counts);
    apis.set(name, counter);
  }
  return counter;
}

function freshCounter(kind: RequestKind | null): ApiCounter {
  return {
    kind,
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
