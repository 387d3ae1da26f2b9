/**
 * ClientQueue is a fair queue for a scarce resource: round-robin across users, then across a user's keys, then across a
 * key's addresses, and FIFO within an address. A client with a thousand connections gains nothing by them.
 */

/** The client on whose behalf something is done. */
export interface Client {
  /** The user who signed the request, or the address if it is unsigned. */
  readonly user: string;
  /** The user's access key, session or link. Default: "". */
  readonly key?: string;
  readonly address: string;
  /** Absent if what the client holds cannot be taken back. */
  readonly request?: ClientRequest;
  /** Set while the request can give this client's units back without failing. It does so soon after the call. */
  readonly preempt?: (() => void) | undefined;
}

/** A request that holds units of pools, as `Semaphore.reclaim` sees it. Times are in ms. */
export interface ClientRequest {
  /** For how long it has been waiting for its client whenever it was looked at. */
  readonly waitedMs: number;
  /** For how long it has hardly received or sent anything, if its client is slow. Otherwise 0. */
  readonly stalledMs: number;
  /** Whether its client has stopped making progress. Unlike `stalledMs`, this tolerates slow and bursty clients. */
  readonly hasStopped: boolean;
  /** Has `reclaim` of the pool called regularly. */
  borrowsFrom(pool: Reclaimable): void;
  /** Ends the request. */
  cutOff(why: string): void;
}

export interface Reclaimable {
  reclaim(everyMs: number): void;
}

const NOBODY: Client = { user: "", address: "" };

type ByAddress<T> = Map<string, T[]>;
type ByKey<T> = Map<string, ByAddress<T>>;

export class ClientQueue<T> {
  /** User → key → address → items. All maps are in round-robin order, with the next to be served first. */
  private readonly users = new Map<string, ByKey<T>>();
  private count = 0;

  get length(): number {
    return this.count;
  }

  add(item: T, { user, key = "", address }: Client = NOBODY): void {
    const keys: ByKey<T> = this.users.get(user) ?? new Map();
    const addresses: ByAddress<T> = keys.get(key) ?? new Map();
    const items = addresses.get(address) ?? [];

    items.push(item);
    this.users.set(user, keys.set(key, addresses.set(address, items)));
    this.count++;
  }

  /** Removes the client's first item for which `test` holds. Returns false if there is none. */
  remove({ user, key = "", address }: Client, test: (item: T) => boolean): boolean {
    const keys = this.users.get(user);
    const addresses = keys?.get(key);
    const items = addresses?.get(address) ?? [];
    const index = items.findIndex(test);
    if (keys === undefined || addresses === undefined || index < 0) return false;

    items.splice(index, 1);
    this.count--;
    if (items.length === 0) addresses.delete(address);
    if (addresses.size === 0) keys.delete(key);
    if (keys.size === 0) this.users.delete(user);
    return true;
  }

  /** Moves the client's user and key to the end of their lines, as if they had just been served. */
  postpone({ user, key = "" }: Client): void {
    const keys = this.users.get(user);
    if (keys === undefined) return;

    const addresses = keys.get(key);
    if (addresses !== undefined) requeue(keys, key, addresses, addresses.size);
    requeue(this.users, user, keys, keys.size);
  }

  /** Whether `test` holds for the next item of any user. */
  isSome(test: (item: T) => boolean): boolean {
    for (const keys of this.users.values()) if (test(nextOf(firstOf(keys)[1]))) return true;
    return false;
  }

  /** The next item of each key. */
  *heads(): Generator<T> {
    for (const keys of this.users.values()) {
      for (const addresses of keys.values()) yield nextOf(addresses);
    }
  }

  /**
   * Removes and returns the next item for which `evaluate` returns "now". "later" skips the item's user, "stop" ends
   * the search. The user, the key and the address of the item go to the end of their lines.
   */
  take(evaluate: (item: T) => "now" | "later" | "stop"): T | undefined {
    for (const [user, keys] of this.users) {
      const [key, addresses] = firstOf(keys);
      const [address, items] = firstOf(addresses);

      const verdict = evaluate(items[0] as T);
      if (verdict === "stop") return undefined;
      if (verdict === "later") continue;

      const item = items.shift();
      this.count--;
      requeue(addresses, address, items, items.length);
      requeue(keys, key, addresses, addresses.size);
      requeue(this.users, user, keys, keys.size);
      return item;
    }
    return undefined;
  }
}

function firstOf<V>(line: Map<string, V>): [string, V] {
  return line.entries().next().value as [string, V];
}

function nextOf<T>(addresses: ByAddress<T>): T {
  return firstOf(addresses)[1][0] as T;
}

function requeue<V>(line: Map<string, V>, name: string, entry: V, left: number): void {
  line.delete(name);
  if (left > 0) line.set(name, entry);
}
