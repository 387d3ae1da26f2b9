/**
 * Planted bugs that a test catches within seconds. `make test` tries one, `make sim` every fourth (all of them with
 * PLANT_STRIDE=1), and `make sim-planted` also the slow ones. Another test checks that every plant still applies to
 * the code.
 */

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { IS_DEEP } from "../depth.ts";
import { PLANTS } from "./plants.ts";
import { runPlant, runSound } from "./run-plant.ts";

const QUICK_SEEDS = 300;
/** Only a run that hangs takes so long, however slow the machine is. */
const HANG_MS = 570_000;

test.each(PLANTS.map(({ name, file, find, replace }) => ({ name, file, find, replace })))(
  "planted: $name applies to $file",
  ({ file, find, replace }) => {
    const text = readFileSync(join(import.meta.dir, "../../..", file), "utf8");
    expect([text.split(find).length, find === replace]).toEqual([2, false]);
  },
);

const STRIDE = Number(process.env["PLANT_STRIDE"] ?? "4");
const QUICK =
  IS_DEEP || process.env["PLANT_STRIDE"] !== undefined
    ? PLANTS.filter(({ isQuick }) => isQuick === true).filter((_, i) => i % STRIDE === 0)
    : PLANTS.filter(({ name }) => name === "a stamp given twice");
const GUARDS = [...new Map(QUICK.map((plant) => [`${plant.by} ${plant.test}`, plant])).values()];

test.each(GUARDS)("planted: $by $test passes with no bug planted", async (guard) => {
  expect(await runSound(guard, QUICK_SEEDS, HANG_MS)).toBeNull();
});

test.each(QUICK.map((plant) => ({ name: plant.name, plant })))("planted: $name is caught", async ({ plant }) => {
  expect((await runPlant(plant, QUICK_SEEDS, HANG_MS)).verdict).toBe("caught");
});
