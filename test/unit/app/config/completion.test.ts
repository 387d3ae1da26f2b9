/** The completions of the shells: bash runs them; zsh and fish do where they are installed. */
import { expect, test } from "bun:test";
import { COMMANDS } from "#app/cli/commands.ts";
import { completionFor, SHELLS } from "#app/cli/completion.ts";
import { OPTION_ROWS } from "#app/config/options.ts";

const rows = OPTION_ROWS.map(([, option]) => option);

function inBash(...words: string[]): string[] {
  const script = `${completionFor("bash")}
COMP_WORDS=(sherd "$@"); COMP_CWORD=$#; _sherd; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const ran = Bun.spawnSync(["bash", "--norc", "-c", script, "bash", ...words], { cwd: import.meta.dir });
  expect(ran.stderr.toString()).toBe("");
  return ran.stdout.toString().trim().split("\n");
}

test("bash completes commands, their flags, words and folders", () => {
  expect(inBash("p")).toEqual(["plan", "pool"]);
  expect(inBash("drive", "")).toEqual(["flush", "repair"]);
  expect(inBash("drive", "repair", "--dr")).toEqual(["--dry-run", "--drive-wait"]);
  expect(inBash("server", "--addr")).toEqual(["--address"]);
  expect(inBash("plan", "--addr")).toEqual([""]);
  expect(inBash("completion", "")).toEqual([...SHELLS]);
  expect(inBash("server", "../conf")).toEqual(["../config"]);
});

test("every script names every command and every flag", () => {
  for (const shell of SHELLS) {
    const text = completionFor(shell);
    for (const word of Object.keys(COMMANDS).flatMap((name) => name.split(" "))) expect(text).toContain(word);
    for (const { flag } of rows) if (flag !== null) expect(text).toContain(flag);
  }
});

for (const shell of ["zsh", "fish"] as const)
  test.skipIf(Bun.which(shell) === null)(`${shell} reads its script (needs ${shell})`, () => {
    const ran = Bun.spawnSync([shell, "-n", "/dev/stdin"], { stdin: Buffer.from(completionFor(shell)) });
    expect([ran.exitCode, ran.stderr.toString()]).toEqual([0, ""]);
  });
