/** LineQueue is a FIFO queue of text lines with one consumer. The producer bounds it by checking `size`. */
import type { Clock } from "#base/sys/clock.ts";

export class LineQueue {
  /** Characters of all queued lines. */
  size = 0;
  private readonly lines: string[] = [];
  private waiter: (() => void) | null = null;

  get length(): number {
    return this.lines.length;
  }

  push(line: string): void {
    this.lines.push(line);
    this.size += line.length;
    this.wake();
  }

  /** Removes and returns the oldest lines: at most `linesMax`, with at most `sizeMax` characters together. */
  take(sizeMax: number, linesMax = Number.POSITIVE_INFINITY): string[] {
    let count = 0;
    let size = 0;
    for (const line of this.lines) {
      if (count >= linesMax || size + line.length > sizeMax) break;
      count++;
      size += line.length;
    }

    this.size -= size;
    return this.lines.splice(0, count);
  }

  /** Resolves after the next `push` or `wake`, or after `timeoutMs`. */
  async wait(clock: Clock, timeoutMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = clock.after(timeoutMs, resolve);
    this.waiter = resolve;
    await promise;
    cancel();

    // Lets the other requests of this turn add their lines, so that they share one write.
    await clock.yieldNow();
  }

  wake(): void {
    this.waiter?.();
    this.waiter = null;
  }
}
