/**
 * Tests do not depend on the speed of the machine: they do not sleep, do not read elapsed time, and poll only with
 * `waitFor`. The time of day, which signatures and expiry dates need, is allowed, and so are simulated clocks.
 */
import type { Violation } from "./rules.ts";
import { lineAt, maskSource, type SourceFile } from "./source-text.ts";

type RuleName = "sleep" | "elapsed time" | "polling";

interface Rule {
  readonly name: RuleName;
  readonly patterns: readonly RegExp[];
  readonly advice: string;
}

interface Exception {
  /** A file, or a folder with its final slash. */
  readonly path: string;
  readonly rules: readonly RuleName[];
  readonly reason: string;
}

const RULES: readonly Rule[] = [
  {
    name: "sleep",
    patterns: [
      /\bBun\.sleep(?:Sync)?\b/g,
      /\b(?:setTimeout|setInterval|waitForTimeout)\b/g,
      /\bAbortSignal\.timeout\b/g,
      /\brealClock\(\)\.(?:sleep|after)\b/g,
    ],
    advice: "wait for the event itself, with waitFor if it sends no notification, or advance a simulated clock",
  },
  {
    name: "elapsed time",
    patterns: [
      /\b(?:performance\.now|Bun\.nanoseconds|process\.hrtime|process\.uptime)\b/g,
      /\brealClock\(\)\.elapsedMs\b/g,
      /\bDate\.now\(\) - (?:start|beg[aiu]n|before|since)\w*/g,
      /\bDate\.now\(\) [<>]/g,
    ],
    advice: "assert on durations in simulated time, or measure them in bench/",
  },
  {
    name: "polling",
    patterns: [
      /\bfunction (?:waitFor|waitUntil|until|eventually|poll)\b/g,
      /\bconst (?:waitFor|waitUntil|until|eventually|poll) = (?:async\b|.*=>)/g,
    ],
    advice: "use waitFor of test/support/wait-for.ts",
  },
];

const EXCEPTIONS: readonly Exception[] = [
  {
    path: "test/support/wait-for.ts",
    rules: ["sleep", "elapsed time", "polling"],
    reason: "it is the one polling loop",
  },
  {
    path: "test/e2e/cluster/",
    rules: ["sleep", "elapsed time"],
    reason: "faults last a given time, and recovery is timed",
  },
  {
    path: "test/compat/applications/",
    rules: ["sleep", "elapsed time"],
    reason: "the run lasts a given time, but no duration is asserted",
  },
  { path: "test/support/runner/", rules: ["sleep", "elapsed time"], reason: "it shows progress and stops hung suites" },
  { path: "test/fuzz/fuzz.ts", rules: ["elapsed time"], reason: "the suite `fuzz-long` has a time budget" },
  {
    path: "test/sim/mutants/run-mutant.ts",
    rules: ["elapsed time"],
    reason: "it reports how long a bug stayed hidden",
  },
  { path: "test/support/server-process.ts", rules: ["sleep"], reason: "a hung server is reported with its log" },
  { path: "test/unit/base/sys/clock.test.ts", rules: ["sleep"], reason: "it runs the system clock on fake timers" },
];

/** Returns the violations in a file of `test/`. Comments and strings are not examined. */
export function checkRealTime({ path, text }: SourceFile): Violation[] {
  const code = maskSource(text);
  const allowed = EXCEPTIONS.filter((exception) => path.startsWith(exception.path)).flatMap(({ rules }) => rules);
  const violations: Violation[] = [];

  for (const { name, patterns, advice } of RULES) {
    if (allowed.includes(name)) continue;

    for (const match of patterns.flatMap((pattern) => [...code.matchAll(pattern)]))
      violations.push({ rule: name, path, line: lineAt(code, match.index), message: `${match[0]}: ${advice}` });
  }
  return violations;
}
