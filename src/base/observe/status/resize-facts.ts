/** A resize as `sherd status`, `sherd pool`, the banner, the console and the metrics show it. Pure. */
import { z } from "zod";
import { counted } from "#base/core/formats/counted.ts";
import { progressLine, shareOf, sumOf, uploadExpiryText } from "./move-progress.ts";
import type { MoveFacts, PoolMoveFacts } from "./pool-facts.ts";

/** The proof that the old shape is empty comes after the last byte. */
const SHARE_MAX = 0.99;

/** A rolling restart into the new shape takes less time than this for each node. */
const WAIT_MS_MAX = 3_600_000;

const count = z.number();
const estimate = count.nullable();

/** Sizes are bytes without parity. Null: it is not known. */
export const RESIZE_FACTS = z.object({
  /** "waiting": nothing moves yet. "stuck": it needs an operator. "done": the old shape is proved to be empty. */
  state: z.enum(["waiting", "moving", "stuck", "done"]),
  /** The arguments of the old shape and of the wanted one. */
  from: z.array(z.string()).readonly(),
  to: z.array(z.string()).readonly(),
  /** It undoes a resize that had not ended. */
  isTurnedBack: z.boolean(),
  /** Null before and after the move. `share` is from 0 to 1. */
  progress: z
    .object({
      share: estimate,
      versions: count,
      versionsLeft: estimate,
      bytes: count,
      bytesLeft: estimate,
      bytesPerSecond: count,
      secondsLeft: estimate,
    })
    .nullable(),
  /** What it waits for. They name no keys, which not everybody who sees the status may list. */
  delays: z.array(z.string()),
});
export type ResizeFacts = z.infer<typeof RESIZE_FACTS>;

type ResizeChange = Pick<ResizeFacts, "from" | "to" | "isTurnedBack">;

/** Why the drain of a resize has not begun. */
export interface ResizeWait {
  readonly reason: string;
  /** It will not begin unless an operator acts. */
  readonly needsOperator: boolean;
}

/**
 * Summarizes the state and progress of a resize. `sources` are the pools that only the old shape has. `wait` is null if
 * their drain has begun, or no reason for a delay is known. `waitedMs` is how long that reason has held.
 */
export function resizeFacts(
  change: ResizeChange,
  sources: readonly PoolMoveFacts[],
  wait: ResizeWait | null,
  waitedMs = 0,
): ResizeFacts {
  const { from, to, isTurnedBack } = change;
  if (sources.every(({ state }) => state === "drained")) {
    return { state: "done", from, to, isTurnedBack, progress: null, delays: [] };
  }

  const drains = sources.flatMap(({ drain }) => (drain === null || drain.outcome === "canceled" ? [] : [drain]));
  if (wait !== null || drains.length === 0) {
    const delays = wait === null ? [] : [wait.reason];
    const isStuck = wait !== null && (wait.needsOperator || waitedMs > WAIT_MS_MAX);
    return { state: isStuck ? "stuck" : "waiting", from, to, isTurnedBack, progress: null, delays };
  }

  const state = drains.some(({ isStuck }) => isStuck) ? "stuck" : "moving";
  return { state, from, to, isTurnedBack, progress: progressOf(drains), delays: drains.flatMap(delaysOf) };
}

function progressOf(drains: readonly MoveFacts[]): ResizeFacts["progress"] {
  const sum = sumOf(drains);
  const { versions, versionsLeft, bytes, bytesLeft, bytesPerSecond, secondsLeft } = sum;
  const share = bytesLeft === null ? null : Math.min(SHARE_MAX, shareOf(sum));
  return { share, versions, versionsLeft, bytes, bytesLeft, bytesPerSecond, secondsLeft };
}

function delaysOf({ uploads, uploadsExpireMs, failedKeys, obstacle }: MoveFacts): string[] {
  const delays: string[] = [];
  if (uploads > 0) delays.push(`${counted(uploads, "open upload")} must end first`);
  if (uploadsExpireMs !== undefined) delays.push(uploadExpiryText(uploadsExpireMs));
  if (failedKeys > 0) delays.push(`${counted(failedKeys, "key")} could not be moved yet`);
  if (obstacle !== "") delays.push(obstacle.replace(/".*"/s, "…"));
  return delays;
}

/** Returns what changes, then how far it is, then a line for each delay. */
export function resizeLines(facts: ResizeFacts): string[] {
  return [changeText(facts), progressText(facts), ...facts.delays.map((delay) => `waits: ${delay}`)];
}

export function changeText({ from, to, isTurnedBack }: ResizeChange): string {
  return `${isTurnedBack ? "reverted, " : ""}from ${from.join(" ")} to ${to.join(" ")}`;
}

function progressText({ state, progress }: ResizeFacts): string {
  if (state === "done") return "done; the old layout is removed at the next stop or start";
  if (progress === null) return "nothing moves yet";

  const percent = progress.share === null ? "" : `${Math.floor(100 * progress.share)} %, `;
  return percent + progressLine(progress);
}
