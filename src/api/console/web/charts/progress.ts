/** Texts and shares for the progress of healing and of moves between pools. */
import { formatDuration } from "../ui/format.ts";

/** Formats the remaining time, such as "5 hours left". */
export function timeLeft(seconds: number | null): string {
  return seconds === null ? "Estimating the time" : `${formatDuration(1000 * seconds)} left`;
}

/** Returns the progress of a drain or rebalance, from 0 to 1, or null if the rest is not known. */
export function movedShare(bytes: number, bytesLeft: number | null): number | null {
  return bytesLeft === null ? null : bytes / Math.max(1, bytes + bytesLeft);
}
