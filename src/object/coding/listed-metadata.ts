/**
 * Reads metadata of listed objects that the key index does not have, from the versions on the drives. The number of
 * concurrent reads is limited.
 */
import { mapLimit } from "../../core/map-limit.ts";
import type { StoredVersion } from "../../erasure/store.ts";
import type { ObjectContext } from "../context/context.ts";
import { replicationStatusOf } from "../context/replication-meta.ts";
import type { EncryptionInfo, ListedObject } from "../context/types.ts";
import { TAGGING_KEY } from "../context/version-info.ts";
import { encryptionInfo } from "./content.ts";

const READS_AT_ONCE = 16;

export interface ListedMetadata {
  /** MetaUsr as it is stored, including ETag and tags. */
  readonly metadata: ReadonlyMap<string, string>;
  readonly tagging: string;
  readonly encryption: EncryptionInfo | null;
  readonly dataShards: number;
  readonly parityShards: number;
}

/**
 * Returns metadata in the order of `objects`. An element is null if it is not wanted, is a delete marker, or no longer
 * exists.
 */
export async function listedMetadataOf(
  ctx: ObjectContext,
  bucket: string,
  objects: readonly ListedObject[],
  isWanted: (object: ListedObject) => Promise<boolean>,
): Promise<readonly (ListedMetadata | null)[]> {
  return await mapLimit(objects, READS_AT_ONCE, async (object) => {
    if (object.version.isDeleteMarker || !(await isWanted(object))) return null;
    const version = await ctx.store.readVersion(bucket, object.key, object.version.versionId);
    return version === null ? null : shown(version);
  });
}

function shown({ metaUsr, metaSys, dataShards, parityShards }: StoredVersion): ListedMetadata {
  const status = replicationStatusOf(metaSys);
  return {
    metadata: status === null ? metaUsr : new Map(metaUsr).set("X-Amz-Replication-Status", status),
    tagging: metaUsr.get(TAGGING_KEY) ?? "",
    encryption: encryptionInfo(metaSys, undefined),
    dataShards,
    parityShards,
  };
}
