/** What the contract of queues needs to know about each queue, and the world in which they run. */
import type { QueueState } from "#base/core/queue-state.ts";
import { createLog, type Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import { MessageRejected } from "#base/sys/targets/connection.ts";
import { NodeClock, SimulatedTime } from "../cluster/simulated-time.ts";

/** Shorter than every timeout. */
export const SLOW_MS = 9_000;

/** One life of a queue, from a start to a stop. */
export interface Queue {
  add(item: string): unknown;
  stop(): Promise<unknown>;
  /** Where its memory can be reached from. */
  readonly root: object;
  /** If `sherd status` shows it. */
  readonly state?: () => QueueState;
}

export interface Subject {
  readonly name: string;
  /** Whether it retries an item for longer than a few minutes. Otherwise its owner finds the work again, or nobody. */
  readonly retries: boolean;
  /** Whether items outlast a restart. */
  readonly isDurable: boolean;
  /** Memory that it may hold besides its budget. Default: none. */
  readonly fixedBytes?: number;
  /** Makes the durable state, and returns the function that starts a life on it. */
  install(world: World, bytesMax: number): (clock: Clock) => Queue;
}

/** The other end of a queue. It rejects the items whose names start with "bad", and takes long for "slow" ones. */
export class World {
  readonly time = new SimulatedTime();
  readonly done = new Set<string>();
  attempts = 0;
  isCured = false;
  slowMs = SLOW_MS;
  private readonly clock = new NodeClock(this.time);
  private readonly rejection = new MessageRejected("the server responded with status 500", false);

  /** A closure, so that the memory of the world does not count as the queue's. */
  readonly take = async (item: string): Promise<void> => {
    this.attempts++;
    if (item.startsWith("slow")) await this.clock.sleep(this.slowMs);
    if (item.startsWith("bad") && !this.isCured) throw this.rejection;
    this.done.add(item);
  };
}

export function silentLog(clock: Clock): Log {
  return createLog({ json: true, quiet: true, clock, write: () => undefined });
}

/** Estimates the memory that is reachable without closures and clocks. It is the same in each run. */
export function bytesBehind(root: object): number {
  const seen = new Set<unknown>([root]);
  let bytes = 0;

  for (const value of seen) {
    if (typeof value === "string") bytes += value.length;
    if (typeof value !== "object" || value === null || value instanceof NodeClock) continue;

    const isCollection = value instanceof Map || value instanceof Set;
    const fields: unknown[] = isCollection ? [...value.keys(), ...value.values()] : Object.values(value);
    bytes += 8 * fields.length;
    for (const field of fields) if (typeof field !== "number") seen.add(field);
  }
  return bytes;
}
