/** Runs a command of `sherd` that calls a server, in the test's process. */
import { parseCommandLine } from "#app/cli/command-line.ts";
import { type RunRemote, runRemote } from "#app/cli/remote/operands.ts";
import { realClock } from "#base/sys/clock.ts";
import type { Shell } from "#base/sys/shell.ts";

/** Returns the exit code and the output. `run` replaces what the command does. Throws OperatingError. */
export async function sherd(line: string, env: Shell["env"] = {}, run?: RunRemote) {
  const command = parseCommandLine(line.split(" "), env);
  if (command.name === "error") return { code: 2, text: command.message };
  if (command.name !== "remote") throw new Error(`${line} calls no server`);

  let text = "";
  const print = (more: string): void => {
    text += more;
  };
  const shell = {
    homeFolder: () => env["HOME"] ?? "/nonexistent",
    clock: realClock(),
    columns: null,
    writeError: print,
    signal: new AbortController().signal,
  } as Shell;

  const code = await runRemote({ ...command, run: run ?? command.run }, shell, print);
  return { code, text };
}
