/**
 * BucketCache holds bucket settings as they were last read, up to a limit in bytes. An entry stays until the bucket
 * changes or it is evicted. The catalog decides how stale an entry may be for each purpose.
 */

/** Bytes of the objects around the documents of one bucket, and bytes of parsed settings per byte of a document. */
const OVERHEAD_BYTES = 2048;
const PARSED_FACTOR = 4;

export interface CacheEntry<B> {
  /** Null until the first read has succeeded. */
  bucket: B | null;
  /** When the read that returned `bucket` started, and when the last attempt started, in monotonic ms. */
  readMs: number;
  triedMs: number;
  /** The read in progress, which concurrent lookups share. */
  loading: Promise<B | null> | null;
  weightBytes: number;
}

export class BucketCache<B> {
  /** The entry that was read longest ago comes first. */
  private readonly entries = new Map<string, CacheEntry<B>>();
  private usedBytes = 0;

  constructor(private readonly bytesMax: number) {}

  get(name: string): CacheEntry<B> | undefined {
    return this.entries.get(name);
  }

  /** Returns the entry of a bucket, or adds an empty one. */
  entryOf(name: string): CacheEntry<B> {
    let entry = this.entries.get(name);
    if (entry === undefined) {
      entry = { bucket: null, readMs: 0, triedMs: 0, loading: null, weightBytes: 0 };
      this.entries.set(name, entry);
    }
    return entry;
  }

  /**
   * Accounts for an entry that was filled from documents of this size, and evicts the oldest ones to stay within the
   * limit.
   */
  filled(name: string, entry: CacheEntry<B>, documentBytes: number): void {
    this.delete(name);
    entry.weightBytes = OVERHEAD_BYTES + PARSED_FACTOR * documentBytes;

    for (const oldest of this.entries.keys()) {
      if (this.usedBytes + entry.weightBytes <= this.bytesMax) break;
      this.delete(oldest);
    }

    this.entries.set(name, entry);
    this.usedBytes += entry.weightBytes;
  }

  delete(name: string): void {
    this.usedBytes -= this.entries.get(name)?.weightBytes ?? 0;
    this.entries.delete(name);
  }

  clear(): void {
    this.entries.clear();
    this.usedBytes = 0;
  }
}
