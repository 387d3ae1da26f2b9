/**
 * Semaphore limits the units (bytes or slots) in use. Waiting clients are served round-robin. One user gets at most
 * SHARE of the capacity, so that some is always left for others. The server's own work has no such limit.
 */
import { assert } from "./assert.ts";
import { type Client, ClientQueue } from "./client-queue.ts";

const SHARE = 7 / 8;

interface Waiting {
  readonly units: number;
  readonly client: Client | undefined;
  readonly resolve: () => void;
}

export class Semaphore {
  private used = 0;
  private withheld = 0;
  private readonly usedBy = new Map<string, number>();
  private readonly waiting = new ClientQueue<Waiting>();

  constructor(readonly capacity: number) {}

  /** Waits for `units`. `client` is undefined for the server's own work. */
  async acquire(units: number, client?: Client): Promise<void> {
    if (this.tryAcquire(units, client)) return;

    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.add({ units: Math.min(units, this.capacity), client, resolve }, client);
    this.serve(); // the clients ahead may all be waiting for their own share
    await promise;
  }

  /** Acquires `units` if they are free and there are no waiters. */
  tryAcquire(units: number, client?: Client): boolean {
    const want = Math.min(units, this.capacity);
    if (this.waiting.length > 0 || this.used + want > this.capacity || !this.isInShare(want, client)) return false;

    this.take(want, client);
    return true;
  }

  /** Releases `units`. `client` must be the one that acquired them. */
  release(units: number, client?: Client): void {
    const given = Math.min(units, this.capacity);
    this.used -= given;
    assert(this.used >= 0, "more units released than acquired");

    if (client !== undefined) {
      const left = (this.usedBy.get(client.user) ?? 0) - given;
      if (left > 0) this.usedBy.set(client.user, left);
      else this.usedBy.delete(client.user);
    }

    this.serve();
  }

  /** Sets the units that count as used without a holder. It does not wait, so the use may exceed the capacity. */
  withhold(units: number): void {
    this.used += units - this.withheld;
    this.withheld = units;
    this.serve();
  }

  get inUse(): number {
    return this.used;
  }

  /** Whether a caller waits. */
  get isAwaited(): boolean {
    return this.waiting.length > 0;
  }

  /** Whether a waiting caller could be served if this user released something. */
  isWantedFrom(user: string): boolean {
    return this.waiting.isSome((next) => {
      const verdict = this.evaluate(next);
      return verdict === "stop" || (verdict === "later" && next.client?.user === user);
    });
  }

  private serve(): void {
    for (let next = this.waiting.take(this.evaluate); next !== undefined; next = this.waiting.take(this.evaluate)) {
      this.take(next.units, next.client);
      next.resolve();
    }
  }

  private take(units: number, client: Client | undefined): void {
    this.used += units;
    if (client !== undefined) this.usedBy.set(client.user, (this.usedBy.get(client.user) ?? 0) + units);
  }

  /** Whether the user stays within its share. A request larger than a share is granted to a user who holds nothing. */
  private isInShare(units: number, client: Client | undefined): boolean {
    if (client === undefined) return true;
    const has = this.usedBy.get(client.user) ?? 0;
    return has === 0 || has + units <= this.capacity * SHARE;
  }

  private readonly evaluate = ({ units, client }: Waiting): "now" | "later" | "stop" => {
    if (!this.isInShare(units, client)) return "later";
    return this.used + units <= this.capacity ? "now" : "stop";
  };
}
