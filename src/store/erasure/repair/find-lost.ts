/** Distinguishes a key whose metadata may become readable from one that never will. Read-only. */
import { isInDoubt, type ObjectPath } from "#store/storage/drive/drive.ts";
import { readKeyUnreported } from "../protocol/read-version.ts";
import type { LostVersion } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

/**
 * Decides whether a key is lost when too few drives have a readable xl.meta. The loss is final if all drives respond
 * and no write is in doubt. Returns null if the key may become readable, and an empty list if no drive has the key.
 */
export async function lostWithoutVerdict(set: ErasureSet, key: ObjectPath): Promise<readonly LostVersion[] | null> {
  const states = (await set.each((drive) => drive.read(key))).flatMap((read) => (read.ok ? [read.value] : []));
  if (states.length < set.size || states.some(isInDoubt)) return null;
  if (states.every(({ meta }) => meta === null)) return [];

  const hasVerdictNow = await readKeyUnreported(set, key).then(
    () => true,
    () => false,
  );
  return hasVerdictNow ? null : [{ versionId: "", modTimeNs: 0n, reason: "too few drives have a readable xl.meta" }];
}
