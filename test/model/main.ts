/** `make model`: runs the model with one seed after the other, and ends at the first that fails. See README.md. */
import { isPlant } from "./plants.ts";
import { FIRST_SEED, runModel } from "./run.ts";

const SEEDS_DEFAULT = 50_000;

const named = process.env["PLANT"] ?? "";
if (named !== "" && !isPlant(named)) throw new Error(`there is no plant ${named}`);
const plant = isPlant(named) ? named : null;
const only = Number(process.env["SEED"] ?? "");
const from = only || Number(process.env["FROM"] ?? "");
const seeds = only > 0 ? 1 : Number(process.env["SEEDS"] ?? "") || SEEDS_DEFAULT;

const range = (first: number, length: number): number[] => Array.from({ length }, (_, i) => first + i);
const all =
  from > 0
    ? range(from, seeds)
    : [...range(1, seeds), ...Object.values(FIRST_SEED).flatMap((first) => range(first, Math.ceil(seeds / 4)))];

let requests = 0;
for (const seed of all) {
  const { problem, history, story } = runModel(seed, plant, only > 0);
  requests += history.length;
  if (only > 0) console.log(story.join("\n"));
  if (problem === null) continue;
  console.log(`seed ${seed}: ${problem}`);
  process.exit(plant === null ? 1 : 0);
}
console.log(
  `${all.length} seeds from ${all[0]}, ${requests} requests: ${plant === null ? "no violation" : "NOT CAUGHT"}`,
);
process.exit(plant === null ? 0 : 1);
