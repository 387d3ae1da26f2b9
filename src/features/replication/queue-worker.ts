/**
 * QueueWorker drains this node's share of one queue. It reads the queue from the start again and again, and hands each
 * entry to a task without waiting for it, so a large or slow version delays no other. It keeps one page in memory,
 * and ends when the queue is empty.
 */

import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Brake } from "#base/sys/targets/brake.ts";
import { type QueuePage, readQueue } from "#store/erasure/list/outbox-queues.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { parseQueuePosition, type QueuedVersion } from "#store/storage/xl-meta/outbox-queue.ts";
import type { DeliveryOutcome } from "./delivery.ts";
import type { Lanes } from "./lanes.ts";

/** Between the starts of two passes. Each pass flushes the key indexes, which is cheaper for many rows at once. */
const PASS_GAP_MS = 150;
/** Added for each entry that a pass had to skip, so that long passes without work stay a small load. */
const GAP_PER_SKIP_MS = 0.05;
/** Between passes that start nothing. */
const IDLE_GAP: Backoff = { firstMs: PASS_GAP_MS, maxMs: 5_000 };
/** An entry can show up just before its commit is readable, so the first retry of an idle one is quick. */
const BACKOFF = { idle: { firstMs: 100, maxMs: 60_000 }, retry: { firstMs: 1_000, maxMs: 60_000 } } as const;
/** Entries that have a backoff of their own. Further ones that fail share the Overflow. */
const DEFERRED_MAX = 4_096;
const OVERFLOW_PAUSE_MS_MAX = 5_000;

export interface QueueTask extends QueuedVersion {
  readonly bytes: number;
  /** Aborts when this node loses the key's lane. */
  readonly signal: AbortSignal;
  readonly isFirstAttempt: boolean;
}

/** Handles the entries of one page. */
export interface Dispatcher extends Disposable {
  /** When it changes, all entries are tried again without their backoff. */
  readonly epoch: number;
  /**
   * Waits for a free slot and starts the task, whose outcome never rejects. "skip" leaves this entry for a later pass,
   * and "halt" all remaining ones.
   */
  start(task: QueueTask): Promise<{ readonly outcome: Promise<DeliveryOutcome> } | "skip" | "halt">;
}

/** The queue cannot be worked on now: the worker tries again within `waitMs`, or it ends. */
type Interruption = { readonly kind: "wait"; readonly waitMs: number } | { readonly kind: "end" };

export type Opening = { readonly kind: "ready"; readonly dispatcher: Dispatcher } | Interruption;

export interface QueueHandler {
  /** Returns the time after which entries are not due yet, or null if all entries are due. */
  dueBeforeNs(): bigint | null;
  /** Prepares the work on the queue's next page. */
  open(): Promise<Opening>;
}

export interface WorkerDeps {
  readonly pools: Pick<Pools, "activeSets">;
  readonly lanes: Lanes;
  readonly clock: Clock;
  readonly loops: Loops;
  readonly stopping: AbortSignal;
  /** Called in the turn of the event loop in which the worker decides to end. `stop` waits for its last tasks. */
  readonly onEnd: () => void;
  /** Takes the error that ends the worker. */
  readonly onFailure: (error: unknown) => void;
}

interface Deferral {
  untilMs: number;
  attempts: number;
  /** The last pass that saw the entry. */
  pass: number;
}

interface Pass {
  started: number;
  skipped: number;
  /** The position of the last entry that was started or skipped. */
  after: string;
}

type PassOutcome = { readonly kind: "finished"; readonly pass: Pass } | Interruption;

/** The entries that have failed and have no Deferral. They are retried in turn, and slowly while they keep failing. */
class Overflow {
  /** The last position of such an entry. Those before it count as failed too. */
  private end = "";
  /** The last one that was retried in this round. */
  private retried = "";
  /** Whether the brake has held one back in this pass. */
  private isBraked = false;
  private readonly brake = new Brake();

  add(position: string): void {
    if (!this.has(position)) this.end = position;
  }

  has(position: string): boolean {
    return compareKeys(position, this.end) <= 0;
  }

  /** Returns whether this entry may be tried now. Call it in the order of the queue. */
  claimAttempt(position: string, nowMs: number): boolean {
    if (compareKeys(position, this.retried) <= 0) return false;

    this.isBraked ||= this.brake.untilMs > nowMs;
    if (!this.isBraked) this.retried = position;
    return !this.isBraked;
  }

  record(outcome: DeliveryOutcome, nowMs: number): void {
    if (outcome === "progress") this.brake.release();
    else this.brake.failed(1, nowMs, OVERFLOW_PAUSE_MS_MAX);
  }

  endPass(): void {
    if (!this.isBraked) this.retried = "";
    this.isBraked = false;
  }
}

export class QueueWorker {
  private readonly loop: Loop;
  /** Until the next pass. */
  private pause = { minMs: 0, maxMs: 0 };
  private readonly tasks = new Set<Promise<void>>();
  /** By position. */
  private readonly deferred = new Map<string, Deferral>();
  private overflow = new Overflow();
  /** A pass that was interrupted goes on from there. Entries that keep failing could otherwise end each one early. */
  private unfinished: Pass | null = null;
  private passes = 0;
  private epoch = 0;
  /** Passes in a row that have started nothing. */
  private idlePasses = 0;

