/**
 * Long work yields between its slices. If all that yielded went on in the next turn of the event loop, a turn would
 * last as long as a slice of each. With shared turns they go on in order, until the time of the turn is used up.
 */
import type { Clock } from "./clock.ts";

const TURN = { ms: 5, slicesMax: 32 };

/** Returns a view of `clock` whose `yieldNow` is shared in this way. */
export function withSharedTurns(clock: Clock): Clock {
  const waiting: (() => void)[] = [];
  /** Slots that are scheduled. The work of one slot runs before the next slot begins. */
  let slots = 0;
  let beganMs: number | null = null;
  const schedule = (): void => {
    beganMs = null;
    for (; slots < Math.min(waiting.length, TURN.slicesMax); slots++) setImmediate(slot);
  };
  const slot = (): void => {
    beganMs ??= clock.elapsedMs();
    if (clock.elapsedMs() - beganMs < TURN.ms) waiting.shift()?.();
    if (--slots === 0) schedule();
  };
  const yieldNow = (): Promise<void> =>
    new Promise((resolve) => {
      waiting.push(resolve);
      if (beganMs === null) schedule();
    });
  return { ...clock, yieldNow };
}
