/**
 * KeyQueue is a bounded set of keys in memory that a few slots work off (ADR 0060). A key never runs twice at once.
 * Retries get at least one slot and at most half, and new keys replace them when the queue is full. Groups of keys,
 * such as buckets, take turns and share the memory. The queue may drop any key and does not survive a restart, so its
 * owner must be able to find the work again.
 */
import { present } from "./assert.ts";
import { type Backoff, delayAfter } from "./backoff.ts";
import { DelayQueue } from "./delay-queue.ts";
import { Emitter } from "./emitter.ts";
import { messageOf } from "./message-of.ts";
import type { QueueState } from "./queue-state.ts";

/** Memory for an entry without its key. */
const ENTRY_BYTES = 160;
const NEVER = Number.POSITIVE_INFINITY;

export interface KeyQueueOptions {
  readonly clock: { elapsedMs(): number; after(ms: number, run: () => void): () => void };
  /** Keys that run at once. */
  readonly slots: number;
  /** Up to `slots` more keys may go on outside of the slots, once they have run for `afterMs`. Default: none. */
  readonly slow?: { readonly afterMs: number; readonly slots: number };
  /** Keys of one group that run at once, slow ones included. Default: no limit. */
  readonly slotsOfGroup?: number;
  readonly bytesMax: number;
  /** How long a key waits after `add`, which collects repeated additions into one run. Default: 0. */
  readonly delayMs?: number;
  /** Default: a key that fails is forgotten. */
  readonly retry?: Backoff & { readonly attemptsMax: number };
  /** `signal` aborts when the queue stops. */
  readonly work: (key: string, signal: AbortSignal) => Promise<void>;
  /** Called for each error of `work`, unless the queue has stopped. `attempts` counts from 1. */
  readonly onFailure: (error: unknown, key: string, attempts: number) => void;
  /** Called when a key leaves the queue: it is done, given up, or replaced by a new one. */
  readonly onRemoval?: (key: string) => void;
}

export interface Addition {
  /** Default: that of the queue. */
  readonly delayMs?: number;
  /** Default: "". A key that is in the queue stays in its group. */
  readonly group?: string;
}

interface Group {
  readonly name: string;
  readonly waiting: DelayQueue<Entry>;
  readonly retries: DelayQueue<Entry>;
  bytes: number;
  /** Keys that run, and how many of those have failed before. */
  running: number;
  retrying: number;
}

interface Entry {
  readonly key: string;
  readonly group: Group;
  /** The elapsed time since which the work has been waiting. */
  sinceMs: number;
  failures: number;
  isRunning: boolean;
  /** If the key was added while it ran: when, and with which delay. The run may have missed the cause. */
  again: { readonly sinceMs: number; readonly delayMs: number } | null;
}

export class KeyQueue {
  /** Keys that did not fit, or made room for others. */
  dropped = 0;
  /** Emits for each of them. */
  readonly drops = new Emitter();
  private readonly entries = new Map<string, Entry>();
  /** Those with entries, in the order of their turns. */
  private readonly groups = new Map<string, Group>();
  private retrying = 0;
  /** The elapsed time at which each run began. */
  private readonly runs = new Map<Promise<void>, number>();
  private readonly stopping = new AbortController();
  private isStarted = false;
  private bytes = 0;
  private lastFailure = "";
  /** When a run last began or ended. */
  private movedMs = 0;
  private timer: { readonly dueMs: number; readonly cancel: () => void } | null = null;
  /** When the last timer that fired was due. */
  private firedMs = 0;
  private moved: PromiseWithResolvers<void> | null = null;

  constructor(private readonly options: KeyQueueOptions) {}

  /** Keys that wait or run. */
  get length(): number {
    return this.entries.size;
  }

  has(key: string): boolean {
    return this.entries.has(key);
  }

  /**
   * Queues a key, unless it is waiting already. A key that is running will run again. Returns false if the key was not
   * accepted.
   */
  add(key: string, { delayMs = this.options.delayMs ?? 0, group: name = "" }: Addition = {}): boolean {
    if (this.stopping.signal.aborted) return false;
    const nowMs = this.nowMs;

    const known = this.entries.get(key);
    if (known !== undefined) {
      if (known.isRunning) known.again ??= { sinceMs: nowMs, delayMs };
      return true;
    }

    if (!this.makeRoom(bytesOf(key), name)) return false;
    const group = this.groups.get(name) ?? this.openGroup(name);
    const entry = { key, group, sinceMs: nowMs, failures: 0, isRunning: false, again: null };
    this.entries.set(key, entry);
    this.bytes += bytesOf(key);
    group.bytes += bytesOf(key);

    group.waiting.add(entry, delayMs, nowMs);
    this.dispatch();
    return true;
  }

