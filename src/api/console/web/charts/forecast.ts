/** Forecasts when the store will be full. Pure. */

import { DAY_MS } from "../ui/format.ts";

const DAYS_MIN = 7;
const DAYS_USED = 30;

/** Growth in bytes per day. Half of all observed slopes lie between `low` and `high`. */
export interface Growth {
  readonly perDay: number;
  readonly low: number;
  readonly high: number;
}

/**
 * Estimates growth from the last 30 days of `[timeMs, usedBytes]`, oldest first. It takes the median of the slopes
 * between all pairs (Theil–Sen), so that one large deletion does not tilt it. Null with less than a week of data.
 */
export function growthOf(points: readonly (readonly [number, number])[]): Growth | null {
  const endMs = points.at(-1)?.[0] ?? 0;
  const recent = points.filter(([timeMs]) => endMs - timeMs <= DAYS_USED * DAY_MS);
  if (endMs - (recent[0]?.[0] ?? endMs) < DAYS_MIN * DAY_MS) return null;

  const slopes = recent
    .flatMap(([timeMs, bytes], i) =>
      recent.slice(i + 1).map(([laterMs, later]) => ((later - bytes) / (laterMs - timeMs)) * DAY_MS),
    )
    .sort((a, b) => a - b);

  const quantile = (share: number): number => slopes[Math.floor(share * (slopes.length - 1))] ?? 0;
  return { perDay: quantile(0.5), low: quantile(0.25), high: quantile(0.75) };
}
