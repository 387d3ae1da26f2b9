/**
 * Delivery sends the entries of a backlog to one target: events, audit and log entries, results of batch jobs
 * (ADR 0060). Requests are independent of each other. An entry that fails is set aside in a lane, with the later
 * entries of its key, and retried from there. So it delays no other key.
 */
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { DelayQueue } from "#base/core/delay-queue.ts";
import type { QueueState } from "#base/core/queue-state.ts";
import type { Clock } from "../clock.ts";
import type { Backlog } from "./backlog.ts";
import { Brake, PAUSE_MIN_MS } from "./brake.ts";
import { MessageRejected } from "./connection.ts";
import { type Channel, reasonOf, type TargetConnector } from "./target-connector.ts";

const FETCHED_MIN = 256;
/** Entries of one lane that are recalled for one request. Each may need another part of the backlog in memory. */
const RECALLED_MAX = 16;
const TARGET_BACKOFF = { firstMs: 250, maxMs: 5_000 };
/** Between two connections, for a target that closes each at once. */
const RECONNECT_MS = 50;
const UNREADABLE_RETRY_MS = 2_000;
/** Concurrent requests grow with the backlog. One that has taken `slowMs` counts only against the channel's limit. */
const WIDTH = { min: 4, entriesEach: 8, slowMs: 1_000 };
/** Memory for a lane without its key, and for a ticket. */
const LANE_BYTES = 200;
const TICKET_BYTES = 80;
const NEVER = Number.POSITIVE_INFINITY;

/** The failed attempts to deliver one entry. */
interface Attempts {
  readonly failures: number;
  /** Whether the target has responded to the last attempt, and is not overloaded. The entry may be the cause. */
  readonly isRejected: boolean;
  /** How often in a row the target has called the entry itself invalid. */
  readonly refusals: number;
  /** Whether it has accepted other entries since the first of those refusals. */
  readonly acceptsOthers: boolean;
}

export interface DeliveryOptions<E> {
  readonly clock: Clock;
  /** Between the attempts for one entry. */
  readonly retry: Backoff;
  /** Memory for lanes. While it is used up, no further entries are tried. Default: the backlog is bounded itself. */
  readonly laneBytesMax?: () => number;
  /** Whether to drop an entry that has just failed. */
  readonly givesUp: (attempts: Attempts) => boolean;
  readonly onDrop: (entry: E, message: string) => void;
  /** Called when the target goes offline, with the reason, and with null when it is back. */
  readonly onStatus?: (failure: string | null) => void;
}

/** Entries of one key that wait behind one that is being sent or has failed. */
interface Lane<T> {
  readonly key: string | null;
  /** Oldest first. */
  tickets: T[];
  /** Of the oldest entry. */
  failures: number;
  refusals: number;
  /** `totals.sent` at the first of the refusals. */
  sentBefore: number;
}

interface Item<E, T> {
  readonly entry: E;
  readonly lane: Lane<T>;
}

interface RunningRequest {
  readonly startedMs: number;
  readonly isRetry: boolean;
}

export class Delivery<E, T> {
  /** Acknowledged entries, and failed attempts. */
  readonly totals = { sent: 0, errors: 0 };
  /** Entries that are being sent. */
  sending = 0;
  /** Why the target counts as offline: it cannot be reached, or has failed the last new entry. Otherwise null. */
  failure: string | null = null;

  private connector: TargetConnector<E> | null = null;
  private connects = { failures: 0, notBeforeMs: 0 };
  /** From the backlog, and not tried yet. */
  private ready: E[] = [];
  private fetched = 0;
  /** By key. A lane exists while an entry of its key is being sent or set aside. */
  private readonly lanes = new Map<string, Lane<T>>();
  /** The lanes that have no running request. */
  private readonly waiting = new DelayQueue<Lane<T>>();
  private laneBytes = 0;
  private failingLanes = 0;
  private lastError = "";
  private readonly requests = new Map<Promise<void>, RunningRequest>();
  /** Separate, so that entries that always fail never slow down new ones. */
  private readonly brakes = { first: new Brake(), retry: new Brake() };
  private prefersLanes = false;

  private isStopped = false;
  private isWoken = false;
  private resume: (() => void) | null = null;
  private onEmpty: (() => void) | null = null;
  private running: Promise<void> | null = null;

  constructor(
    private readonly backlog: Backlog<E, T>,
    private readonly options: DeliveryOptions<E>,
  ) {}

  /** The part of a queue's state that the backlog does not know. No request outlasts its timeout, so none stalls. */
  get state(): Pick<QueueState, "failure" | "stalledMs"> {
    return { failure: this.failure ?? (this.failingLanes > 0 ? this.lastError : null), stalledMs: 0 };
  }

