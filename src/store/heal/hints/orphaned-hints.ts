/**
 * OrphanedHints: the hints of a node that is offline (docs/internals/special-cases.md §10). The next online node adopts
 * them, once when the node goes offline and again for each drive that returns later. A node that did not shut down
 * cleanly may not have persisted its last hints, so the drives are also compared.
 */
import { nodeNumbers, type Peers, peerAt } from "#base/core/peers.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { HintStore } from "#store/erasure/repair/hint-store.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";

/** A node that restarts within this time replays its hints itself. */
const GONE_MS = 10_000;

interface Absence {
  readonly sinceMs: number;
  /** The positions whose hints have been adopted, and whose drives have been online since. */
  readonly taken: Map<ErasureSet, readonly number[]>;
}

export class OrphanedHints {
  /** By the number of the node. */
  private readonly absences = new Map<number, Absence>();
  private readonly uncompared = new Set<ErasureSet>();

  constructor(
    private readonly peers: Peers,
    private readonly clock: Clock,
  ) {}

  /** Adopts the hints of peers that have been offline for GONE_MS. Call it before each round of hint replay. */
  async takeOver(set: ErasureSet, hintStore: HintStore): Promise<void> {
    this.findOfflinePeers();
    for (const [node, { sinceMs, taken }] of this.absences) {
      if (this.clock.elapsedMs() - sinceMs < GONE_MS) continue;

      const online = set.present().filter((position) => isOnline(set.drives[position] ?? null));
      const before = taken.get(set) ?? [];
      taken.set(set, online);

      // A returning drive may have hints waiting for it, and may store the only copy of hints for others.
      if (online.length < set.dataShards || online.every((position) => before.includes(position))) continue;
      if (!(await hintStore.inherit(node, online))) this.uncompared.add(set);
    }
  }

  needsComparison(set: ErasureSet): boolean {
    return this.uncompared.has(set);
  }

  compared(set: ErasureSet): void {
    this.uncompared.delete(set);
  }

  /** Records the offline nodes that precede this one, back to the first that is online. */
  private findOfflinePeers(): void {
    const numbers = nodeNumbers(this.peers);
    const own = numbers.indexOf(this.peers.place.number);

    let isSuccessor = true;
    for (let back = 1; back < numbers.length; back++) {
      const node = numbers.at(own - back) as number;
      isSuccessor &&= peerAt(this.peers, node)?.isConnected !== true;
      if (!isSuccessor) this.absences.delete(node);
      else if (!this.absences.has(node)) this.absences.set(node, { sinceMs: this.clock.elapsedMs(), taken: new Map() });
    }
  }
}
