/** What `make nightly` prints. It counts jobs. Those without a verdict, and tasks that had no turn, are "skipped". */
import type { Outcome } from "./run-job.ts";
import type { Result } from "./schedule.ts";
import type { Suite, Task } from "./task.ts";

const HEADINGS = ["passed", "failed", "skipped", "seeds", "time"];

/** Returns "m:ss". */
export function minutesAndSeconds(ms: number): string {
  const seconds = Math.round(ms / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

/** Returns one line, and for a job that has not passed also its commands and its log. */
export function describeResult({ suite, task, outcome }: Result): string {
  const line = `${outcome.verdict}: ${suite.name}, ${task.name} (${minutesAndSeconds(outcome.tookMs)})`;
  if (outcome.verdict === "passed") return line;

  const replays = outcome.commands.map((command) => `  replay: ${command}`);
  return [line, ...replays, `  output: ${outcome.log}`].join("\n");
}

/** Returns the table of suites, what has no verdict, the failures, and last "N passed, N failed, N skipped". */
export function report(suites: readonly Suite[], results: readonly Result[]): string {
  const table = [row("suite", HEADINGS), ...suites.map((suite) => suiteRow(suite, results))];
  const notRun = suites.flatMap((suite) => notRunLines(suite, results));
  const unfinished = having(results, "cut off", "undecided").map(describeResult);
  const failures = having(results, "failed").map(describeResult);

  const { passed, failed, skipped } = tally(suites, results);
  const total = [`${passed} passed, ${failed} failed, ${skipped} skipped`];

  return [table, notRun, unfinished, failures, total]
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}

function suiteRow(suite: Suite, all: readonly Result[]): string {
  const results = all.filter((result) => result.suite === suite);
  const { passed, failed, skipped } = tally([suite], results);
  const seeds = having(results, "passed").reduce((sum, result) => sum + result.seeds, 0);
  const tookMs = results.reduce((sum, { outcome }) => sum + outcome.tookMs, 0);
  return row(suite.name, [passed, failed, skipped, seeds, minutesAndSeconds(tookMs)]);
}

function row(name: string, cells: readonly (string | number)[]): string {
  return name.padEnd(16) + cells.map((cell) => String(cell).padStart(9)).join("");
}

function notRunLines(suite: Suite, results: readonly Result[]): string[] {
  const byReason = Map.groupBy(withoutTurn(suite, results), ({ needs }) => (needs ? `needs ${needs}` : "no time"));
  return [...byReason].map(
    ([reason, tasks]) => `not run (${reason}): ${suite.name}, ${tasks.map(({ name }) => name).join(", ")}`,
  );
}

function tally(suites: readonly Suite[], results: readonly Result[]): Record<"passed" | "failed" | "skipped", number> {
  const notRun = suites.flatMap((suite) => withoutTurn(suite, results));
  return {
    passed: having(results, "passed").length,
    failed: having(results, "failed").length,
    skipped: having(results, "cut off", "undecided").length + notRun.length,
  };
}

function withoutTurn({ tasks }: Suite, results: readonly Result[]): Task[] {
  return tasks.filter((task) => !results.some((result) => result.task === task));
}

function having(results: readonly Result[], ...verdicts: Outcome["verdict"][]): Result[] {
  return results.filter(({ outcome }) => verdicts.includes(outcome.verdict));
}
