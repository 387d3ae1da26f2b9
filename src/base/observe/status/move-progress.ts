/** The progress of several moves together, and its text. Pure. */
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { durationText } from "../progress.ts";
import type { MoveFacts } from "./pool-facts.ts";

const SUMMED = ["versions", "bytes", "versionsPerSecond", "bytesPerSecond"] as const;
type Counts = Pick<MoveFacts, (typeof SUMMED)[number] | "versionsLeft" | "bytesLeft" | "secondsLeft">;

export function sumOf(moves: readonly MoveFacts[]): Counts {
  const running = moves.filter(({ outcome }) => outcome === "running");
  const sum = (field: (typeof SUMMED)[number]): number => moves.reduce((all, move) => all + move[field], 0);
  const left = (field: "versionsLeft" | "bytesLeft" | "secondsLeft", join: (a: number, b: number) => number) =>
    running.reduce<number | null>((all, { [field]: one }) => (all === null || one === null ? null : join(all, one)), 0);

  return {
    versions: sum("versions"),
    bytes: sum("bytes"),
    versionsPerSecond: sum("versionsPerSecond"),
    bytesPerSecond: sum("bytesPerSecond"),
    versionsLeft: left("versionsLeft", (a, b) => a + b),
    bytesLeft: left("bytesLeft", (a, b) => a + b),
    secondsLeft: left("secondsLeft", Math.max),
  };
}

/** Returns the progress from 0 to 1: the mean of the shares by versions and by bytes, as far as they are known. */
export function shareOf({ versions, versionsLeft, bytes, bytesLeft }: Counts): number {
  const share = (done: number, left: number | null): number[] =>
    left === null || done + left === 0 ? [] : [done / (done + left)];
  const shares = [...share(versions, versionsLeft), ...share(bytes, bytesLeft)];
  return shares.reduce((sum, one) => sum + one / shares.length, 0);
}

/** Returns, for example, "1,200 of 3,400 versions, 1.2 GiB of 4.0 GiB, 98.0 MiB/s, 29 s left". */
export function progressLine(counts: Omit<Counts, "versionsPerSecond">): string {
  const { versions, versionsLeft, bytes, bytesLeft, bytesPerSecond, secondsLeft } = counts;
  return [
    `${numberText(versions)}${versionsLeft === null ? "" : ` of ${numberText(versions + versionsLeft)}`} versions`,
    `${bytesText(bytes)}${bytesLeft === null ? "" : ` of ${bytesText(bytes + bytesLeft)}`}`,
    `${bytesText(bytesPerSecond)}/s`,
    ...(secondsLeft === null || secondsLeft === 0 ? [] : [`${durationText(secondsLeft)} left`]),
  ].join(", ");
}

/** Says when the open uploads stop holding up a drain, and how to shorten the wait. `expireMs` is since 1970. */
export function uploadExpiryText(expireMs: number): string {
  const time = `${new Date(expireMs).toISOString().slice(0, 16).replace("T", " ")} UTC`;
  return `the last upload expires at ${time} if it stays idle; SHERD_API_STALE_UPLOADS_EXPIRY shortens this wait`;
}

function numberText(value: number): string {
  return value.toLocaleString("en-US");
}
