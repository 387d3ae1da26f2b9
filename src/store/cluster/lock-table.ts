/**
 * LockTable: this node's in-memory votes on cluster locks (ADR 0044). For each name it keeps a queue of claims, and
 * grants the lock to one of them. A grant ends when its claim is released, is not renewed within the lease, or is
 * requested again by a node that does not hold the lock.
 */
import { type GrantedLock, LEASE_MS, STANDING_LEASE_MS } from "#base/core/locks.ts";
import type { Clock } from "#base/sys/clock.ts";

/** Further claims are not granted. */
const CLAIMS_MAX = 4_096;
/** Characters of a claim's name, id and purpose together. */
const TEXT_MAX = 8_192;
const NOBODY: readonly number[] = [];

export interface LockRequest extends Omit<GrantedLock, "ageMs" | "grantedBy"> {
  /** The position in the queue: lower tickets come first, in the same order on every node. */
  readonly ticket: number;
  /** Counts the requests of one claim. */
  readonly round: number;
  /** True: the node holds the lock, and renews it. False: it releases what it was granted in earlier rounds. */
  readonly isHeld: boolean;
  /** See `LockSpec`. */
  readonly isStanding: boolean;
}

interface Entry {
  request: LockRequest;
  stopTimer: () => void;
}

interface Queue {
  /** By the id of the claim. */
  readonly entries: Map<string, Entry>;
  granted: Entry | null;
  grantedMs: number;
}

export class LockTable {
  private readonly queues = new Map<string, Queue>();
  /** Number of claims. */
  size = 0;

  /**
   * Creates an empty table. `call` notifies a node that its request is now granted, or that it must yield to an earlier
   * claim.
   */
  constructor(
    private readonly clock: Clock,
    private readonly call: (request: LockRequest, isGranted: boolean) => void,
  ) {}

  /** Queues or renews a claim. Returns whether it is granted. */
  request({ name, purpose, id, node, quorum, ticket, round, isHeld, isStanding }: LockRequest): boolean {
    const queue: Queue = this.queues.get(name) ?? { entries: new Map(), granted: null, grantedMs: 0 };
    const known = queue.entries.get(id);
    if (known === undefined && this.size >= CLAIMS_MAX) return false;
    if (known !== undefined && known.request.round >= round) return false;
    if (name.length + id.length + purpose.length > TEXT_MAX) return false;

    if (known === undefined) this.size++;
    else known.stopTimer();
    const entry: Entry = Object.assign(known ?? {}, {
      request: { name, purpose, id, node, quorum, ticket, round, isHeld, isStanding },
      stopTimer: this.clock.after(isStanding ? STANDING_LEASE_MS : LEASE_MS, () => this.release(name, id)),
    });
    queue.entries.set(id, entry);
    this.queues.set(name, queue);

    const { granted } = queue;
    if (granted === null || (granted === entry && !isHeld)) this.grantFirst(queue, entry);
    else if (!granted.request.isHeld && comesBefore(entry, granted)) this.call(granted.request, false);
    return queue.granted === entry;
  }

  release(name: string, id: string): void {
    const queue = this.queues.get(name);
    const entry = queue?.entries.get(id);
    if (queue === undefined || entry === undefined) return;

    entry.stopTimer();
    queue.entries.delete(id);
    this.size--;

    if (queue.entries.size === 0) this.queues.delete(name);
    else if (queue.granted === entry) this.grantFirst(queue, null);
  }

  /**
   * Grants a lock to the earliest claim in its queue. `requester` learns of its grant from the response. Any other
   * claim is notified.
   */
  private grantFirst(queue: Queue, requester: Entry | null): void {
    const first = [...queue.entries.values()].reduce((best, one) => (comesBefore(one, best) ? one : best));
    queue.granted = first;
    queue.grantedMs = this.clock.elapsedMs();
    if (first !== requester) this.call(first.request, true);
  }

  claimants(name: string): readonly number[] {
    const queue = this.queues.get(name);
    return queue === undefined ? NOBODY : Array.from(queue.entries.values(), ({ request }) => request.node);
  }

  /** Returns the granted locks, oldest first. */
  grants(): Omit<GrantedLock, "grantedBy">[] {
    const nowMs = this.clock.elapsedMs();
    return [...this.queues.values()]
      .flatMap(({ granted, grantedMs }) => (granted === null ? [] : [{ ...granted.request, ageMs: nowMs - grantedMs }]))
      .sort((a, b) => b.ageMs - a.ageMs);
  }

  clear(): void {
    for (const { entries } of this.queues.values()) {
      for (const { stopTimer } of entries.values()) stopTimer();
    }
    this.queues.clear();
    this.size = 0;
  }
}

function comesBefore({ request: a }: Entry, { request: b }: Entry): boolean {
  if (a.isHeld !== b.isHeld) return a.isHeld;
  return a.ticket === b.ticket ? a.id < b.id : a.ticket < b.ticket;
}
