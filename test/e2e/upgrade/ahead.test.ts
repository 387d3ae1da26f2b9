/**
 * `make test SUITE=upgrade` runs only at night, so this notices at once that an edit has lost its place in the sources.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { AHEAD_EDITS, ROOT } from "./ahead.ts";

test.each([...AHEAD_EDITS])("the build that is one version ahead: an edit applies to $file", ({ file, find }) => {
  expect([find, readFileSync(join(ROOT, file), "utf8").split(find).length]).toEqual([find, 2]);
});
