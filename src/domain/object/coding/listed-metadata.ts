/**
 * Reads metadata of listed objects that the key index does not have, from the versions on the drives. The number of
 * concurrent reads is limited.
 */
import { mapLimit } from "#base/core/map-limit.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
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
 * Returns metadata in the order of `objects`. An element is null if it may not be read, is a delete marker, or no
 * longer exists. Its `tagging` is "" if the tags may not be read. Throws QuorumError if too few drives respond.
 */
export async function listedMetadataOf(
  ctx: ObjectContext,
  bucket: string,
  objects: readonly ListedObject[],
  may: (action: "s3:GetObject" | "s3:GetObjectTagging", key: string, version: StoredVersion) => Promise<boolean>,
): Promise<readonly (ListedMetadata | null)[]> {
  return await mapLimit(objects, READS_AT_ONCE, async (object) => {
    const { key, version: listed } = object;
    const version = listed.isDeleteMarker ? null : await ctx.store.readVersion(bucket, key, listed.versionId);
    if (version === null || !(await may("s3:GetObject", key, version))) return null;

    const metadata = shown(version);
    const hidesTags = metadata.tagging !== "" && !(await may("s3:GetObjectTagging", key, version));
    return hidesTags ? { ...metadata, tagging: "" } : metadata;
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