  /** Replaces the connection. With null the entries stay in the backlog. */
  connectTo(connector: TargetConnector<E> | null): void {
    this.connector?.close();
    this.connector = connector;
    this.connects = { failures: 0, notBeforeMs: 0 };
    this.failure = null;
    this.brakes.first.release();
    this.brakes.retry.release();
    this.wake();
  }

  start(): void {
    if (!this.isStopped) this.running ??= this.run();
  }

  /** Resumes the delivery if it is waiting. Call it when the backlog has new entries. */
  wake(): void {
    this.isWoken = true;
    this.resume?.();
  }

  /** Resolves when all entries are delivered or dropped, or the delivery has stopped. For one caller at a time. */
  emptied(): Promise<void> {
    return new Promise((resolve) => {
      this.onEmpty = resolve;
      if (this.isStopped) resolve();
      this.wake();
    });
  }

  /** Starts no further request, and gives the running ones `graceMs` to end. */
  async stop(graceMs: number): Promise<void> {
    this.isStopped = true;
    this.onEmpty?.();
    this.wake();
    if (graceMs === 0 || this.requests.size === 0) this.connectTo(null);

    const cancel = this.options.clock.after(graceMs, () => this.connectTo(null));
    await this.running;
    await Promise.all(this.requests.keys());
    cancel();
    this.connectTo(null);
  }

  private async run(): Promise<void> {
    const { clock } = this.options;
    while (!this.isStopped) {
      this.isWoken = false;
      const sendMs = await this.step();
      const tidyMs = (await this.backlog.tidy?.()) ?? NEVER;

      const dueMs = Math.min(sendMs, tidyMs);
      if (dueMs > clock.elapsedMs()) await this.sleepUntil(dueMs);
    }
  }

  private async sleepUntil(dueMs: number): Promise<void> {
    if (this.isWoken) return;

    const { clock } = this.options;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = dueMs === NEVER ? null : clock.after(Math.max(0, Math.ceil(dueMs - clock.elapsedMs())), resolve);

    this.resume = resolve;
    await promise;
    cancel?.();
  }

  /** Connects, or starts one request. Returns the elapsed time at which the next step is due. */
  private async step(): Promise<number> {
    const { connector } = this;
    const nowMs = this.options.clock.elapsedMs();
    if (connector === null) return NEVER;

    const { channel } = connector;
    if (channel === null)
      return this.connects.notBeforeMs > nowMs ? this.connects.notBeforeMs : this.connect(connector);

    const slotMs = this.slotFreeMs(channel);
    if (slotMs > nowMs) return slotMs;

    // Lanes and new entries take turns, so that neither starves the other.
    const laneMs = this.laneDueMs(channel);
    const mayTryNew = this.brakes.first.untilMs <= nowMs;
    const isLaneNext = laneMs <= nowMs && this.prefersLanes;
    if (mayTryNew && !isLaneNext && (await this.fetch(channel))) {
      this.sendNew(connector);
    } else if (laneMs <= nowMs) {
      await this.sendFromLane(connector, channel);
    } else {
      const isEmpty = mayTryNew && this.requests.size + this.waiting.length === 0;
      if (isEmpty && !this.isWoken) this.onEmpty?.();
      return Math.min(laneMs, mayTryNew ? NEVER : this.brakes.first.untilMs);
    }
    return nowMs;
  }

  /**
   * Tries to connect, and sets the time of the next attempt. This also happens without entries, so that a dead target
   * is not reported as online.
   */
  private async connect(connector: TargetConnector<E>): Promise<number> {
    const { connects } = this;
    const failure = await connector.connect().then(() => null, reasonOf);
    if (connector !== this.connector) return 0;

    if (failure === null) {
      if (connects.failures > 0) this.setFailure(null);
      connects.failures = 0;
    } else {
      this.totals.errors++;
      this.setFailure(failure);
      connects.failures++;
    }

    const pauseMs = failure === null ? RECONNECT_MS : delayAfter(TARGET_BACKOFF, connects.failures);
    connects.notBeforeMs = this.options.clock.elapsedMs() + pauseMs;
    return 0;
  }

  /** When another request may start if none ends before. */
  private slotFreeMs({ requestsMax }: Channel<E>): number {
    if (this.requests.size >= requestsMax) return NEVER;
    const width = Math.max(WIDTH.min, Math.ceil((this.fetched + this.waiting.length) / WIDTH.entriesEach));
    if (this.requests.size < width) return 0;

    const oldestCounted = [...this.requests.values()].at(-width) as RunningRequest;
    return oldestCounted.startedMs + WIDTH.slowMs;
  }

