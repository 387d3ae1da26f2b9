/**
 * `bun test/support/runner/main.ts SCRATCH FILE…` runs test files in parallel. It prints a line of progress, the
 * failures, the slowest files, the skipped tests and the sum. scripts/test-summary.sh calls it.
 */
import { copyFileSync, existsSync, readFileSync, renameSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { OutputFilter, skipsAndFailures, slowestFiles } from "./report.ts";

/** Only a test that hangs takes ten minutes: a slow machine slows tests down, but does not fail them. */
const HANG_MS = 600_000;
/** With the durations of the last run, Bun starts the slowest files first. */
const KEPT_TIMINGS = "build/test-timings.json";
/** What one test file and its servers may need. */
const FILE_MEMORY_BYTES = 2 ** 30;
const IS_TERMINAL = process.stdout.isTTY;
const PROGRESS_MS = IS_TERMINAL ? 500 : 30_000;
const ERASE_LINE = IS_TERMINAL ? "\r\x1b[K" : "";

/** More files than cores, because tests also wait for processes and drives. */
function filesAtOnce(): number {
  const cores = Number(process.env["SHERD_CORES"]) || availableParallelism();
  const fitting = Math.max(2, Math.floor(totalmem() / FILE_MEMORY_BYTES));
  return Number(process.env["TESTS_AT_ONCE"]) || Math.min(cores + 4, fitting);
}

function print(lines: readonly string[]): void {
  if (lines.length > 0) process.stdout.write(`${ERASE_LINE}${lines.join("\n")}\n`);
}

function progressOf(filter: OutputFilter): string {
  return `${filter.ended} tests in ${Math.round(process.uptime())} s, ${filter.failed} failed`;
}

/** Returns the exit code. */
async function runBun(words: readonly string[], filter: OutputFilter): Promise<number> {
  const child = Bun.spawn([process.execPath, "test", ...words], {
    env: { ...process.env, FORCE_COLOR: undefined }, // the filter reads plain text
    stdout: "inherit",
    stderr: "pipe",
  });
  process.on("SIGTERM", () => child.kill());

  const progress = setInterval(() => {
    process.stdout.write(`${ERASE_LINE}${progressOf(filter)}${IS_TERMINAL ? "" : "\n"}`);
  }, PROGRESS_MS);

  for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) print(filter.take(text));
  print(filter.take("\n"));

  clearInterval(progress);
  return await child.exited;
}

const [scratch = "", ...files] = process.argv.slice(2);
const junit = join(scratch, "junit.xml");
const timings = join(scratch, "timings.json");
if (existsSync(KEPT_TIMINGS)) copyFileSync(KEPT_TIMINGS, timings);

const filter = new OutputFilter();
const exitCode = await runBun(
  [
    `--timeout=${HANG_MS}`,
    `--parallel=${filesAtOnce()}`,
    "--no-isolate", // loading and compiling the sources again for each file would take a quarter more time
    "--dots",
    "--reporter=junit",
    `--reporter-outfile=${junit}`,
    `--timings=${timings}`,
    "--update-timings",
    ...files.map((file) => `./${file}`), // paths, not filters
  ],
  filter,
);
print([progressOf(filter)]);

if (existsSync(timings)) {
  const measured = JSON.parse(readFileSync(timings, "utf8")) as { files: Record<string, number> };
  print(slowestFiles(files, measured.files));
  renameSync(timings, KEPT_TIMINGS);
}
if (existsSync(junit)) print(skipsAndFailures(readFileSync(junit, "utf8")));

const { passed, failed, skipped } = filter.sum(exitCode);
print([`${passed} passed, ${failed} failed, ${skipped} skipped`]);
process.exitCode = failed > 0 ? 1 : 0;
