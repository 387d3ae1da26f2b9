/** Admin API: the lost versions of the whole store, page by page. Source: docs/reference/admin.md §3.8. */

import { NewerDocumentError, newerOrThrow } from "#base/core/formats/document-type.ts";
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import type { LostVersion } from "#base/responses/servers.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { rebuildingIn, setHealth } from "#store/erasure/set/health.ts";
import { readRecord, recordNames, versionOf } from "#store/heal/lost-records.ts";
import { type AdminCall, type AdminReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

const PAGE_RECORDS = 250;
const READS_AT_ONCE = 16;
/** The number of the set among all sets, and the name of the last record. */
const MARKER = /^(\d{1,6})\/([0-9a-f-]{0,40})$/;

/** Lists one page of lost versions. A page covers one set, and may be empty even if more pages follow. */
export async function listLostVersions(call: AdminCall): Promise<AdminReply<"GET lost-versions">> {
  const [, from, after = ""] = MARKER.exec(call.optional("marker") || "0/") ?? [];
  const { activeSets } = call.node.pools;
  const number = Number(from);
  const set = activeSets[number];
  if (set === undefined) throw new AdminError("InvalidArgument", "marker is not from an earlier response.");

  const { names, isFull } = await recordNames(set);
  const rest = names.filter((name) => name > after);
  const page = rest.slice(0, PAGE_RECORDS);
  const nextSet = number + 1 < activeSets.length ? `${number + 1}/` : "";
  const isReadable = setHealth(set, { isHealing: rebuildingIn([set]) }).readable;
  const rows = await mapLimit(page, READS_AT_ONCE, (name) => describe(call, set, name));

  return jsonReply({
    pool: set.poolIndex,
    set: set.setIndex,
    readable: isReadable,
    overflowed: isFull,
    versions: rows.filter((row) => row !== null),
    nextMarker: rest.length > page.length ? `${number}/${page.at(-1)}` : nextSet,
  });
}

/** Describes a lost version. Returns null if the version has been deleted or overwritten since it was recorded. */
async function describe(call: AdminCall, set: ErasureSet, name: string): Promise<LostVersion | null> {
  const record = await readRecord(set, name).catch(newerOrThrow);
  if (record instanceof NewerDocumentError) {
    return {
      bucket: "",
      key: "",
      versionId: "",
      modTime: "",
      found: new Date(0).toISOString(),
      reason: record.message,
    };
  }
  if (record === null || (await versionOf(set, record)) === "gone") return null;

  const { bucket, versionId, modTimeNs, foundMs, reason } = record;
  const key = await call.shownKey(bucket, record.key);
  const modTime = versionId === "" ? "" : formatRfc3339(BigInt(modTimeNs));
  return { bucket, key, versionId, modTime, found: new Date(foundMs).toISOString(), reason };
}
