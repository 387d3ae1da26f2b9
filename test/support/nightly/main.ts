/** `make nightly`: spends MINUTES on fresh seeds of all suites, or of those that SUITES names (ADR 0055). */
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { describeResult, minutesAndSeconds, report } from "./report.ts";
import { runJob } from "./run-job.ts";
import { schedule } from "./schedule.ts";
import { allSuites } from "./suites.ts";
import type { Suite } from "./task.ts";

const MINUTES_DEFAULT = 60;
/** Long enough to outweigh the start of a job, and short enough to lose little when one is cut off. */
const JOB_MS = { min: 4_000, max: 60_000 };
const JOBS_PER_LANE = 120;

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function suitesNamed(names: readonly string[]): Suite[] {
  const all = allSuites();
  if (names.length === 0) return all;

  const known = all.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) refuse(`there is no suite ${unknown}; there are ${known.join(", ")}`);
  return all.filter(({ name }) => names.includes(name));
}

const budgetMs = Number(process.env["MINUTES"] || MINUTES_DEFAULT) * 60_000;
if (!(budgetMs > 0)) refuse("MINUTES must be a positive number");

const stopping = new AbortController();
const budgetTimer = setTimeout(() => stopping.abort(), budgetMs);
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => stopping.abort());

const suites = suitesNamed(process.env["SUITES"]?.match(/\S+/g) ?? []);
const lanes = Math.min(suites.length, Number(process.env["SHERD_CORES"]) || availableParallelism());
const logs = `build/nightly/${new Date().toISOString().replaceAll(":", "-")}`;
console.log(`${suites.length} suites for ${minutesAndSeconds(budgetMs)}, ${lanes} at a time`);

let jobs = 0;
const results = await schedule(suites, {
  lanes,
  wantedMs: Math.min(JOB_MS.max, Math.max(JOB_MS.min, budgetMs / JOBS_PER_LANE)),
  stop: stopping.signal,
  random: () => randomInt(2 ** 32),
  run: (job) => runJob(job, `${logs}/${++jobs}-${job.call.target}.log`, stopping.signal),
  finished(result) {
    if (!stopping.signal.aborted) console.log(`[${minutesAndSeconds(performance.now())}] ${describeResult(result)}`);
  },
});
clearTimeout(budgetTimer);

console.log(`\n${report(suites, results)}`);
process.exitCode = results.some(({ outcome }) => outcome.verdict === "failed") ? 1 : 0;