  constructor(
    private readonly name: string,
    private readonly handler: QueueHandler,
    private readonly deps: WorkerDeps,
  ) {
    this.loop = deps.loops.add({
      name: "replication-queue",
      everyMs: () => this.pause.maxMs,
      minGapMs: () => this.pause.minMs,
      hasLongRounds: true,
      round: () => this.round(),
      onFailure: (error) => {
        deps.onFailure(error);
        this.end();
      },
    });
  }

  start(): void {
    this.loop.start();
  }

  wake(): void {
    this.loop.wake();
  }

  async stop(): Promise<void> {
    await this.loop.stop();
    await Promise.all(this.tasks);
  }

  private end(): void {
    this.loop.cancel();
    this.deps.onEnd();
  }

  private async round(): Promise<void> {
    const { clock } = this.deps;
    const beganMs = clock.elapsedMs();
    const outcome = await this.pass();
    if (outcome.kind === "end") return this.end();
    if (outcome.kind === "wait") {
      this.pause = { minMs: PASS_GAP_MS, maxMs: outcome.waitMs };
      return;
    }

    const { pass } = outcome;
    const isEmpty = pass.started + pass.skipped === 0;
    if (isEmpty && this.tasks.size === 0 && !this.loop.isWoken) return this.end();

    this.idlePasses = pass.started > 0 ? 0 : this.idlePasses + 1;
    this.pause = {
      minMs: beganMs + PASS_GAP_MS + pass.skipped * GAP_PER_SKIP_MS - clock.elapsedMs(),
      maxMs: isEmpty ? PASS_GAP_MS : delayAfter(IDLE_GAP, this.idlePasses + 1),
    };
  }

  private async pass(): Promise<PassOutcome> {
    if (this.unfinished === null) this.passes++;
    this.unfinished ??= { started: 0, skipped: 0, after: "" };
    const pass = this.unfinished;

    for (;;) {
      const opening = await this.handler.open();
      if (opening.kind !== "ready") return opening;

      using dispatcher = opening.dispatcher;
      using _ = this.deps.lanes.use();
      if (dispatcher.epoch !== this.epoch) this.beginEpoch(dispatcher.epoch, pass);

      const page: QueuePage = await readQueue(this.deps.pools.activeSets, this.name, pass.after);
      const end = await this.dispatch(page, dispatcher, pass);
      if (end === "halt") return { kind: "wait", waitMs: PASS_GAP_MS };
      if (end === "not due" || page.next === null) break;
      pass.after = page.next;
    }

    this.unfinished = null;
    this.overflow.endPass();
    for (const [position, deferral] of this.deferred) {
      if (deferral.pass < this.passes) this.deferred.delete(position);
    }
    return { kind: "finished", pass };
  }

  private beginEpoch(epoch: number, pass: Pass): void {
    this.epoch = epoch;
    this.deferred.clear();
    this.overflow = new Overflow();
    pass.after = "";
  }

  private async dispatch(page: QueuePage, dispatcher: Dispatcher, pass: Pass): Promise<"halt" | "not due" | "more"> {
    const { lanes, clock, stopping } = this.deps;
    const dueBeforeNs = this.handler.dueBeforeNs();

    for (const { position, bytes } of page.entries) {
      if (stopping.aborted) return "halt";

      const entry = parseQueuePosition(position);
      if (dueBeforeNs !== null && entry.dueNs > dueBeforeNs) return "not due";

      const deferral = this.deferred.get(position);
      if (deferral !== undefined) deferral.pass = this.passes;

      const isInOverflow = deferral === undefined && this.overflow.has(position);
      const isFirstAttempt = deferral === undefined && !isInOverflow;
      const nowMs = clock.elapsedMs();
      const isDue = isInOverflow ? this.overflow.claimAttempt(position, nowMs) : (deferral?.untilMs ?? 0) <= nowMs;

      const signal = isDue ? lanes.leaseFor(entry.key) : null;
      const started = signal === null ? "skip" : await dispatcher.start({ ...entry, bytes, signal, isFirstAttempt });
      if (started === "halt") return started;

      pass.after = position;
      if (started === "skip") {
        pass.skipped++;
      } else {
        pass.started++;
        this.track(position, started.outcome, isInOverflow);
      }
    }
    return "more";
  }

  private track(position: string, outcome: Promise<DeliveryOutcome>, isInOverflow: boolean): void {
    const lanes = this.deps.lanes.use();
    const task = outcome.then((result) => {
      lanes[Symbol.dispose]();
      this.tasks.delete(task);

      if (isInOverflow) this.overflow.record(result, this.deps.clock.elapsedMs());
      if (result === "progress") this.deferred.delete(position);
      else this.defer(position, result);
      this.wake();
    });
    this.tasks.add(task);
  }

  private defer(position: string, outcome: "idle" | "retry"): void {
    const attempts = this.deferred.get(position)?.attempts ?? 0;
    if (attempts === 0 && this.deferred.size >= DEFERRED_MAX) {
      if (outcome === "retry") this.overflow.add(position);
      return;
    }

    const untilMs = this.deps.clock.elapsedMs() + delayAfter(BACKOFF[outcome], attempts + 1);
    this.deferred.set(position, { untilMs, attempts: attempts + 1, pass: this.passes });
  }
}
