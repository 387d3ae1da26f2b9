/** Splits a command line into words and flags, for every command of `sherd` and of the client. */
import { UsageError } from "./usage-error.ts";

export interface Flag<Name> {
  readonly name: Name;
  /** What its value is, such as "DIR". Null for a switch. */
  readonly value: string | null;
}

export interface SplitArguments<Name> {
  /** The name of the command, and its operands. */
  readonly words: readonly string[];
  /** The values of each flag, in their order. That of a switch is "on", unless one is attached. */
  readonly flags: ReadonlyMap<Name, readonly string[]>;
}

const FLAG = /^(--?[A-Za-z][^=]*)(?:=(.*))?$/s;

/**
 * Splits a command line into words and flags. A flag is `--name value` or `--name=value`, with one dash or two,
 * anywhere before `--`. `flagOf` gets it with its dashes, and the words before it. Both throw UsageError.
 */
export function splitArguments<Name>(
  argv: readonly string[],
  flagOf: (typed: string, words: readonly string[]) => Flag<Name>,
): SplitArguments<Name> {
  const rest = [...argv];
  const words: string[] = [];
  const flags = new Map<Name, string[]>();

  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    const [, typed, attached] = FLAG.exec(argument) ?? [];
    if (typed === undefined) {
      words.push(...(argument === "--" ? rest.splice(0) : [argument]));
      continue;
    }

    const { name, value } = flagOf(typed, words);
    const text = attached ?? (value === null ? "on" : rest.shift());
    if (text === undefined) throw new UsageError(`${typed} needs a value: ${value}`);
    flags.set(name, [...(flags.get(name) ?? []), text]);
  }

  return { words, flags };
}

/**
 * Returns whether a command accepts `count` operands. `usage` is the operands of a usage line, in which `[A]` is
 * optional and `A…` repeats.
 */
export function fitsUsage(usage: string, count: number): boolean {
  const words = usage.split(" ");
  const least = words.filter((word) => !/^\[[^\]]*\]$/.test(word)).length;
  const most = usage.includes("…") ? Number.POSITIVE_INFINITY : words.length;
  return count >= least && count <= most;
}
