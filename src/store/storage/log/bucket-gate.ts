/**
 * BucketGate: keeps commits out of a bucket that is being removed. A commit enters the bucket that it changes. A
 * removal closes the gate, waits until all commits have left, and reopens it when done. The gate also caches which
 * buckets exist, which saves a stat per commit.
 */
export class BucketGate {
  private readonly inside = new Map<string, number>();
  private readonly closed = new Map<string, () => void>();
  private readonly watchers = new Map<string, PromiseWithResolvers<void>>();
  private readonly known = new Set<string>();

  /**
   * Registers an operation in a bucket. Returns false if the bucket is being removed. Each call that returns true needs
   * a `leave`.
   */
  enter(bucket: string): boolean {
    if (this.closed.has(bucket)) return false;
    this.inside.set(bucket, (this.inside.get(bucket) ?? 0) + 1);
    return true;
  }

  leave(bucket: string): void {
    const left = (this.inside.get(bucket) ?? 1) - 1;
    if (left > 0) {
      this.inside.set(bucket, left);
      return;
    }

    this.inside.delete(bucket);
    this.closed.get(bucket)?.();
    if (this.watchers.size === 0) return;
    this.watchers.get(bucket)?.resolve();
    this.watchers.delete(bucket);
  }

  /** Resolves when every commit that is in a bucket now has left it. */
  async passed(): Promise<void> {
    for (const bucket of this.inside.keys()) {
      if (!this.watchers.has(bucket)) this.watchers.set(bucket, Promise.withResolvers<void>());
    }
    await Promise.all([...this.watchers.values()].map(({ promise }) => promise));
  }

  /**
   * Resolves when no commit is in the bucket. Disposing the result reopens the gate. Null: another removal is in
   * progress.
   */
  async close(bucket: string): Promise<Disposable | null> {
    if (this.closed.has(bucket)) return null;

    const { promise, resolve } = Promise.withResolvers<void>();
    this.closed.set(bucket, resolve);
    if (this.inside.has(bucket)) await promise;

    return {
      [Symbol.dispose]: () => {
        this.closed.delete(bucket);
      },
    };
  }

  isKnown(bucket: string): boolean {
    return this.known.has(bucket);
  }

  learn(bucket: string): void {
    this.known.add(bucket);
  }

  forget(bucket: string): void {
    this.known.delete(bucket);
  }
}
