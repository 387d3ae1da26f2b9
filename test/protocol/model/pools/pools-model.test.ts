/** The short run of the pools model. `make test SUITE=model-pools` runs many more seeds. */
import { expect, test } from "bun:test";
import { CAUGHT_BY, type Mutant } from "./mutants.ts";
import { search } from "./run.ts";

test("clients see a linearizable key while pools join and drain, and every drain ends [slow]", () => {
  expect(search(1, 200)).toBeNull();
});

test.each(Object.entries(CAUGHT_BY))("the mutant %s is caught by seed %d", (mutant, seed) => {
  expect(search(seed, 1, mutant as Mutant)).not.toBeNull();
  expect(search(seed, 1)).toBeNull();
});
