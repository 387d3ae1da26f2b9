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
/** The progress lines and file durations of run-files.ts, which would push a failure's cause out of sight. */
const TIMING_LINE = /^(\d+ tests in \d+ s|The slowest files:| +[\d.]+ s {2})/;
const EXCERPT = { linesBefore: 20, lines: 70, columns: 300 } as const;

/** How many files each suite runs at a time while several suites share the machine. */
const SHARED_TESTS_AT_ONCE = "2";

/**
 * The variables that suites inherit, as regular expressions. Any other variable, such as ONLY or SHERD_BIN, could
 * change what a suite tests, and would be missing from the command that replays a failure.
 */
const INHERITED = [
  // The machine
  "PATH|HOME|USER|LOGNAME|TMPDIR|LANG|CC|LD_LIBRARY_PATH|JAVA_HOME|XDG_.*|TESTS_AT_ONCE",
  // Access to package registries
  "(GO|PIP_|NPM_|SSL_|BUN_CONFIG_).*|.*_(PROXY|CA_BUNDLE|CA_CERTS)",
  // The locations of other programs and of data
  "CHROMIUM|HELM|KAFKA_LIBS|MINIO|MINIO_CHART|S3TESTS_DIR|SHERD_FIXTURES|SHERD_COMPAT_(DIR|MC|MC_TESTS|MINIO_GO)",
];

type Verdict = "passed" | "incomplete" | "failed" | "timed out" | "interrupted";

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
    private readonly programFolder: string,
    private readonly stop: AbortSignal,
  ) {
    const inherited = new RegExp(`^(${INHERITED.join("|")})$`, "i");
    for (const name of Object.keys(process.env)) if (!inherited.test(name)) delete process.env[name];
  }

  /** Runs the jobs in their order, `concurrency` at a time. A failure does not stop the other jobs. */
  async run(jobs: readonly Job[], concurrency: number): Promise<void> {
    const waiting = [...jobs];

    const work = async (): Promise<void> => {
      while (waiting.length > 0 && !this.stop.aborted) {
        const job = waiting.shift() as Job;
        console.log(`started: ${job.command} (usually ${job.suite.minutes} min; ${waiting.length} more waiting)`);
        await this.runJob(job, concurrency > 1);
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  }

  /** Prints all verdicts and failures again, because CI services often keep only the end of a log. Returns the sum. */
  summarize(): Counts {
    if (this.verdicts.length > 0) console.log(["\nSummary:", ...this.verdicts, ...this.failures].join("\n"));
    return sumOf(this.counts);
  }

  private async runJob({ suite, command, rows }: Job, sharesMachine: boolean): Promise<void> {
    const lacking = missing(suite.needs);
    if (lacking.length > 0) {
      this.report(`skipped: ${suite.name} needs ${lacking.join(", ")}`, { passed: 0, failed: 0, skipped: 1 });
      return;
    }

    // Compiling here keeps concurrent jobs from writing the same executable.
    compilePrograms(suite.programs ?? [], this.programFolder);

    const limit = suite.variables?.["TESTS_AT_ONCE"] ?? (sharesMachine ? SHARED_TESTS_AT_ONCE : undefined);
    const startedMs = performance.now();
    const log = this.results.logPath(suite.name);
    const timeout = AbortSignal.timeout((TIMEOUT_FACTOR * suite.minutes + TIMEOUT_MARGIN_MINUTES) * 60_000);
    const exitCode = await runInSession(`exec ${command} --no-print-directory --old-file=setup`, {
      env: { TESTS_AT_ONCE: limit, ...process.env, PROGRAM_FOLDER: this.programFolder },
      log,
      stop: AbortSignal.any([this.stop, timeout]),
    });
    const seconds = Math.round((performance.now() - startedMs) / 1000);

    const output = readFileSync(log, "utf8");
    const skipLines = new Set(output.split("\n").filter((line) => SKIP_LINE.test(line)));
    const skips = notListedIn(".ci/expected-skips", [...skipLines]);
    const unexpected = notListedIn(".ci/machine-skips", skips);

    const counts = sumOf([countsOf(output, exitCode), { passed: 0, failed: unexpected.length, skipped: 0 }]);
    const verdict = this.verdictOf(counts, exitCode, skips);
    this.report(`${verdict}: ${suite.name} in ${seconds} s (${formatCounts(counts)})`, counts);

    for (const row of rows) this.results.forgetPass(row);
    if (verdict === "passed") this.recordPass(rows, `${formatCounts(counts)} in \`${command}\``);
    if (verdict === "incomplete") this.verdicts.push(...skips.map((skip) => `  ${skip}`));
    if (counts.failed === 0) return;

    this.failures.push(`\n${verdict}: ${suite.name}`, ...excerptOf(output));
    this.failures.push(...unexpected.map((skip) => `  unexpected skip: ${skip}`));
    this.failures.push(`  replay: ${command}`, `  output: ${log}`);
  }

  private verdictOf({ passed, failed }: Counts, exitCode: number | null, skips: readonly string[]): Verdict {
    if (exitCode === null) return this.stop.aborted ? "interrupted" : "timed out";
    if (failed > 0) return "failed";
    return passed > 0 && skips.length === 0 ? "passed" : "incomplete";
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

/** Returns the skips that match none of the regular expressions in the file. */
function notListedIn(file: string, skips: readonly string[]): string[] {
  const lines = readFileSync(file, "utf8").split("\n");
  const rules = lines.filter((line) => line !== "" && !line.startsWith("#")).map((line) => new RegExp(line));

  return skips.filter((skip) => !rules.some((rule) => rule.test(skip)));
}

/** Returns the lines around the first failure, or else the last lines. */
function excerptOf(output: string): string[] {
  const allLines = output.trimEnd().split("\n");
  const lines = allLines.filter((line) => !TIMING_LINE.test(line));
  const failure = lines.findIndex((line) => FAILURE_LINE.test(line));
  const start = Math.max(0, (failure < 0 ? lines.length : failure) - EXCERPT.linesBefore);

  return lines.slice(start, start + EXCERPT.lines).map((line) => `  | ${line.slice(0, EXCERPT.columns)}`);
}
