/** The queue of long work: uploads, copies, deletions. It outlives changes of page, and knows nothing of React. */
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { background, sleep } from "../api/background.ts";
import { ApiError, messageOf } from "../api/errors.ts";
import { consoleCall, isReachable } from "../api/server.ts";
import { Store } from "../api/store.ts";

/** Browsers open six connections to a server. The other three are for pages and live data. */
const REQUESTS_AT_ONCE = 3;
const ATTEMPTS = 5;
const BACKOFF: Backoff = { firstMs: 1_000, maxMs: 8_000 };
const PUBLISH_MS = 100;

export interface Task {
  readonly name: string;
  readonly isUpload?: boolean;
  /** 0 if the work is not measured in bytes. */
  readonly totalBytes: number;
  doneBytes: number;
  /** Progress in words. */
  note: string;
  run(signal: AbortSignal): Promise<void>;
  /** Cleans up when the person gives the task up. */
  discard?(): Promise<void>;
  /**
   * Applies the person's choice for a name that exists. Called before the next run, after `run` has thrown NameTaken.
   */
  resolve?(choice: "replace" | "keep both"): void;
}

/** Thrown by a task that would overwrite something. The person decides. */
export class NameTaken extends Error {}

class TaskQueue {
  /** Increases when something has changed, ten times a second at most. */
  readonly version = new Store(0);
  readonly isPaused = new Store(false);
  readonly waiting = new Set<Task>();
  readonly running = new Map<Task, AbortController>();
  /** With the reason in words. */
  readonly failed = new Map<Task, string>();
  readonly conflicts = new Set<Task>();
  /** Since the queue was last cleared. */
  totals = { tasks: 0, uploads: 0, bytes: 0, doneTasks: 0, doneBytes: 0 };
  private readonly requests = new Store(0);
  private isPublishing = false;

  get isBusy(): boolean {
    return this.waiting.size + this.running.size > 0;
  }

  add(tasks: Iterable<Task>): void {
    if (!this.isBusy && this.failed.size + this.conflicts.size === 0) this.clear();
    for (const task of tasks) {
      this.count(task, 1);
      this.waiting.add(task);
    }
    this.advance();
  }

  /** Runs failed or conflicting tasks again. */
  retry(tasks: readonly Task[]): void {
    for (const task of tasks) if (this.failed.delete(task) || this.conflicts.delete(task)) this.waiting.add(task);
    this.advance();
  }

  cancel(tasks: readonly Task[]): void {
    for (const task of tasks) {
      this.running.get(task)?.abort();
      if (this.waiting.delete(task) || this.failed.delete(task) || this.conflicts.delete(task)) this.drop(task);
    }
    this.advance();
  }

  /** Cancels everything and forgets the totals. */
  clear(): void {
    this.cancel([...this.waiting, ...this.running.keys(), ...this.failed.keys(), ...this.conflicts]);
    this.isPaused.set(false);
    const { totals } = this;
    const left = { tasks: totals.tasks - totals.doneTasks, bytes: totals.bytes - totals.doneBytes };
    this.totals = { ...left, uploads: 0, doneTasks: 0, doneBytes: 0 };
  }

  /**
   * Runs one request of a task when a connection is free. Transient errors are retried with exponential backoff, and
   * while the server is unreachable, it waits without using up attempts.
   */
  async request<T>(signal: AbortSignal, send: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.withConnection(signal, send);
      } catch (error) {
        if (!(error instanceof ApiError && error.isTransient) || attempt === ATTEMPTS) throw error;
        if (error.status === 0) await Promise.allSettled([consoleCall("GET", "hello")]);
        if (isReachable.get()) await sleep(delayAfter(BACKOFF, attempt));
        else attempt--;
      }
    }
  }

  private async withConnection<T>(signal: AbortSignal, send: () => Promise<T>): Promise<T> {
    const isFree = (): boolean => this.requests.get() < REQUESTS_AT_ONCE && !this.isPaused.get() && isReachable.get();
    while (!isFree() && !signal.aborted) await this.nextChange(signal);
    signal.throwIfAborted();
    this.requests.set(this.requests.get() + 1);

    try {
      return await send();
    } finally {
      this.requests.set(this.requests.get() - 1);
    }
  }

  private nextChange(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const changed = (): void => {
        for (const unsubscribe of subscriptions) unsubscribe();
        signal.removeEventListener("abort", changed);
        resolve();
      };

      const subscriptions = [this.requests, this.isPaused, isReachable].map((store) => store.subscribe(changed));
      signal.addEventListener("abort", changed);
    });
  }

  private count(task: Task, sign: 1 | -1): void {
    this.totals.tasks += sign;
    this.totals.uploads += task.isUpload ? sign : 0;
    this.totals.bytes += sign * task.totalBytes;
  }

  private drop(task: Task): void {
    this.count(task, -1);
    if (task.discard !== undefined) background(task.discard());
  }

  private advance(): void {
    for (const task of this.waiting) {
      if (this.running.size >= REQUESTS_AT_ONCE) break;
      this.waiting.delete(task);
      background(this.run(task));
    }
    if (!this.isPublishing) background(this.publish());
  }

  private async run(task: Task): Promise<void> {
    const controller = new AbortController();
    this.running.set(task, controller);

    try {
      await task.run(controller.signal);
      this.totals.doneTasks++;
      this.totals.doneBytes += task.totalBytes;
    } catch (error) {
      if (controller.signal.aborted) this.drop(task);
      else if (error instanceof NameTaken) this.conflicts.add(task);
      else this.failed.set(task, messageOf(error));
      controller.abort(); // ends the task's other requests
    }

    this.running.delete(task);
    this.advance();
  }

  /** Notifies the subscribers at a steady rate while there are tasks, because tasks change their progress in place. */
  private async publish(): Promise<void> {
    this.isPublishing = true;
    do {
      await sleep(PUBLISH_MS);
      this.version.set(this.version.get() + 1);
    } while (this.isBusy);
    this.isPublishing = false;
  }
}

export const tasks = new TaskQueue();
