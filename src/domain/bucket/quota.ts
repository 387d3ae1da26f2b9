/**
 * The quota of a bucket: a limit for the bytes of all versions, in MinIO's format. A document that cannot be parsed
 * counts as no quota, as in MinIO. Source: docs/reference/s3.md §4.23.
 */
export interface BucketQuota {
  /** Limit in bytes; 0 means none. `size` is the newer name of `quota`. */
  readonly quota: number;
  readonly size: number;
  readonly rate: number;
  readonly requests: number;
  readonly quotatype?: string;
}

/** Parses a stored quota. Returns null if the document is empty or damaged. */
export function quotaOf(document: Uint8Array): BucketQuota | null {
  if (document.length === 0) return null;

  try {
    const { quota, size, rate, requests, quotatype } = JSON.parse(
      Buffer.from(document).toString("utf8"),
    ) as BucketQuota;
    const bytes = (value: unknown): number => (typeof value === "number" && value > 0 ? value : 0);
    const sums = { quota: bytes(quota), size: bytes(size), rate: bytes(rate), requests: bytes(requests) };
    return typeof quotatype === "string" && quotatype !== "" ? { ...sums, quotatype } : sums;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return null;
    throw error;
  }
}

/** Returns the limit in bytes, or null if there is none. */
export function quotaBytes(document: Uint8Array): number | null {
  const quota = quotaOf(document);
  const bytes = quota === null ? 0 : quota.size || quota.quota;
  return bytes > 0 && quota?.quotatype !== "fifo" ? bytes : null;
}

/** Returns the stored document, which is empty without a limit. MinIO parses only whole numbers, and needs the type. */
export function storedQuota({ quota, size, rate, requests, quotatype }: BucketQuota): string {
  if (quota + size === 0 || quotatype === "fifo") return "";

  const whole = (_: string, value: unknown): unknown =>
    typeof value === "number" ? Math.min(Math.ceil(value), Number.MAX_SAFE_INTEGER) : value;
  return JSON.stringify({ quota, size, rate, requests, quotatype: "hard" }, whole);
}
