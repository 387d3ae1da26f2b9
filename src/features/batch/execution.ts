/**
 * Execution takes one batch job from its cursor to its end: it visits the keys a page at a time, retries those that
 * fail, and keeps the cursor. Two nodes that run the same job only duplicate work.
 */

import { delayAfter } from "#base/core/backoff.ts";
import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { TaskPass } from "#store/jobs/task.ts";
import type { Definition } from "./definition.ts";
import type { JobRecord } from "./job-store.ts";
import { addVersion, type CountedVersion, type Item, type Task, type VersionCounter } from "./task.ts";

const PAGE_KEYS = 256;
const KEYS_AT_ONCE = 16;
/** For the throttle: passing over this many keys costs about as much as visiting one. */
const SKIPS_AN_OPERATION = 32;
const RETRY = { attempts: 3, delayMs: 500, delayMsMax: 60_000 } as const;
const CHECK_MS = 5_000;
const FAILURE_MAX = 1500;

export interface ExecutionDeps extends Pick<TaskPass, "signal" | "pace"> {
  readonly clock: Clock;
  readonly retry: Definition["retry"];
  /** Called before each page. Throws if the job must not continue. */
  readonly check: () => Promise<void>;
}

/** Whether the error concerns this deployment as a whole, and ends when drives or nodes return. */
export function isOutage(error: unknown): boolean {
  return error instanceof QuorumError || (error instanceof OperatingError && error.code === "NotLoaded");
}

function isTemporary(error: unknown): boolean {
  if (error instanceof RemoteError) return error.isRetryable;
  return isOutage(error) || (error instanceof OperatingError && ["KmsUnavailable", "Offline"].includes(error.code));
}

function isOffline(error: unknown): boolean {
  return error instanceof RemoteError && (error.code === "Unreachable" || error.code === "Timeout");
}

export class Execution {
  constructor(
    private readonly record: JobRecord,
    private readonly deps: ExecutionDeps,
  ) {}

  /** Runs the task on all keys, with retries. Throws if the keys cannot be listed, or a server stays offline. */
  async run(open: () => Promise<Task>): Promise<void> {
    const { record } = this;
    let failedAt = record.cursor;

    for (let attempt = 1; ; attempt++) {
      record.counts = { ...record.settled };
      try {
        return await this.visitAll(await open());
      } catch (error) {
        // Only attempts that make no progress count.
        if (record.cursor !== failedAt) attempt = 1;
        failedAt = record.cursor;

        if (isOutage(error) || !isTemporary(error) || attempt >= this.attempts) throw error;
        await this.backOff(attempt);
      }
    }
  }

  private get attempts(): number {
    return this.deps.retry.attempts || RETRY.attempts;
  }

  private async visitAll(task: Task): Promise<void> {
    const pace = new Pace(this.deps.clock);
    let page: Item[] = [];

    for await (const item of task(this.record.cursor)) {
      await pace.pause(); // the task may have matched a hundred patterns for this key
      page.push(item);
      if (page.length < PAGE_KEYS) continue;

      await this.visitPage(page);
      page = [];
    }
    await this.visitPage(page);
  }

  private async visitPage(page: readonly Item[]): Promise<void> {
    const { record, deps } = this;
    await deps.clock.yieldNow();
    await deps.check();
    await deps.pace(Math.ceil(page.length / SKIPS_AN_OPERATION));

    await forEachLimit(page, KEYS_AT_ONCE, (item) => this.visit(item));
    deps.signal.throwIfAborted();

    record.cursor = page.at(-1)?.key ?? record.cursor;
    record.lastKey = record.cursor;
    record.settled = { ...record.counts };
  }

  private async visit({ key, visit }: Item): Promise<void> {
    if (visit === null) return;

    const outcome = new KeyOutcome(this.record, key);
    for (let attempt = 1; ; attempt++) {
      await this.deps.pace(1);
      try {
        await visit(outcome);
        this.record.lastKey = key;
        return;
      } catch (error) {
        this.deps.signal.throwIfAborted();

        // Going on would count every remaining key as failed, each after its timeouts.
        if (isOffline(error)) throw error;
        if (!(error instanceof OperatingError || error instanceof FormatError)) throw error;
        if (!isTemporary(error) || attempt >= this.attempts) return outcome.abandon(error);
        await this.backOff(attempt);
      }
    }
  }

  /**
   * Waits before a retry, and keeps checking the job's owner. The owner chooses the delay. A job whose key is revoked
   * meanwhile must not keep its slot for that long.
   */
  private async backOff(attempt: number): Promise<void> {
    const { clock, retry, signal } = this.deps;
    const firstMs = retry.delay || RETRY.delayMs;
    this.record.retries++;

    let leftMs = delayAfter({ firstMs, maxMs: Math.max(firstMs, RETRY.delayMsMax) }, attempt);
    for (; leftMs > CHECK_MS; leftMs -= CHECK_MS) {
      await clock.sleep(CHECK_MS, signal);
      await this.deps.check();
    }
    await clock.sleep(leftMs, signal);
  }
}

class KeyOutcome implements VersionCounter {
  private readonly counted = new Set<string>();
  private current: CountedVersion = { isDeleteMarker: false };

  constructor(
    private readonly record: JobRecord,
    private readonly key: string,
  ) {}

  done(id: string, version: CountedVersion): void {
    if (!this.counted.has(id)) addVersion(this.record.counts, version, false);
    this.counted.add(id);
  }

  failed(id: string, version: CountedVersion, reason: string): void {
    if (!this.counted.has(id)) addVersion(this.record.counts, version, true);
    this.counted.add(id);
    this.record.failure = `${this.key}: ${reason}`.slice(0, FAILURE_MAX);
  }

  async attempt(id: string, version: CountedVersion, work: () => Promise<boolean>): Promise<void> {
    if (this.counted.has(id)) return;

    this.current = version;
    try {
      if (await work()) this.done(id, version);
    } catch (error) {
      if (isTemporary(error) || !(error instanceof OperatingError)) throw error;
      this.failed(id, version, error.message);
    }
  }

  /** Counts the version at which the key's last attempt stopped. */
  abandon(error: unknown): void {
    this.failed("", this.current, messageOf(error));
  }
}
