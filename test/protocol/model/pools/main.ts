/** `make model-pools`: runs the pools model with one seed after the other. See test/protocol/model/README.md. */
import { PLANTS, type Plant } from "./plants.ts";
import { run, search } from "./run.ts";
import { counts } from "./world.ts";

const named = process.env["PLANT"] ?? "";
const seed = Number(process.env["SEED"] ?? "");
const from = Number(process.env["FROM"] ?? "") || 1;
const seeds = Number(process.env["SEEDS"] ?? "") || 50_000;
const plants = (Object.keys(PLANTS) as Plant[]).filter((plant) => named === "all" || named === plant);
if (named !== "" && plants.length === 0) throw new Error(`there is no plant ${named}`);

if (seed > 0) run(seed, plants[0], console.log);
else if (plants.length > 0)
  for (const plant of plants) {
    const found = search(from, seeds, plant);
    console.log(`${plant.padEnd(24)} ${found ?? "NOT CAUGHT"}`);
    if (found === null) process.exitCode = 1;
  }
else {
  const found = search(from, seeds);
  for (const [what, count] of [...counts].sort()) console.log(`${String(count).padStart(10)} ${what}`);
  console.log(found ?? `${seeds} seeds, no violation`);
  if (found !== null) process.exitCode = 1;
}