  /** Records that the work of a key is older than its entry, as after a restart. */
  backdate(key: string, ageMs: number): void {
    const entry = this.entries.get(key);
    if (entry !== undefined) entry.sinceMs = Math.min(entry.sinceMs, this.nowMs - ageMs);
  }

  /** Ends the backoff of all keys that have failed. */
  retryNow(): void {
    const nowMs = this.nowMs;
    for (const { retries } of this.groups.values()) {
      for (const entry of retries.takeAll()) retries.add(entry, 0, nowMs);
    }
    this.dispatch();
  }

  /** Starts to work on the keys. Until then, added keys only wait. */
  start(): void {
    this.isStarted = true;
    this.dispatch();
  }

  /** Forgets the waiting keys, and resolves when the running ones have ended. */
  async stop(): Promise<void> {
    this.stopping.abort(new Error("the queue stops"));
    this.timer?.cancel();
    for (const { waiting, retries } of this.groups.values()) {
      for (const entry of [...waiting.takeAll(), ...retries.takeAll()]) this.remove(entry);
    }

    this.announceMove();
    await Promise.all(this.runs.keys());
  }

  /** Resolves when no new key of the group waits. A producer that waits for it does not overflow the queue. */
  async caughtUp(group = ""): Promise<void> {
    while ((this.groups.get(group)?.waiting.length ?? 0) > 0) await this.nextMove();
  }

  /** Resolves when no key runs, and none is due within the default delay. */
  async idle(): Promise<void> {
    const { delayMs = 0 } = this.options;
    while (this.runs.size > 0 || this.newKeyDueMs() <= this.nowMs + delayMs) await this.nextMove();
  }

  /** Takes time in proportion to the length. */
  state(): QueueState {
    const nowMs = this.nowMs;
    let oldestMs = nowMs;
    let isFailing = false;
    for (const { sinceMs, failures } of this.entries.values()) {
      oldestMs = Math.min(oldestMs, sinceMs);
      isFailing ||= failures > 0;
    }

    return {
      length: this.length,
      ageMs: nowMs - oldestMs,
      failure: isFailing ? this.lastFailure : null,
      stalledMs: Math.max(0, nowMs - Math.max(this.movedMs, this.newKeyDueMs())),
    };
  }

  /**
   * The monotonic time in ms, but at least the time for which the last timer fired. A timer can fire a little early.
   * Its keys are due nonetheless.
   */
  private get nowMs(): number {
    return Math.max(this.options.clock.elapsedMs(), this.firedMs);
  }

  private newKeyDueMs(): number {
    return this.groups.values().reduce((least, { waiting }) => Math.min(least, waiting.nextDueMs), NEVER);
  }

  private openGroup(name: string): Group {
    const group: Group = {
      name,
      waiting: new DelayQueue(),
      retries: new DelayQueue(),
      bytes: 0,
      running: 0,
      retrying: 0,
    };
    this.groups.set(name, group);
    return group;
  }

  private makeRoom(bytes: number, groupName: string): boolean {
    while (this.bytes + bytes > this.options.bytesMax) {
      const replaced = this.takeReplaceable(bytes, groupName);
      this.dropped++;
      this.drops.emit();
      if (replaced === null) return false;
      this.remove(replaced);
    }
    return true;
  }

  /**
   * Takes an entry that a new key of this group may replace, or returns null. A group with its share of the memory can
   * only replace its own retries. One with less takes from the largest.
   */
  private takeReplaceable(bytes: number, groupName: string): Entry | null {
    const own = this.groups.get(groupName);
    if (own !== undefined && own.bytes + bytes > this.options.bytesMax / this.groups.size) {
      return own.retries.takeMostDelayed();
    }
    if (this.groups.size === 0) return null;

    const largest = this.groups.values().reduce((a, b) => (b.bytes > a.bytes ? b : a));
    return largest.retries.takeMostDelayed() ?? largest.waiting.takeMostDelayed();
  }

  private remove({ key, group }: Entry): void {
    this.entries.delete(key);
    this.bytes -= bytesOf(key);
    group.bytes -= bytesOf(key);
    if (group.bytes === 0) this.groups.delete(group.name);
    this.options.onRemoval?.(key);
  }

  /** Starts what can start, and sets the timer for the rest. */
  private dispatch(): void {
    if (!this.isStarted || this.stopping.signal.aborted) return;
    const nowMs = this.nowMs;

    while (this.slotFreeMs() <= nowMs) {
      const group = this.groups.values().find((one) => this.dueMsOf(one) <= nowMs);
      if (group === undefined) {
        this.wakeAt(this.groups.values().reduce((least, one) => Math.min(least, this.dueMsOf(one)), NEVER));
        return;
      }

      this.groups.delete(group.name);
      this.groups.set(group.name, group);
      this.begin(this.takeDue(group, nowMs), nowMs);
    }
    if (this.length > this.runs.size) this.wakeAt(this.slotFreeMs());
  }

