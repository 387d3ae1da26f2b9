/** Backlog: the entries that wait for one target, as a Delivery sees them. MemoryBacklog is the simplest one. */

/**
 * `E` is an entry, and `T` a ticket: a small handle for an entry that has been set aside. An entry that `next` or
 * `recall` has returned ends with `done`, `defer` or `requeue`. The asynchronous methods are never called concurrently.
 */
export interface Backlog<E, T> {
  /** Returns up to `max` entries that it has not returned before, oldest first. Never rejects. */
  next(max: number): Promise<readonly E[]>;
  /**
   * Returns the ordering key of an entry. Entries with the same key are delivered in order. Null: the order does not
   * matter.
   */
  keyOf(entry: E): string | null;
  /** Removes an entry that has been delivered or given up. */
  done(entry: E): void;
  /** Sets an entry aside. The backlog may free its memory. */
  defer(entry: E): T;
  /** Returns the entry of a ticket. The ticket stays valid if the entry is unreadable for now. Never rejects. */
  recall(ticket: T): Promise<E | "gone" | "unreadable">;
  /** Offers the backlog an entry without a key that was rejected again. Returns true if `next` will return it anew. */
  requeue?(entry: E): boolean;
  /** Does its housekeeping, and returns the elapsed time at which more is due. Never rejects. */
  tidy?(): Promise<number>;
}

/** Entries in memory, in no order. The owner bounds them. */
export class MemoryBacklog<E extends object> implements Backlog<E, E> {
  /** All entries that are not done, oldest first. */
  readonly entries = new Set<E>();
  /** Those that `next` has not returned. */
  private readonly unseen: E[] = [];

  get unseenLength(): number {
    return this.unseen.length;
  }

  add(entry: E): void {
    this.entries.add(entry);
    this.unseen.push(entry);
  }

  next(max: number): Promise<readonly E[]> {
    return Promise.resolve(this.unseen.splice(0, max));
  }

  keyOf(): null {
    return null;
  }

  done(entry: E): void {
    this.entries.delete(entry);
  }

  defer(entry: E): E {
    return entry;
  }

  recall(entry: E): Promise<E> {
    return Promise.resolve(entry);
  }
}
