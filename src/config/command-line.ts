/** Parses the command line into a command, its flags and its drives. Usage errors are returned as a Command. */
import { COMMANDS, type CommandName } from "./commands.ts";
import { completionFor, SHELLS } from "./completion.ts";
import { endpointsOf, otherDrives, refuseQuotedVariables } from "./endpoint-arguments.ts";
import { type Environment, type ReadSettingFile, withSettingFiles } from "./environment-files.ts";
import { commandHelp, GROUPS, groupHelp, settingsHelp, shortHelp } from "./help-text.ts";
import { twoOperandsOf } from "./import-options.ts";
import { flagWithoutEffect, isSizeOfLogFile } from "./minio-flags.ts";
import { nearestOrHelp } from "./nearest-name.ts";
import {
  type InspectCommand,
  inspectCommandOf,
  type StatusCommand,
  serverOperandOf,
  type UpgradeCommand,
  upgradeCommandOf,
} from "./operands/diagnostic-commands.ts";
import {
  type LifecycleOperands,
  lifecycleOperandsOf,
  type TierOperands,
  tierOperandsOf,
} from "./operands/lifecycle-command.ts";
import { type PoolCommand, poolCommandOf } from "./operands/pool-command.ts";
import { type RemoteOperand, remoteOperandOf, rootKeys } from "./operands/remote-operand.ts";
import { type GivenFlags, OPTION_ROWS, type OptionName, readOptions, type ServerOptions } from "./options.ts";
import { SFTP_SEPARATOR } from "./sftp-options.ts";
import { UsageError } from "./usage-error.ts";

interface OnDrives {
  readonly options: ServerOptions;
  /** The arguments as they were given, before the expansion of ellipses. */
  readonly endpoints: readonly string[];
}

export type Command =
  /** `otherDrives` is a warning that MinIO would serve other drives, or null. */
  | ({ readonly name: "server"; readonly otherDrives: string | null } & OnDrives)
  | ({ readonly name: "plan" | "heal" | "quarantine" | "drive flush" | "drive repair" } & OnDrives)
  | { readonly name: "clock"; readonly options: ServerOptions; readonly server: RemoteOperand }
  | { readonly name: "flush"; readonly options: ServerOptions; readonly server: RemoteOperand }
  | { readonly name: "lost"; readonly options: ServerOptions; readonly server: RemoteOperand }
  | {
      readonly name: "import" | "replicate verify";
      readonly options: ServerOptions;
      readonly from: RemoteOperand;
      readonly to: RemoteOperand;
    }
  | PoolCommand
  | StatusCommand
  | InspectCommand
  | UpgradeCommand
  | {
      readonly name: "replicate failed" | "replicate retry";
      readonly options: ServerOptions;
      readonly bucket: RemoteOperand;
    }
  | { readonly name: "replicate status"; readonly options: ServerOptions; readonly server: RemoteOperand }
  | ({ readonly name: "lifecycle"; readonly options: ServerOptions } & LifecycleOperands)
  | ({ readonly name: "tier"; readonly options: ServerOptions } & TierOperands)
  | { readonly name: "codec"; readonly options: ServerOptions }
  /** Text to print on standard output. */
  | { readonly name: "text"; readonly text: string }
  | { readonly name: "version" }
  | { readonly name: "error"; readonly message: string };

interface Arguments extends GivenFlags {
  readonly positional: readonly string[];
  readonly help: boolean;
  readonly version: boolean;
}

function unknownFlag(typed: string): UsageError {
  const flags = OPTION_ROWS.flatMap(([, option]) => (option.flag === null ? [] : [option.flag]));
  const known = [...flags, "help", "version"].map((flag) => `--${flag}`);
  return new UsageError(`unknown flag --${typed}; ${nearestOrHelp(`--${typed}`, known)}`);
}

/** The client's most common commands. Their closest matches here, such as "lost" for "ls", would mislead. */
const CLIENT_WORDS = ["admin", "alias", "cat", "cp", "ls", "mb", "mirror", "rb", "rm"];

