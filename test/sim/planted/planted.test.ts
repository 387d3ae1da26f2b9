/**
 * Planted bugs that a test catches within seconds. `make test` tries one, `make sim` every fourth (all of them with
 * PLANT_STRIDE=1), and `make sim-planted` also the slow ones. Another test checks that every plant still applies to
 * the code.
 */

import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_DEEP } from "../depth.ts";
import { PLANTS } from "./plants.ts";
import { runPlant, runSound } from "./run-plant.ts";

const ROOT = join(import.meta.dir, "../../..");
const QUICK_SEEDS = 300;
/** Only a run that hangs takes so long, however slow the machine is. */
const HANG_MS = 570_000;

test.each(PLANTS.map(({ name, file, find, replace }) => ({ name, file, find, replace })))(
  "planted: $name applies to $file",
  ({ file, find, replace }) => {
    const text = readFileSync(join(ROOT, file), "utf8");
    expect([text.split(find).length, find === replace]).toEqual([2, false]);
  },
);

test("no plant names a variable that is gone, which any test would catch", async () => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-plants-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };

  writeFileSync(join(folder, "biome.json"), JSON.stringify({ javascript: { globals: ["Bun"] } }));
  for (const { name, file, find, replace } of PLANTS) {
    const planted = readFileSync(join(ROOT, file), "utf8").split(find).join(replace);
    writeFileSync(join(folder, `${name.replaceAll(/\W+/g, "-")}.ts`), planted);
  }

  const biome = join(ROOT, "node_modules/.bin/biome");
  const linted = await Bun.$`${biome} lint --only=correctness/noUndeclaredVariables`.cwd(folder).quiet().nothrow();
  expect(linted.exitCode, linted.stderr.toString()).toBe(0);
});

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
