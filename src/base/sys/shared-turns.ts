/**
 * Long-running work yields between slices. If everything that yielded resumed in the next event loop turn, that turn
 * would run one slice of each. With shared turns, slices resume until the turn's time budget is used up.
 * Clients are served round-robin. All work that names no client shares one place in the round.
 */
import { type Client, ClientQueue } from "#base/core/client-queue.ts";
import type { Clock } from "./clock.ts";

const TURN = { ms: 5, slicesMax: 32 };

/** Returns a view of `clock` whose `yieldNow` is shared in this way. */
export function withSharedTurns(clock: Clock): Clock {
  const waiting = new ClientQueue<() => void>();
  /** Slots that are scheduled. The work of one slot runs before the next slot begins. */
  let slots = 0;
  let beganMs: number | null = null;

  const schedule = (): void => {
    beganMs = null;
    for (; slots < Math.min(waiting.length, TURN.slicesMax); slots++) setImmediate(slot);
  };

  const slot = (): void => {
    beganMs ??= clock.elapsedMs();
    if (clock.elapsedMs() - beganMs < TURN.ms) waiting.take(() => "now")?.();
    slots--;
    if (slots === 0) schedule();
  };

  const yieldNow = (client?: Client): Promise<void> =>
    new Promise((resolve) => {
      waiting.add(resolve, client);
      if (beganMs === null) schedule();
    });

  return { ...clock, yieldNow };
}
