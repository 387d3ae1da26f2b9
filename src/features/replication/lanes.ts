/**
 * Lanes are hash partitions that divide the keys among the nodes, so that each key has one sender (ADR 0080). A node
 * sends the keys of the lanes whose leases it holds. Leases cost heartbeats, so they are held only while there is work.
 */
import type { NodeLocks } from "#base/core/locks.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { SpreadLeases } from "#store/jobs/spread-leases.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";

/** Every node with a lane reads all queues, so more lanes would cost more than they gain. */
const LANES_MAX = 16;
const IDLE_MS = 30_000;

export interface LanesDeps {
  readonly locks: NodeLocks;
  readonly peers: Peers;
  /** The numbers of the nodes that send now, in ascending order. */
  readonly nodes: () => readonly number[];
  readonly clock: Clock;
  readonly loops: Loops;
  readonly stopping: AbortSignal;
  /** Called when this node has acquired a lane. */
  readonly onAcquire: () => void;
}

export class Lanes {
  private nodes: readonly number[];
  private leases: SpreadLeases<number>;
  private readonly signals = new WeakMap<AbortSignal, AbortSignal>();
  private users = 0;
  private isActive = false;
  private cancelIdle: (() => void) | null = null;

  constructor(private readonly deps: LanesDeps) {
    this.nodes = deps.nodes();
    this.leases = this.newLeases();
  }

  private get count(): number {
    return Math.min(LANES_MAX, this.nodes.length);
  }

  private newLeases(): SpreadLeases<number> {
    const { nodes, count, deps } = this;
    const specs = Array.from({ length: count }, (_, lane) => {
      const first = Math.floor((lane * nodes.length) / count);
      const voters = [...nodes.slice(first), ...nodes.slice(0, first)];
      return [lane, { name: `${SYSTEM_BUCKET}/replication/lane-${lane}`, purpose: "replication", voters }] as const;
    });

    const leases = new SpreadLeases(new Map(specs), deps);
    leases.acquisitions.listen(deps.onAcquire);
    return leases;
  }

  /** Divides the keys again if nodes have joined or left. Those of a drained pool must not count for a majority. */
  followNodes(): void {
    const nodes = this.deps.nodes();
    if (nodes.join() === this.nodes.join()) return;

    this.leases.stop();
    this.nodes = nodes;
    this.leases = this.newLeases();
    if (this.isActive) this.leases.start();
  }

  /** Competes for lanes until the result is disposed, and for a while after. */
  use(): Disposable {
    this.users++;
    this.cancelIdle?.();
    if (!this.isActive && !this.deps.stopping.aborted) this.leases.start();
    this.isActive = true;

    return {
      [Symbol.dispose]: () => {
        this.users--;
        if (this.users > 0 || this.deps.stopping.aborted) return;

        this.cancelIdle = this.deps.clock.after(IDLE_MS, () => this.release());
      },
    };
  }

  release(): void {
    this.cancelIdle?.();
    this.isActive = false;
    this.leases.stop();
  }

  /**
   * Returns a signal that aborts when this node loses the lane of `name` or stops, or null if the node does not hold
   * the lane.
   */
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
    for (let lane = 0; lane < this.count; lane++) {
      if (this.leases.of(lane) !== null) held++;
    }
    return held / this.count;
  }
}
