/**
 * The basis of a change is a fingerprint of the versions that its writer read in the other pools
 * (docs/internals/special-cases.md §6). Drives store it while the change is in doubt, so that a resolver can check the
 * writer's condition again.
 */
import { isInDoubt, type KeyState, type ObjectPath, type Stamp, UNKNOWN_BASIS } from "#store/storage/drive/drive.ts";
import { readMeta } from "#store/storage/xl-meta/xl-meta.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { spareMajorityOf } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { lastChange } from "./doubts.ts";
import { versionName } from "./merge-versions.ts";

/** A u32 that does not depend on the order of the versions; 0 = there are none. Never UNKNOWN_BASIS. */
export function basisOf(headers: readonly XlHeader[]): number {
  if (headers.length === 0) return 0;
  const names = headers.map((header) => `${versionName(header)} ${header.signature}`);
  return Math.max(UNKNOWN_BASIS + 1, Bun.hash.xxHash32(names.sort().join()));
}

/**
 * Whether an operation may be rolled forward although a change in another pool may have fenced `set` without seeing it.
 * "intact": the other pools are as its writer read them, and `fence` stops the changes that are in flight there.
 * "unknown": too few of their drives can tell now. `acceptors`: the states of the drives that have it in doubt.
 *
 * Comparing stamps is not enough. A resolver may since have rolled an older change forward in another pool, without
 * seeing this one, and drives forget the stamps of removals.
 */
export async function checkBasis(
  set: ErasureSet,
  key: ObjectPath,
  fence: Stamp,
  acceptors: readonly KeyState[],
): Promise<"intact" | "broken" | "unknown"> {
  const others = set.otherPoolsOf(key);
  if (others.length === 0) return "intact";

  const written = acceptors.find(({ basis }) => basis !== UNKNOWN_BASIS);
  if (written === undefined) return "broken";

  const headers: XlHeader[] = [];
  for (const other of others) {
    const responses = await callDrives(other, (drive) => drive.fence(key, fence));
    const states = responses.flatMap((response) => (response.ok ? [response.value.state] : []));
    const views = fencedViews(states, fence);
    const needed = spareMajorityOf(other.size);
    if (states.some((state) => lastChange(state) > written.stamp)) return "broken";
    if (views.length < needed) return "unknown";

    // Only a heal can make drives agree, and its stamp would break the basis.
    const held = [...Map.groupBy(views, basisOf).values()].find((alike) => alike.length >= needed)?.[0];
    if (held === undefined) return "broken";
    for (const header of held) headers.push(header);
  }

  return basisOf(headers) === (written.basis ?? 0) ? "intact" : "broken";
}

/** The versions of each drive that has promised and has nothing in doubt. */
function fencedViews(states: readonly KeyState[], fence: Stamp): readonly (readonly XlHeader[])[] {
  return states.flatMap((state) => {
    const found = readMeta(state.meta);
    if (state.promised < fence || isInDoubt(state) || state.isRebuilding === true || found === "unreadable") return [];
    return [found === "absent" ? [] : found.versions.map(({ header }) => header)];
  });
}
