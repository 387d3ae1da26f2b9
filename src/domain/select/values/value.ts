/**
 * Values of S3 Select: types, comparison, and formatting for the output. undefined is MISSING. Integers are numbers if
 * that is exact, otherwise bigints of up to 64 bits. Float marks decimals and floats, so that 2.0 / 4 is not an integer
 * division.
 */
import { resultTooLong } from "./errors.ts";
import { Timestamp, timestampText } from "./timestamp.ts";

/** A number whose type is not an integer. */
export class Float {
  constructor(readonly value: number) {}
}

/** A decimal of a Parquet file. It is calculated with as a Float, and written with all its digits. */
export class Decimal extends Float {
  constructor(readonly text: string) {
    super(Number(text));
  }
}

export type StructValue = ReadonlyMap<string, Value>;
type List = readonly Value[];
export type Value = undefined | null | boolean | number | bigint | string | Float | Timestamp | List | StructValue;

/** Longest record in the input or the output. */
export const RECORD_CHARACTERS_MAX = 1024 * 1024;
/** Most fields of a CSV record, and most values in a JSON record. Each may take 100 times the memory of its text. */
export const RECORD_VALUES_MAX = 100_000;
const INT64_MAX = 2n ** 63n - 1n;
const INT64_MIN = -(2n ** 63n);

// Character codes.
const PLUS = 43;
const MINUS = 45;
const ZERO = 48;

/** Returns an integer as a number if that is exact, otherwise as a bigint. null if it needs more than 64 bits. */
export function integer(value: bigint): number | bigint | null {
  if (value > INT64_MAX || value < INT64_MIN) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/**
 * Parses an integer with an optional sign and spaces around. Returns null if the text is none, or if it needs more than
 * 64 bits.
 */
export function parseInteger(text: string): number | bigint | null {
  const short = shortInteger(text);
  if (short !== null) return short;

  const trimmed = text.trim();
  if (!/^[+-]?\d{1,40}$/.test(trimmed)) return null;
  return integer(BigInt(trimmed.startsWith("+") ? trimmed.slice(1) : trimmed));
}

/** The fast path of `parseInteger`: a sign and digits that certainly fit into a number. Null for any other text. */
function shortInteger(text: string): number | null {
  const { length } = text;
  if (length === 0 || length >= 16) return null;

  const first = text.charCodeAt(0);
  const start = first === MINUS || first === PLUS ? 1 : 0;
  if (start === length) return null;

  let value = 0;
  for (let at = start; at < length; at++) {
    const digit = text.charCodeAt(at) - ZERO;
    if (digit < 0 || digit > 9) return null;
    value = value * 10 + digit;
  }
  return first === MINUS ? 0 - value : value;
}

/** Longer texts are not taken for numbers. */
const NUMBER_CHARACTERS_MAX = 400;
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d{1,4})?$/;

/** Parses an integer, decimal or float. Returns null if the text is none. */
export function parseNumber(text: string): number | bigint | Float | null {
  const whole = parseInteger(text);
  if (whole !== null) return whole;

  const trimmed = text.trim();
  if (trimmed.length > NUMBER_CHARACTERS_MAX || !DECIMAL.test(trimmed)) return null;
  const value = Number(trimmed);
  return Number.isFinite(value) ? new Float(value) : null;
}

/** Whether the value is null or MISSING. */
export function isAbsent(value: Value): value is null | undefined {
  return value === null || value === undefined;
}

export function isNumeric(value: Value): value is number | bigint | Float {
  return typeof value === "number" || value instanceof Float || typeof value === "bigint";
}

export function isStruct(value: Value): value is StructValue {
  return value instanceof Map;
}

/** Returns -1, 0 or 1, or null if the values are not comparable. Neither may be null or MISSING. */
export function compareValues(a: Value, b: Value): number | null {
  if (typeof a === "number" && typeof b === "number") return compareNumbers(a, b);
  if (typeof a === "string" && typeof b === "string") return a === b ? 0 : compareText(a, b);

  if (isNumeric(a) && isNumeric(b)) {
    const x = a instanceof Float ? a.value : a;
    const y = b instanceof Float ? b.value : b;
    return Number.isNaN(x) || Number.isNaN(y) ? null : compareNumbers(x, y);
  }

  if (typeof a === "boolean" && typeof b === "boolean") return Number(a) - Number(b);
  if (a instanceof Timestamp && b instanceof Timestamp) return Math.sign(a.ms - b.ms);
  return null;
}

function compareNumbers(a: number | bigint, b: number | bigint): number {
  if (a < b) return -1;
  return a > b ? 1 : 0;
}

/**
 * Compares by code point, like UTF-8 bytes. JavaScript compares UTF-16 units, which gives another order for characters
 * with surrogates.
 */
function compareText(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i);
    const y = b.charCodeAt(i);
    if (x === y) continue;
    if (isSurrogate(x) !== isSurrogate(y)) return isSurrogate(x) ? 1 : -1;
    return x < y ? -1 : 1;
  }
  return a.length < b.length ? -1 : 1;
}

function isSurrogate(unit: number): boolean {
  return unit >= 0xd800 && unit <= 0xdfff;
}

/** Compares lists and objects by their members, and other values by compareValues. */
export function equalValues(a: Value, b: Value): boolean {
  if (a === b) return true;
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((value: Value, i) => equalValues(value, b[i] as Value));
  }
  if (isStruct(a) && isStruct(b)) {
    return a.size === b.size && [...a].every(([name, value]) => b.has(name) && equalValues(value, b.get(name)));
  }
  return a !== null && b !== null && a !== undefined && b !== undefined && compareValues(a, b) === 0;
}

/** Returns the text for a CSV field. It is empty for null and MISSING. */
export function csvText(value: Value): string {
  if (typeof value === "string") return value;
  if (value === undefined || value === null) return "";
  if (typeof value !== "object") return String(value);
  if (value instanceof Decimal) return value.text;
  if (value instanceof Float) return String(value.value);
  return value instanceof Timestamp ? timestampText(value) : jsonText(value);
}

/** Formats a value as JSON. Throws SelectError if an object exceeds the length limit of a record. */
function jsonText(value: Value): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (value === undefined || value === null) return "null";
  if (value instanceof Decimal) return value.text;
  if (value instanceof Float) return Number.isFinite(value.value) ? String(value.value) : "null";
  if (value instanceof Timestamp) return `"${timestampText(value)}"`;
  if (Array.isArray(value)) return `[${value.map((member: Value) => jsonText(member)).join(",")}]`;
  if (isStruct(value)) return jsonObject(value);
  return String(value);
}

/** Formats members in order. MISSING ones are left out. Throws OverMaxRecordSize as soon as they exceed a record. */
export function jsonObject(members: Iterable<readonly [string, Value]>): string {
  const shown: string[] = [];
  let characters = 0;
  for (const [name, value] of members) {
    if (value === undefined) continue;

    const member = `${JSON.stringify(name)}:${jsonText(value)}`;
    characters += member.length;
    if (characters > RECORD_CHARACTERS_MAX) throw resultTooLong();
    shown.push(member);
  }
  return `{${shown.join(",")}}`;
}

/** Copies text that is kept beyond its record. A part of a string keeps the whole string in memory. */
export function detached(text: string): string {
  return Buffer.from(text).toString();
}
