/** What writers and readers take for granted. A lemma breaks several turns before a client can notice. */
import { majorityOf } from "#store/erasure/set/quorum.ts";
import type { KeyState, Stamp } from "#store/storage/drive/drive.ts";
import type { Sighting } from "./ghosts.ts";
import { decode } from "./views.ts";
import type { World } from "./world.ts";

export class Lemmas {
  /** The first that did not hold. */
  broken: string | null = null;

  private readonly meanings = new Map<string, string>();
  /** The stamps of the puts and patches that a ghost has read. */
  private readonly read = new Set<Stamp>();

  constructor(private readonly world: World) {}

  check(states: readonly KeyState[], sightings: readonly Sighting[]): void {
    for (const [drive, state] of states.entries()) this.checkMeanings(drive, state);
    for (const { copy } of sightings) if (copy !== null) this.read.add(copy.written).add(copy.changed);

    const { aborted, acknowledged, mostHolders, size, hasLostDrive } = this.world;
    if (!aborted.isDisjointFrom(this.read)) this.broken ??= "a write was read, and its writer considered it aborted";

    // A resolver counts a replaced drive for the write.
    const needed = majorityOf(size) - (hasLostDrive ? 1 : 0);
    for (const stamp of acknowledged) {
      if ((mostHolders.get(stamp) ?? 0) < needed) this.broken ??= "a write was acknowledged, and never had a quorum";
    }
  }

  private checkMeanings(drive: number, state: KeyState): void {
    const settled = state.prev ?? state;
    const condition = `${drive} ${settled.stamp} ${state.promised}`;
    this.requireSame(condition, decode(settled.meta).text, "one stamp and promise of a drive stand for two states");

    for (const { id, changed, tag, note } of decode(state.meta).copies) {
      this.requireSame(`${id} ${changed}`, `${tag} ${note}`, "one stamp of a version stands for two sets of metadata");
    }
  }

  private requireSame(name: string, meaning: string, lemma: string): void {
    const known = this.meanings.get(name);
    if (known === undefined) this.meanings.set(name, meaning);
    else if (known !== meaning) this.broken ??= lemma;
  }
}
