/** Admin API: the versions in quarantine. Source: docs/admin.md §3.11. */
import { mapLimit } from "../../core/map-limit.ts";
import { countQuarantine } from "../../erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import { decodeKey } from "../../storage/drive/key-path.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";

const LISTED_MAX = 250;
/** A drive returns its whole quarantine with all metadata, so one that has more than this is only counted. */
const READ_MAX = 2_000;
const SETS_AT_ONCE = 4;

interface Listed {
  readonly id: string;
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly movedMs: number;
  /** The endpoints of the drives that have a part of it. */
  readonly drives: string[];
}

/** Counts the versions on all drives that respond. With `list=true`, it also describes some of them. */
export async function listQuarantine(call: AdminCall): Promise<AdminReply> {
  const sets = call.context.pools.allSets;
  const counts = await mapLimit(sets, SETS_AT_ONCE, countQuarantine);
  const versions: Listed[] = [];
  for (const [i, set] of sets.entries())
    if (call.optional("list") === "true" && counts[i] !== 0 && versions.length < LISTED_MAX)
      versions.push(...(await versionsOf(set)));
  return jsonReply({ count: counts.reduce((sum, count) => sum + count, 0), versions: versions.slice(0, LISTED_MAX) });
}

async function versionsOf(set: ErasureSet): Promise<Listed[]> {
  const found = new Map<string, Listed>();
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
  return [...found.values()].sort((a, b) => b.movedMs - a.movedMs).slice(0, LISTED_MAX);
}
