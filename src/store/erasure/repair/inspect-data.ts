/** Checks a version's data on one drive for a report, without mistaking a concurrent delete for damage. */
import { isInDoubt } from "#store/storage/drive/drive.ts";
import { hasLocalData } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { readMeta, type XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import type { MergedVersion } from "../protocol/merge-versions.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { dataState, type HealOptions } from "./heal-version.ts";

/**
 * Returns the state of a version's data, on a drive that had the version's metadata in `reading`. Data that a later
 * change of the key has removed count as "ok", because nothing needs a repair. To decide whether the data exist, call
 * `dataState` instead.
 */
export async function inspectData(
  set: ErasureSet,
  reading: Pick<KeyReading, "key" | "metas">,
  version: Pick<MergedVersion, "header">,
  at: { position: number; how: HealOptions },
): Promise<"ok" | "missing" | "corrupt"> {
  const found = await dataState(set, reading, version, at);
  if (found === "ok") return found;

  // Ask the drive whether it should still have the data. A read pin protects only the drives of this process. Race:
  // 1. The inspection reads the key, and begins a throttled read of the shards.
  // 2. A client deletes or replaces the version, and the other nodes remove their shards.
  // 3. The inspection reaches the drives of those nodes.
  // Without this check, an operator would be told to replace healthy drives.
  const now = await set.drives[at.position]?.read(reading.key);
  if (now?.ok !== true) return found;

  const { versionId } = version.header;
  const inspected = dataDirOf(reading.metas[at.position] ?? null, versionId);
  const files = isInDoubt(now.value) ? [now.value.meta, now.value.prev.meta] : [now.value.meta];

  const isStillNeeded = files.some((bytes) => {
    const meta = readMeta(bytes);
    if (meta === "unreadable") return true;
    return meta !== "absent" && dataDirOf(meta, versionId) === inspected;
  });
  return isStillNeeded ? found : "ok";
}

/** Returns the directory of a version's shards, or null if `meta` has no such version with data on the drives. */
function dataDirOf(meta: XlMeta | null, versionId: string): string | null {
  const version = meta?.find(versionId);
  if (version === undefined) return null;

  const body = decodedVersion(version);
  if (body.type === VERSION_TYPE.deleteMarker) return null;
  if (body.type === VERSION_TYPE.object && !hasLocalData(version.header, body)) return null;
  return body.dataDir;
}
