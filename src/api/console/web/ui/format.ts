/** Numbers, sizes, times and names as the console shows them. */
import { withVisibleControls } from "#base/core/formats/visible-name.ts";

export const DAY_MS = 86_400_000;

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
const LOCALE = "en-GB";
const NUMBER = new Intl.NumberFormat(LOCALE);
export const CLOCK = new Intl.DateTimeFormat(LOCALE, { timeStyle: "short" });
export const CLOCK_WITH_SECONDS = new Intl.DateTimeFormat(LOCALE, { timeStyle: "medium" });
export const DAY = new Intl.DateTimeFormat(LOCALE, { day: "numeric", month: "short" });
const DATE = new Intl.DateTimeFormat(LOCALE, { dateStyle: "medium" });

/** Formats a size in IEC units with three digits: 1234567 becomes "1.18 MiB". */
export function formatBytes(bytes: number): string {
  let value = bytes;
  let unit = 0;
  for (; Math.abs(value) >= 999.5 && unit < UNITS.length - 1; unit++) value /= 1024;

  return `${value.toFixed(unit === 0 ? 0 : decimalsOf(value))} ${UNITS[unit]}`;
}

/** The decimals that make three digits. */
function decimalsOf(value: number): number {
  if (Math.abs(value) >= 99.95) return 0;
  return Math.abs(value) >= 9.995 ? 1 : 2;
}

/** Formats a change of size, such as "+1.90 TiB" or "−410 GiB". */
export function formatChange(bytes: number): string {
  return `${bytes < 0 ? "−" : "+"}${formatBytes(Math.abs(bytes))}`;
}

/** Formats a count: 1234 becomes "1,234". */
export function formatCount(count: number): string {
  return NUMBER.format(count);
}

/** Formats a count with its noun, such as "1 bucket" or "1,200 buckets". */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`;
}

/** Formats a time in the browser's time zone: "Today, 11:04", "16 Dec, 09:15", or "3 Mar 2021". */
export function formatTime(timeMs: number): string {
  const time = new Date(timeMs);
  const midnight = (date: Date): number => new Date(date).setHours(0, 0, 0, 0);
  const days = Math.round((midnight(time) - midnight(new Date())) / DAY_MS);

  const near = ["Yesterday", "Today", "Tomorrow"][days + 1];
  if (near === undefined && Math.abs(days) > 180) return DATE.format(time);
  return `${near ?? DAY.format(time)}, ${CLOCK.format(time)}`;
}

/** Like `formatTime`, with the time of day to the second: "Today, 11:04:31", "3 Mar 2021, 09:15:00". */
export function formatExactTime(timeMs: number): string {
  const [day] = formatTime(timeMs).split(", ");
  return `${day}, ${CLOCK_WITH_SECONDS.format(timeMs)}`;
}

/** A time inside a sentence: "today at 11:04", "16 Dec at 09:15". */
export function formatMoment(timeMs: number): string {
  return formatTime(timeMs)
    .replace(/^[TY]/, (first) => first.toLowerCase())
    .replace(", ", " at ");
}

/** Formats a duration, such as "40 seconds", "5 minutes", "3 hours" or "41 days". */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 90) return plural(seconds, "second");
  if (seconds < 5400) return plural(Math.round(seconds / 60), "minute");
  if (seconds < 129_600) return plural(Math.round(seconds / 3600), "hour");
  return plural(Math.round(seconds / 86_400), "day");
}

/** Makes control characters and direction marks visible, so that a name cannot pose as another one. */
export function visibleName(name: string): string {
  return withVisibleControls(name);
}

/** Whether a text has the filter in it, in any case. */
export function matchesFilter(text: string, filter: string): boolean {
  return text.toLowerCase().includes(filter.toLowerCase());
}
