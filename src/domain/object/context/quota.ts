/**
 * Enforces bucket quotas. A bucket's usage is summed from the key indexes, and QuotaLedger adds the writes in flight. A
 * write reserves its bytes before the usage is read, and releases them when it has committed or failed. It counts only
 * reservations older than its own. Concurrent writes therefore cannot exceed the quota together, and none is rejected
 * because bytes were counted twice.
 *
 * A write reserves only for its commit, when all of its bytes have arrived. Otherwise a client could fill the quota by
 * declaring a size and sending nothing. Source: docs/reference/s3.md §4.23.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { quotaBytes } from "#domain/bucket/quota.ts";
import type { Store } from "#store/erasure/store.ts";
import { ObjectError } from "./errors.ts";

/** The reservation of one write. Dispose it when the write has committed or failed. */
export interface QuotaReservation extends Disposable {
  /** Marks the reservation as about to be committed. From then on the sum may contain the bytes. */
  committing(): void;
}

interface Reservation {
  readonly bytes: number;
  isCommitting: boolean;
  isOver: boolean;
  readonly ended: PromiseWithResolvers<void>;
}

/** Reservations by bucket, in their order. Buckets without a quota have none. */
export class QuotaLedger {
  private readonly buckets = new Map<string, Set<Reservation>>();

  /**
   * Reserves bytes, or returns null if they exceed the limit. `used` returns what the bucket holds, or null if that is
   * unknown; then the write is allowed.
   */
  async reserve(
    bucket: string,
    bytes: number,
    limit: number,
    used: () => Promise<number | null>,
  ): Promise<QuotaReservation | null> {
    const all = this.buckets.get(bucket) ?? new Set();
    this.buckets.set(bucket, all);

    const before = [...all];
    const own: Reservation = { bytes, isCommitting: false, isOver: false, ended: Promise.withResolvers<void>() };
    all.add(own);

    const reservation: QuotaReservation = {
      committing() {
        own.isCommitting = true;
      },
      [Symbol.dispose]: () => this.release(bucket, all, own),
    };

    try {
      if (await fits({ before, bytes, limit, used })) return reservation;
    } catch (error) {
      reservation[Symbol.dispose]();
      throw error;
    }
    reservation[Symbol.dispose]();
    return null;
  }

  private release(bucket: string, all: Set<Reservation>, own: Reservation): void {
    own.isOver = true;
    all.delete(own);
    if (all.size === 0 && this.buckets.get(bucket) === all) this.buckets.delete(bucket);
    own.ended.resolve();
  }
}

/**
 * Whether the bytes fit. A write that commits while the sum is read may be counted in the sum and as a reservation. If
 * that could matter, `fits` waits until the write has ended and reads the sum again.
 */
async function fits(requested: {
  readonly before: readonly Reservation[];
  readonly bytes: number;
  readonly limit: number;
  readonly used: () => Promise<number | null>;
}): Promise<boolean> {
  for (let before = requested.before; ; ) {
    const reserved = before.reduce((sum, { bytes }) => sum + bytes, 0);
    const used = await requested.used();
    if (used === null || used + reserved + requested.bytes <= requested.limit) return true;
    if (used + requested.bytes > requested.limit) return false;

    const unsure = before.filter((other) => other.isCommitting || other.isOver);
    if (unsure.length === 0) return false;
    await Promise.all(unsure.map((other) => other.ended.promise));
    before = before.filter((other) => !other.isOver);
  }
}

interface QuotaDeps {
  readonly store: Store;
  readonly quotas: QuotaLedger;
}

/**
 * Checks the quota without reserving anything. Throws QuotaExceeded if the bytes do not fit now, which saves the client
 * from sending them.
 */
export async function checkQuota(ctx: QuotaDeps, bucket: Bucket, sizeBytes: number): Promise<void> {
  const limit = quotaBytes(bucket.metadata.documents.quota);
  if (limit === null) return;

  const used = await usedBytes(ctx, bucket);
  if (used !== null && used + sizeBytes > limit) throw quotaExceeded(bucket);
}

/**
 * Runs `commit` while `sizeBytes` are reserved in the bucket's quota. A size of null needs no reservation. Throws
 * QuotaExceeded. `commit` must not wait for a client.
 */
export function withinQuota<T>(
  ctx: QuotaDeps,
  bucket: Bucket,
  sizeBytes: number | null,
  commit: () => Promise<T>,
): Promise<T> {
  if (sizeBytes === null) return commit();

  const limit = quotaBytes(bucket.metadata.documents.quota);
  if (limit === null) return commit();

  const reserving = ctx.quotas.reserve(bucket.name, sizeBytes, limit, () => usedBytes(ctx, bucket));
  return reserving.then(async (reserved) => {
    using reservation = reserved;
    if (reservation === null) throw quotaExceeded(bucket);

    reservation.committing();
    return await commit();
  });
}

async function usedBytes({ store }: QuotaDeps, bucket: Bucket): Promise<number | null> {
  const usage = await store.usage(bucket.name);
  return usage?.bytes ?? null;
}

function quotaExceeded(bucket: Bucket): ObjectError {
  return new ObjectError("QuotaExceeded", "Bucket quota exceeded", { bucket: bucket.name });
}
