/** Finds the arguments from which an operator may have made a pool's argument by changing its numbers. Pure. */
import { hasEllipses, type PoolLayout } from "./endpoints.ts";

const FIRST_RANGE = /\{(\d+)\.\.\.(\d+)\}/;
/** By how many drives a range may have been moved, the likeliest first. */
const SHIFTS = [-1, 1, -2, 2, -3, 3, -4, 4];

/** Arguments like the pool's that have `count` drives, the likeliest first. Plain lists are joined with spaces. */
export function variantsOf({ argument, endpoints }: PoolLayout, count: number): string[] {
  if (hasEllipses(argument)) return withOtherRanges(argument, count);
  if (count > endpoints.length) return [];
  return [endpoints.slice(0, count).join(" "), endpoints.slice(-count).join(" ")];
}

function withOtherRanges(text: string, count: number): string[] {
  const range = FIRST_RANGE.exec(text);
  if (range === null) return count === 1 ? [text] : [];

  const [whole, start = "", end = ""] = range;
  const before = text.slice(0, range.index);
  const after = text.slice(range.index + whole.length);

  const variants: string[] = [];
  for (let length = 1; length <= count; length++) {
    if (count % length !== 0) continue;
    for (const rest of withOtherRanges(after, count / length)) {
      for (const other of rangesOf(start, end, length)) variants.push(before + other + rest);
    }
  }
  return variants;
}

/** Ranges of this length that share a bound with the given one, or else overlap it. Of length 1: each of its values. */
function rangesOf(start: string, end: string, length: number): string[] {
  const first = Number(start);
  const last = Number(end);
  const width = start.startsWith("0") ? start.length : 0;
  const padded = (value: number): string => String(value).padStart(width, "0");
  if (length === 1) return Array.from({ length: last - first + 1 }, (_, i) => padded(first + i));

  const isSameLength = length === last - first + 1;
  const shifted = isSameLength ? SHIFTS.filter((by) => Math.abs(by) < length).map((by) => first + by) : [];
  const starts = [...new Set([first, last - length + 1, ...shifted])].filter((value) => value >= 0);
  return starts.map((value) => `{${padded(value)}...${padded(value + length - 1)}}`);
}
