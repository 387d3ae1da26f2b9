/** Parses the command line into a command, its flags and its drives. Usage errors are returned as a Command. */
import { findSetAlias } from "#app/client/aliases.ts";
import { ClientError } from "#app/client/call.ts";
import { FLAGS, type FlagName, type FlagRow, refuseOddSwitches } from "#app/client/flags.ts";
import { type Flag, fitsUsage, splitArguments } from "#app/config/arguments.ts";
import { endpointsOf, otherDrives, refuseQuotedVariables } from "#app/config/endpoint-arguments.ts";
import { type Environment, type ReadSettingFile, withSettingFiles } from "#app/config/environment-files.ts";
import { flagWithoutEffect, isSizeOfLogFile } from "#app/config/minio-flags.ts";
import { type GivenFlags, OPTION_ROWS, type OptionName, readOptions, type ServerOptions } from "#app/config/options.ts";
import { SFTP_SEPARATOR } from "#app/config/sftp-options.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { nearestOrHelp } from "#base/core/formats/nearest-name.ts";
import { homeFolder } from "#base/sys/machine.ts";
import type { OnDrives } from "./command.ts";
import { COMMANDS, CONNECTION_FLAGS, type CommandName, type CommandRow, onlyCallsServer } from "./commands.ts";
import { completionFor, SHELLS } from "./completion.ts";
import { namesServer } from "./heal-operands.ts";
import { commandHelp, GROUPS, groupHelp, settingsHelp, shortHelp } from "./help-text.ts";
import type { RemoteCommand } from "./remote/operands.ts";

export type Command =
  /** `otherDrives` is a warning that MinIO would serve other drives, or null. */
  | (OnDrives & { readonly name: "server"; readonly otherDrives: string | null })
  | (OnDrives & { readonly name: Exclude<OnDrives["name"], "server"> })
  | ({ readonly name: "remote" } & RemoteCommand)
  | { readonly name: "codec"; readonly options: ServerOptions }
  /** Text to print on standard output. */
  | { readonly name: "text"; readonly text: string }
  | { readonly name: "version" }
  | { readonly name: "error"; readonly message: string };

type Flags = ReadonlyMap<string, readonly string[]>;

const SETTINGS = new Map(
  OPTION_ROWS.flatMap(([key, { flag, value }]) => (flag === null ? [] : [[flag, { key, value }]])),
);
const OWN_FLAGS = [...Object.values<CommandRow>(COMMANDS).flatMap(({ flags }) => flags), ...CONNECTION_FLAGS].filter(
  (flag) => !SETTINGS.has(flag),
);
const LETTERS = new Map(Object.entries({ S: "certs-dir", C: "config-dir", h: "help", v: "version" }));

/** Every command that calls a server takes these. `--address` names the server on this machine. */
const REMOTE_FLAGS = [...CONNECTION_FLAGS, "address", "json", "quiet"];

/** The client's most common commands. Their closest matches here, such as "lost" for "ls", would mislead. */
const CLIENT_WORDS = ["admin", "alias", "cat", "cp", "ls", "mb", "mirror", "rb", "rm"];

function unknownCommand(name: string, positional: readonly string[]): UsageError {
  if (/[/{]/.test(name)) {
    return new UsageError(`name a command before the drives: sherd server ${positional.join(" ")}`);
  }

  if (Object.hasOwn(GROUPS, name)) {
    const verbs = Object.keys(COMMANDS).flatMap((whole) =>
      whole.startsWith(`${name} `) ? whole.split(" ").slice(1) : [],
    );
    return new UsageError(`sherd ${name} has these commands: ${verbs.join(", ")}`);
  }

  if (name === "mc") return new UsageError('the client is "sherd client"');
  if (CLIENT_WORDS.includes(name)) return new UsageError(`"${name}" is a client command: sherd client ${name}`);

  const known = [...Object.keys(COMMANDS), "help", "version"].map((command) => `"${command}"`);
  return new UsageError(`unknown command "${name}"; ${nearestOrHelp(`"${name}"`, known, "sherd --help")}`);
}

/**
 * Looks up a flag of any command, and throws UsageError for an unknown flag. As in MinIO, a flag may stand before its
 * command. So the command is asked later whether it has the flag.
 */
function flagOf(typed: string): Flag<string> {
  const bare = typed.replace(/^--?/, "");
  const name = LETTERS.get(bare) ?? bare;
  if (name === "help" || name === "version") return { name, value: null };
  if (OWN_FLAGS.includes(name)) return { name, value: (FLAGS[name as FlagName] as FlagRow).value ?? null };

  const setting = SETTINGS.get(name);
  if (setting !== undefined) return { name, value: setting.value };

  const unused = flagWithoutEffect(name);
  if (unused !== null) return { name, value: unused.takesValue ? "see MinIO" : null };

  const known = [...SETTINGS.keys(), ...OWN_FLAGS, "help", "version"].map((flag) => `--${flag}`);
  throw new UsageError(`unknown flag --${bare}; ${nearestOrHelp(`--${bare}`, known)}`);
}

function settingsIn(given: Flags): GivenFlags {
  const flags = new Map<OptionName, { flag: string; text: string }>();
  const ignored: string[] = [];

  for (const [flag, texts] of given) {
    if (OWN_FLAGS.includes(flag)) continue;

    const key = SETTINGS.get(flag)?.key;
    const text = key === "sftp" ? texts.join(SFTP_SEPARATOR) : (texts.at(-1) ?? "");
    if (key === undefined || isSizeOfLogFile(flag, text)) ignored.push(`--${flag}`);
    else flags.set(key, { flag, text });
  }
  return { flags, ignored };
}

/** Returns the given flags that `isOwn` picks from the table FLAGS. Throws UsageError for an invalid switch. */
function ownFlagsIn(given: Flags, isOwn: (flag: string) => boolean): OnDrives["flags"] {
  const flags = new Map([...given].filter(([flag]) => isOwn(flag))) as OnDrives["flags"];
  refuseOddSwitches(flags);
  return flags;
}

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

  if (name !== undefined) return commandHelp(name);
  if (first === undefined) return shortHelp();
  if (first === "settings") return settingsHelp();
  if (Object.hasOwn(GROUPS, first)) return groupHelp(first);
  if (isHelpCommand) throw unknownCommand(first, [first]);
  return shortHelp();
}

