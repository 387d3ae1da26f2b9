/** The version of the program is the same wherever packages and documents of the repository write it down. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "#app/config/version.ts";

const ROOT = join(import.meta.dir, "../..");

test.each([
  ["package.json", /"version": "(.*)"/g],
  ["Dockerfile", /(?:image\.version=|sherd:)(\S+)/g],
  ["compose.yaml", /image: sherd:(.*)/g],
  ["packaging/chart/Chart.yaml", /^(?:version|appVersion): (.*)$/gm],
  ["packaging/compose/compose.yaml", /image: sherd:(.*)/g],
  ["packaging/compose/four-nodes.yaml", /image: sherd:(.*)/g],
])("%s names this version", (path, pattern) => {
  const found = [...readFileSync(join(ROOT, path), "utf8").matchAll(pattern)].map((match) => match[1]);
  expect([...new Set(found)]).toEqual([VERSION]);
});
