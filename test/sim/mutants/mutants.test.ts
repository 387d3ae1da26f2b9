/** Every mutant still applies to the code, and one mutant is caught. The suite `mutants` tries all mutants. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MUTANTS, type Mutant } from "./mutants.ts";
import { runMutant, runUnmodified } from "./run-mutant.ts";

const ROOT = join(import.meta.dir, "../../..");
/** Only a run that hangs takes so long, however slow the machine is. */
const HANG_MS = 570_000;

test.each(MUTANTS.map(({ name, file, find, replace }) => ({ name, file, find, replace })))(
  "mutant: $name applies to $file",
  ({ file, find, replace }) => {
    const text = readFileSync(join(ROOT, file), "utf8");
    expect([text.split(find).length, find === replace]).toEqual([2, false]);
  },
);

test("no mutant names a variable that is gone, which any test would catch [slow]", async () => {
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

test("a mutant fails a test that passes without the mutant", async () => {
  const mutant = MUTANTS.find(({ name }) => name === "a stamp given twice") as Mutant;

  expect(await runUnmodified(mutant, HANG_MS)).toBeNull();
  expect((await runMutant(mutant, HANG_MS)).verdict).toBe("caught");
});
