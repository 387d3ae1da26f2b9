/**
 * LogHealth: whether a drive's commit log is writable, and if not, why. A failure lasts until the log is reopened or a
 * retry succeeds. Retries run on demand, at most once per `retryMs`, and otherwise every few seconds, so a drive
 * recovers by itself once it has space. Failure and recovery are both logged.
 */
import type { Clock } from "#base/sys/clock.ts";
import type { DriveError } from "../drive/drive.ts";

export const LOG_RETRY_MS = 250;
const BACKGROUND_RETRY_MS = 5_000;

export interface LogHealthOptions {
  readonly endpoint: string;
  readonly clock: Clock;
  /** Minimum interval between retries, in milliseconds. */
  readonly retryMs: number;
  readonly warn: (message: string) => void;
}

export class LogHealth {
  /** Why nothing is written; null = the log can be written. */
  failure: DriveError | null = null;
  /** The number of failures, for the metrics. */
  failures = 0;

  private attempt: (() => Promise<boolean>) | null = null;
  private attempting: Promise<void> | null = null;
  private attemptedMs = 0;
  private stopTimer: (() => void) | null = null;
  private retrying: Promise<void> = Promise.resolve();
  private isClosed = false;

  constructor(private readonly options: LogHealthOptions) {}

  /** True if only opening the log again can help. */
  get needsReopen(): boolean {
    return this.failure !== null && this.attempt === null;
  }

  /** Stops writing without a warning, and cancels retries. An earlier failure stays the reported reason. */
  stopSilently(failure: DriveError): void {
    this.failure ??= failure;
    this.attempt = null;
    this.stopTimer?.();
  }

  /** Stops writing until the log is opened again. */
  failUntilReopened(failure: DriveError): void {
    if (this.failure !== null && this.attempt === null) return;

    this.failures++;
    this.failure = failure;
    this.attempt = null;
    this.stopTimer?.();
    this.options.warn(failure.message);
  }

  /** Stops writing until `attempt` returns true. */
  suspend(failure: DriveError, attempt: () => Promise<boolean>): void {
    if (this.failure !== null) return;

    this.failures++;
    this.failure = failure;
    this.attempt = attempt;
    this.attemptedMs = this.options.clock.elapsedMs();
    this.options.warn(failure.message);
    this.scheduleRetry();
  }

  /** Returns the reason why the log rejects writes, or null if the log is writable. Runs a due retry first. */
  async refusal(): Promise<DriveError | null> {
    if (this.failure === null || this.attempt === null) return this.failure;
    if (this.options.clock.elapsedMs() - this.attemptedMs >= this.options.retryMs) await this.try(this.attempt);
    return this.failure;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.stopTimer?.();
    await this.retrying;
  }

  private scheduleRetry(): void {
    this.stopTimer?.();
    if (this.isClosed || this.attempt === null) return;
    this.stopTimer = this.options.clock.after(BACKGROUND_RETRY_MS, () => {
      this.retrying =
        this.attempt === null ? Promise.resolve() : this.try(this.attempt).then(() => this.scheduleRetry());
    });
  }

  private try(attempt: () => Promise<boolean>): Promise<void> {
    this.attempting ??= this.tryOnce(attempt).finally(() => {
      this.attempting = null;
    });
    return this.attempting;
  }

  private async tryOnce(attempt: () => Promise<boolean>): Promise<void> {
    const isHealthy = await attempt();
    this.attemptedMs = this.options.clock.elapsedMs();
    if (!isHealthy || this.attempt !== attempt) return;

    this.failure = null;
    this.attempt = null;
    this.stopTimer?.();
    this.options.warn(`${this.options.endpoint}: accepting writes again`);
  }
}
