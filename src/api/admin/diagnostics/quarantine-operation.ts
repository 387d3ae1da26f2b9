/** Admin API: the versions in quarantine. Source: docs/reference/admin.md §3.11. */

import { mapLimit } from "#base/core/map-limit.ts";
import { countQuarantine } from "#store/erasure/repair/quarantine-version.ts";
import { type QuarantineRow, quarantinedIn } from "#store/heal/quarantine-report.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";

const LISTED_MAX = 250;
const SETS_AT_ONCE = 4;

/** Counts the versions on all drives that respond. With `list=true`, it also describes some of them. */
export async function listQuarantine(call: AdminCall): Promise<AdminReply<"GET sherd/quarantine">> {
  const sets = call.node.pools.activeSets;
  const counts = await mapLimit(sets, SETS_AT_ONCE, countQuarantine);

  const versions: QuarantineRow[] = [];
  for (const [i, set] of sets.entries()) {
    if (call.optional("list") !== "true" || counts[i] === 0 || versions.length >= LISTED_MAX) continue;

    versions.push(...(await quarantinedIn(set, LISTED_MAX - versions.length)));
  }

  const count = counts.reduce((sum, ofSet) => sum + ofSet, 0);
  return jsonReply({ count, versions: await call.withShownKeys(versions) });
}
