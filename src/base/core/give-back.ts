/**
 * Chooses who gives units of a pool back while somebody waits for it. A cap for each user is not enough, because two
 * users fill the pool. Only requests that wait for their own client are chosen, because the others end anyway
 * (ADR 0040). The exception is a pool for work that a client can make as long as it likes, such as decoding.
 */
import type { Client } from "./client-queue.ts";

/** How long a request may wait for its client, if it can give its units back without failing, and if it cannot. */
const PATIENCE_MS = { preempted: 200, cutOff: 2_000 };
/** No request is cut off before somebody has been the next in line for this long. Until then the pool gets on. */
const STARVED_MS = 1_000;
/** The same for a request that keeps the server busy, which may well end by itself. */
const STARVED_BY_WORK_MS = 3_000;
/** In a pool for long work, even a user's only request makes way after others have waited for it this long. */
const HOLD_MS = 20_000;
/** Requests that wait for their clients may keep this fraction of a pool, less what a waiter needs. */
const IDLE_MAX = 3 / 4;

export interface Waiter {
  readonly units: number;
  readonly client: Client | undefined;
  /** For how long it has been the next of its key. */
  nextForMs: number;
}

/** What the holders of a pool have, by user and by key. */
class Holdings {
  private readonly units = new Map<string, number>();

  constructor(held: ReadonlyMap<Client, number>) {
    for (const [client, units] of held) this.add(client, units);
  }

  add(client: Client, units: number): void {
    this.units.set(client.user, this.ofUser(client) + units);
    this.units.set(keyName(client), this.ofKey(client) + units);
  }

  ofUser(client: Client): number {
    return this.units.get(client.user) ?? 0;
  }

  ofKey(client: Client): number {
    return this.units.get(keyName(client)) ?? 0;
  }

  /** Whether the holder has more than the waiter even without `units`. Within a user, the keys are compared. */
  exceeds(holder: Client, units: number, waiter: Client | undefined): boolean {
    if (waiter === undefined) return this.ofUser(holder) > units;
    if (waiter.user !== holder.user) return this.ofUser(holder) - units > this.ofUser(waiter);
    return this.ofKey(holder) - units > this.ofKey(waiter);
  }

  /** Like `exceeds`, but the holder must have more than twice of what the waiter would have with `units`. */
  farExceeds(holder: Client, units: number, waiter: Client | undefined): boolean {
    if (waiter === undefined) return this.exceeds(holder, units, waiter);
    if (waiter.user !== holder.user) return this.ofUser(holder) > 2 * (this.ofUser(waiter) + units);
    return this.ofKey(holder) > 2 * (this.ofKey(waiter) + units);
  }

  /** Whether the waiter's user holds nothing, or its key if the holder is of the same user. */
  hasNothing(waiter: Client | undefined, holder: Client): boolean {
    if (waiter === undefined) return false;
    return (waiter.user === holder.user ? this.ofKey(waiter) : this.ofUser(waiter)) === 0;
  }
}

function keyName({ user, key = "" }: Client): string {
  return `${user}\n${key}`;
}

/**
 * Chooses the requests that must give their units back to a pool. `held` has the units of each request, oldest first.
 * `waiters` has the next waiter of each key.
 */
export function whoGivesBack(
  { capacity, hasLongWork }: { readonly capacity: number; readonly hasLongWork: boolean },
  held: ReadonlyMap<Client, number>,
  waiters: readonly Waiter[],
): Client[] {
  const holdings = new Holdings(held);
  const starvedByWork = hasLongWork ? waiters.filter(({ nextForMs }) => nextForMs >= STARVED_BY_WORK_MS) : [];

  // The newest goes first: it loses the least, and old requests get finished.
  const idle = [...held].filter(([client]) => isIdle(client) || starvedByWork.length > 0).reverse();
  idle.sort(([a], [b]) => holdings.ofUser(b) - holdings.ofUser(a) || holdings.ofKey(b) - holdings.ofKey(a));

  const wanted = waiters.reduce((most, { units }) => Math.max(most, units), 0);
  let excess = idle.reduce((sum, [, units]) => sum + units, wanted - capacity * IDLE_MAX);

  const starved = waiters.filter(({ nextForMs }) => nextForMs >= STARVED_MS);
  const chosen: Client[] = [];
  for (const [client, units] of idle) {
    const isHarmless = client.preempt !== undefined;
    if (excess <= 0 && !(isHarmless && isStalled(client))) continue;

    // A client that is slow but gets on keeps its units from those who hold as much. Otherwise a crowd of such clients
    // would end each other's requests, and none would finish.
    const isOwed = (waiter: Waiter): boolean => {
      if (isStalled(client)) return true;
      if (isHarmless || hasLongWork) return holdings.exceeds(client, units, waiter.client);

      // This ends a transfer that is making progress, so it is done only against hoarding, and once for each waiter.
      return chosen.length < waiters.length && holdings.farExceeds(client, units, waiter.client);
    };
    const claimants = isIdle(client) ? starved : starvedByWork;
    if (!(isHarmless ? waiters : claimants).some(isOwed)) continue;

    chosen.push(client);
    holdings.add(client, -units);
    excess -= units;
  }
  return chosen;
}

/**
 * Returns the request whose time in a pool for long work is over, if a waiter has nothing at all. `awaitedMs` has for
 * how long each holder has kept others waiting. Only the newest is ever chosen, so in a crowd the older ones finish.
 */
export function whoseTimeIsUp(
  held: ReadonlyMap<Client, number>,
  awaitedMs: WeakMap<Client, number>,
  waiters: readonly Waiter[],
): Client | undefined {
  const holdings = new Holdings(held);
  const starved = waiters.filter(({ nextForMs }) => nextForMs >= HOLD_MS);
  const isOwing = (holder: Client): boolean => starved.some(({ client }) => holdings.hasNothing(client, holder));

  const newest = [...held.keys()].findLast(isOwing);
  return newest !== undefined && (awaitedMs.get(newest) ?? 0) >= HOLD_MS ? newest : undefined;
}

function patienceOf({ preempt }: Client): number {
  return preempt === undefined ? PATIENCE_MS.cutOff : PATIENCE_MS.preempted;
}

/**
 * Whether a request has stalled for long enough to lose its units. A short pause is enough to preempt a request, which
 * is harmless. To cut a request off, its client must stop.
 */
function isStalled({ request, preempt }: Client): boolean {
  if (request === undefined) return false;
  return preempt === undefined ? request.hasStopped : request.stalledMs >= PATIENCE_MS.preempted;
}

/**
 * Whether a request holds its units without using them. A request that can be preempted may also be stalled by another
 * pool, whose holders wait for this pool.
 */
function isIdle(client: Client): boolean {
  const isWaiting = (client.request?.waitedMs ?? 0) >= patienceOf(client);
  return isWaiting || (client.preempt !== undefined && isStalled(client));
}
