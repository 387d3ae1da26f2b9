/** Wakeup lets one background loop sleep until a timeout or until there is work. */
import type { Clock } from "../sys/clock.ts";

export class Wakeup {
  private isSet = false;
  private interrupt: (() => void) | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly stopping: AbortSignal,
  ) {}

  /** Ends the current `wait`, or the next one. */
  wake(): void {
    this.isSet = true;
    this.interrupt?.();
  }

  /** Returns whether `wake` was called since the last check. */
  take(): boolean {
    const { isSet } = this;
    this.isSet = false;
    return isSet;
  }

  /** Sleeps for at least `minMs` and at most `maxMs`. Returns at once when the server stops. */
  async wait(minMs: number, maxMs: number): Promise<void> {
    if (minMs > 0) await this.sleep(minMs, false);
    if (!this.isSet && maxMs > minMs) await this.sleep(maxMs - Math.max(0, minMs), true);
    this.isSet = false;
  }

  private async sleep(ms: number, isInterruptible: boolean): Promise<void> {
    if (this.stopping.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const end = (): void => resolve();
    const cancel = this.clock.after(ms, end);
    this.stopping.addEventListener("abort", end);
    this.interrupt = isInterruptible ? end : null;
    await promise;
    this.interrupt = null;
    this.stopping.removeEventListener("abort", end);
    cancel();
  }
}
