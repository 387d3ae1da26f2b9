/** Finds the command of the table that the client's arguments name. Throws UsageError. */
import { type Flag, fitsUsage, splitArguments } from "#app/config/arguments.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { type ClientCommand, COMMAND_TABLE, OLD_BEGINNINGS, SAME_WORDS } from "./command-table.ts";
import { FLAGS, type FlagName, type FlagRow, GLOBAL_FLAGS, refuseOddSwitches } from "./flags.ts";

export interface Arguments {
  /** The words that name a command, or a group of them. */
  readonly name: string;
  /** Undefined for a group. */
  readonly command: ClientCommand | undefined;
  readonly operands: readonly string[];
  readonly flags: ReadonlyMap<FlagName, readonly string[]>;
}

/**
 * Parses the client's command line, and throws UsageError if it is invalid. Flags stand anywhere after the words of
 * their command.
 */
export function readArguments(argv: readonly string[]): Arguments {
  const { words, flags } = splitArguments(argv, (typed, before) => flagNamed(typed, nameIn(before).name));
  refuseOddSwitches(flags);

  const { name, operands } = nameIn(words);
  const command = COMMAND_TABLE.get(name);
  if (command !== undefined && !flags.has("help") && !fitsUsage(command.operands, operands.length)) {
    throw new UsageError(`usage: ${name} [FLAGS] ${command.operands}`);
  }
  return { name, command, operands, flags };
}

function nameIn(words: readonly string[]): Pick<Arguments, "name" | "operands"> {
  let name = "";
  for (const [at, word] of words.entries()) {
    // As in `mc policy download TARGET`.
    if (name === "anonymous" && /^(?:none|download|upload|public)$/.test(word)) name = "anonymous set";
    if (COMMAND_TABLE.has(name)) return { name, operands: words.slice(at) };
    name = longerName(name, word);
  }
  return { name, operands: [] };
}

/** Returns the commands that have this name, or are in the group of this name. */
export function commandsIn(name: string): [string, ClientCommand][] {
  return [...COMMAND_TABLE].filter(([whole]) => name === "" || `${whole} `.startsWith(`${name} `));
}

function longerName(before: string, word: string): string {
  const typed = `${before} ${word}`.trim();
  const usual = `${before} ${SAME_WORDS.get(word) ?? word}`.trim();
  const name = OLD_BEGINNINGS.get(usual) ?? usual;
  if (name === "config" || commandsIn(name).length > 0) return name;

  throw new UsageError(
    `this client has no command "${typed}"; --help lists the supported commands. The console and "sherd --help" have more`,
  );
}

function flagNamed(typed: string, name: string): Flag<FlagName> {
  const command = COMMAND_TABLE.get(name);
  for (const flag of [...(command?.flags ?? []), ...GLOBAL_FLAGS]) {
    const { spelled = flag, also = [], value }: FlagRow = FLAGS[flag];
    if ([spelled, ...also].includes(typed.replace(/^--?/, ""))) return { name: flag, value: value ?? null };
  }

  if (!typed.startsWith("--") && command?.operands.includes("SECRET") === true) {
    throw new UsageError(`"${name}" has no such flag; put -- before a secret that begins with a dash`);
  }
  throw new UsageError(`${name === "" ? "this client" : `"${name}"`} has no flag ${typed}`);
}
