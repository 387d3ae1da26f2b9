/** Versions in quarantine on any drive of a set, each once, with the positions that have a part. */
import { good } from "#base/core/fan-out.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Drive, DriveOutcome, QuarantinedVersion } from "#store/storage/drive/drive.ts";
import { QUARANTINE_FOLDER, readQuarantined } from "#store/storage/local/quarantine.ts";

export interface ListedVersion {
  readonly version: QuarantinedVersion;
  readonly positions: readonly number[];
}

/** Reads the whole quarantine of one drive. */
export async function quarantinedOn({ maintenance }: Drive): Promise<DriveOutcome<QuarantinedVersion[]>> {
  const ids = await maintenance.noteNames(QUARANTINE_FOLDER);
  if (!ids.ok) return ids;

  const found: QuarantinedVersion[] = [];
  for (const id of ids.value) {
    const version = await readQuarantined((name) => maintenance.readNote(name), id);
    if (!version.ok) return version;
    if (version.value !== null) found.push(version.value);
  }
  return good(found);
}

export async function listQuarantine(set: ErasureSet): Promise<readonly ListedVersion[]> {
  const outcomes = await set.each(quarantinedOn);
  const parts = outcomes.flatMap((outcome, position) =>
    outcome.ok ? outcome.value.map((version) => ({ version, position })) : [],
  );
  return [...Map.groupBy(parts, ({ version }) => version.id).values()].map((own) => ({
    version: (own[0] as (typeof own)[number]).version,
    positions: own.map(({ position }) => position),
  }));
}
