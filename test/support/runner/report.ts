/** Turns what `bun test` prints into the short report of `make test`. No I/O. */
import type { Counts } from "./counts.ts";

/** A test with this text in its name, or in the name of its group, runs in the tier `ci` and not in `make test`. */
export const SLOW_TAG = " [slow]";

const SLOWEST_FILES = 10;
const RESULT_LINE = /^\((pass|fail|skip|todo)\) (.*)$/s;
const DURATION = / \[[\d.]+m?s\]$/;
/** After this line, Bun repeats results that it has already printed. */
const RECAP_LINE = /^\d+ tests? (skipped|failed|todo):$/;
const COUNT_LINE = /^ *(\d+) (pass|fail|errors?|skip|todo)$/;
const NOISE_LINE = /^(| *\d+ (expect\(\) calls|filtered out|snapshots?.*)|Ran \d+ tests? across .*)$/;

/** Counts the results and Bun's summary, and lets everything else through: failures, and what tests print. */
export class OutputFilter {
  /** The number of tests that have ended. */
  ended = 0;
  /** A line for each skipped test. The name of a test that can be skipped says what the test needs. */
  readonly skips: string[] = [];
  /** A line for each failed test. */
  readonly failures: string[] = [];
  /** The files that have not reported a result yet. */
  readonly waitingFiles: Set<string>;
  private currentFile = "";
  private isInRecap = false;
  private partialLine = "";
  /** The lines since a passed test whose line has no duration, or null if the last result had a duration. */
  private heldLines: string[] | null = null;
  private readonly counts = new Map<string, number>();

  constructor(readonly files: readonly string[]) {
    this.waitingFiles = new Set(files);
  }

  /** Takes the next piece of output, and returns the lines to show. */
  take(text: string): string[] {
    const lines = (this.partialLine + text).split("\n");
    this.partialLine = lines.pop() ?? "";
    return lines.flatMap((line) => this.takeLine(line));
  }

  /** Returns the lines that are still to be shown when the output has ended. */
  finish(): string[] {
    return [...this.take("\n"), ...this.releaseHeldLines()];
  }

  /** An error outside a test, and a run that died before its summary, count as failures. */
  sum(exitCode: number): Counts {
    const count = (name: string): number => this.counts.get(name) ?? 0;
    const isBroken = exitCode !== 0 || !this.counts.has("pass");

    return {
      passed: count("pass"),
      failed: Math.max(count("fail"), count("error"), count("errors"), isBroken ? 1 : 0),
      skipped: count("skip") + count("todo"),
    };
  }

  /**
   * A test's name may have several lines, and then the duration follows the last line. Very short tests have no
   * duration, so lines are held back until it is clear whether they belong to the name.
   */
  private takeLine(line: string): string[] {
    if (RESULT_LINE.test(line) || COUNT_LINE.test(line)) {
      const released = this.releaseHeldLines();
      if (line.startsWith("(pass) ") && !DURATION.test(line)) this.heldLines = [];
      return this.consume(line) ? released : [...released, line];
    }

    if (this.consume(line)) return [];
    if (this.heldLines === null) return [line];

    if (DURATION.test(line)) this.heldLines = null;
    else this.heldLines.push(line);
    return [];
  }

  private releaseHeldLines(): string[] {
    const lines = this.heldLines ?? [];
    this.heldLines = null;
    return lines;
  }

  /** Returns true if the line is not to be shown. */
  private consume(line: string): boolean {
    if (line.endsWith(":") && this.files.includes(line.slice(0, -1))) {
      this.currentFile = line.slice(0, -1);
      this.waitingFiles.delete(this.currentFile);
      return true;
    }

    if (RECAP_LINE.test(line)) {
      this.isInRecap = true;
      return true;
    }

    const [, result, title = ""] = RESULT_LINE.exec(line) ?? [];
    if (result !== undefined) return this.isInRecap || this.consumeResult(result, title.replace(DURATION, ""));

    const [, count, name] = COUNT_LINE.exec(line) ?? [];
    if (name !== undefined) {
      this.counts.set(name, Number(count));
      return true;
    }

    return NOISE_LINE.test(line);
  }

  private consumeResult(result: string, title: string): boolean {
    this.ended++;
    if (result === "fail") this.failures.push(`FAIL ${this.currentFile}: ${title}`);
    else if (result !== "pass") this.skips.push(`(skip) ${this.currentFile}: ${title}`);

    return result !== "fail";
  }
}

/** Returns a line such as "812 tests in 30 s, 0 failed; 377 of 450 files left". Running files do not count as left. */
export function progressLine({ ended, failures, waitingFiles, files }: OutputFilter, seconds: number): string {
  const left =
    waitingFiles.size > 0 ? `${waitingFiles.size} of ${files.length} files left` : "the last files are running";
  return `${ended} tests in ${Math.round(seconds)} s, ${failures.length} failed; ${left}`;
}

/** The table of the slowest files; nothing for a run of only a few. */
export function slowestFiles(files: readonly string[], msByFile: Readonly<Record<string, number>>): string[] {
  if (files.length <= SLOWEST_FILES) return [];

  const secondsOf = (file: string): number => (msByFile[file] ?? 0) / 1000;
  const slowest = files.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, SLOWEST_FILES);
  return ["The slowest files:", ...slowest.map((file) => `${secondsOf(file).toFixed(1).padStart(7)} s  ${file}`)];
}
