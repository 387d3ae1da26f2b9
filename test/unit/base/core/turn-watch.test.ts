/** Long turns are attributed to the work that caused them, and an idle thread is not mistaken for a blocked one. */
import { expect, test } from "bun:test";
import { TurnWatch } from "#base/core/turn-watch.ts";
import { createLog } from "#base/observe/log.ts";
import { LongTurns, namedWaits } from "#base/observe/long-turns.ts";
import { realClock } from "#base/sys/clock.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

/** A thread whose timers run when it is free. */
function thread() {
  const reported: string[] = [];
  let now = 0;
  let cpu = 0;
  let timer: { at: number; run: () => void } | null = null;
  const watch = new TurnWatch(
    {
      elapsedMs: () => now,
      cpuMs: () => cpu,
      after(ms, run) {
        timer = { at: now + ms, run };
        return () => {
          timer = null;
        };
      },
    },
    (operation, ms) => reported.push(`${operation} ${ms}`),
  );
  const free = (ms: number): void => {
    const end = now + ms;
    while (timer !== null && timer.at <= end) {
      const { at, run } = timer;
      timer = null;
      now = Math.max(now, at);
      run();
    }
    now = Math.max(now, end);
  };
  const works = (ms: number): void => {
    now += ms;
    cpu += ms;
  };
  /** The thread is descheduled. */
  const stands = (ms: number): void => {
    now += ms;
  };
  return { watch, reported, free, works, stands, isBeating: () => timer !== null };
}

test("a long turn is logged with the operation that took it, not the next or a waiting one", () => {
  const { watch, reported, free, works } = thread();
  watch.enter("waits");
  free(300);
  watch.enter("long");
  works(80);
  watch.enter("next");
  works(20);
  free(300);
  watch.enter("long");
  works(90);
  free(0);
  expect(reported).toEqual(["long 80", "long 90"]);
});

test("time without a processor is no operation's long turn", () => {
  const { watch, reported, free, works, stands } = thread();
  watch.enter("short");
  works(10);
  stands(70);
  free(0);
  expect(reported).toEqual(["machine 80"]);
});

test("no timer runs without a named operation, and the idle time counts for none", () => {
  const { watch, reported, free, isBeating } = thread();
  watch.enter("short");
  free(10_000);
  expect(isBeating()).toBe(false);
  free(10_000);
  watch.enter("short");
  expect({ reported, isBeating: isBeating() }).toEqual({ reported: [], isBeating: true });
  watch.stop();
  expect(isBeating()).toBe(false);
});

test("an operation that yields continues under its own name", async () => {
  const { watch } = thread();
  const clock = namedWaits(realClock(), watch);
  watch.enter("first");
  const first = clock.yieldNow().then(() => watch.working);
  watch.enter("second");
  const second = clock.yieldNow().then(() => watch.working);
  expect(await Promise.all([first, second])).toEqual(["first", "second"]);
});

/** Moves while a turn holds the thread: no timer runs. */
class HeldClock extends SimulatedClock {
  private heldMs = 0;
  hold(ms: number): void {
    this.heldMs += ms;
  }
  override elapsedMs(): number {
    return super.elapsedMs() + this.heldMs;
  }
}

test("the log has one line a minute for each operation, which counts those without one", () => {
  const clock = new HeldClock();
  const lines: string[] = [];
  const log = createLog({ json: false, quiet: false, clock, write: (line) => lines.push(line.slice(9).trim()) });
  const { watch } = new LongTurns(clock, log, () => clock.elapsedMs());
  for (const operation of ["a", "a", "b", "", "a"]) {
    watch.enter(operation);
    clock.hold(1_000);
  }
  watch.enter("a");
  clock.hold(60_000);
  watch.enter("b");
  expect(lines).toEqual([
    "WARN event loop blocked operation=a ms=1000 turns=1",
    "WARN event loop blocked operation=b ms=1000 turns=1",
    "WARN event loop blocked operation=other ms=1000 turns=1",
    "WARN event loop blocked operation=a ms=60000 turns=3",
  ]);
});

test("neither a stall below a second nor one of a busy machine is logged", () => {
  const clock = new HeldClock();
  const lines: string[] = [];
  let cpuMs = 0;
  const log = createLog({ json: false, quiet: false, clock, write: (line) => lines.push(line) });
  const { watch } = new LongTurns(clock, log, () => cpuMs);

  watch.enter("short");
  clock.hold(900);
  cpuMs += 900;
  watch.enter("descheduled");
  clock.hold(5_000);
  cpuMs += 60;
  watch.enter("next");

  expect(lines).toEqual([]);
});
