/**
 * Distinguishes a lost version from the leftover of a delete (docs/internals/special-cases.md §3, ADR 0018). In both
 * cases few drives have it. But a delete also removes the key's row from a drive's index, and the loss of a file does
 * not.
 */
import { type DriveOutcome, isInDoubt, type KeyState, type ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { isReadable } from "#store/storage/xl-meta/xl-meta.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { takeUntil } from "../set/overdue-calls.ts";
import { readQuorum } from "../set/quorum.ts";
import type { ReadState } from "./reconcile-key.ts";

/**
 * Adds to `states` what the drives' indexes know of lost files, if fewer than half of the drives have the key's
 * xl.meta. Returns null instead of a promise if no query is needed.
 */
export function addVanished(set: ErasureSet, key: ObjectPath, states: (ReadState | undefined)[]): Promise<void> | null {
  if (key.bucket === SYSTEM_BUCKET) return null; // it has no index

  const holders = states.filter((state) => isSettled(state) && hasFile(state)).length;
  const needed = readQuorum(set.size) - holders;
  if (holders === 0 || needed <= 0) return null;

  const without = [...states.keys()].filter((i) => isSettled(states[i]) && !hasFile(states[i]));
  return without.length === 0 ? null : queryIndexes(set, key, states, { without, needed });
}

function isSettled(state: ReadState | undefined): state is ReadState {
  return state !== undefined && !isInDoubt(state);
}

function hasFile({ meta }: KeyState): boolean {
  return meta !== null && isReadable(meta);
}

async function queryIndexes(
  set: ErasureSet,
  key: ObjectPath,
  states: (ReadState | undefined)[],
  { without, needed }: { readonly without: readonly number[]; readonly needed: number },
): Promise<void> {
  let found = 0;
  const take = (position: number, response: DriveOutcome<string | null>): void => {
    if (!response.ok) {
      states[position] = undefined; // its lack of the file proves nothing
    } else if (response.value !== null) {
      states[position] = { ...(states[position] as KeyState), vanished: response.value };
      found++;
    }
  };

  const queried = without.flatMap((position) => {
    const response = set.drives[position]?.maintenance.vanishedFile(key);
    return response === undefined ? [] : [{ position, response }];
  });
  const slow = await set.readTimeout.collect(queried, take);
  // A slow drive is waited for only while it may decide.
  await takeUntil(slow, take, (pending) => found >= needed || found + pending.length < needed);
}