/**
 * Refuses flags that the command does not have. A command that ignored the flag of another would do what was not asked:
 * `sherd pool drain --dry-run` would drain.
 */
function refuseForeignFlags(name: CommandName, flags: Flags, callsServer: boolean): void {
  const { flags: own }: CommandRow = COMMANDS[name];
  const isShared = (flag: string): boolean =>
    callsServer ? REMOTE_FLAGS.includes(flag) : !OWN_FLAGS.includes(flag) && flag !== "read-only";

  if (name === "heal" && callsServer && flags.has("drive-wait"))
    throw new UsageError("--drive-wait is only for drives");
  if (name === "heal" && !callsServer && flags.has("force")) throw new UsageError("--force is only for a server");

  const foreign = [...flags.keys()].find((flag) => !own.includes(flag) && !isShared(flag));
  if (foreign !== undefined) throw new UsageError(`sherd ${name} has no flag --${foreign}; see sherd ${name} --help`);
}

/** Refuses variables named like a command's flag. A command that ignored `SHERD_DRY_RUN=on` would change data. */
function refuseFlagVariables(env: Environment): void {
  for (const flag of OWN_FLAGS) {
    const name = `SHERD_${flag.toUpperCase().replaceAll("-", "_")}`;
    if (env[name]) throw new UsageError(`${name} is not a setting: unset it. Commands take the flag --${flag}`);
  }
}

function isAlias(name: string, flags: Flags, env: Environment): boolean {
  const text = (flag: string): string | undefined => flags.get(flag)?.at(-1);
  return findSetAlias({ program: "sherd", shell: { env, homeFolder }, text }, name) !== undefined;
}

function completionCommand(typed: string | undefined): Command {
  const shell = SHELLS.find((known) => known === typed);
  if (shell === undefined) throw new UsageError(`sherd completion needs the name of a shell: ${SHELLS.join(", ")}`);
  return { name: "text", text: completionFor(shell) };
}

function readCommand(argv: readonly string[], ofProcess: Environment, read: ReadSettingFile): Command {
  const { words, flags } = splitArguments(argv, flagOf);
  const [first] = words;

  if (flags.has("version") || first === "version") return { name: "version" };
  if (flags.has("help") || first === undefined || first === "help") return { name: "text", text: helpFor(words) };

  const name = commandNameOf(words);
  if (name === undefined) throw unknownCommand(first, words);

  const operands = words.slice(name.split(" ").length);
  const healsServer = name === "heal" && namesServer(operands, (alias) => isAlias(alias, flags, ofProcess), read);
  refuseForeignFlags(name, flags, healsServer || onlyCallsServer(name));

  const settings = settingsIn(flags);
  const env = withSettingFiles(ofProcess, read);

  if (onlyCallsServer(name) || (name === "heal" && healsServer)) {
    refuseFlagVariables(env);
    const { operands: usage, examples, remote: run } = COMMANDS[name];
    const misuse = `sherd ${name} takes ${usage}: for example ${examples[0]}`;
    if (!healsServer && !fitsUsage(usage, operands.length)) throw new UsageError(misuse);

    const own = ownFlagsIn(flags, (flag) => Object.hasOwn(FLAGS, flag));
    return { name: "remote", run, usage, misuse, operands, flags: own, settings, env };
  }

  switch (name) {
    case "server": {
      refuseQuotedVariables(env);
      const endpoints = endpointsOf(name, operands, env);
      const options = readOptions(settings, env);
      return { name, options, endpoints, flags: new Map(), otherDrives: otherDrives(operands, env) };
    }
    case "plan":
    case "heal":
    case "quarantine":
    case "drive flush":
    case "drive repair": {
      refuseFlagVariables(env);
      // Not from SHERD_VOLUMES: only drives that are named explicitly are repaired.
      if (name === "drive repair" && operands.length === 0) {
        throw new UsageError("sherd drive repair needs the damaged drives: for example sherd drive repair ./data3");
      }

      const own = ownFlagsIn(flags, (flag) => OWN_FLAGS.includes(flag));
      return { name, options: readOptions(settings, env), endpoints: endpointsOf(name, operands, env), flags: own };
    }
    case "codec":
      if (operands.length > 0) throw new UsageError(`sherd codec takes no arguments; found "${operands[0]}"`);
      return { name, options: readOptions(settings, env) };
    case "completion":
      return completionCommand(operands[0]);
    case "client":
      // start.ts runs the client if this is the first argument.
      throw new UsageError("put the flags after `sherd client`");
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
    if (error instanceof UsageError || error instanceof ClientError) return { name: "error", message: error.message };
    throw error;
  }
}
