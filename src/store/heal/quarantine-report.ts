/** Implements `sherd quarantine`: prints the versions in quarantine, and restores or drops one. */

import { present } from "#base/core/assert.ts";
import { counted } from "#base/core/formats/counted.ts";
import type { Locks } from "#base/core/locks.ts";
import { dropQuarantined, firstQuarantined, restoreQuarantined } from "#store/erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { DriveOutcome, QuarantinedVersion } from "#store/storage/drive/drive.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";

export interface QuarantineStore {
  readonly activeSets: readonly ErasureSet[];
  readonly locks: Locks;
}

/** Restores or drops one version. Throws DriveError. */
export async function quarantineCommand(
  { activeSets, locks }: QuarantineStore,
  { id, restores }: { readonly id: string; readonly restores: boolean },
): Promise<{ readonly text: string; readonly failed: boolean }> {
  let drives = 0;
  for (const set of activeSets) {
    drives += restores ? await restoreQuarantined(set, id, locks) : await dropQuarantined(set, id);
  }

  if (drives > 0)
    return { text: `${restores ? "restored" : "dropped"} on ${counted(drives, "drive")}\n`, failed: false };
  if (!restores) return { text: `no drive has ${id} in quarantine\n`, failed: true };

  const causes = "the version is not in quarantine, exists again, or has damaged metadata";
  return { text: `${id} was not restored: ${causes}\n`, failed: true };
}

/** The versions that one drive has in quarantine, or the error from listing them. */
export interface DriveQuarantine {
  readonly endpoint: string;
  readonly found: DriveOutcome<readonly QuarantinedVersion[]>;
}

/**
 * Prints a line for each version: id, bucket/key, version, time of the move, and the drives that hold a part of it.
 * Drives that cannot be read follow.
 */
export function quarantineText(drives: readonly DriveQuarantine[]): string {
  const lines = new Map<string, string>();
  const unread: string[] = [];
  for (const { endpoint, found } of drives) {
    if (!found.ok) unread.push(`${endpoint} cannot be read: ${found.error.message}`);
    for (const { id, bucket, path, versionId, movedNs } of found.ok ? found.value : []) {
      const moved = new Date(Number(movedNs / 1_000_000n)).toISOString();
      const begun = `${id}  ${bucket}/${decodeKey(path)}  version ${versionId}  moved ${moved}  on`;
      lines.set(id, `${lines.get(id) ?? begun} ${endpoint}`);
    }
  }

  if (lines.size === 0 && unread.length === 0) return "nothing is in quarantine\n";
  return `${[...lines.values(), ...unread].join("\n")}\n`;
}

export interface QuarantineRow {
  readonly id: string;
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly movedMs: number;
  /** The endpoints of the drives that have a part of it. */
  readonly drives: string[];
}

/** Lists up to `limit` versions in the quarantine of the drives of a set that respond, the newest of them first. */
export async function quarantinedIn(set: ErasureSet, limit: number): Promise<QuarantineRow[]> {
  const rows = (await firstQuarantined(set, limit)).map((parts) => {
    const { id, bucket, path, versionId, movedNs } = present(parts[0], "a part of the version").version;
    const drives = parts.map(({ drive }) => drive.endpoint);
    return { id, bucket, key: decodeKey(path), versionId, movedMs: Number(movedNs / 1_000_000n), drives };
  });
  return rows.sort((a, b) => b.movedMs - a.movedMs);
}
