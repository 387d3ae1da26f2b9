/**
 * `bun run-files.ts FILE… [-- OPTION…]` runs test files in parallel, and passes the options to `bun test`. It prints a
 * progress line, the failures, the slowest files, the skipped tests and the counts. TESTS_AT_ONCE=n sets how many files
 * run at a time. QUICK=1 leaves out the tests that are tagged as slow.
 */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { formatCounts } from "./counts.ts";
import { OutputFilter, progressLine, SLOW_TAG, slowestFiles } from "./report.ts";

/** Only a test that hangs takes this long: a slow machine slows tests down, but does not fail them. */
const HANG_MS = (Number(process.env["TEST_TIMEOUT_MINUTES"]) || 10) * 60_000;
const IS_QUICK = process.env["QUICK"] === "1";
/** With the durations of the last run, Bun starts the slowest files first. */
const KEPT_TIMINGS = IS_QUICK ? "build/test-timings-quick.json" : "build/test-timings.json";
/** What one test file and its servers may need. */
const FILE_MEMORY_BYTES = 2 ** 30;
const IS_TERMINAL = process.stdout.isTTY || process.env["PROGRESS_IN_PLACE"] === "1";
const PROGRESS_MS = IS_TERMINAL ? 500 : 15_000;
const ERASE_LINE = IS_TERMINAL ? "\r\x1b[K" : "";

/** Each of these variables changes the output of `bun test`, which the filter parses. */
const PLAIN_OUTPUT = { FORCE_COLOR: undefined, GITHUB_ACTIONS: undefined, AGENT: "0" };

/** The drives of the servers that test files share (../shared-server.ts). */
const sharedServers = mkdtempSync(join(tmpdir(), "sherd-shared-"));

/** More files than cores, because tests also wait for processes and drives. */
function filesAtOnce(): number {
  const cores = Number(process.env["SHERD_CORES"]) || availableParallelism();
  const fitting = Math.max(2, Math.floor(totalmem() / FILE_MEMORY_BYTES));
  return Number(process.env["TESTS_AT_ONCE"]) || Math.min(cores + 4, fitting);
}

function print(lines: readonly string[]): void {
  if (lines.length > 0) process.stdout.write(`${ERASE_LINE}${lines.join("\n")}\n`);
}

/** Returns the duration of each file in milliseconds, as an earlier run measured it. */
function readTimings(path: string): Record<string, number> {
  if (!existsSync(path)) return {};
  return (JSON.parse(readFileSync(path, "utf8")) as { files: Record<string, number> }).files;
}

/** Returns the exit code. */
async function runBun(words: readonly string[], filter: OutputFilter, progressOf: () => string): Promise<number> {
  const child = Bun.spawn([process.execPath, "test", ...words], {
    env: { ...process.env, ...PLAIN_OUTPUT, SHARED_SERVERS: IS_QUICK ? sharedServers : undefined },
    stdout: "inherit",
    stderr: "pipe",
  });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill());

  const progress = setInterval(() => {
    process.stdout.write(`${ERASE_LINE}${progressOf()}${IS_TERMINAL ? "" : "\n"}`);
  }, PROGRESS_MS);

  for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) print(filter.take(text));
  print(filter.finish());

  clearInterval(progress);
  return await child.exited;
}

const words = process.argv.slice(2);
const separator = words.includes("--") ? words.indexOf("--") : words.length;
const files = words.slice(0, separator);
const options = words.slice(separator + 1);

// Concurrent runs each update a copy of the timings, so that no run reads a half-written file.
mkdirSync("build", { recursive: true });
const scratch = mkdtempSync("build/test-run.");
const timings = join(scratch, "timings.json");
if (existsSync(KEPT_TIMINGS)) copyFileSync(KEPT_TIMINGS, timings);

const filter = new OutputFilter(files);
const exitCode = await runBun(
  [
    `--timeout=${HANG_MS}`,
    `--parallel=${filesAtOnce()}`,
    "--no-isolate", // loading and compiling the sources again for each file would take a quarter more time
    `--timings=${timings}`,
    "--update-timings",
    ...(IS_QUICK ? [`--test-name-pattern=^(?![^]*${RegExp.escape(SLOW_TAG)})`] : []),
    ...options,
    ...files.map((file) => `./${file}`), // paths, not filters
  ],
  filter,
  () => progressLine(filter, process.uptime()),
);
print([`${filter.ended} tests in ${Math.round(process.uptime())} s`]);
print(slowestFiles(files, readTimings(timings)));
print([...filter.skips, ...filter.failures]);

if (existsSync(timings)) renameSync(timings, KEPT_TIMINGS);
rmSync(scratch, { recursive: true });
rmSync(sharedServers, { recursive: true, maxRetries: 5 });

const counts = filter.sum(exitCode);
if (filter.ended === 0) print(["No test ran. Check the errors above, and any pattern given with -t."]);
print([formatCounts(counts)]);
process.exitCode = counts.failed > 0 ? 1 : 0;
