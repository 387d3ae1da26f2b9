/** The short run of the model. `make model` runs many more seeds. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { canBe } from "../sim/cluster/key-history.ts";
import { CAUGHT_BY, CAUGHT_BY_SCHEDULE, type DirectedPlant, type Plant } from "./plants.ts";
import { FIRST_SEED, runModel } from "./run.ts";
import { runSchedule } from "./schedules.ts";

const SEEDS = 500;

test("what clients see is linearizable, and a healer resolves every write in doubt", () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { problem, history } = runModel(seed);
    expect([seed, problem]).toEqual([seed, null]);
    for (const { action, outcome } of history) outcomes.add(`${action.kind} ${outcome}`);
  }
  for (const kind of ["put", "tag", "remove"])
    for (const outcome of ["ok", "refused", "failed", "unknown"]) expect(outcomes).toContain(`${kind} ${outcome}`);
});

test.each(Object.entries(FIRST_SEED))("the same holds with %s", (_, first) => {
  for (let seed = first; seed < first + SEEDS / 4; seed++) expect([seed, runModel(seed).problem]).toEqual([seed, null]);
});

test.each(Object.entries(CAUGHT_BY))(
  "the planted bug %s is caught by seed %d, which passes without it",
  (plant, seed) => {
    expect(runModel(seed, plant as Plant).problem).toStartWith("not linearizable");
    expect(runModel(seed).problem).toBeNull();
  },
);

const LAST_SEEN: Record<DirectedPlant, object> = {
  "help-patches-one": { tag: 3 },
  "marker-from-few": { content: 2 },
  "patched-one-ignored": { tag: 3 },
  "rewrite-undoes-removal": { content: 0 },
};

test.each([...CAUGHT_BY_SCHEDULE])("the planted bug %s is caught by its schedule, which passes without it", (plant) => {
  expect(canBe(runSchedule(plant, plant))).toBe(false);

  const history = runSchedule(plant, null);
  expect(canBe(history)).toBe(true);
  expect(history.at(-1)).toMatchObject({ outcome: "ok", seen: LAST_SEEN[plant] });
});

test("the protocol's page cites each planted bug with the seed that catches it", () => {
  const page = readFileSync(join(import.meta.dir, "../..", "docs/internals/protocol.md"), "utf8");
  const cited = [...page.matchAll(/`([\w-]+)`\s+\(seed ([\d,]+)\)/g)];

  expect(cited.length).toBeGreaterThan(20);
  for (const [, plant = "", seed = ""] of cited) expect(CAUGHT_BY).toHaveProperty(plant, +seed.replaceAll(",", ""));
});

test("the same seed gives the same run", () => {
  expect(runModel(7, null, true)).toEqual(runModel(7, null, true));
});
