/**
 * States that MinIO's tiering and replication leave in a version: data that are in a remote tier, and a deletion that
 * waits to be replicated. Source: docs/internals/format.md §5.10.
 */
import { PURGE_STATUS_KEY } from "./replication-status.ts";
import { metaSysOf } from "./version-metadata.ts";
import { VERSION_TYPE } from "./version-type.ts";
import { decodedVersion, type XlVersion } from "./xl-meta-container.ts";
import type { XlHeader } from "./xl-meta-header.ts";
import type { AnyVersion } from "./xl-meta-version.ts";

/** The key in releases of 2021, and the end of the current one. */
const BARE_PURGE_KEY = "purgestatus";
const PURGE_KEY_BYTES = Buffer.from(BARE_PURGE_KEY);

/**
 * True for a tombstone: the version is deleted, and its entry stays, usually until the replication targets have deleted
 * theirs. Its data may be gone.
 */
export function isPurged(body: AnyVersion): boolean {
  const metaSys = metaSysOf(body);
  const status = metaSys.get(PURGE_STATUS_KEY) ?? metaSys.get(BARE_PURGE_KEY);
  return status !== undefined && /PENDING|FAILED|COMPLETE/.test(Buffer.from(status).toString("latin1"));
}

/**
 * True if no client may see the version: a free version, or a purged one. Decodes only bodies that may be purged.
 * Throws FormatError if such a body is malformed.
 */
export function isHidden(version: XlVersion): boolean {
  if (version.header.isFreeVersion) return true;
  const mayBePurged = version.decoded != null || Buffer.prototype.includes.call(version.body, PURGE_KEY_BYTES);
  return mayBePurged && isPurged(decodedVersion(version));
}

/**
 * Whether the drives should have shards of the version. They have none of a delete marker, or of an object that is in a
 * tier or was purged.
 */
export function hasLocalData(header: XlHeader, body: AnyVersion): boolean {
  return (
    body.type === VERSION_TYPE.legacy || (body.type === VERSION_TYPE.object && header.usesDataDir && !isPurged(body))
  );
}