function unknownCommand(name: string, positional: readonly string[]): UsageError {
  if (/[/{]/.test(name)) {
    return new UsageError(`name a command before the drives: sherd server ${positional.join(" ")}`);
  }

  if (name === "mc") return new UsageError('the client is "sherd client"');
  if (CLIENT_WORDS.includes(name)) return new UsageError(`"${name}" is a command of the client: sherd client ${name}`);

  const known = [...Object.keys(COMMANDS), "help", "version"].map((command) => `"${command}"`);
  return new UsageError(`unknown command "${name}"; ${nearestOrHelp(`"${name}"`, known, "sherd --help")}`);
}

/** Splits the arguments as MinIO does: `--name value` or `--name=value`, one dash or two, anywhere. */
function readArguments(argv: readonly string[]): Arguments {
  const positional: string[] = [];
  const flags = new Map<OptionName, { flag: string; text: string }>();
  const ignored: string[] = [];
  let help = false;
  let version = false;

  for (let i = 0; i < argv.length; i++) {
    const argument = argv[i] ?? "";
    if (argument === "--") {
      positional.push(...argv.slice(i + 1));
      break;
    }

    const match = /^--?([A-Za-z][^=]*)(?:=([\s\S]*))?$/.exec(argument);
    if (match === null) {
      positional.push(argument);
      continue;
    }

    const typed = match[1] ?? "";
    const name = { S: "certs-dir", C: "config-dir" }[typed] ?? typed;
    help ||= name === "help" || name === "h";
    version ||= name === "version" || name === "v";
    if (["help", "h", "version", "v"].includes(name)) continue;

    const [key, option] = OPTION_ROWS.find(([, { flag }]) => flag === name) ?? [null, null];
    const unused = key === null ? flagWithoutEffect(name) : null;
    if (key === null && unused === null) throw unknownFlag(typed);

    let text = match[2];
    const takesValue = unused?.takesValue ?? option?.value !== null;
    if (text === undefined && takesValue) {
      i++;
      text = argv[i];
      if (text === undefined) throw new UsageError(`--${typed} needs a value: ${option?.value ?? "see MinIO"}`);
    }

    if (key === null || isSizeOfLogFile(name, text ?? "")) {
      ignored.push(`--${name}`);
    } else if (key === "sftp" && flags.has(key)) {
      flags.set(key, { flag: name, text: `${flags.get(key)?.text}${SFTP_SEPARATOR}${text}` });
    } else {
      flags.set(key, { flag: name, text: text ?? "on" });
    }
  }

  return { positional, flags, ignored, help, version };
}

const ROWS = OPTION_ROWS.map(([, option]) => option);

/** Returns the command that the first one or two words name. */
function commandNameOf([first, second]: readonly string[]): CommandName | undefined {
  const names = Object.keys(COMMANDS) as CommandName[];
  return names.find((name) => name === first || name === `${first} ${second}`);
}

/** Returns the help for the named command or group (`sherd heal --help`, `sherd help pool`), or the short help. */
function helpFor(positional: readonly string[]): string {
  const isHelpCommand = positional[0] === "help";
  const words = isHelpCommand ? positional.slice(1) : positional;
  const [first] = words;
  const name = commandNameOf(words);

  if (name !== undefined) return commandHelp(name, ROWS);
  if (first === undefined) return shortHelp();
  if (first === "settings") return settingsHelp(ROWS);
  if (Object.hasOwn(GROUPS, first)) return groupHelp(first);
  if (isHelpCommand) throw unknownCommand(first, [first]);
  return shortHelp();
}

/** A command that ignored the flag of another would do what was not asked: `sherd pool drain --dry-run` would drain. */
function refuseForeignFlags({ positional, flags }: Arguments): void {
  const name = commandNameOf(positional);
  if (name === undefined) return;

  const own: readonly string[] = COMMANDS[name].flags;
  for (const [key, { flag, isForCommand }] of OPTION_ROWS) {
    if (isForCommand === true && flags.has(key) && !own.includes(flag ?? "")) {
      throw new UsageError(`sherd ${name} has no flag --${flag}; see sherd ${name} --help`);
    }
  }
}

function completionCommand(typed: string | undefined): Command {
  const shell = SHELLS.find((known) => known === typed);
  if (shell === undefined) throw new UsageError(`sherd completion needs the name of a shell: ${SHELLS.join(", ")}`);
  return { name: "text", text: completionFor(shell, ROWS) };
}

function readCommand(argv: readonly string[], ofProcess: Environment, read: ReadSettingFile): Command {
  const given = readArguments(argv);
  const [name, ...rest] = given.positional;

  if (given.version) return { name: "version" };
  if (given.help || name === undefined || name === "help") return { name: "text", text: helpFor(given.positional) };
  refuseForeignFlags(given);

  const env = withSettingFiles(ofProcess, read);
  switch (name) {
    case "server": {
      refuseQuotedVariables(env);
      const endpoints = endpointsOf(name, rest, env);
      return { name, options: readOptions(given, env), endpoints, otherDrives: otherDrives(rest, env) };
    }
    case "plan":
    case "heal":
    case "quarantine":
      return { name, options: readOptions(given, env), endpoints: endpointsOf(name, rest, env) };
    case "drive": {
      const [what, ...drives] = rest;
      if (what !== "flush" && what !== "repair") {
        throw new UsageError("sherd drive has two commands: drive flush ENDPOINT… and drive repair DRIVE…");
      }
      const command = `drive ${what}` as const;
      // Not from SHERD_VOLUMES: only drives that are named explicitly are repaired.
      if (what === "repair" && drives.length === 0) {
        throw new UsageError("sherd drive repair needs the damaged drives: for example sherd drive repair ./data3");
      }
      return { name: command, options: readOptions(given, env), endpoints: endpointsOf(command, drives, env) };
    }
    case "status":
    case "clock":
    case "flush":
    case "lost": {
      const options = readOptions(given, env);
      return { name, options, server: serverOperandOf(name, rest, options, { env, read }) };
    }
    case "import": {
      const options = readOptions(given, env);
      return { name, options, ...twoOperandsOf(name, rest, options, { env, read }) };
    }
    case "replicate":
      return replicateCommand(rest, readOptions(given, env), { env, read });
    case "inspect":
      return inspectCommandOf(rest, readOptions(given, env), { env, read });
    case "pool":
      return poolCommandOf(rest, readOptions(given, env), { env, read });
    case "upgrade":
      return upgradeCommandOf(rest, readOptions(given, env), { env, read });
    case "lifecycle": {
      const options = readOptions(given, env);
      return { name, options, ...lifecycleOperandsOf(rest, options, { env, read }) };
    }
    case "tier": {
      const options = readOptions(given, env);
      return { name, options, ...tierOperandsOf(rest, options, { env, read }) };
    }
    case "codec":
      if (rest.length > 0) throw new UsageError(`sherd codec takes no arguments; found "${rest[0]}"`);
      return { name, options: readOptions(given, env) };
    case "completion":
      return completionCommand(rest[0]);
    case "client":
      // start.ts runs the client if this is the first argument.
      throw new UsageError("the flags of sherd client follow the word client");
    case "version":
      return { name: "version" };
    default:
      throw unknownCommand(name, given.positional);
  }
}

/** Parses the arguments (without the program name) and the environment. Usage errors are returned as a Command. */
export function parseCommandLine(
  argv: readonly string[],
  env: Environment,
  read: ReadSettingFile = () => ({ kind: "absent" }),
): Command {
  try {
    return readCommand(argv, env, read);
  } catch (error) {
    if (error instanceof UsageError) return { name: "error", message: error.message };
    throw error;
  }
}

function replicateCommand(
  [verb, ...operands]: readonly string[],
  options: ServerOptions,
  settings: Parameters<typeof twoOperandsOf>[3],
): Command {
  if (verb === "verify") {
    return { name: "replicate verify", options, ...twoOperandsOf("replicate verify", operands, options, settings) };
  }
  if (verb !== "status" && verb !== "failed" && verb !== "retry") {
    throw new UsageError(
      "usage: sherd replicate verify A B, sherd replicate status SERVER[/BUCKET], or sherd replicate failed|retry BUCKET",
    );
  }

  const keys = rootKeys(options);
  const bucket =
    operands.length === 1 ? remoteOperandOf(operands[0] as string, keys, settings.env, settings.read) : null;

  if (verb === "status") {
    if (bucket?.prefix === "") return { name: "replicate status", options, server: bucket };
    throw new UsageError("sherd replicate status needs a server or a bucket: for example sherd replicate status one");
  }

  if (bucket === null || bucket.bucket === "") {
    throw new UsageError(`sherd replicate ${verb} needs one bucket: for example sherd replicate ${verb} one/photos`);
  }
  return { name: `replicate ${verb}`, options, bucket };
}
