/** Versions in quarantine on any drive of a set, each once, with the positions that have a part. */
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { QuarantinedVersion } from "#store/storage/drive/drive.ts";

export interface ListedVersion {
  readonly version: QuarantinedVersion;
  readonly positions: readonly number[];
}

export async function listQuarantine(set: ErasureSet): Promise<readonly ListedVersion[]> {
  const outcomes = await set.each((drive) => drive.maintenance.quarantined());
  const parts = outcomes.flatMap((outcome, position) =>
    outcome.ok ? outcome.value.map((version) => ({ version, position })) : [],
  );
  return [...Map.groupBy(parts, ({ version }) => version.id).values()].map((own) => ({
    version: (own[0] as (typeof own)[number]).version,
    positions: own.map(({ position }) => position),
  }));
}
