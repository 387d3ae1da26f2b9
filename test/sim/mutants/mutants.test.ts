/**
 * Mutants that a test catches within seconds. `make test` tries one, `make sim` every fourth (all of them with
 * MUTANT_STRIDE=1), and `make sim-mutants` also the slow ones. Another test checks that every mutant still applies to
 * the code.
 */

import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_DEEP } from "../depth.ts";
import { MUTANTS } from "./mutants.ts";
import { runMutant, runUnmodified } from "./run-mutant.ts";

const ROOT = join(import.meta.dir, "../../..");
const QUICK_SEEDS = 300;
/** Only a run that hangs takes so long, however slow the machine is. */
const HANG_MS = 570_000;

test.each(MUTANTS.map(({ name, file, find, replace }) => ({ name, file, find, replace })))(
  "mutant: $name applies to $file",
  ({ file, find, replace }) => {
    const text = readFileSync(join(ROOT, file), "utf8");
    expect([text.split(find).length, find === replace]).toEqual([2, false]);
  },
);

test("no mutant names a variable that is gone, which any test would catch", async () => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-mutants-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };

  writeFileSync(join(folder, "biome.json"), JSON.stringify({ javascript: { globals: ["Bun"] } }));
  for (const { name, file, find, replace } of MUTANTS) {
    const mutated = readFileSync(join(ROOT, file), "utf8").split(find).join(replace);
    writeFileSync(join(folder, `${name.replaceAll(/\W+/g, "-")}.ts`), mutated);
  }

  const biome = join(ROOT, "node_modules/.bin/biome");
  const linted = await Bun.$`${biome} lint --only=correctness/noUndeclaredVariables`.cwd(folder).quiet().nothrow();
  expect(linted.exitCode, linted.stderr.toString()).toBe(0);
});

const STRIDE = Number(process.env["MUTANT_STRIDE"] ?? "4");
const QUICK =
  IS_DEEP || process.env["MUTANT_STRIDE"] !== undefined
    ? MUTANTS.filter(({ isQuick }) => isQuick === true).filter((_, i) => i % STRIDE === 0)
    : MUTANTS.filter(({ name }) => name === "a stamp given twice");
const GUARDS = [...new Map(QUICK.map((mutant) => [`${mutant.by} ${mutant.test}`, mutant])).values()];

test.each(GUARDS)("mutant: $by $test passes without a mutant", async (guard) => {
  expect(await runUnmodified(guard, QUICK_SEEDS, HANG_MS)).toBeNull();
});

test.each(QUICK.map((mutant) => ({ name: mutant.name, mutant })))("mutant: $name is caught", async ({ mutant }) => {
  expect((await runMutant(mutant, QUICK_SEEDS, HANG_MS)).verdict).toBe("caught");
});
