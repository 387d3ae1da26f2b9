/** The make targets that run suites, in a small repository with the real Makefile and another table. */
import { afterAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { isRunning } from "../server-process.ts";
import { waitFor } from "../wait-for.ts";
import { countsOf } from "./counts.ts";
import { SLOW_TAG } from "./report.ts";
import { runInSession } from "./session.ts";
import type { Suite } from "./suite.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-suites-"));
afterAll(() => rmSync(root, { recursive: true }));

const QUICK = { name: "quick", tier: "test", files: ["a.test.ts", "b.test.ts"], variables: { QUICK: "1" } } as const;

class Repository {
  private readonly cwd = mkdtempSync(join(root, "repository-"));

  constructor(...rows: readonly Partial<Suite>[]) {
    const table = [QUICK, ...rows].map((row) => ({ tier: "ci", minutes: 1, purpose: "a sample", files: [], ...row }));
    this.write("test/suites.ts", `export const SUITES = ${JSON.stringify(table)};`);
    this.write("a.test.ts", `test("fast", () => {}); test("costly${SLOW_TAG}", () => {});`);
    this.write("b.test.ts", 'test("other", () => {});');
    this.write(".ci/expected-skips", "# A comment\n\n^skip allowed\n");
    this.write(".ci/machine-skips", "^skip no root\n");
    this.write(".gitignore", "/build/\n");

    for (const script of ["setup", "console", "codec"]) this.write(`scripts/${script}.sh`, "#!/bin/sh\n");
    for (const path of ["Makefile", "test/support/runner"]) cpSync(path, join(this.cwd, path), { recursive: true });
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.cwd, path)), { recursive: true });
    writeFileSync(join(this.cwd, path), text, { mode: 0o755 });
  }

  commit(): void {
    const result = this.run("git init && git add . && git -c user.name=a -c user.email=a@example.org commit -m a");
    expect(result.success).toBe(true);
  }

  run(command: string): { success: boolean; output: string; lastLine: string | undefined } {
    const env = { PATH: `${dirname(process.execPath)}:${process.env["PATH"]}` };
    const { success, stdout, stderr } = Bun.spawnSync(["sh", "-c", command], { cwd: this.cwd, env });
    return { success, output: `${stdout}${stderr}`, lastLine: stdout.toString().trimEnd().split("\n").at(-1) };
  }
}

describe("make test", () => {
  const repository = new Repository(
    { name: "whole", files: ["a.test.ts"] },
    { name: "script", files: ["script.sh"], variables: { SEEDS: "3" }, command: "echo seeds $SEEDS only $ONLY" },
    { name: "broken", command: "false" },
    { name: "needy", needs: ["S3TESTS_DIR"], command: "true" },
  );

  test.each([
    ["", true, "2 passed, 0 failed, 0 skipped"],
    ["ONLY=a.test", true, "1 passed, 0 failed, 0 skipped"],
    ["SUITE=whole", true, "2 passed, 0 failed, 0 skipped"],
    ["SUITE='broken script'", false, "1 passed, 1 failed, 0 skipped"],
  ])("%s runs the selected tests", (variables, success, lastLine) => {
    expect(repository.run(`make test ${variables}`)).toMatchObject({ success, lastLine });
  });

  test("passes variables and arguments to a command", () => {
    expect(repository.run("make test SUITE=script").output).toContain("seeds 3 only\n");
    expect(repository.run("make test SUITE=script SEEDS=5 ONLY=x ARGS=-v").output).toContain("seeds 5 only x -v\n");
  });

  test.each([
    ["SUITE=nothing", 'There is no suite "nothing"'],
    ["ONLY=script", "Try SUITE=script"],
    ["SUITE=needy", "needs S3TESTS_DIR"],
  ])("%s fails with advice", (variables, advice) => {
    const result = repository.run(`make test ${variables}`);
    expect(result).toMatchObject({ success: false, output: expect.stringContaining(advice) });
  });
});

