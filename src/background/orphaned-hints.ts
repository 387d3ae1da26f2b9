/**
 * OrphanedHints: what drives missed of the writes of a node that is gone (docs/protocol.md §4). The next node that is
 * there takes over its notes: when it has gone, and for each drive that returns later. A node that did not stop cleanly
 * may not have noted its last writes, so the drives are compared too.
 */
import type { Peers } from "../core/peers.ts";
import type { HintStore } from "../erasure/repair/hint-store.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import { isOnline } from "../erasure/set/health.ts";
import type { Clock } from "../sys/clock.ts";

/** A node that restarts within this time pays its debts itself. */
const GONE_MS = 10_000;

interface Absence {
  readonly sinceMs: number;
  /** The positions whose debts are taken over, and whose drives have been there since. */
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

  /** Called before each round of paying debts. */
  async takeOver(set: ErasureSet, hintStore: HintStore): Promise<void> {
    this.look();
    for (const [node, { sinceMs, taken }] of this.absences) {
      if (this.clock.elapsedMs() - sinceMs < GONE_MS) continue;
      const there = set.present().filter((position) => isOnline(set.drives[position] ?? null));
      const before = taken.get(set) ?? [];
      taken.set(set, there);
      // A drive that returns may be owed something, and may have the only notes about others.
      if (there.length < set.dataShards || there.every((position) => before.includes(position))) continue;
      if (!(await hintStore.inherit(node, there))) this.uncompared.add(set);
    }
  }

  needsComparison(set: ErasureSet): boolean {
    return this.uncompared.has(set);
  }
  compared(set: ErasureSet): void {
    this.uncompared.delete(set);
  }

  /** Notes the nodes before this one that are away, back to the first that is there. */
  private look(): void {
    const { place, others } = this.peers;
    let isHeir = true;
    for (let back = 1; back < place.count; back++) {
      const node = (place.number - back + place.count) % place.count;
      isHeir &&= others[node < place.number ? node : node - 1]?.isConnected !== true;
      if (!isHeir) this.absences.delete(node);
      else if (!this.absences.has(node)) this.absences.set(node, { sinceMs: this.clock.elapsedMs(), taken: new Map() });
    }
  }
}
