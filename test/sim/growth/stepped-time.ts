/** Simulated time in whole milliseconds, for hundreds of nodes: all events of a millisecond run in one turn. */

import { turns } from "../../support/seeded.ts";
import { SimulatedTime } from "../cluster/simulated-time.ts";

export class SteppedTime extends SimulatedTime {
  private readonly due = new Map<number, Set<() => void>>();

  override after(ms: number, run: () => void): () => void {
    const at = this.now + Math.max(1, Math.ceil(ms));
    const events = this.due.get(at) ?? new Set();
    this.due.set(at, events);

    const event = (): void => run();
    events.add(event);
    return () => void events.delete(event);
  }

  override async run(isOver: () => boolean, limitMs: number): Promise<boolean> {
    const end = this.now + limitMs;
    await turns();

    while (!isOver() && this.now < end) {
      this.now++;
      const events = this.due.get(this.now);
      if (events === undefined) continue;

      this.due.delete(this.now);
      for (const event of events) event();
      await turns();
    }
    return isOver();
  }
}