test("make ci runs two tiers to their end, ignores selectors, and fails for an unexpected skip", () => {
  const repository = new Repository(
    { name: "broken", command: "sh -c 'echo the reason; seq -f \"%g tests in 9 s\" 99; exit 1'" },
    { name: "skipping", command: "printf 'skip allowed\\nskip other\\n4 passed, 0 failed, 2 skipped\\n'" },
    { name: "needy", needs: ["S3TESTS_DIR"], command: "false" },
    { name: "late", tier: "nightly", command: "false" },
  );

  const result = repository.run("make ci ONLY=a.test");

  expect(result).toMatchObject({ success: false, lastLine: "6 passed, 2 failed, 3 skipped" });
  expect(result.output).toContain("the reason");
  expect(result.output).toContain("unexpected skip: skip other");
});

describe.skipIf(Bun.which("git") === null)("make nightly (needs git) [slow]", () => {
  const started = (output: string): string[] => output.match(/(?<=^started: make test SUITE=)\w+/gm) ?? [];

  test("resumes with the suites that have not passed, and starts over when the sources change", () => {
    const repository = new Repository({ name: "late", tier: "nightly", command: "test -e build/fixed" });
    repository.commit();

    const first = repository.run("make nightly");
    expect(started(first.output)).toEqual(["quick", "late"]);
    expect(first).toMatchObject({ success: false, output: expect.stringMatching(/^Not yet passed on \w+: late$/m) });
    expect(repository.run("make suites").output).toMatch(/^quick +test +1 +yes .*\nlate +nightly +1 +- /m);

    repository.write("build/fixed", "");
    const second = repository.run("make nightly");
    expect(started(second.output)).toEqual(["late"]);
    expect(second.success).toBe(true);

    for (const change of ["echo >> a.test.ts", "touch new-file", "echo >> new-file"])
      expect(started(repository.run(`${change} && make nightly SUITE=late`).output)).toEqual(["late"]);
    repository.commit();
    expect(started(repository.run("make nightly SUITE=late").output)).toEqual(["late"]);
  });

  test("does not take a suite that could not run for passed", () => {
    const repository = new Repository(
      { name: "needy", needs: ["S3TESTS_DIR"], command: "true" },
      { name: "empty", command: "echo 0 passed, 0 failed, 1 skipped" },
      { name: "partial", command: "echo skip no root" },
    );

    const result = repository.run("make nightly SUITE='needy empty partial'");
    expect(result).toMatchObject({ success: false, output: expect.stringContaining(": needy empty partial\n") });
  });

  test("prints a command that replays a failure with the same seed", () => {
    const repository = new Repository({ name: "seeded", seedVariable: "FROM", command: "cat seed-$FROM" });

    const { output } = repository.run("make nightly SUITE=seeded");
    const [seed = "no seed"] = /seed-\d{6,}/.exec(output) ?? [];
    const [, replay = ""] = /replay: (.*)/.exec(output) ?? [];

    expect(repository.run(replay)).toMatchObject({ success: false, output: expect.stringContaining(seed) });
  });
});

test.each([1, null])("a command that ends with %p has failed, whatever the command printed", (exitCode) => {
  expect(countsOf("3 passed, 0 failed, 0 skipped\n", exitCode)).toEqual({ passed: 3, failed: 1, skipped: 0 });
});

test("a stopped command ends with all its processes, even in another process group", async () => {
  const script = "set -m; trap '' TERM; tail -f /dev/null & trap - TERM; echo $!; wait";
  const log = join(root, "endless.log");
  const stopping = new AbortController();

  const env = { ...process.env, SCRIPT: script };
  const running = runInSession('exec bash -c "$SCRIPT"', { env, log, stop: stopping.signal });
  const pid = await waitFor(
    "the command's process",
    () => (existsSync(log) && Number(readFileSync(log, "utf8"))) || null,
  );
  stopping.abort();

  expect(await running).toBeNull();
  await waitFor("the end of the command's process", () => !isRunning(pid));
});
