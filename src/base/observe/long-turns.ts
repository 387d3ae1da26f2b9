/**
 * LongTurns counts event loop iterations ("turns") that took over 50 ms, by the operation that caused them. No other
 * request is served during such a stall. It feeds the metrics. Only a turn that has computed for a second is logged, at
 * most once a minute for each operation.
 */
import { TurnWatch } from "#base/core/turn-watch.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Log } from "./log.ts";
import type { Families, MetricRow } from "./metrics/families.ts";

/** CPU time, so that a thread that waits for a busy machine is never blamed. */
const LOGGED_FROM_MS = 1_000;
const LOG_EVERY_MS = 60_000;
/** Turns without a named operation, such as background storage work and garbage collection. */
const UNNAMED = "other";

interface Turns {
  count: number;
  seconds: number;
  /** When the operation was last logged. */
  loggedMs: number;
  /** Turns since then that were long enough for the log. */
  unlogged: number;
}

export class LongTurns {
  readonly watch: TurnWatch;
  /** Operation → its long turns. The number of operations is fixed by the code. */
  private readonly byOperation = new Map<string, Turns>();

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
    /** Returns the CPU time used by the thread, in ms. */
    cpuMs: () => number,
  ) {
    const deps = { elapsedMs: () => clock.elapsedMs(), after: clock.after.bind(clock), cpuMs };
    this.watch = new TurnWatch(deps, (operation, ms, ranMs) => this.add(operation || UNNAMED, ms, ranMs));
  }

  families({ counter }: Families): void {
    const each = (of: (turns: Turns) => number): MetricRow[] =>
      [...this.byOperation].map(([operation, turns]) => [{ operation }, of(turns)]);

    counter(
      "sherd_event_loop_long_turns_total",
      "Event loop stalls over 50 ms, by the operation that caused them",
      each(({ count }) => count),
    );
    counter(
      "sherd_event_loop_long_turns_seconds_total",
      "Total duration of event loop stalls over 50 ms, by the operation that caused them",
      each(({ seconds }) => seconds),
    );
  }

  private add(operation: string, ms: number, ranMs: number): void {
    const now = this.clock.elapsedMs();
    let turns = this.byOperation.get(operation);
    if (turns === undefined) {
      turns = { count: 0, seconds: 0, loggedMs: Number.NEGATIVE_INFINITY, unlogged: 0 };
      this.byOperation.set(operation, turns);
    }

    turns.count++;
    turns.seconds += ms / 1000;
    if (ranMs < LOGGED_FROM_MS) return;

    turns.unlogged++;
    if (now - turns.loggedMs < LOG_EVERY_MS) return;

    this.log.warn("event loop blocked", { operation, ms: Math.round(ms), turns: turns.unlogged });
    turns.loggedMs = now;
    turns.unlogged = 0;
  }
}

/**
 * Returns a view of `clock`. Work that resumes after waiting on it is attributed to `job`, or else to the operation
 * that was running before the wait.
 */
export function namedWaits(clock: Clock, watch: TurnWatch, job?: string): Clock {
  const named = async (wait: Promise<void>): Promise<void> => {
    const operation = job ?? watch.working;
    try {
      await wait;
    } finally {
      watch.enter(operation);
    }
  };

  return {
    nowMs: () => clock.nowMs(),
    nowNs: () => clock.nowNs(),
    elapsedMs: () => clock.elapsedMs(),
    yieldNow: (client) => named(clock.yieldNow(client)),
    sleep: (ms, signal) => named(clock.sleep(ms, signal)),
    after(ms, run) {
      const operation = job ?? watch.working;
      return clock.after(ms, () => {
        watch.enter(operation);
        run();
      });
    },
  };
}