  /**
   * When the next waiting lane may send. Retries get at most half of the requests, because they may be those that hang.
   */
  private laneDueMs({ requestsMax }: Channel<E>): number {
    const { waiting } = this;
    if (waiting.length === 0) return NEVER;

    const retries = [...this.requests.values()].filter(({ isRetry }) => isRetry).length;
    const retryMs = retries >= requestsMax / 2 ? NEVER : Math.max(waiting.nextDueMs, this.brakes.retry.untilMs);
    return waiting.hasUndelayed ? 0 : retryMs;
  }

  /** Returns whether there are new entries. */
  private async fetch({ batchMax }: Channel<E>): Promise<boolean> {
    const hasRoom = this.laneBytes < (this.options.laneBytesMax?.() ?? NEVER);
    if (this.ready.length === 0 && hasRoom) {
      this.ready = [...(await this.backlog.next(batchMax * Math.ceil(FETCHED_MIN / batchMax)))];
      this.fetched = this.ready.length;
    }
    return this.ready.length > 0;
  }

  private sendNew(connector: TargetConnector<E>): void {
    const { channel } = connector;
    if (channel === null || this.isStopped) return; // it was closed during the fetch

    const items: Item<E, T>[] = [];
    const opened = new Set<Lane<T>>();

    while (items.length < channel.batchMax && this.ready.length > 0) {
      const entry = this.ready.shift() as E;
      const key = this.backlog.keyOf(entry);
      const known = key === null ? undefined : this.lanes.get(key);
      if (known !== undefined && !opened.has(known)) {
        known.tickets.push(this.setAside(entry));
        continue;
      }

      const lane = known ?? this.openLane(key);
      opened.add(lane);
      items.push({ entry, lane });
    }

    this.prefersLanes = true;
    if (items.length > 0) this.begin(connector, items, false);
  }

  private async sendFromLane(connector: TargetConnector<E>, { batchMax }: Channel<E>): Promise<void> {
    const { clock } = this.options;
    const lane = this.waiting.takeDue(clock.elapsedMs()) as Lane<T>;
    const isRetry = lane.failures > 0;
    const wanted = isRetry ? 1 : Math.min(batchMax, RECALLED_MAX);
    const items: Item<E, T>[] = [];
    this.prefersLanes = false;

    while (items.length < wanted && lane.tickets.length > 0) {
      const entry = await this.backlog.recall(lane.tickets[0] as T);
      if (entry === "unreadable") break;

      lane.tickets.shift();
      this.laneBytes -= TICKET_BYTES;
      if (entry === "gone") this.forgetFailures(lane);
      else items.push({ entry, lane });
    }

    if (items.length > 0) this.begin(connector, items, isRetry);
    else if (lane.tickets.length > 0) this.waiting.add(lane, UNREADABLE_RETRY_MS, clock.elapsedMs());
    else this.closeLane(lane);
  }

  private begin(connector: TargetConnector<E>, items: readonly Item<E, T>[], isRetry: boolean): void {
    this.sending += items.length;
    const request: Promise<void> = this.transmit(connector, items).then((unsent) => {
      this.requests.delete(request);
      this.sending -= items.length;

      for (const { entry, lane } of unsent.toReversed()) lane.tickets.unshift(this.setAside(entry));
      for (const lane of new Set(items.map((item) => item.lane))) this.schedule(lane);
      this.wake();
    });
    this.requests.set(request, { startedMs: this.options.clock.elapsedMs(), isRetry });
  }

  /** Sends the items, and records the outcomes. Returns those that are still to be sent. */
  private async transmit(connector: TargetConnector<E>, items: readonly Item<E, T>[]): Promise<readonly Item<E, T>[]> {
    if (connector.channel === null || this.isStopped) return items;
    const isFirstAttempt = items.some(({ lane }) => lane.failures === 0);

    try {
      await connector.send(items.map(({ entry }) => entry));
    } catch (error) {
      if (connector !== this.connector) return items;
      this.requestFailed(error, items.length, isFirstAttempt);

      const mayBlameOne = items.length > 1 && mayBlameEntry(error);
      if (mayBlameOne) return await this.transmitSingly(connector, items);

      // An attempt counts for the oldest entry of each lane.
      const oldest = new Map(items.toReversed().map((item) => [item.lane, item]));
      return items.filter((item) => oldest.get(item.lane) !== item || this.keepsFailed(item, error));
    }

    for (const { entry, lane } of items) {
      this.backlog.done(entry);
      this.forgetFailures(lane);
    }
    this.totals.sent += items.length;
    this.brakes.first.release();
    if (!isFirstAttempt) this.brakes.retry.release();
    this.setFailure(null);
    return [];
  }

