/** Implements `sherd quarantine`: prints the versions in quarantine, and restores or drops one. */
import type { Locks } from "#base/core/locks.ts";
import { dropQuarantined, restoreQuarantined } from "#store/erasure/repair/quarantine-version.ts";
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

  const done = restores ? "restored" : "dropped";
  const text = drives === 0 ? `no drive has ${id} in quarantine\n` : `${done} on ${drives} drives\n`;
  return { text, failed: drives === 0 };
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

/** A drive returns its whole quarantine with all metadata, so one that has more than this is only counted. */
const READ_MAX = 2_000;

export interface QuarantineRow {
  readonly id: string;
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly movedMs: number;
  /** The endpoints of the drives that have a part of it. */
  readonly drives: string[];
}

/** Lists the quarantine of the drives of a set that respond, newest first. */
export async function quarantinedIn(set: ErasureSet): Promise<QuarantineRow[]> {
  const found = new Map<string, QuarantineRow>();
  const ids = await set.each((drive) => drive.maintenance.quarantinedIds());
  for (const [position, drive] of set.drives.entries()) {
    const count = ids[position]?.ok === true ? ids[position].value.length : 0;
    if (drive === null || count === 0 || count > READ_MAX) continue;

    const kept = await drive.maintenance.quarantined();
    for (const { id, bucket, path, versionId, movedNs } of kept.ok ? kept.value : []) {
      const drives = [...(found.get(id)?.drives ?? []), drive.endpoint];
      found.set(id, { id, bucket, key: decodeKey(path), versionId, movedMs: Number(movedNs / 1_000_000n), drives });
    }
  }

  return [...found.values()].sort((a, b) => b.movedMs - a.movedMs);
}
