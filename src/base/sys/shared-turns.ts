/**
 * Long-running work yields between slices. If everything that yielded resumed in the next event loop turn, that turn
 * would run one slice of each. With shared turns, slices resume in order until the turn's time budget is used up.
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
    slots--;
    if (slots === 0) schedule();
  };

  const yieldNow = (): Promise<void> =>
    new Promise((resolve) => {
      waiting.push(resolve);
      if (beganMs === null) schedule();
    });

  return { ...clock, yieldNow };
}
