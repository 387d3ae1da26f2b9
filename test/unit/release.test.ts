/** What goes into a release is named by its hash, and only a commit that has passed is published. */
import { expect, test } from "bun:test";
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

interface Job {
  readonly uses?: string;
  readonly container?: string;
  readonly needs?: readonly string[];
  readonly steps?: readonly { readonly uses?: string; readonly run?: string }[];
}

const ROOT = join(import.meta.dir, "../..");
const WORKFLOWS = join(ROOT, ".github/workflows");

function jobsOf(file: string): Record<string, Job> {
  const workflow = Bun.YAML.parse(readFileSync(join(WORKFLOWS, file), "utf8"));
  return (workflow as { jobs: Record<string, Job> }).jobs;
}

/** Runs a script of the project, with a shell script in the place of one program. */
function runWith(program: string, body: string, command: (folder: string) => string[]) {
  const folder = mkdtempSync(join(tmpdir(), "sherd-release-"));
  writeFileSync(join(folder, program), `#!/bin/sh\n${body}\n`);
  chmodSync(join(folder, program), 0o755);

  const env = { ...process.env, PATH: `${folder}:${process.env["PATH"]}` };
  const { exitCode, stderr } = Bun.spawnSync(command(folder), { cwd: ROOT, env });
  const hasOutput = existsSync(join(folder, "out"));

  rmSync(folder, { recursive: true });
  return { exitCode, errors: stderr.toString(), hasOutput };
}

test.each(readdirSync(WORKFLOWS))("%s names actions and images by their hashes", (file) => {
  for (const { steps = [], container } of Object.values(jobsOf(file))) {
    if (container !== undefined) expect(container).toMatch(/@sha256:[0-9a-f]{64}$/);
    for (const action of steps.flatMap(({ uses }) => uses ?? [])) expect(action).toMatch(/@[0-9a-f]{40}$/);
  }
});

test("a tag is published only after the tests and the audit", () => {
  const { checks, publish } = jobsOf("release.yml");
  expect(publish?.needs).toContain("checks");
  expect(checks?.uses).toBe("./.github/workflows/ci.yml");

  const commands = Object.values(jobsOf("ci.yml")).flatMap(({ steps = [] }) => steps.map(({ run }) => run));
  expect(commands).toContain("make audit");
  expect(commands).toContainEqual(expect.stringMatching(/\.ci\/run$/));
});

test("a Bun with another hash is refused", () => {
  const npm = `mkdir -p package/bin && touch package/bin/bun && tar -czf oven-bun-linux-x64-${Bun.version}.tgz package`;
  const result = runWith("npm", npm, (folder) => [
    "scripts/fetch-bun.sh",
    "bun-linux-x64",
    Bun.version,
    `${folder}/out`,
  ]);

  expect(result).toEqual({ exitCode: 1, errors: expect.stringContaining("does not have the hash"), hasOutput: false });
});

test("an audit that got no advisories fails, and says that nothing was checked", () => {
  expect(runWith("bun", "exit 1", () => ["scripts/audit.sh"])).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining("NOT checked"),
  });
  expect(runWith("bun", "echo '{}'", () => ["scripts/audit.sh"])).toMatchObject({ exitCode: 0, errors: "" });
});
