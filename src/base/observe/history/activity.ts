/** Activity is the part of a node's history that is updated once a minute: its events, and the traffic by bucket. */
import type { Clock } from "#base/sys/clock.ts";
import type { Log } from "../log.ts";
import type { Loop, Loops } from "../loops.ts";
import { FINE } from "./archive.ts";
import { BucketTraffic, type BucketTrafficDeps, MINUTE_MS } from "./bucket-traffic.ts";
import { EventHistory, type EventHistoryDeps } from "./event-history.ts";

export class Activity {
  readonly events: EventHistory;
  readonly traffic: BucketTraffic;
  private readonly startedMs: number;
  private saving: Promise<void> | null = null;
  private readonly loop: Loop;

  /** Starts recording. */
  constructor(private readonly deps: EventHistoryDeps & BucketTrafficDeps & { clock: Clock; log: Log; loops: Loops }) {
    this.events = new EventHistory(deps);
    this.traffic = new BucketTraffic(deps);
    this.startedMs = deps.clock.elapsedMs();

    this.loop = deps.loops.add({ name: "activity", everyMs: MINUTE_MS, isAligned: true, round: () => this.sample() });
    this.loop.start(MINUTE_MS);
  }

  /** Stops recording, and saves the events of the last minute. */
  async stop(): Promise<void> {
    this.loop.cancel();
    await this.saving;
    await this.save();
  }

  /** Takes a sample and saves in the background, because a slow save must not delay the next sample. */
  private sample(): void {
    this.traffic.sample();
    this.saving ??= this.save().finally(() => {
      this.saving = null;
    });
  }

  private async save(): Promise<void> {
    // As for the metric history, a short run leaves the drives as it found them.
    if (this.deps.clock.elapsedMs() - this.startedMs < FINE.stepMs) return;

    try {
      await this.events.save();
      await this.traffic.save();
    } catch (error) {
      // The cause, such as a lost quorum, is logged where it is detected.
      this.deps.log.debug("activity not saved", { message: String(error) });
    }
  }
}
