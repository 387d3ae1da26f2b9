/**
 * ClientQueue is a fair queue for a scarce resource: round-robin across users, then across a user's addresses, and FIFO
 * within an address. A client with a thousand connections gets no more than a client with one.
 */

/** The client on whose behalf something is done. */
export interface Client {
  /** The access key that signed the request, or the address if it is unsigned. */
  readonly user: string;
  readonly address: string;
}

const NOBODY: Client = { user: "", address: "" };

type Queue<T> = Map<string, T[]>;

export class ClientQueue<T> {
  /** User → address → items. Both maps are in round-robin order, with the next to be served first. */
  private readonly users = new Map<string, Queue<T>>();
  private count = 0;

  get length(): number {
    return this.count;
  }

  add(item: T, { user, address }: Client = NOBODY): void {
    this.count++;
    const addresses = this.users.get(user);
    if (addresses === undefined) {
      this.users.set(user, new Map([[address, [item]]]));
      return;
    }

    const items = addresses.get(address);
    if (items === undefined) addresses.set(address, [item]);
    else items.push(item);
  }

  /** Whether `test` holds for the next item of any user. */
  isSome(test: (item: T) => boolean): boolean {
    for (const addresses of this.users.values()) {
      for (const items of addresses.values()) {
        if (test(items[0] as T)) return true;
        break;
      }
    }
    return false;
  }

  /**
   * Removes and returns the next item for which `evaluate` returns "now". "later" skips the item's user, "stop" ends
   * the search. The user and the address of the item go to the end of the line.
   */
  take(evaluate: (item: T) => "now" | "later" | "stop"): T | undefined {
    for (const [user, addresses] of this.users) {
      for (const [address, items] of addresses) {
        const item = items[0] as T;
        const verdict = evaluate(item);
        if (verdict === "stop") return undefined;
        if (verdict === "later") break;

        items.shift();
        this.count--;

        addresses.delete(address);
        if (items.length > 0) addresses.set(address, items);
        this.users.delete(user);
        if (addresses.size > 0) this.users.set(user, addresses);
        return item;
      }
    }
    return undefined;
  }
}
