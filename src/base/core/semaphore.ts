/**
 * Semaphore limits the units (bytes or slots) in use. Waiting clients are served round-robin. One user gets at most
 * SHARE of the capacity, so that some is always left for others. The server's own work has no such limit. While
 * somebody waits, requests that wait for their clients give units back (give-back.ts).
 */

import { assert } from "./assert.ts";
import type { Cancellation } from "./cancellation.ts";
import { type Client, ClientQueue } from "./client-queue.ts";
import { type Waiter, whoGivesBack, whoseTimeIsUp } from "./give-back.ts";

const SHARE = 7 / 8;

interface Waiting extends Waiter {
  readonly resolve: () => void;
}

export class Semaphore {
  private used = 0;
  private withheld = 0;
  private readonly usedBy = new Map<string, number>();
  /** The units that can be taken back, by the client of each request, the oldest first. */
  private readonly heldBy = new Map<Client, number>();
  /** In a pool for long work: for how long somebody has waited while each client held units. */
  private readonly awaitedMs = new WeakMap<Client, number>();
  private readonly waiting = new ClientQueue<Waiting>();

  constructor(
    readonly capacity: number,
    /** A small request can keep the server at work with its units for hours. It then gives them back too. */
    readonly hasLongWork = false,
  ) {}

  /** Waits for `units`. `client` is undefined for the server's own work. */
  async acquire(units: number, client?: Client): Promise<void> {
    if (this.tryAcquire(units, client)) return;

    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.add({ units: Math.min(units, this.capacity), client, nextForMs: 0, resolve }, client);
    this.serve(); // the clients ahead may all be waiting for their own share
    await promise;
  }

  /** Removes `client` from the queue, so that its `acquire` never resolves. Returns false if it was not waiting. */
  withdraw(client: Client): boolean {
    const wasWaiting = this.waiting.remove(client, (waiter) => waiter.client === client);
    if (wasWaiting) this.serve();
    return wasWaiting;
  }

  /** Runs `work` while holding `units`. Throws the signal's reason if the work was cancelled during the wait. */
  async during<T>(units: number, signal: Cancellation, work: () => Promise<T>): Promise<T> {
    const { client } = signal;
    await this.acquire(units, client);
    try {
      signal.throwIfAborted();
      return await work();
    } finally {
      this.release(units, client);
    }
  }

  /** Acquires `units` if they are free, and no waiter has a claim to them. */
  tryAcquire(units: number, client?: Client): boolean {
    const want = Math.min(units, this.capacity);
    if (this.isAwaited && this.isWantedFrom(client?.user ?? "")) return false;
    if (this.used + want > this.capacity || !this.isInShare(want, client)) return false;

    this.take(want, client);
    return true;
  }

  /** Releases `units`. `client` must be the object that acquired them. */
  release(units: number, client?: Client): void {
    const given = Math.min(units, this.capacity);
    this.used -= given;
    assert(this.used >= 0, "more units released than acquired");

    if (client !== undefined) this.count(client, -given);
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

  /** Takes units back from requests that wait for their clients, if somebody needs them. Call it every `everyMs`. */
  reclaim(everyMs: number): void {
    if (!this.isAwaited) return;

    const waiters = [...this.waiting.heads()];
    for (const waiter of waiters) waiter.nextForMs += everyMs;

    const chosen = whoGivesBack(this, this.heldBy, waiters);
    if (this.hasLongWork && chosen.length === 0) this.endHold(waiters, everyMs);

    for (const { preempt, request } of chosen) {
      if (preempt !== undefined) preempt();
      else request?.cutOff("the request held a shared resource for too long while others waited");
    }
  }

  private endHold(waiters: readonly Waiter[], everyMs: number): void {
    const { heldBy, awaitedMs } = this;
    for (const client of heldBy.keys()) awaitedMs.set(client, (awaitedMs.get(client) ?? 0) + everyMs);

    const holder = whoseTimeIsUp(heldBy, awaitedMs, waiters);
    if (holder === undefined) return;

    this.waiting.postpone(holder); // or its own next request would get the units
    holder.request?.cutOff("the request was preempted for clients that had no share of the resource");
  }

  private serve(): void {
    for (let next = this.waiting.take(this.evaluate); next !== undefined; next = this.waiting.take(this.evaluate)) {
      this.take(next.units, next.client);
      next.resolve();
    }
  }

  private take(units: number, client: Client | undefined): void {
    this.used += units;
    if (client === undefined) return;

    this.count(client, units);
    client.request?.borrowsFrom(this);
  }

  private count(client: Client, units: number): void {
    addTo(this.usedBy, client.user, units);
    if (client.request !== undefined) addTo(this.heldBy, client, units);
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

function addTo<Holder>(counts: Map<Holder, number>, holder: Holder, units: number): void {
  const sum = (counts.get(holder) ?? 0) + units;
  if (sum > 0) counts.set(holder, sum);
  else counts.delete(holder);
}
