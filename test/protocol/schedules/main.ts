/** `make test SUITE=search`: plays random scripts, or traces one. README.md lists the variables. */
import { playSeed } from "./author.ts";
import { outsideMicrotasks, playScript } from "./play.ts";
import { formatScript, parseScript, type Script } from "./script.ts";
import { shrink } from "./shrink.ts";
import { Trace } from "./trace.ts";

const BATCH_RUNS = 100;
const PROGRESS_SECONDS = 60;
/** Shrinking costs as much as a thousand runs, and further failures mostly have the same cause. */
const FAILURES_MAX = 20;

const WITHOUT = (process.env["WITHOUT"] ?? "").split(" ");

const totals = { passed: 0, failed: 0 };

/** Null: the variable is not set. */
function numberIn(name: string): number | null {
  const text = process.env[name] ?? "";
  if (text === "") return null;
  if (!(Number(text) > 0)) throw new Error(`${name}=${text} is no number above 0`);
  return Number(text);
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

function traceScript(script: Script): void {
  const trace = new Trace();
  const problem = playScript(script, trace);
  console.log(`${trace}\n\n${problem ?? "no problem"}: ${formatScript(script)}`);
  totals[problem === null ? "passed" : "failed"]++;
}

function trySeed(seed: number): void {
  const { problem, ...script } = playSeed(seed, WITHOUT);
  totals[problem === null ? "passed" : "failed"]++;
  if (problem === null) return;

  console.log(`seed ${seed}: ${problem}\n  make test SUITE=search SCRIPT='${formatScript(shrink(script, problem))}'`);
}

async function search(): Promise<void> {
  const from = numberIn("FROM") ?? 1 + Math.floor(Math.random() * 2 ** 31);
  const seeds = numberIn("SEEDS");
  const end = from + (seeds ?? Infinity);
  const secondsMax = 60 * (numberIn("MINUTES") ?? (seeds === null ? 1 : Infinity));

  let next = from;
  const batch = (): void => {
    const batchEnd = Math.min(end, next + BATCH_RUNS);
    for (; next < batchEnd && totals.failed < FAILURES_MAX; next++) trySeed(next);
  };
  const report = (): void =>
    console.log(`${next - from} runs, FROM=${from}, in ${cpuSeconds().toFixed(0)} CPU-seconds`);

  let reportedSeconds = 0;
  while (next < end && cpuSeconds() < secondsMax && totals.failed < FAILURES_MAX) {
    if (cpuSeconds() >= reportedSeconds + PROGRESS_SECONDS) {
      reportedSeconds += PROGRESS_SECONDS;
      report();
    }
    await outsideMicrotasks(batch);
  }
  report();
}

const seed = numberIn("SEED");
const text = process.env["SCRIPT"] ?? "";
if (text !== "") await outsideMicrotasks(() => traceScript(parseScript(text)));
else if (seed !== null) await outsideMicrotasks(() => traceScript(playSeed(seed, WITHOUT)));
else {
  // Stack traces of the refusals would cost more than the protocol.
  Error.stackTraceLimit = 0;
  await search();
}

console.log(`${totals.passed} passed, ${totals.failed} failed, 0 skipped`);
process.exit(totals.failed === 0 ? 0 : 1);
