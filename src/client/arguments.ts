/** Splits the client's arguments into a command of the table, its flags and its operands. Throws UsageError. */
import { UsageError } from "../config/usage-error.ts";
import { type ClientCommand, COMMAND_TABLE, OLD_BEGINNINGS, SAME_WORDS } from "./command-table.ts";
import { FLAGS, type FlagName, type FlagRow, GLOBAL_FLAGS } from "./flags.ts";

export interface Arguments {
  /** The words that name a command, or a group of them. */
  readonly name: string;
  /** Undefined for a group. */
  readonly command: ClientCommand | undefined;
  readonly operands: readonly string[];
  readonly flags: ReadonlyMap<FlagName, readonly string[]>;
}

const FLAG = /^--?([^-=][^=]*)(?:=(.*))?$/s;

/** Flags have one dash or two, and stand anywhere after the words of their command. */
export function readArguments(argv: readonly string[]): Arguments {
  const rest = [...argv];
  const operands: string[] = [];
  const flags = new Map<FlagName, string[]>();
  let name = "";

  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    const [, typed, attached] = FLAG.exec(argument) ?? [];

    if (argument === "--") {
      operands.push(...rest.splice(0));
    } else if (typed !== undefined) {
      const flag = flagNamed(typed, name, argument.startsWith("--"));
      flags.set(flag, [...(flags.get(flag) ?? []), valueOfFlag(flag, attached, rest)]);
    } else if (COMMAND_TABLE.has(name)) {
      operands.push(argument);
    } else if (name === "anonymous" && /^(?:none|download|upload|public)$/.test(argument)) {
      name = "anonymous set"; // as in `mc policy download TARGET`
      operands.push(argument);
    } else {
      name = longerName(name, argument);
    }
  }

  const command = COMMAND_TABLE.get(name);
  if (command !== undefined && !flags.has("help")) checkCount(name, command, operands.length);
  return { name, command, operands, flags };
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
    `this client has no command "${typed}"; --help lists those that it has. For others, use the console or MinIO's mc`,
  );
}

function flagNamed(typed: string, name: string, hasTwoDashes: boolean): FlagName {
  const command = COMMAND_TABLE.get(name);
  const spellings = (flag: FlagName): string[] => [flag, ...((FLAGS[flag] as FlagRow).also ?? [])];
  const flag = [...(command?.flags ?? []), ...GLOBAL_FLAGS].find((one) => spellings(one).includes(typed));
  if (flag !== undefined) return flag;

  if (!hasTwoDashes && command?.operands.includes("SECRET") === true) {
    throw new UsageError(`"${name}" has no such flag; put -- before a secret that begins with a dash`);
  }
  throw new UsageError(`${name === "" ? "this client" : `"${name}"`} has no flag ${hasTwoDashes ? "--" : "-"}${typed}`);
}

/** Takes the value from `rest` if it is not attached with `=`. */
function valueOfFlag(flag: FlagName, attached: string | undefined, rest: string[]): string {
  const { value }: FlagRow = FLAGS[flag];
  if (value === undefined) {
    if (attached === undefined || /^(?:true|false|1|0)$/i.test(attached)) return attached ?? "true";
    throw new UsageError(`--${flag} is true or false`);
  }

  const text = attached ?? rest.shift();
  if (text === undefined) throw new UsageError(`--${flag} needs a value: ${value}`);
  return text;
}

function checkCount(name: string, { operands }: ClientCommand, count: number): void {
  const words = operands.split(" ");
  const least = words.filter((word) => !word.startsWith("[")).length;
  const most = operands.includes("…") ? Number.POSITIVE_INFINITY : words.length;
  if (count < least || count > most) throw new UsageError(`usage: ${name} [FLAGS] ${operands}`);
}
