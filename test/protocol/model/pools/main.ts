/**
 * `make test SUITE=model-pools`: runs the pools model with one seed after the other. See test/protocol/model/README.md.
 */
import { MUTANTS, type Mutant } from "./mutants.ts";
import { run, search } from "./run.ts";
import { counts } from "./world.ts";

const named = process.env["MUTANT"] ?? "";
const seed = Number(process.env["SEED"] ?? "");
const from = Number(process.env["FROM"] ?? "") || 1;
const seeds = Number(process.env["SEEDS"] ?? "") || 50_000;
const mutants = (Object.keys(MUTANTS) as Mutant[]).filter((mutant) => named === "all" || named === mutant);
if (named !== "" && mutants.length === 0) throw new Error(`there is no mutant ${named}`);

if (seed > 0) run(seed, mutants[0], console.log);
else if (mutants.length > 0)
  for (const mutant of mutants) {
    const found = search(from, seeds, mutant);
    console.log(`${mutant.padEnd(24)} ${found ?? "NOT CAUGHT"}`);
    if (found === null) process.exitCode = 1;
  }
else {
  const found = search(from, seeds);
  for (const [what, count] of [...counts].sort()) console.log(`${String(count).padStart(10)} ${what}`);
  console.log(found ?? `${seeds} seeds, no violation`);
  if (found !== null) process.exitCode = 1;
}