  /** Finds the entries for which a batch was rejected. */
  private async transmitSingly(
    connector: TargetConnector<E>,
    items: readonly Item<E, T>[],
  ): Promise<readonly Item<E, T>[]> {
    const { clock } = this.options;
    const unsent: Item<E, T>[] = [];
    const blocked = new Set<Lane<T>>();

    for (const item of items) {
      const isBraked = this.brakes.first.untilMs > clock.elapsedMs();
      if (isBraked && connector.channel !== null && !this.isStopped) await clock.sleep(PAUSE_MIN_MS);

      const left = blocked.has(item.lane) ? [item] : await this.transmit(connector, [item]);
      if (left.length > 0) blocked.add(item.lane);
      unsent.push(...left);
    }
    return unsent;
  }

  /**
   * Records a failed request and pauses further requests of its kind. Only first attempts say something about the
   * target: retries are those that it is known to fail.
   */
  private requestFailed(error: unknown, entries: number, isFirstAttempt: boolean): void {
    const nowMs = this.options.clock.elapsedMs();
    const rejection = error instanceof MessageRejected ? error : null;
    this.totals.errors++;
    this.lastError = reasonOf(error);

    if (!isFirstAttempt) {
      this.brakes.retry.failed(entries, nowMs, TARGET_BACKOFF.maxMs);
      return;
    }

    // A target that responds may accept the next entry, however many it has rejected. It gets the shortest pause.
    if (mayBlameEntry(error)) this.brakes.first.failed(1, nowMs, PAUSE_MIN_MS);
    else this.brakes.first.failed(entries, nowMs, TARGET_BACKOFF.maxMs);
    if (rejection?.isPermanent !== true) this.setFailure(this.lastError);
  }

  /** Counts a failed attempt. Returns false if the entry is dropped, or the backlog has taken it back. */
  private keepsFailed({ entry, lane }: Item<E, T>, error: unknown): boolean {
    const { sent } = this.totals;
    if (lane.failures === 0) this.failingLanes++;
    lane.failures++;
    lane.refusals = error instanceof MessageRejected && error.isPermanent ? lane.refusals + 1 : 0;
    if (lane.refusals === 1) lane.sentBefore = sent;

    const { failures, refusals } = lane;
    const isRejected = mayBlameEntry(error);
    if (this.options.givesUp({ failures, isRejected, refusals, acceptsOthers: sent > lane.sentBefore })) {
      this.backlog.done(entry);
      this.forgetFailures(lane);
      this.options.onDrop(entry, reasonOf(error));
      return false;
    }

    // Only after a retry. Retries are braked, so a target that rejects everything causes little work.
    const isRequeued = isRejected && failures > 1 && this.backlog.requeue?.(entry) === true;
    if (isRequeued) this.forgetFailures(lane);
    return !isRequeued;
  }

  private setFailure(failure: string | null): void {
    const hasChanged = (failure === null) !== (this.failure === null);
    this.failure = failure;
    if (hasChanged) this.options.onStatus?.(failure);
  }

  private setAside(entry: E): T {
    this.laneBytes += TICKET_BYTES;
    return this.backlog.defer(entry);
  }

  private openLane(key: string | null): Lane<T> {
    const lane = { key, tickets: [], failures: 0, refusals: 0, sentBefore: 0 };
    if (key !== null) this.lanes.set(key, lane);
    this.laneBytes += bytesOf(lane);
    return lane;
  }

  private closeLane(lane: Lane<T>): void {
    if (lane.key !== null) this.lanes.delete(lane.key);
    this.laneBytes -= bytesOf(lane);
  }

  private forgetFailures(lane: Lane<T>): void {
    if (lane.failures > 0) this.failingLanes--;
    lane.failures = 0;
    lane.refusals = 0;
  }

  private schedule(lane: Lane<T>): void {
    const { clock, retry } = this.options;
    const delayMs = lane.failures === 0 ? 0 : delayAfter(retry, lane.failures);

    if (lane.tickets.length === 0) this.closeLane(lane);
    else this.waiting.add(lane, delayMs, clock.elapsedMs());
  }
}

function mayBlameEntry(error: unknown): boolean {
  return error instanceof MessageRejected && !error.isOverload;
}

function bytesOf({ key }: Lane<unknown>): number {
  return LANE_BYTES + 2 * (key?.length ?? 0);
}
