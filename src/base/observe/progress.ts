/**
 * Progress reports how far a command has got. On a terminal it redraws one line with a bar, the rate and the time left.
 * Otherwise it prints a line every ten seconds.
 */
import type { Clock } from "#base/sys/clock.ts";

export interface ProgressOptions {
  readonly clock: Clock;
  /** Columns of the terminal. Null if the output is no terminal. */
  readonly columns: number | null;
  readonly write: (text: string) => void;
}

/** How far a command has got. */
export interface ProgressStep {
  readonly done: number;
  /** Null if it is not known. */
  readonly total: number | null;
  /** Such as "objects". */
  readonly unit: string;
  /** Replaces the count, the rate and the time left, for work that began before this process. */
  readonly text?: string;
}

const DRAW_MS = 200;
const PRINT_MS = 10_000;
/** The rate is not meaningful over a shorter time. */
const RATE_MS = 1_000;
const BAR_COLUMNS = 24;

export class Progress {
  private startedMs: number;
  private shownMs: number;
  private drawn = "";

  constructor(private readonly options: ProgressOptions) {
    this.startedMs = options.clock.elapsedMs();
    this.shownMs = this.startedMs;
  }

  show(step: ProgressStep): void {
    const { clock, columns, write } = this.options;
    const nowMs = clock.elapsedMs();
    if (nowMs - this.shownMs < (columns === null ? PRINT_MS : DRAW_MS)) return;
    this.shownMs = nowMs;

    const text = step.text ?? progressText(step, nowMs - this.startedMs);
    if (columns === null) {
      write(`${text}\n`);
      return;
    }

    const share = shareOf(step);
    const line = (share === null ? text : `${bar(share)} ${text}`).slice(0, columns - 1);
    this.drawn = line;
    write(`\r${line}\u001b[K`);
  }

  /** Starts a new count with its own rate. */
  restart(): void {
    this.startedMs = this.options.clock.elapsedMs();
  }

  /** Prints other output while keeping the progress line at the bottom. */
  aside(print: () => void): void {
    const { drawn } = this;
    if (drawn !== "") this.options.write("\r\u001b[K");
    print();
    if (drawn !== "") this.options.write(drawn);
  }

  /** Removes the line from the terminal. */
  end(): void {
    if (this.drawn !== "") this.options.write("\r\u001b[K");
    this.drawn = "";
  }
}

/** Returns, for example, "12,300 of 28,400 objects (43 %), 310/s, 52 s left". */
export function progressText(step: ProgressStep, elapsedMs: number): string {
  const { done, total, unit } = step;
  const share = shareOf(step);
  const count = share === null ? `${number(done)} ${unit}` : `${number(done)} of ${number(total ?? 0)} ${unit}`;
  const parts = [share === null ? count : `${count} (${Math.floor(share * 100)} %)`];

  if (elapsedMs >= RATE_MS && done > 0) {
    const rate = (done * 1000) / elapsedMs;
    parts.push(`${rate < 10 ? rate.toFixed(1) : number(Math.round(rate))}/s`);
    if (share !== null && share < 1) parts.push(`${durationText(((total ?? 0) - done) / rate)} left`);
  }

  return parts.join(", ");
}

/** Returns "52 s", "7 min" or "3 h 20 min". */
export function durationText(seconds: number): string {
  if (seconds < 60) return `${Math.ceil(seconds)} s`;
  const minutes = Math.ceil(seconds / 60);
  return minutes < 60 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** Returns the completed fraction of a step, or null if the total is unknown or was too small. */
function shareOf({ done, total }: ProgressStep): number | null {
  return total === null || total <= 0 || done > total ? null : done / total;
}

function bar(share: number): string {
  const full = Math.floor(share * BAR_COLUMNS);
  return `[${"#".repeat(full)}${"-".repeat(BAR_COLUMNS - full)}]`;
}

const number = (value: number): string => value.toLocaleString("en-US");
