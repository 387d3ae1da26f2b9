/**
 * Converts the values of a Parquet column to those of S3 Select. Throws SelectError. Source: the Parquet format,
 * "Logical Types".
 */
import { parseFloat16 } from "hyparquet/src/convert.js";
import { SelectError } from "../values/errors.ts";
import { type DatePart, inRange, Timestamp } from "../values/timestamp.ts";
import { Decimal, Float, integer, type Value } from "../values/value.ts";
import { Cursor, damaged } from "./cursor.ts";
import { plain, type Stored } from "./encodings.ts";
import type { Chunk } from "./footer.ts";
import { annotationOf, type Element } from "./schema.ts";

const DAY_MS = 86_400_000;
const JULIAN_DAY_OF_1970 = 2_440_588;
/** Enough for the 76 digits of the widest decimals. */
const DECIMAL_BYTES_MAX = 32;
const SCALE_MAX = 76;
const BOUND_BYTES_MAX = 4096;
const UNITS_PER_MS: Readonly<Record<string, bigint>> = { MILLIS: 1n, MICROS: 1000n, NANOS: 1_000_000n };
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

export type Convert = (stored: Stored) => Value;

/** The least and the greatest value of a chunk, without its nulls. */
export interface Bounds {
  readonly min: Value;
  readonly max: Value;
}

/**
 * Returns the function that converts a column's stored values, or throws UnsupportedParquetType. An annotation that
 * does not fit the physical type is ignored.
 */
export function converterOf(element: Element): Convert {
  switch (element.type) {
    case "BOOLEAN":
      return (stored) => stored as boolean;
    case "FLOAT":
      return (stored) => new Float(shortestFloat32(stored as number));
    case "DOUBLE":
      return (stored) => new Float(stored as number);
    case "INT96":
      return (stored) => int96(stored as Uint8Array);
    case "INT32":
    case "INT64":
      return integerConverter(element) as Convert;
    case "BYTE_ARRAY":
    case "FIXED_LEN_BYTE_ARRAY":
    case undefined:
      return bytesConverter(element) as Convert;
  }
}

/**
 * Returns the least and the greatest value of a column chunk. Returns null if the chunk has no statistics, or if their
 * order may not be that of the converted values.
 */
export function boundsOf({ min, max }: Chunk, element: Element): Bounds | null {
  const isBytes = element.type === "BYTE_ARRAY" || element.type === "FIXED_LEN_BYTE_ARRAY";
  const isOrdered = !isBytes || ["STRING", "UTF8", "DECIMAL"].includes(annotationOf(element) ?? "");
  if (min === undefined || max === undefined || !isOrdered || element.type === "INT96") return null;
  if (Math.max(min.length, max.length) > BOUND_BYTES_MAX) return null;

  const convert = converterOf(element);
  const bound = (bytes: Uint8Array): Value => {
    if (isBytes) return convert(bytes);
    const decode = plain(new Cursor(bytes), element);
    return convert(decode());
  };
  const bounds = { min: bound(min), max: bound(max) };

  // A writer may have cut a long bound inside of a character.
  const isCut = [bounds.min, bounds.max].some((value) => typeof value === "string" && value.includes("\ufffd"));
  return isCut ? null : bounds;
}

function integerConverter(element: Element): (stored: number | bigint) => Value {
  const annotation = annotationOf(element) ?? "";
  if (annotation === "DATE") return (days) => timestamp(Number(days) * DAY_MS, "day") ?? whole(days);

  if (annotation === "DECIMAL") {
    const scale = scaleOf(element);
    return (digits) => decimal(BigInt(digits), scale);
  }
  if (annotation.startsWith("TIMESTAMP")) {
    const unit = element.logical_type?.unit ?? annotation.slice("TIMESTAMP_".length);
    const unitsPerMs = UNITS_PER_MS[unit] ?? 1n;
    return (units) => timestamp(floorDivide(BigInt(units), unitsPerMs), "second") ?? whole(units);
  }
  if (annotation.startsWith("UINT_") || element.logical_type?.isSigned === false) {
    return (bits) => (typeof bits === "number" ? bits >>> 0 : decimal(BigInt.asUintN(64, bits), 0));
  }

  return whole;
}

function bytesConverter(element: Element): (stored: Uint8Array) => Value {
  const annotation = annotationOf(element);
  const length = element.type === "FIXED_LEN_BYTE_ARRAY" ? element.type_length : undefined;

  if (annotation === "DECIMAL") {
    const scale = scaleOf(element);
    return (bytes) => decimal(signedBigEndian(bytes), scale);
  }
  if (annotation === "FLOAT16" && length === 2) return (bytes) => new Float(parseFloat16(bytes) ?? Number.NaN);
  if (annotation === "UUID" && length === 16) return uuid;
  if (annotation === "INTERVAL") {
    throw new SelectError("UnsupportedParquetType", "Parquet's type INTERVAL is not supported.");
  }

  return (bytes) => UTF8.decode(bytes);
}

function whole(stored: number | bigint): Value {
  return typeof stored === "number" ? stored : integer(stored);
}

/** Converts ms since 1970 to a timestamp in UTC, or returns null outside the years 1 to 9999. */
function timestamp(ms: number, precision: DatePart): Timestamp | null {
  return inRange(new Timestamp(ms, 0, precision));
}

/** Converts an INT96 timestamp, which has the nanoseconds of the day and the Julian day. */
function int96(bytes: Uint8Array): Value {
  const { view } = new Cursor(bytes);
  const days = view.getInt32(8, true) - JULIAN_DAY_OF_1970;
  const ms = days * DAY_MS + floorDivide(view.getBigInt64(0, true), 1_000_000n);
  return timestamp(ms, "second") ?? new Float(ms);
}

function floorDivide(dividend: bigint, divisor: bigint): number {
  return Number(dividend / divisor) - Number(dividend % divisor < 0n);
}

function scaleOf(element: Element): number {
  const scale = element.logical_type?.scale ?? element.scale ?? 0;
  if (scale < 0 || scale > SCALE_MAX) {
    throw new SelectError("UnsupportedParquetType", `A decimal has 0 to ${SCALE_MAX} digits after its point.`);
  }
  return scale;
}

/** Returns `digits` divided by ten to the power of `scale`. */
function decimal(digits: bigint, scale: number): Value {
  if (scale === 0) return integer(digits) ?? new Decimal(String(digits));

  const sign = digits < 0n ? "-" : "";
  const text = String(digits < 0n ? -digits : digits).padStart(scale + 1, "0");
  return new Decimal(`${sign}${text.slice(0, -scale)}.${text.slice(-scale)}`);
}

function signedBigEndian(bytes: Uint8Array): bigint {
  if (bytes.length > DECIMAL_BYTES_MAX) throw damaged("a decimal has too many digits");
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x0${hex(bytes)}`));
}

function uuid(bytes: Uint8Array): string {
  return hex(bytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

/** Returns a short decimal that means the same float of 32 bits: 1.1, and not 1.100000023841858. */
function shortestFloat32(value: number): number {
  for (let digits = 6; digits < 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return Number(value.toPrecision(9));
}
