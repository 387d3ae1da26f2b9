/**
 * DelayQueue holds items until their delay has passed. Items with the same delay share a FIFO list, so all operations
 * take constant time as long as there are few distinct delays. Times are elapsed milliseconds.
 */

interface Entry<T> {
  readonly item: T;
  readonly dueMs: number;
  next: Entry<T> | null;
}

interface List<T> {
  readonly delayMs: number;
  first: Entry<T>;
  last: Entry<T>;
}

export class DelayQueue<T> {
  length = 0;
  /** By ascending delay. None is empty. */
  private readonly lists: List<T>[] = [];

  add(item: T, delayMs: number, nowMs: number): void {
    const entry = { item, dueMs: nowMs + delayMs, next: null };
    const list = this.lists.find((one) => one.delayMs === delayMs);
    this.length++;

    if (list === undefined) {
      this.lists.push({ delayMs, first: entry, last: entry });
      this.lists.sort((a, b) => a.delayMs - b.delayMs);
    } else {
      list.last.next = entry;
      list.last = entry;
    }
  }

  /** When the next item is due. Infinite if there is none. */
  get nextDueMs(): number {
    return this.lists.reduce((least, { first }) => Math.min(least, first.dueMs), Number.POSITIVE_INFINITY);
  }

  /** Whether an item was added without a delay. */
  get hasUndelayed(): boolean {
    return this.lists[0]?.delayMs === 0;
  }

  /** Removes an item that is due. Shorter delays go first, so items that keep failing wait for all others. */
  takeDue(nowMs: number): T | null {
    return this.shift(this.lists.find(({ first }) => first.dueMs <= nowMs));
  }

  /** Removes an item with the longest delay, whether or not it is due. */
  takeMostDelayed(): T | null {
    return this.shift(this.lists.at(-1));
  }

  /** Removes all items, those with shorter delays first. */
  takeAll(): T[] {
    return Array.from({ length: this.length }, () => this.shift(this.lists[0]) as T);
  }

  private shift(list: List<T> | undefined): T | null {
    if (list === undefined) return null;

    const { item, next } = list.first;
    if (next === null) this.lists.splice(this.lists.indexOf(list), 1);
    else list.first = next;
    this.length--;
    return item;
  }
}
