/**
 * Times as Go writes them, as nanoseconds since 1970 in a bigint. `parseRfc3339` accepts up to nine decimals and
 * returns null for anything else.
 */
import { trimEndOf } from "./trim.ts";

/** Go's zero `time.Time`: 0001-01-01T00:00:00Z. */
export const GO_ZERO_TIME = -62_135_596_800n * 1_000_000_000n;

const RFC3339 = /^(\d{4})-(\d\d)-(\d\d)[Tt](\d\d):(\d\d):(\d\d)(?:\.(\d{1,9}))?(?:[Zz]|([+-])(\d\d):(\d\d))$/;
const SECONDS_PER_DAY = 86_400;

/** Parses an RFC 3339 time into nanoseconds since the Unix epoch. Returns null if it is malformed. */
export function parseRfc3339(text: string): bigint | null {
  const match = RFC3339.exec(text);
  if (match === null) return null;

  const field = (index: number): number => Number(match[index] ?? "0");
  const month = field(2);
  const day = field(3);
  if (month < 1 || month > 12 || day < 1 || day > 31) return null;

  const hour = field(4);
  const minute = field(5);
  const second = field(6);
  if (hour > 23 || minute > 59 || second > 60) return null;

  const zone = (match[8] === "-" ? -1 : 1) * (field(9) * 3600 + field(10) * 60);
  const days = daysFromCivil(field(1), month, day);
  const seconds = days * SECONDS_PER_DAY + hour * 3600 + minute * 60 + second - zone;
  return BigInt(seconds) * 1_000_000_000n + BigInt((match[7] ?? "").padEnd(9, "0"));
}

/** Formats a time in UTC like Go's RFC3339Nano: without trailing zeros in the fraction. */
export function formatRfc3339(nanoseconds: bigint): string {
  const inSecond = ((nanoseconds % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
  const seconds = Number((nanoseconds - inSecond) / 1_000_000_000n);
  const days = Math.floor(seconds / SECONDS_PER_DAY);
  const inDay = seconds - days * SECONDS_PER_DAY;
  const { year, month, day } = civilFromDays(days);

  const two = (value: number): string => String(value).padStart(2, "0");
  const clock = `${two(Math.floor(inDay / 3600))}:${two(Math.floor(inDay / 60) % 60)}:${two(inDay % 60)}`;
  const fraction = inSecond === 0n ? "" : `.${trimEndOf(inSecond.toString().padStart(9, "0"), "0")}`;
  return `${String(year).padStart(4, "0")}-${two(month)}-${two(day)}T${clock}${fraction}Z`;
}

/**
 * Returns the days from 1970-01-01 to a Gregorian date. Its years begin in March, so that a leap day is the last day of
 * a year.
 */
function daysFromCivil(year: number, month: number, day: number): number {
  const y = month <= 2 ? year - 1 : year;
  const era = Math.floor(y / 400);
  const yearOfEra = y - era * 400;
  const dayOfYear = Math.floor((153 * (month + (month > 2 ? -3 : 9)) + 2) / 5) + day - 1;
  const dayOfEra = yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear;
  return era * 146_097 + dayOfEra - 719_468;
}

function civilFromDays(days: number): { year: number; month: number; day: number } {
  const shifted = days + 719_468;
  const era = Math.floor(shifted / 146_097);
  const dayOfEra = shifted - era * 146_097;

  const leapDays = Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096);
  const yearOfEra = Math.floor((dayOfEra - leapDays) / 365);
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));

  const shiftedMonth = Math.floor((5 * dayOfYear + 2) / 153);
  const month = shiftedMonth + (shiftedMonth < 10 ? 3 : -9);
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0);
  return { year, month, day: dayOfYear - Math.floor((153 * shiftedMonth + 2) / 5) + 1 };
}

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const HTTP_DATE = /^[A-Z][a-z]{2}, (\d\d) ([A-Z][a-z]{2}) (\d{4}) (\d\d):(\d\d):(\d\d) GMT$/;

/** Parses an HTTP date (IMF-fixdate) into nanoseconds since 1970. Returns null for anything else. */
export function parseHttpDate(text: string): bigint | null {
  const match = HTTP_DATE.exec(text);
  const month = MONTHS.indexOf(match?.[2] ?? "");
  if (match === null || month < 0) return null;

  const month2 = String(month + 1).padStart(2, "0");
  return parseRfc3339(`${match[3]}-${month2}-${match[1]}T${match[4]}:${match[5]}:${match[6]}Z`);
}

const UNIT_MS: Readonly<Record<string, number>> = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1e3, m: 6e4, h: 36e5 };

/** Parses a duration as Go writes it, such as `1m30s` or `250µs`, into milliseconds. Null if malformed or negative. */
export function parseGoDuration(text: string): number | null {
  const unsigned = text.replace(/^\+/, "");
  if (unsigned === "0") return 0;

  const parts = [...unsigned.matchAll(/(\d{1,18}(?:\.\d{0,18})?|\.\d{1,18})(ns|us|µs|ms|s|m|h)/gy)];
  if (parts.length === 0 || parts.map(([whole]) => whole).join("") !== unsigned) return null;
  return parts.reduce((ms, [, count, unit]) => ms + Number(count) * (UNIT_MS[unit ?? ""] ?? 0), 0);
}
