/**
 * Stamps: issues the logical timestamps that order a key's operations (docs/internals/protocol.md), in ns since
 * 1970. A stamp exceeds every one that its coordinator has seen for the key, and is never issued twice, by this node or
 * another. That matters because a drive treats a commit with a known stamp as a duplicate, and responds "accepted"
 * without doing anything. The clock alone cannot guarantee it: clocks stall, step back, and differ between servers.
 */
import { assert } from "#base/core/assert.ts";
import { nodeOfPeer, processOfPeer } from "#base/core/peers.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { Stamp } from "#store/storage/drive/drive.ts";
import { isInRange } from "#store/storage/drive/stamp-range.ts";

const MS = 1_000_000n;
/** The lowest bits of a stamp that is not from the clock: a counter that spans about a millisecond. */
const COUNTER_BITS = 20n;
const COUNTER_MASK = (1n << COUNTER_BITS) - 1n;

/** The place of this process among those that write to the same drives. */
export interface NodeNumber {
  /** See `Peer.number`. */
  readonly number: number;
  readonly count: number;
  /** How many of them belong to this node. Default: 1. */
  readonly processes?: number;
}
const SINGLE_NODE: NodeNumber = { number: 0, count: 1 };

export class Stamps {
  /**
   * A part of a millisecond, random above `step`, so that two runs give different stamps within the same millisecond.
   */
  private offset = 0n;
  private last = 0n;
  private counter = 0n;
  /** A power of two. A stamp's bits below it identify the node, and whether the stamp is from the clock. */
  private step = 0n;
  /** Clears the bits below `step`. */
  private mask = 0n;
  private readonly random: BigUint64Array;
  /** Whether other nodes write to the same drives. */
  readonly isShared: boolean;
  /** The number of this process among all peers, from 0. */
  node = 0;
  /** The bits below `step` of this process's stamps from the clock. */
  private own = 0n;
  /** The highest floor that was observed, or that has raised a stamp. */
  private highestFloor = 0n;

  constructor(
    private readonly clock: Pick<Clock, "nowNs" | "nowMs">,
    rng: Rng,
    { number, count, processes }: NodeNumber = SINGLE_NODE,
  ) {
    this.isShared = count > 1;
    this.random = new BigUint64Array(rng.fill(new Uint8Array(16)).slice().buffer);
    this.renumber(number, count, processes);
  }

  /**
   * Sets the number of this node, which is provisional until the layout has been read. `limit`: above the number of
   * every node, and the same on all nodes that serve requests. `processes`: how many this node runs. The index of the
   * process lies above the node's bits, so nodes need not agree on its width.
   */
  renumber(number: number, limit: number, processes = 1): void {
    const { random } = this;
    this.node = number;

    const nodeBits = Math.ceil(Math.log2(limit));
    this.step = 2n ** BigInt(1 + nodeBits + Math.ceil(Math.log2(processes)));
    this.mask = -this.step;

    const own = 2n * BigInt(nodeOfPeer(number) + (processOfPeer(number) << nodeBits));
    this.own = own;
    this.offset = (((random[0] as bigint) % MS) & this.mask) + own;
    this.counter = ((random[1] as bigint) & COUNTER_MASK & this.mask) + own;
    if (this.last > 0n) this.last = (this.last & this.mask) + this.step + own;
  }

  /** The clock's time in ms since 1970, which stamps do not always follow. */
  get clockMs(): number {
    return this.clock.nowMs();
  }

  /** The time in ms since 1970 that the next stamp of some key is known to exceed. */
  get highestMs(): number {
    return Math.max(Number(this.last), Number(this.highestFloor)) / Number(MS);
  }

  /** Takes note of a stamp that a drive has seen. It changes no stamp that is issued. */
  observe(floor: Stamp): void {
    if (floor > this.highestFloor && isInRange(floor, this.clock)) this.highestFloor = floor;
  }

  /** True if another process issued the stamp. */
  isForeign(stamp: Stamp): boolean {
    return (stamp & ~this.mask & ~1n) !== this.own;
  }

  /**
   * A stamp above `floor`. It is even if it is from the clock; otherwise it is odd, and a counter puts it one or two
   * milliseconds above `floor`. A floor that other nodes would refuse is ignored: only its drive refuses the stamp.
   */
  above(floor: Stamp): Stamp {
    const now = (this.clock.nowNs() & this.mask) + this.offset;
    const next = now > this.last ? now : this.last + this.step;
    if (next > floor || !isInRange(floor, this.clock)) {
      assert(next > this.last, "no stamp from the clock is issued twice");
      this.last = next;
      return next;
    }

    this.observe(floor);
    this.counter = (this.counter + this.step) & COUNTER_MASK;
    const stamp = (((floor >> COUNTER_BITS) + 1n) << COUNTER_BITS) | this.counter | 1n;
    assert(stamp > floor, "a stamp exceeds all that were seen for its key");
    return stamp;
  }
}
