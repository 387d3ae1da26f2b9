/**
 * Stops ends what a server has started. Each part registers its stop when it starts, so the same list serves a shutdown
 * and a start that fails halfway. The reverse order of the starts would not do: it is not always the right one, and
 * parts that each take seconds would stop one after the other.
 */
import { assert } from "./assert.ts";

/** In order. The stops of one stage run concurrently, and begin in the order in which they were registered. */
const STAGES = [
  // Peers that know of the stop report no failure when their connections end.
  "announcement",
  // Streams would hold up the drain. The server's own clients, such as batch jobs, would take it for a failure.
  "before drain",
  // The requests in flight finish, and need everything below.
  "drain",
  // Replication aborts its requests here, and with them those of its jobs, for which the next stage would wait.
  "services",
  "jobs",
  // They deliver the events and log entries of all that has run until now.
  "targets",
  "store",
  // The store needs its peers and the locks of its drives until it is closed.
  "process",
] as const;

export type StopStage = (typeof STAGES)[number];
export type StopCause = "shutdown" | "failed start";

type Stop = (cause: StopCause) => Promise<void> | void;

export class Stops {
  private readonly stops: { readonly stage: StopStage; readonly stop: Stop }[] = [];
  private hasBegun = false;

  add(stage: StopStage, stop: Stop): void {
    assert(!this.hasBegun, "nothing starts while the server stops");
    this.stops.push({ stage, stop });
  }

  /**
   * Runs the registered stops, stage by stage. Throws the first failure. The later stages are then left out, since what
   * has not stopped may still need them.
   */
  async run(cause: StopCause): Promise<void> {
    assert(!this.hasBegun, "a server stops once");
    this.hasBegun = true;

    for (const stage of STAGES) {
      const due = this.stops.filter((one) => one.stage === stage);
      await Promise.all(due.map(({ stop }) => stop(cause)));
    }
  }
}
