/**
 * Runs suites unattended, as `make ci` and `make nightly` do. Each suite runs as a `make test` command, so the command
 * that found a failure also replays the failure.
 */
import { readFileSync } from "node:fs";
import { type Counts, countsOf, formatCounts, sumOf } from "./counts.ts";
import { missing } from "./prerequisites.ts";
import { compilePrograms } from "./programs.ts";
import { Results } from "./results.ts";
import { runInSession } from "./session.ts";
import type { Suite } from "./suite.ts";

/** A suite is stopped as hung after this multiple of its usual duration, plus the margin. */
const TIMEOUT_FACTOR = 5;
const TIMEOUT_MARGIN_MINUTES = 30;
const SKIP_LINE = /^(\(skip\)|\(todo\)|skip) /;
const FAILURE_LINE = /^(\(fail\) |FAIL|VIOLATION |error:|check: .* failed)/;
const EXCERPT = { linesBefore: 20, lines: 70, columns: 300 } as const;

/**
 * These variables, and the variables of the table, change what a suite tests. A recorded pass must not depend on any.
 */
const SELECTORS = [
  ...["SUITE", "ONLY", "ARGS", "SEED", "SEEDS", "FROM", "SCRIPT", "WITHOUT", "MUTANT", "BOUNDS", "INPUTS"],
  ...["FAULTS", "LAYOUT", "MOVING", "DAYS", "SHERD_BIN", "MAKEFLAGS", "MAKEOVERRIDES"],
];

export interface Job {
  readonly suite: Suite;
  /** A call of `make test`. */
  readonly command: string;
  /** The rows of the table that have passed if the command passes. */
  readonly rows: readonly string[];
}

export class Batch {
  readonly results = new Results();
  /** The rows that have passed in this run. */
  readonly passed = new Set<string>();
  private readonly counts: Counts[] = [];
  private readonly verdicts: string[] = [];
  private readonly failures: string[] = [];

  constructor(
    table: readonly Suite[],
    private readonly programFolder: string,
    private readonly stop: AbortSignal,
  ) {
    const tableVariables = table.flatMap(({ variables = {} }) => Object.keys(variables));
    for (const name of [...SELECTORS, ...tableVariables]) delete process.env[name];
  }

  /** Runs the jobs in their order, `concurrency` at a time. A failure does not stop the other jobs. */
  async run(jobs: readonly Job[], concurrency: number): Promise<void> {
    const waiting = [...jobs];

    const work = async (): Promise<void> => {
      while (waiting.length > 0 && !this.stop.aborted) {
        const job = waiting.shift() as Job;
        console.log(`started: ${job.command} (usually ${job.suite.minutes} min; ${waiting.length} more waiting)`);
        await this.runJob(job);
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  }

  /** Prints all verdicts and failures again, because CI services often keep only the end of a log. Returns the sum. */
  summarize(): Counts {
    console.log(["", ...this.verdicts, ...this.failures].join("\n"));
    return sumOf(this.counts);
  }

  private async runJob({ suite, command, rows }: Job): Promise<void> {
    const lacking = missing(suite.needs);
    if (lacking.length > 0) {
      this.report(`skipped: ${suite.name} needs ${lacking.join(", ")}`, { passed: 0, failed: 0, skipped: 1 });
      return;
    }

    // Compiling here keeps concurrent jobs from writing the same executable.
    compilePrograms(suite.programs ?? [], this.programFolder);

    const startedMs = performance.now();
    const log = this.results.logPath(suite.name);
    const timeout = AbortSignal.timeout((TIMEOUT_FACTOR * suite.minutes + TIMEOUT_MARGIN_MINUTES) * 60_000);
    const exitCode = await runInSession(`exec ${command} --no-print-directory --old-file=setup`, {
      env: { ...process.env, PROGRAM_FOLDER: this.programFolder },
      log,
      stop: AbortSignal.any([this.stop, timeout]),
    });
    const seconds = Math.round((performance.now() - startedMs) / 1000);

    const output = readFileSync(log, "utf8");
    const skips = unexpectedSkips(output);
    const counts = sumOf([countsOf(output, exitCode), { passed: 0, failed: skips.length, skipped: 0 }]);
    const verdict = this.verdictOf(counts, exitCode);
    this.report(`${verdict}: ${suite.name} in ${seconds} s (${formatCounts(counts)})`, counts);

    for (const row of rows) this.results.forgetPass(row);
    if (verdict === "passed") this.recordPass(rows, `${formatCounts(counts)} in \`${command}\``);
    if (counts.failed === 0) return;

    this.failures.push(`\n${verdict}: ${suite.name}`, ...skips, ...excerptOf(output));
    this.failures.push(`  replay: ${command}`, `  output: ${log}`);
  }

  private verdictOf({ passed, failed }: Counts, exitCode: number | null): string {
    if (exitCode === null) return this.stop.aborted ? "interrupted" : "timed out";
    if (failed > 0) return "failed";
    return passed > 0 ? "passed" : "skipped";
  }

  private recordPass(rows: readonly string[], summary: string): void {
    for (const row of rows) {
      this.passed.add(row);
      this.results.recordPass(row, summary);
    }
  }

  private report(verdict: string, counts: Counts): void {
    console.log(verdict);
    this.verdicts.push(verdict);
    this.counts.push(counts);
  }
}

/** Returns a message for each skipped test that .ci/expected-skips does not allow. */
function unexpectedSkips(output: string): string[] {
  const rules = readFileSync(".ci/expected-skips", "utf8").split("\n");
  const allowed = rules.filter((rule) => rule !== "" && !rule.startsWith("#")).map((rule) => new RegExp(rule));

  const skips = new Set(output.split("\n").filter((line) => SKIP_LINE.test(line)));
  const unexpected = [...skips].filter((skip) => !allowed.some((rule) => rule.test(skip)));
  return unexpected.map((skip) => `unexpected skip: ${skip}`);
}

/** Returns the lines around the first failure, or else the last lines. */
function excerptOf(output: string): string[] {
  const lines = output.trimEnd().split("\n");
  const failure = lines.findIndex((line) => FAILURE_LINE.test(line));
  const start = Math.max(0, (failure < 0 ? lines.length : failure) - EXCERPT.linesBefore);

  return lines.slice(start, start + EXCERPT.lines).map((line) => `  | ${line.slice(0, EXCERPT.columns)}`);
}
