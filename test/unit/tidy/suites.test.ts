/** Every test runs somewhere: each test file is in a row of test/suites.ts, and the nightly workflow runs each row. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { SUITES } from "../../suites.ts";
import { SLOW_TAG } from "../../support/runner/report.ts";
import { containing, glob, type Suite, wholeTestTier } from "../../support/runner/suite.ts";

/** Any second suffix marks a test, so that a misspelled name such as `a.tests.ts` is reported. */
const BUN_TESTS = glob("**/{*.*,*_test}.{ts,tsx,js}");
const OTHER_TESTS = glob("**/{main.ts,*_test.go,*-test.c,*-fuzz.c,*.sh,*.py,*.mjs}", "!{fixtures,support}/**");

/** A script counts as a test unless the script is listed here. Other scripts call or import these. */
const HELPER_SCRIPTS = glob(
  "compat/{api-server,install,kubernetes-node,run,server,set-ups,suite}.sh",
  "compat/applications/*.{sh,py}",
  "compat/{chart,odd_settings,takeover-check}.py",
  "compat/clients/{checks.py,suite.mjs}",
  "compat/s3-tests/transport.py",
  "e2e/hard-disks/{client,platter,store}.py",
  "e2e/power-cuts/*.py",
  "!e2e/power-cuts/main.py",
);

function notIn(suites: readonly Suite[], files: readonly string[]): string[] {
  const covered = new Set(suites.flatMap((suite) => suite.files));
  return files.filter((file) => !covered.has(file));
}

test("every test file is in a row of test/suites.ts", () => {
  const tests = [...BUN_TESTS, ...OTHER_TESTS].filter((file) => !HELPER_SCRIPTS.includes(file));
  expect(notIn(SUITES, tests)).toEqual([]);
});

test("every test that is tagged as slow runs in CI", () => {
  const suites = SUITES.filter(({ tier, variables }) => tier === "ci" && variables?.["QUICK"] === undefined);
  expect(notIn(suites, containing(SLOW_TAG, BUN_TESTS))).toEqual([]);
});

test("every long form runs in a suite that sets LONG", () => {
  const suites = SUITES.filter(({ variables }) => variables?.["LONG"] === "1");
  const longForms = containing("IS_LONG", BUN_TESTS).filter((file) => !import.meta.path.endsWith(file));
  expect(notIn(suites, longForms)).toEqual([]);
});

test("suites have distinct names", () => {
  const names = [...SUITES, wholeTestTier(SUITES)].map(({ name }) => name);
  expect(names).toEqual([...new Set(names)]);
});

test("the suites of `make test` need nothing, and can run together", () => {
  const whole = wholeTestTier(SUITES);

  for (const suite of SUITES.filter(({ tier }) => tier === "test")) {
    expect(suite).toMatchObject({ wrapper: whole.wrapper });
    expect(suite.variables).toEqual(whole.variables);
    expect(suite.needs).toBeUndefined();
    expect(suite.command).toBeUndefined();
  }
});

test("`make test` has a real cluster, healing, replication and a takeover", () => {
  const required = glob(
    "e2e/server/nodes-consistent.test.ts",
    "e2e/api/admin-heal.test.ts",
    "e2e/api/replication.test.ts",
    "e2e/api/takeover-listing.test.ts",
  );

  expect(notIn([wholeTestTier(SUITES)], required)).toEqual([]);
  expect(containing(SLOW_TAG, required)).toEqual([]);
});

test("the nightly workflow starts a job for each row", () => {
  const workflow = readFileSync(".github/workflows/nightly.yml", "utf8");

  expect(workflow).toContain("test/support/runner/main.ts names");
  expect(workflow).toContain("make nightly SUITE=${{ matrix.suite }}");
  expect(Bun.YAML.parse(workflow)).toHaveProperty("jobs.suite.strategy", {
    "fail-fast": false,
    matrix: { suite: "${{ fromJSON(needs.table.outputs.suites) }}" },
  });
});
