/**
 * The suite `mutants`: each mutant must be caught within ten minutes, by a test that passes without the mutant on the
 * same seeds. ONLY selects the mutants whose name, or whose test file's path, contains the given text.
 */
import { availableParallelism } from "node:os";
import { formatCounts } from "../../support/runner/counts.ts";
import { MUTANTS, type Mutant } from "./mutants.ts";
import { runMutant, runUnmodified } from "./run-mutant.ts";

const TIMEOUT_MS = 590_000;

const only = process.env["ONLY"] ?? "";
const chosen = MUTANTS.filter(({ name, by }) => name.includes(only) || by.includes(only));
if (chosen.length === 0) throw new Error(`there is no mutant ${only}`);

const counts = { passed: 0, failed: 0, skipped: 0 };

function report(mutant: Mutant, isCaught: boolean, details: string): void {
  counts[isCaught ? "passed" : "failed"]++;

  const progress = `${counts.passed + counts.failed}/${chosen.length}`;
  console.log(`${isCaught ? "ok  " : "FAIL"} ${progress} ${mutant.name}: ${details} (${mutant.by})`);
}

/** Tries the mutants of one test. They share the run of the test on the unmodified code. */
async function tryMutants(mutants: readonly Mutant[]): Promise<void> {
  const complaint = await runUnmodified(mutants[0] as Mutant, TIMEOUT_MS);

  for (const mutant of mutants) {
    if (complaint !== null) {
      report(mutant, false, `the test fails without the mutant: ${complaint}`);
      continue;
    }

    const { verdict, seconds } = await runMutant(mutant, TIMEOUT_MS);
    report(mutant, verdict === "caught", `${verdict} in ${seconds.toFixed(1)} s`);
  }
}

const waiting = Map.groupBy(chosen, ({ by, test }) => `${by} ${test}`).values();
const work = async (): Promise<void> => {
  for (const mutants of waiting) await tryMutants(mutants);
};
const concurrency = Number(process.env["TESTS_AT_ONCE"]) || availableParallelism();
await Promise.all(Array.from({ length: concurrency }, work));

console.log(formatCounts(counts));
process.exitCode = counts.failed === 0 ? 0 : 1;
