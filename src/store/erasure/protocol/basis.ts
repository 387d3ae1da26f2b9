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

/** Returns a u32 fingerprint of the versions, in any order. It is 0 for no versions, and never UNKNOWN_BASIS. */
export function basisOf(headers: readonly XlHeader[]): number {
  if (headers.length === 0) return 0;
  const names = headers.map((header) => `${versionName(header)} ${header.signature}`);
  return Math.max(UNKNOWN_BASIS + 1, Bun.hash.xxHash32(names.sort().join()));
}

/**
 * Fences the other pools, and checks whether they are still as the operation's writer read them. `acceptors` are the
 * states of the drives that have the operation in doubt. Returns:
 * - "intact": the pools are unchanged, and `fence` stops the changes that are in flight there.
 * - "broken": a pool has changed, or its state can no longer be compared with the basis.
 * - "unknown": too few drives of a pool can tell at present.
 *
 * Compare versions, not only stamps. Race:
 * 1. The writer reads pool 2, and its operation stays in doubt on a few drives of pool 1.
 * 2. A resolver rolls an older change forward in pool 2. Or a removal commits there, and the drives forget its stamp.
 * 3. This resolver finds no higher stamp in pool 2.
 * Without the fingerprint, the operation would commit although its condition no longer holds.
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
