/**
 * What a write to another pool does to this set: it reads the key and fences it (docs/internals/protocol.md §3.7). That
 * write then depends on the reading, so no change with a lower stamp may take effect here afterwards. The code is
 * src/erasure/protocol/other-pools.ts.
 */
import type { Change, Fenced, Stamp, Version, Versions } from "./drive.ts";
import { areSame, count, half, hasCopy, highestOf, isSame, majority, type Reading } from "./evidence.ts";
import { readKey } from "./read.ts";
import { fenceAll } from "./resolve.ts";
import type { Coordinator, Steps } from "./world.ts";

/** True if the key is as it was read, and only changes above `stamp` can follow. */
export function* keepUnchanged(
  by: Coordinator,
  { states, views, versions, rolledBack }: Reading,
  stamp: Stamp,
): Steps<boolean> {
  const { plant, shape } = by.world;
  const isKept = (answer: Fenced | undefined, position: number): boolean => {
    const before = states[position];
    if (before === undefined || answer?.hasPromised !== true) return false;
    const { state } = answer;
    if (state.promised !== stamp || state.stamp !== before.stamp || rolledBack.has(state.stamp)) return false;
    return plant === "fence-by-stamps" || areSame(state.versions, before.versions);
  };
  const kept = (yield* fenceAll(by, stamp)).map(isKept);
  const needed = plant === "half-fence" ? half(shape.size) : majority(shape.size);
  // A drive that lacks a version counts for its removal, so it does not block one.
  const isGuarded = (version: Version): boolean =>
    plant === "fence-without-version" ||
    count(kept, (is, position) => is && hasCopy(views[position], version)) >= needed;
  return count(kept, (is) => is) >= needed && versions.every(isGuarded);
}

function names(change: Change, id: string): boolean {
  if (change.kind === "replace") return false;
  if (change.kind === "remove") return change.ids.includes(id);
  return change.kind === "put" ? change.version.id === id : change.patches.some((patch) => patch.id === id);
}

export class FencedSet {
  /** Null: every fence has held. */
  problem: string | null = null;
  private readonly fences: { readonly stamp: Stamp; readonly versions: Versions; readonly undecided: Versions }[] = [];

  *fence(by: Coordinator): Steps<void> {
    const reading = yield* readKey(by, false);
    if (reading === null) return;
    const stamp = by.stampAbove(highestOf(reading.states));
    if (!(yield* keepUnchanged(by, reading, stamp))) return;
    yield* by.pause(by.world.pick([1, 100]));
    const { otherPool } = by.world;
    if (stamp <= otherPool.promised) return;
    otherPool.newest = Math.max(otherPool.newest, stamp);
    this.fences.push({ ...reading, stamp });
  }

  /** Reads the key. Each version must be as every fence found it, unless a change above that fence names it. */
  *verify(by: Coordinator): Steps<void> {
    const now = (yield* readKey(by, false))?.versions;
    if (now === undefined) return;
    const asked = by.world.drives.flatMap((drive) => drive.asked);
    for (const { stamp, versions, undecided } of this.fences)
      for (const version of [...versions, ...now]) {
        const isIn = (some: Versions): boolean => some.some((one) => isSame(one, version));
        if ((isIn(versions) && isIn(now)) || undecided.some(({ id }) => id === version.id)) continue;
        if (!asked.some((one) => one.stamp > stamp && names(one.change, version.id)))
          this.problem = `not linearizable over pools: version ${version.id} changed below the fence ${stamp}`;
      }
  }
}
