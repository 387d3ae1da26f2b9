/** Turns what `bun test --dots` prints, and its JUnit file, into the short report of `make test`. No I/O. */
import { XMLParser } from "fast-xml-parser";

const SLOWEST_FILES = 10;
const COUNT_LINE = /^ *(\d+) (pass|fail|errors?|skip|todo)$/;
const NOISE_LINE = /^( *\d+ (expect\(\) calls|snapshots?.*)|Ran \d+ tests? across .*)$/;

export interface Sum {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** Counts the dots and Bun's summary, and lets everything else through: failures, and what tests print. */
export class OutputFilter {
  failed = 0;
  private dots = 0;
  private partialLine = "";
  private readonly counts = new Map<string, number>();

  /** The number of tests that have ended. */
  get ended(): number {
    const unfinishedDots = isDots(this.partialLine) ? this.partialLine.length : 0;
    return this.dots + unfinishedDots + this.failed;
  }

  /** Takes the next piece of output, and returns the lines to show. */
  take(text: string): string[] {
    const lines = (this.partialLine + text).split("\n");
    this.partialLine = lines.pop() ?? "";
    return lines.filter((line) => !this.consume(line));
  }

  /** An error outside a test, and a run that died before its summary, count as failures. */
  sum(exitCode: number): Sum {
    const count = (name: string): number => this.counts.get(name) ?? 0;
    const isBroken = exitCode !== 0 || !this.counts.has("pass");

    return {
      passed: count("pass"),
      failed: Math.max(count("fail"), count("error"), count("errors"), isBroken ? 1 : 0),
      skipped: count("skip") + count("todo"),
    };
  }

  private consume(line: string): boolean {
    if (isDots(line)) {
      this.dots += line.length;
      return true;
    }

    const [, count, name] = COUNT_LINE.exec(line) ?? [];
    if (name !== undefined) {
      this.counts.set(name, Number(count));
      return true;
    }

    if (line.startsWith("(fail) ")) this.failed++;
    return NOISE_LINE.test(line);
  }
}

function isDots(line: string): boolean {
  return /^\.*$/.test(line);
}

interface Suite {
  readonly testsuite?: readonly Suite[];
  readonly testcase?: readonly TestCase[];
}
interface TestCase {
  readonly name: string;
  /** The names of the enclosing groups. */
  readonly classname: string;
  readonly file: string;
  readonly skipped?: unknown;
  readonly failure?: unknown;
}

function casesOf(suite: Suite): TestCase[] {
  return [...(suite.testcase ?? []), ...(suite.testsuite ?? []).flatMap(casesOf)];
}

function titleOf({ file, classname, name }: TestCase): string {
  return classname === "" ? `${file}: ${name}` : `${file}: ${classname} > ${name}`;
}

/** A line for each skipped and each failed test. The name of a test that can be skipped says what it needs. */
export function skipsAndFailures(junit: string): string[] {
  const parser = new XMLParser({
    ignoreAttributes: false,
    attributeNamePrefix: "",
    isArray: (name) => name === "testsuite" || name === "testcase",
  });
  const { testsuites = {} } = parser.parse(junit) as { testsuites?: Suite };
  const cases = casesOf(testsuites);

  const skips = cases.filter((one) => one.skipped !== undefined).map((one) => `(skip) ${titleOf(one)}`);
  const failures = cases.filter((one) => one.failure !== undefined).map((one) => `FAIL ${titleOf(one)}`);
  return [...skips, ...failures];
}

/** The table of the slowest files; nothing for a run of only a few. */
export function slowestFiles(files: readonly string[], msByFile: Readonly<Record<string, number>>): string[] {
  if (files.length <= SLOWEST_FILES) return [];

  const secondsOf = (file: string): number => (msByFile[file] ?? 0) / 1000;
  const slowest = files.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, SLOWEST_FILES);
  return ["The slowest files:", ...slowest.map((file) => `${secondsOf(file).toFixed(1).padStart(7)} s  ${file}`)];
}
