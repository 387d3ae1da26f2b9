/**
 * RoundWorker runs one background job in rounds. The next round starts after a pause, or when it is woken. A round that
 * fails is logged and repeated. `stop` waits for the current round.
 */

import { messageOf } from "../core/message-of.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";

export interface WorkerOptions {
  readonly name: string;
  readonly clock: Clock;
  readonly log: Log;
  /** The pause after a round. */
  readonly everyMs: number | (() => number);
  readonly round: (signal: AbortSignal) => Promise<void>;
}

export class RoundWorker {
  private readonly stopping = new AbortController();
  private running: Promise<void> | null = null;
  private isWoken = false;
  private wakeUp: (() => void) | null = null;

  constructor(private readonly options: WorkerOptions) {}

  start(): void {
    this.running ??= this.run();
  }

  /** Starts the next round at once, or right after the current one. */
  wake(): void {
    this.isWoken = true;
    this.wakeUp?.();
  }

  async stop(): Promise<void> {
    this.stopping.abort(new Error(`${this.options.name} stops`));
    this.wakeUp?.();
    await this.running;
  }

  private async run(): Promise<void> {
    const { signal } = this.stopping;
    while (!signal.aborted) {
      this.isWoken = false;
      try {
        await this.options.round(signal);
      } catch (error) {
        if (!signal.aborted) {
          const { log, name } = this.options;
          log.warn("background task failed", { what: name, message: messageOf(error) });
        }
      }
      if (!signal.aborted && !this.isWoken) await this.pause();
    }
  }

  private async pause(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.wakeUp = resolve;
    const { clock, everyMs } = this.options;
    const stopTimer = clock.after(typeof everyMs === "number" ? everyMs : everyMs(), resolve);
    await promise;
    stopTimer();
    this.wakeUp = null;
  }
}
