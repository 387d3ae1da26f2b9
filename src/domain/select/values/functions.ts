/**
 * Defines the functions of S3 Select with ordinary call syntax: name, number of arguments and implementation. Throws
 * SelectError.
 */
import { SelectError } from "./errors.ts";
import type { TrimSide } from "./statement.ts";
import { parseTimestamp, Timestamp } from "./timestamp.ts";
import { formatTimestamp } from "./timestamp-format.ts";
import { equalValues, isAbsent, type Value } from "./value.ts";

export interface SelectFunction {
  readonly argumentsMin: number;
  readonly argumentsMax: number;
  readonly run: (args: readonly Value[], nowMs: number) => Value;
}

function textOf(value: Value, name: string): string {
  if (typeof value === "string") return value;
  throw new SelectError("IncorrectSqlFunctionArgumentType", `${name} needs a string.`);
}

/** Makes a function that takes one string. Its result is null if the argument is null or MISSING. */
function ofText(name: string, run: (text: string) => Value): SelectFunction {
  return {
    argumentsMin: 1,
    argumentsMax: 1,
    run: ([value]) => (isAbsent(value) ? null : run(textOf(value, name))),
  };
}

const charLength = ofText("CHAR_LENGTH", (text) => characterCount(text));

const BY_NAME: Readonly<Record<string, SelectFunction>> = {
  char_length: charLength,
  character_length: charLength,
  lower: ofText("LOWER", (text) => text.toLowerCase()),
  upper: ofText("UPPER", (text) => text.toUpperCase()),
  substring: { argumentsMin: 2, argumentsMax: 3, run: substring },
  coalesce: {
    argumentsMin: 1,
    argumentsMax: 1000,
    run: (args) => args.find((value) => !isAbsent(value)) ?? null,
  },
  nullif: { argumentsMin: 2, argumentsMax: 2, run: ([a, b]) => (equalValues(a, b) ? null : a) },
  utcnow: { argumentsMin: 0, argumentsMax: 0, run: (_, nowMs) => new Timestamp(nowMs, 0, "second") },
  to_timestamp: ofText("TO_TIMESTAMP", (text) => {
    const timestamp = parseTimestamp(text.trim());
    if (timestamp === null) {
      throw new SelectError("ValueParseFailure", "The argument of TO_TIMESTAMP is not a timestamp.");
    }
    return timestamp;
  }),
  to_string: {
    argumentsMin: 2,
    argumentsMax: 2,
    run([timestamp, pattern]) {
      if (isAbsent(timestamp) || isAbsent(pattern)) return null;
      if (!(timestamp instanceof Timestamp)) {
        throw new SelectError("IncorrectSqlFunctionArgumentType", "TO_STRING needs a timestamp.");
      }
      return formatTimestamp(timestamp, textOf(pattern, "TO_STRING"));
    },
  },
};

export const FUNCTIONS: ReadonlyMap<string, SelectFunction> = new Map(Object.entries(BY_NAME));

const SURROGATES = /[\ud800-\udfff]/;

function characterCount(text: string): number {
  return SURROGATES.test(text) ? [...text].length : text.length;
}

/**
 * Returns up to `length` characters from `start` on. The first character is 1. If `start` is less, the places before
 * the text count as characters.
 */
function substring([value, start, length]: readonly Value[]): Value {
  if (isAbsent(value) || isAbsent(start) || length === null) return null;

  const text = textOf(value, "SUBSTRING");
  if (typeof start !== "number" || (length !== undefined && typeof length !== "number")) {
    throw new SelectError("IncorrectSqlFunctionArgumentType", "SUBSTRING needs whole numbers.");
  }
  if (typeof length === "number" && length < 0) {
    throw new SelectError("EvaluatorInvalidArguments", "SUBSTRING needs a length that is not negative.");
  }

  const from = Math.max(0, start - 1);
  const to = typeof length === "number" ? Math.max(0, start - 1 + length) : Number.POSITIVE_INFINITY;
  return SURROGATES.test(text) ? [...text].slice(from, to).join("") : text.slice(from, to);
}

/** Removes characters at one or both ends, by default spaces. */
export function trim(text: string, side: TrimSide, characters: string | null): string {
  const set = new Set(characters === null ? [" "] : [...characters]);
  const parts = SURROGATES.test(text) ? [...text] : text;

  let from = 0;
  let to = parts.length;
  while (side !== "trailing" && from < to && set.has(parts[from] as string)) from++;
  while (side !== "leading" && to > from && set.has(parts[to - 1] as string)) to--;

  return typeof parts === "string" ? parts.slice(from, to) : parts.slice(from, to).join("");
}
