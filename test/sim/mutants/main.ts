/**
 * `make sim-mutants`: each bug of mutants.ts must be caught within ten minutes, by a test that passes without the bug
 * on the same seeds. MUTANT=name tries one, MUTANT=nodes those of cluster-mutants.ts, MUTANT=file those of one test
 * file.
 */
import { MUTANTS } from "./mutants.ts";
import { runMutant, runUnmodified } from "./run-mutant.ts";

/** The number of seeds that the sound code is known to pass. */
const SEEDS = 1_200;
const TIMEOUT_MS = 590_000;

const only = process.env["MUTANT"] ?? "";
const chosen = MUTANTS.filter(({ name, by }) => ["", name, by].includes(only) || name.startsWith(`${only}: `));
if (chosen.length === 0) throw new Error(`there is no mutant ${only}`);
let wrong = 0;
/** For each test, its result without a mutant. */
const sound = new Map<string, string | null>();
for (const mutant of chosen) {
  const guard = `${mutant.by} ${mutant.test}`;
  if (!sound.has(guard)) {
    const complaint = await runUnmodified(mutant, SEEDS, TIMEOUT_MS);
    sound.set(guard, complaint);
    if (complaint !== null) process.stdout.write(`${mutant.by} fails without a mutant: ${complaint}\n`);
  }
  if (sound.get(guard) !== null) {
    process.stdout.write(`${mutant.name.padEnd(60)} PROVES NOTHING: ${mutant.by} fails without it\n`);
    wrong++;
    continue;
  }
  const { verdict, seconds } = await runMutant(mutant, SEEDS, TIMEOUT_MS);
  process.stdout.write(`${mutant.name.padEnd(60)} ${verdict} by ${mutant.by}, ${seconds.toFixed(1)} s\n`);
  if (verdict !== "caught") wrong++;
}
const summary = chosen.length > 1 ? "every mutant is caught" : "the mutant is caught";
process.stdout.write(
  wrong === 0 ? `${summary}\n` : `${wrong} of ${chosen.length} mutants are not shown to be caught\n`,
);
process.exit(wrong === 0 ? 0 : 1);
