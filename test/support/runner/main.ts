/**
 * The commands behind `make test`, `make ci`, `make nightly` and `make suites`. They run in the repository's root, and
 * read the table in test/suites.ts. test/README.md describes their variables.
 */
import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { Batch, type Job } from "./batch.ts";
import { type Counts, formatCounts, sumOf } from "./counts.ts";
import { missing } from "./prerequisites.ts";
import { Results } from "./results.ts";
import { runSuite } from "./run-suite.ts";
import { narrowed, type Suite, suitesNamed, UsageError, wholeTestTier } from "./suite.ts";

/** Most suites of the tier `ci` use one core or wait. */
const CI_CONCURRENCY = 3;
/** Above the fixed seeds of the tests, and small enough for the simulators, which derive more seeds from each seed. */
const RANDOM_SEEDS = { min: 100_000, max: 100_000_000 } as const;

// The path is relative to the working directory, so that the runner's own tests can supply another table.
const { SUITES } = (await import(resolve("test/suites.ts"))) as { SUITES: readonly Suite[] };

const stopping = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => stopping.abort());

function wordsOf(variable: string): string[] {
  return process.env[variable]?.match(/\S+/g) ?? [];
}

/** Returns the suites that SUITE names, or else `defaults`. */
function chosenSuites(defaults: readonly Suite[]): readonly Suite[] {
  const names = wordsOf("SUITE");
  return names.length === 0 ? defaults : suitesNamed(SUITES, names);
}

/** Creates a folder for executables, which is removed when the runner exits. */
function newProgramFolder(): string {
  mkdirSync("build", { recursive: true });
  const folder = mkdtempSync(resolve("build/test-programs."));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

function jobOf(suite: Suite): Job {
  const seed = randomInt(RANDOM_SEEDS.min, RANDOM_SEEDS.max);
  const assignment = suite.seedVariable === undefined ? "" : ` ${suite.seedVariable}=${seed}`;
  return { suite, command: `make test SUITE=${suite.name}${assignment}`, rows: [suite.name] };
}

async function test(): Promise<boolean> {
  const suites = chosenSuites([wholeTestTier(SUITES)]).map((suite) => narrowed(SUITES, suite, wordsOf("ONLY")));
  for (const { name, needs } of suites) {
    const lacking = missing(needs).join(", ");
    if (lacking !== "") throw new UsageError(`The suite "${name}" needs ${lacking}. See test/README.md.`);
  }

  const programFolder = process.env["PROGRAM_FOLDER"] ?? newProgramFolder();
  const counts: Counts[] = [];
  for (const suite of suites) {
    if (stopping.signal.aborted) break;
    if (suites.length > 1) console.log(`== ${suite.name}`);
    counts.push(await runSuite(suite, programFolder, stopping.signal));
  }

  const sum = sumOf(counts);
  if (suites.length > 1) console.log(`== in all\n${formatCounts(sum)}`);
  return sum.failed === 0;
}

async function ci(): Promise<boolean> {
  const batch = new Batch(newProgramFolder(), stopping.signal);

  const rows = SUITES.filter(({ tier }) => tier === "test").map(({ name }) => name);
  await batch.run([{ suite: wholeTestTier(SUITES), command: "make test", rows }], 1);

  const longestFirst = SUITES.filter(({ tier }) => tier === "ci").sort((a, b) => b.minutes - a.minutes);
  await batch.run(longestFirst.map(jobOf), CI_CONCURRENCY);

  const sum = batch.summarize();
  console.log(formatCounts(sum));
  return sum.failed === 0;
}

async function nightly(): Promise<boolean> {
  const suites = chosenSuites(SUITES);
  const batch = new Batch(newProgramFolder(), stopping.signal);
  const revision = batch.results.revision ?? "these sources";

  const due = suites.filter(({ name }) => batch.results.passOf(name) === null);
  const minutes = Math.ceil(due.reduce((sum, suite) => sum + suite.minutes, 0));
  if (due.length === 0) console.log(`These suites have passed on ${revision}. To repeat them, delete build/suites.`);
  else console.log(`${due.length} of ${suites.length} suites have yet to pass on ${revision}: about ${minutes} min.`);

  // Some suites measure latency or share build folders, so the suites run one at a time.
  await batch.run(due.map(jobOf), 1);

  const sum = batch.summarize();
  const left = due.map(({ name }) => name).filter((name) => !batch.passed.has(name));
  if (left.length > 0) console.log(`\nNot yet passed on ${revision}: ${left.join(" ")}`);
  console.log(formatCounts(sum));
  return left.length === 0;
}

function list(): boolean {
  const results = new Results();
  const suites = chosenSuites(SUITES);
  const width = Math.max(...suites.map(({ name }) => name.length), "suite".length);
  const printRow = (name: string, tier: string, minutes: string, passed: string, purpose: string): void =>
    console.log(`${name.padEnd(width)}  ${tier.padEnd(7)}  ${minutes.padStart(7)}  ${passed.padEnd(6)}  ${purpose}`);

  printRow("suite", "tier", "minutes", "passed", "purpose");
  for (const { name, tier, minutes, purpose, needs = [] } of suites) {
    const passed = results.passOf(name) === null ? "-" : "yes";
    const prerequisites = needs.length === 0 ? "" : ` (needs ${needs.join(", ")})`;
    printRow(name, tier, String(minutes), passed, purpose + prerequisites);
  }

  console.log(`\n"passed" means in \`make ci\` or \`make nightly\`, on ${results.revision ?? "these sources"}.`);
  console.log("To run a suite, use `make test SUITE=name`.");
  return true;
}

/** Prints the names of all suites as JSON. The nightly workflow starts a job for each name. */
function names(): boolean {
  console.log(JSON.stringify(SUITES.map(({ name }) => name)));
  return true;
}

/** Each command returns whether it succeeded. */
const COMMANDS: Record<string, () => boolean | Promise<boolean>> = { test, ci, nightly, list, names };

try {
  const command = COMMANDS[process.argv[2] ?? ""];
  if (command === undefined) throw new UsageError(`The commands are ${Object.keys(COMMANDS).join(", ")}.`);

  const hasSucceeded = await command();
  process.exitCode = hasSucceeded && !stopping.signal.aborted ? 0 : 1;
} catch (error) {
  console.error(error instanceof UsageError ? error.message : error);
  console.log(formatCounts({ passed: 0, failed: 1, skipped: 0 }));
  process.exitCode = 2;
}
