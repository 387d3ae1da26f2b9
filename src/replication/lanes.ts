/**
 * Lanes divide the keys among the nodes, so that each key has one sender (ADR 0080). A node sends the keys of the lanes
 * whose leases it holds. Leases cost heartbeats, so they are held only while there is work.
 */
import type { NodeLocks } from "../core/locks.ts";
import type { Peers } from "../core/peers.ts";
import { SpreadLeases } from "../jobs/spread-leases.ts";
import { SYSTEM_BUCKET } from "../storage/drive/paths.ts";
import type { Clock } from "../sys/clock.ts";

/** Every node with a lane reads all queues, so more lanes would cost more than they bring. */
const LANES_MAX = 16;
const IDLE_MS = 30_000;

export interface LanesDeps {
  readonly locks: NodeLocks;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly stopping: AbortSignal;
  /** Called when this node has acquired a lane. */
  readonly onGain: () => void;
}

export class Lanes {
  private readonly count: number;
  private readonly leases: SpreadLeases<number>;
  private readonly signals = new WeakMap<AbortSignal, AbortSignal>();
  private users = 0;
  private isActive = false;
  private cancelIdle: (() => void) | null = null;

  constructor(private readonly deps: LanesDeps) {
    const nodes = deps.peers.place.count;
    this.count = Math.min(LANES_MAX, nodes);
    const wishes = Array.from({ length: this.count }, (_, lane) => {
      const first = Math.floor((lane * nodes) / this.count);
      const voters = Array.from({ length: nodes }, (__, i) => (first + i) % nodes);
      return [lane, { name: `${SYSTEM_BUCKET}/replication/lane-${lane}`, purpose: "replication", voters }] as const;
    });
    this.leases = new SpreadLeases(new Map(wishes), deps);
    this.leases.gains.listen(deps.onGain);
  }

  /** Competes for lanes until the result is disposed, and for a while after. */
  use(): Disposable {
    this.users++;
    this.cancelIdle?.();
    if (!this.isActive && !this.deps.stopping.aborted) this.leases.start();
    this.isActive = true;
    return {
      [Symbol.dispose]: () => {
        if (--this.users > 0 || this.deps.stopping.aborted) return;
        this.cancelIdle = this.deps.clock.after(IDLE_MS, () => this.release());
      },
    };
  }

  release(): void {
    this.cancelIdle?.();
    this.isActive = false;
    this.leases.stop();
  }

  /** Null unless this node holds the lane of `name`. The signal aborts when it loses the lane or stops. */
  leaseFor(name: string): AbortSignal | null {
    const lease = this.leases.of(this.count === 1 ? 0 : Bun.hash.xxHash32(name) % this.count);
    if (lease === null) return null;
    const signal = this.signals.get(lease) ?? AbortSignal.any([lease, this.deps.stopping]);
    this.signals.set(lease, signal);
    return signal;
  }

  /** The fraction of the lanes that this node holds. */
  get share(): number {
    let held = 0;
    for (let lane = 0; lane < this.count; lane++) if (this.leases.of(lane) !== null) held++;
    return held / this.count;
  }
}
