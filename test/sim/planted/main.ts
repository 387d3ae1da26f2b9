/**
 * `make sim-planted`: each bug of plants.ts must be caught within ten minutes, by a test that passes without the bug on
 * the same seeds. PLANT=name tries one, PLANT=nodes those of cluster-plants.ts, PLANT=file those of one test file.
 */
import { PLANTS } from "./plants.ts";
import { runPlant, runSound } from "./run-plant.ts";

/** The number of seeds that the sound code is known to pass. */
const SEEDS = 1_200;
const TIMEOUT_MS = 590_000;

const only = process.env["PLANT"] ?? "";
const chosen = PLANTS.filter(({ name, by }) => ["", name, by].includes(only) || name.startsWith(`${only}: `));
if (chosen.length === 0) throw new Error(`there is no plant ${only}`);
let wrong = 0;
/** For each test, its result without a planted bug. */
const sound = new Map<string, string | null>();
for (const plant of chosen) {
  const guard = `${plant.by} ${plant.test}`;
  if (!sound.has(guard)) {
    const complaint = await runSound(plant, SEEDS, TIMEOUT_MS);
    sound.set(guard, complaint);
    if (complaint !== null) process.stdout.write(`${plant.by} fails with no bug planted: ${complaint}\n`);
  }
  if (sound.get(guard) !== null) {
    process.stdout.write(`${plant.name.padEnd(60)} PROVES NOTHING: ${plant.by} fails without it\n`);
    wrong++;
    continue;
  }
  const { verdict, seconds } = await runPlant(plant, SEEDS, TIMEOUT_MS);
  process.stdout.write(`${plant.name.padEnd(60)} ${verdict} by ${plant.by}, ${seconds.toFixed(1)} s\n`);
  if (verdict !== "caught") wrong++;
}
const summary = chosen.length > 1 ? "every planted bug is caught" : "the planted bug is caught";
process.stdout.write(
  wrong === 0 ? `${summary}\n` : `${wrong} of ${chosen.length} planted bugs are not shown to be caught\n`,
);
process.exit(wrong === 0 ? 0 : 1);
