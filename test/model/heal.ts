/**
 * How a coordinator heals drives (docs/internals/protocol.md §4). The code is src/erasure/repair/heal-version.ts and
 * src/erasure/repair/gone-versions.ts.
 */
import type { State, Version, Versions } from "./drive.ts";
import { areSame, count, highestOf, majority, type Reading } from "./evidence.ts";
import { readKey, readRound } from "./read.ts";
import { fenceAll, resolve } from "./resolve.ts";
import type { Coordinator, Responses, Steps } from "./world.ts";

export function* heal(by: Coordinator): Steps<void> {
  for (let round = 0; round < by.world.shape.size; round++) if ((yield* resolve(by)) === "clear") break;
  const reading = yield* readKey(by, false);
  if (reading === null) return;
  const targets = reading.views.map((_, position) => healedVersions(by, reading, position));
  if (targets.every((target) => target === null)) return;
  const states = yield* unchanged(by, reading);
  for (const [position, versions] of targets.entries()) {
    const now = states?.[position];
    if (versions === null || now === undefined || now.stamp !== reading.states[position]?.stamp) continue;
    const stamp = by.stampAbove(Math.max(now.promised, now.stamp));
    const terms = { stamp, prior: now.stamp, promised: now.promised, settles: [] };
    const responses = yield* by.query(`heal ${stamp}`, (asked) =>
      asked === position ? (drive) => drive.commit({ kind: "replace", versions }, terms) : null,
    );
    if (responses[position]?.vote === "accepted")
      by.send(`settle ${stamp}`, (asked) => (asked === position ? (drive) => drive.settle(stamp) : null));
  }
}

/** The state that the drive should have. Null: it has that state, or did not respond. */
function healedVersions({ world }: Coordinator, reading: Reading, position: number): Versions | null {
  const { states, versions, undecided } = reading;
  const [own, view] = [states[position], reading.views[position]];
  if (own === undefined || view === undefined) return null;
  const isProvenGone = ({ id, writeStamp }: Version): boolean => {
    if (own.prev !== null) return false;
    if (world.removals.some((removal) => removal.id === id && writeStamp <= removal.stamp)) return true;
    if (undecided.some((version) => version.id === id)) return false;
    const since = Math.max(writeStamp, own.stamp);
    const empty = count(states, (state) => state?.versions.length === 0 && state.prev === null && state.stamp > since);
    return empty >= majority(states.length);
  };
  const stays = view.filter((held) => !versions.some(({ id }) => id === held.id) && !isProvenGone(held));
  const target = [...versions, ...stays];
  return areSame(target, view) ? null : target;
}

/** What the drives have, if the key is as it was read, nothing is in doubt, and no removal can be superseded. */
function* unchanged(by: Coordinator, before: Reading): Steps<Responses<State> | null> {
  for (let looks = 0; looks < 2; looks++) {
    const now = yield* readRound(by);
    if ((yield* readRound(by)).some((state) => state?.prev != null)) return null;
    const after = yield* readKey(by, false);
    if (after === null || !areSame(after.versions, before.versions)) return null;
    const isTarget = (position: number): boolean => healedVersions(by, before, position) !== null;
    const promised = Math.max(0, ...now.map((state, position) => (isTarget(position) ? (state?.promised ?? 0) : 0)));
    const isLevel = after.states.every((state) => state === undefined || state.promised >= promised);
    if (isLevel || by.world.plant === "heal-overtakes-removal") return now;
    yield* fenceAll(by, by.stampAbove(Math.max(promised, highestOf(after.states))));
  }
  return null;
}
