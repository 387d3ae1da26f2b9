/**
 * SortedMap is a hash map that can list its keys in the order of `key-order.ts`. New keys are sorted in batches: when a
 * listing asks for them, or when LATE_MAX have accumulated. This suits maps that are written more often than they are
 * listed.
 */
import { compareKeys } from "./key-order.ts";

/** The most new keys that stay unsorted. Sorting this many takes a quarter of a millisecond. */
const LATE_MAX = 512;
/** The most deleted keys that stay in the two lists. */
const GONE_MAX = 256;

export class SortedMap<V> {
  private readonly values = new Map<string, V>();
  /** Sorted keys. Some of them may be deleted. */
  private order: readonly string[] = [];
  /** Unsorted keys that were added since. Some may be deleted, or be in `order` as well. */
  private late: string[] = [];

  get size(): number {
    return this.values.size;
  }

  get(key: string): V | undefined {
    return this.values.get(key);
  }

  set(key: string, value: V): void {
    const { values } = this;
    const before = values.size;
    values.set(key, value);
    if (values.size === before) return;

    this.late.push(key);
    const isMuchGone = this.order.length + this.late.length > 2 * values.size + GONE_MAX;
    if (isMuchGone || this.late.length >= LATE_MAX) this.arrange();
  }

  delete(key: string): void {
    if (!this.values.delete(key) || this.values.size > 0) return;
    this.order = [];
    this.late = [];
  }

  /** Returns the values in the order of their keys. */
  all(): V[] {
    const out: V[] = [];
    for (const key of this.arrange()) if (this.values.has(key)) out.push(this.values.get(key) as V);
    return out;
  }

  /**
   * Yields the entries from `from` (included if `inclusive`) to `before` (excluded), or to the end if `before` is null.
   */
  *range(from: string, inclusive: boolean, before: string | null): Generator<readonly [key: string, value: V]> {
    const order = this.arrange();
    for (let i = lowerBound(order, from, 0); i < order.length; i++) {
      const key = order[i] as string;
      if (!this.values.has(key) || (!inclusive && key === from)) continue;
      if (before !== null && compareKeys(key, before) >= 0) return;
      yield [key, this.values.get(key) as V];
    }
  }

  /**
   * Returns the list of all keys in order. New keys lead to a new list, so that a running iteration keeps the old one.
   */
  private arrange(): readonly string[] {
    if (this.late.length === 0) return this.order;

    const late = this.late.sort(compareKeys);
    const isNoneDeleted = late.length + this.order.length === this.values.size;
    const merged = isNoneDeleted ? merge(this.order, late) : this.mergePresent(late);

    this.order = merged;
    this.late = [];
    return merged;
  }

  /** Merges the two lists when keys were deleted: skips deleted keys and duplicates. */
  private mergePresent(late: readonly string[]): readonly string[] {
    const isThere = (key: string): boolean => this.values.has(key);
    const added = late.filter((key, i) => isThere(key) && key !== late[i - 1]);
    const isAdded = new Set(added);
    return merge(
      this.order.filter((key) => isThere(key) && !isAdded.has(key)),
      added,
    );
  }
}

/** Merges two sorted lists that have no key in common. `added` may be much shorter than `keys`. */
function merge(keys: readonly string[], added: readonly string[]): readonly string[] {
  if (keys.length === 0) return added;

  const out: string[] = [];
  let at = 0;
  for (const key of added) {
    const end = lowerBound(keys, key, at);
    for (; at < end; at++) out.push(keys[at] as string);
    out.push(key);
  }
  for (; at < keys.length; at++) out.push(keys[at] as string);
  return out;
}

/** Returns the first position at or after `from` whose key is not smaller than `key`. */
function lowerBound(keys: readonly string[], key: string, from: number): number {
  let low = from;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareKeys(keys[middle] as string, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