  /** Whether another retry may start. Retries get at most half of the slots, because they may be the keys that hang. */
  private get mayRetry(): boolean {
    const { slots, slow } = this.options;
    return this.retrying < (slots + (slow?.slots ?? 0)) / 2;
  }

  /** When the group can use a free slot, if no run ends before. */
  private dueMsOf({ waiting, retries, running }: Group): number {
    if (running >= (this.options.slotsOfGroup ?? Number.POSITIVE_INFINITY)) return NEVER;
    return Math.min(waiting.nextDueMs, this.mayRetry ? retries.nextDueMs : NEVER);
  }

  /**
   * Takes the next key of a group that is due. One retry goes ahead of new keys, which could otherwise keep it waiting
   * for as long as they keep coming.
   */
  private takeDue({ waiting, retries, retrying }: Group, nowMs: number): Entry {
    const isRetryNext = retrying === 0 && this.mayRetry;
    const entry = (isRetryNext ? retries.takeDue(nowMs) : null) ?? waiting.takeDue(nowMs) ?? retries.takeDue(nowMs);
    return present(entry, "a key of a group that is due");
  }

  /** When a slot is free if no run ends before. */
  private slotFreeMs(): number {
    const { slots, slow } = this.options;
    if (this.runs.size < slots) return Number.NEGATIVE_INFINITY;
    if (slow === undefined || this.runs.size >= slots + slow.slots) return NEVER;

    const oldestInSlotMs = [...this.runs.values()].at(-slots) as number;
    return oldestInSlotMs + slow.afterMs;
  }

  private wakeAt(dueMs: number): void {
    if (dueMs >= (this.timer?.dueMs ?? NEVER)) return;
    const { clock } = this.options;

    this.timer?.cancel();
    const cancel = clock.after(Math.max(1, Math.ceil(dueMs - this.nowMs)), () => {
      this.timer = null;
      this.firedMs = dueMs;
      this.dispatch();
    });
    this.timer = { dueMs, cancel };
  }

  private begin(entry: Entry, nowMs: number): void {
    const isRetry = entry.failures > 0;
    entry.isRunning = true;
    this.countRun(entry.group, isRetry, 1);

    const run: Promise<void> = this.attempt(entry).then((hasFailed) => {
      this.runs.delete(run);
      entry.isRunning = false;
      this.countRun(entry.group, isRetry, -1);
      this.requeue(entry, hasFailed);
      this.announceMove();
      this.dispatch();
    });
    this.runs.set(run, nowMs);
    this.announceMove();
  }

  private countRun(group: Group, isRetry: boolean, change: 1 | -1): void {
    group.running += change;
    if (!isRetry) return;

    group.retrying += change;
    this.retrying += change;
  }

  /** Returns whether the work has failed. */
  private async attempt(entry: Entry): Promise<boolean> {
    const { signal } = this.stopping;
    // Work must not begin inside `add`, whose caller may hold the key's lock or be in the middle of a commit.
    await Promise.resolve();

    try {
      await this.options.work(entry.key, signal);
      return false;
    } catch (error) {
      entry.failures++;
      this.lastFailure = messageOf(error);
      if (!signal.aborted) this.options.onFailure(error, entry.key, entry.failures);
      return true;
    }
  }

  private requeue(entry: Entry, hasFailed: boolean): void {
    const { retry } = this.options;
    const { again, group } = entry;
    entry.again = null;

    if (this.stopping.signal.aborted) {
      this.remove(entry);
    } else if (hasFailed && retry !== undefined && entry.failures < retry.attemptsMax) {
      group.retries.add(entry, delayAfter(retry, entry.failures), this.nowMs);
    } else if (again === null) {
      this.remove(entry);
    } else {
      entry.sinceMs = again.sinceMs;
      entry.failures = 0;
      group.waiting.add(entry, again.delayMs, this.nowMs);
    }
  }

  private nextMove(): Promise<void> {
    this.moved ??= Promise.withResolvers();
    return this.moved.promise;
  }

  private announceMove(): void {
    this.movedMs = this.nowMs;
    this.moved?.resolve();
    this.moved = null;
  }
}

function bytesOf(key: string): number {
  return ENTRY_BYTES + 2 * key.length;
}

/** Splits a key of the form `bucket/key`. */
export function placeOf(name: string): { readonly bucket: string; readonly key: string } {
  const slash = name.indexOf("/");
  return { bucket: name.slice(0, slash), key: name.slice(slash + 1) };
}
