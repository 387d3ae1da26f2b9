/** Runs the client (ADR 0147): one command line, from the arguments to the exit code. */
import { UsageError } from "#app/config/usage-error.ts";
import { VERSION } from "#app/config/version.ts";
import { Interrupted, type Shell } from "#base/sys/shell.ts";
import { type Arguments, commandsIn, readArguments } from "./arguments.ts";
import { Call } from "./call.ts";
import { FLAGS, type FlagName, type FlagRow, GLOBAL_FLAGS } from "./flags.ts";

/**
 * Runs a client command. `program` is the name under which the client was started. Returns 0, 1 for any failure, or 128
 * plus a signal's number.
 */
export async function runMc(program: string, argv: readonly string[], shell: Shell): Promise<number> {
  let call = new Call(program, shell, [], new Map(argv.includes("--json") ? [["json", ["true"]]] : []));

  try {
    if (argv[0] === "--version" || argv[0] === "-v") {
      await call.print([`${program} version ${VERSION} (sherd)`]);
      return 0;
    }

    const given = readArguments(argv);
    call = new Call(program, shell, given.operands, given.flags);
    if (given.command === undefined || call.has("help")) {
      await call.print(helpOf(program, given));
      return call.has("help") ? 0 : 1;
    }

    if (shell.env["SHERD_DRY_RUN"])
      throw new UsageError("SHERD_DRY_RUN is not a setting: unset it, and give --dry-run");

    await given.command.run(call);
    return call.hasFailed ? 1 : 0;
  } catch (error) {
    const reason: unknown = shell.signal.reason ?? error;
    if (reason instanceof Interrupted) return reason.exitCode;

    await call.fail("", error).catch(() => call.warn("<ERROR> the output cannot be written"));
    return 1;
  } finally {
    call.progress.end();
  }
}

function helpOf(program: string, { name, command }: Arguments): string[] {
  if (command !== undefined) {
    const flags = [...command.flags, ...GLOBAL_FLAGS].map(flagLine);
    return [`Usage: ${program} ${name} [FLAGS] ${command.operands}`, "", command.purpose, "", "Flags:", ...flags];
  }

  return [
    `Usage: ${program} COMMAND [FLAGS] …`,
    "",
    "sherd's client for S3 servers. A TARGET is ALIAS/BUCKET[/KEY]. Each command has its own --help.",
    "",
    "Commands:",
    ...commandsIn(name === "config" ? "alias" : name).map(([whole, { purpose }]) => `  ${whole.padEnd(30)} ${purpose}`),
    "",
    "Flags:",
    ...GLOBAL_FLAGS.map(flagLine),
  ];
}

function flagLine(flag: FlagName): string {
  const { spelled = flag, also = [], value = "", help }: FlagRow = FLAGS[flag];
  const letters = also.filter((one) => one.length === 1).map((one) => `-${one}`);
  return `  ${`${[...letters, `--${spelled}`].join(", ")} ${value}`.padEnd(34)} ${help}`;
}
