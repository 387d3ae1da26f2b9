/**
 * Adoption finds the segments that this node must deliver besides those that it writes: its own from before a restart,
 * and those of nodes that are offline or no longer in the cluster. Two nodes that adopt the same segment only cause
 * duplicates, so this needs no lock.
 */
import { nodeNumbers, type Peers, peerAt } from "#base/core/peers.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Journal } from "./journal.ts";

/** A node that returns within this time delivers its events itself. */
const ADOPT_AFTER_MS = 10_000;
/** How often the journal of an offline node is listed. A node that is only cut off from this one may still write. */
const RELIST_MS = 5_000;
/** How often all journals are listed, for removed nodes and for writes that took effect after their writer's death. */
const SWEEP_MS = 5 * 60_000;

export class Adoption {
  /** By node: the elapsed time since which it is offline. */
  private readonly offlineSinceMs = new Map<number, number>();
  /** The other nodes whose segments are in the journal. */
  private readonly adopted = new Set<number>();
  private listedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly journal: Journal,
    private readonly peers: Peers,
    private readonly clock: Clock,
  ) {}

  /**
   * Adopts the journal segments for which this node has become responsible. Call it about once a second. Returns
   * whether it has searched for segments. Throws QuorumError if the journal cannot be listed.
   */
  async update(): Promise<boolean> {
    const { journal, peers } = this;
    const nowMs = this.clock.elapsedMs();
    this.followPeers(nowMs);

    const isSuccessor = peers.others.some(({ number }) => this.isResponsibleFor(number));
    if (nowMs - this.listedMs < (isSuccessor ? RELIST_MS : SWEEP_MS)) return false;

    const isFirst = !Number.isFinite(this.listedMs);
    for (const node of await journal.owners()) {
      // A long backlog is listed again only when it has been delivered.
      const hasBacklog = journal.segments.some(
        (segment) => segment.owner === node && segment.entries === null && !segment.isAllDeferred,
      );
      if (!this.isResponsibleFor(node) || (hasBacklog && !isFirst)) continue;

      await journal.discover(node);
      if (node !== peers.place.number) this.adopted.add(node);
    }

    this.listedMs = nowMs;
    return true;
  }

  /** Notes since when each peer is offline, and gives up the segments for which another node is responsible again. */
  private followPeers(nowMs: number): void {
    for (const { number, isConnected } of this.peers.others) {
      if (isConnected) this.offlineSinceMs.delete(number);
      else if (!this.offlineSinceMs.has(number)) this.offlineSinceMs.set(number, nowMs);
    }

    for (const node of this.adopted) {
      if (this.isResponsibleFor(node)) continue;
      this.adopted.delete(node);
      this.journal.release(node);
    }
  }

  /**
   * Returns whether this node delivers the journal of `owner`. A node's journal belongs to the first node, counting
   * cyclically from it, that is not gone.
   */
  private isResponsibleFor(owner: number): boolean {
    const numbers = nodeNumbers(this.peers);
    const fromOwner = [...numbers.filter((node) => node >= owner), ...numbers];
    return fromOwner.find((node) => !this.isGone(node)) === this.peers.place.number;
  }

  private isGone(node: number): boolean {
    const sinceMs = this.offlineSinceMs.get(node);
    const isOffline = sinceMs !== undefined && peerAt(this.peers, node)?.isConnected !== true;
    return isOffline && this.clock.elapsedMs() - sinceMs >= ADOPT_AFTER_MS;
  }
}
