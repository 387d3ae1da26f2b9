/** The short run of the pools model. `make model-pools` runs many more seeds. */
import { expect, test } from "bun:test";
import { CAUGHT_BY, type Plant } from "./plants.ts";
import { search } from "./run.ts";

test("clients see a linearizable key while pools join and drain, and every drain ends", () => {
  expect(search(1, 200)).toBeNull();
});

test.each(Object.entries(CAUGHT_BY))("the planted bug %s is caught by seed %d", (plant, seed) => {
  expect(search(seed, 1, plant as Plant)).not.toBeNull();
  expect(search(seed, 1)).toBeNull();
});
