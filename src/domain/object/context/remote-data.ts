/**
 * Versions whose data are in a remote tier: their entries in xl.meta, which are MinIO's
 * (docs/internals/format.md §5.10), and what the object layer needs from the tiers (ADR 0095).
 */

import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { retentionOf } from "#domain/bucket/object-lock.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { ObjectError } from "./errors.ts";

const STATUS_KEY = "x-minio-internal-transition-status";
const TIER_KEY = "x-minio-internal-transition-tier";
const NAME_KEY = "x-minio-internal-transitioned-object";
const REMOTE_VERSION_KEY = "x-minio-internal-transitioned-versionID";
/** What the remote object is verified by. Versions that MinIO has moved lack it. */
export const HASHES_KEY = "x-minio-internal-sherd-tier-hashes";
export const REMOTE_KEYS: readonly string[] = [STATUS_KEY, TIER_KEY, NAME_KEY, REMOTE_VERSION_KEY, HASHES_KEY];

export const RESTORE_KEY = "x-amz-restore";
export const RESTORE_DAYS_KEY = "X-Amz-Restore-Expiry-Days";
export const RESTORE_KEYS: readonly string[] = [RESTORE_KEY, RESTORE_DAYS_KEY, "X-Amz-Restore-Request-Date"];
export const RESTORING = 'ongoing-request="true"';

type MetaSys = ReadonlyMap<string, Uint8Array>;

/** An object in a tier. It holds the stored bytes of all parts, still compressed and encrypted. */
export interface RemoteData {
  readonly tier: string;
  /** Its key, without the tier's prefix. */
  readonly name: string;
  /** "" if the tier's bucket is not versioned, or the id is not known. */
  readonly versionId: string;
}

export interface KeyName {
  readonly bucket: string;
  readonly key: string;
}

export interface TierAccess {
  /** Remote tiers are configured, or that is not known yet. Every overwrite then reads what it replaces. */
  readonly mayExist: boolean;
  /** The names that lifecycle rules may use. */
  names(): Promise<ReadonlySet<string>>;
  /** Writes a range of the version's remote object. Throws TierUnavailable, and ObjectTampered if it has changed. */
  stream(
    remote: RemoteData,
    version: StoredVersion,
    sink: ByteSink,
    range: readonly [offset: number, length: number],
  ): Promise<void>;
  /**
   * Durably records that the key is about to drop its references to these objects. Call the result after the commit. An
   * object is deleted only once no version names it, so a commit that fails loses nothing.
   */
  release(place: KeyName, remotes: readonly RemoteData[]): Promise<() => void>;
  /** Durably records that a restore is about to be requested. Call the result after the commit. */
  journalRestore(place: KeyName, versionId: string): Promise<() => void>;
  /** Durably records that a version in a tier is about to come under COMPLIANCE. Call the result after the commit. */
  journalRecall(place: KeyName, versionId: string): Promise<() => void>;
  /** Queues the transitions that are due for a key. The queue is bounded and in memory. */
  queueTransitions(place: KeyName): void;
}

/** Where the version's data are; null if they are only on the drives. */
export function remoteDataOf({ metaSys }: { readonly metaSys: MetaSys }): RemoteData | null {
  return metaSys.has(STATUS_KEY) && textIn(metaSys, STATUS_KEY) === "complete" ? remoteIn(metaSys) : null;
}

/** Whether a version with this metadata must stay out of the tiers: root can delete there, and so end its lock. */
export function mustStayLocal(
  ctx: { readonly complianceStaysLocal: boolean },
  metaUsr: ReadonlyMap<string, string>,
  nowMs: number,
): boolean {
  const retention = ctx.complianceStaysLocal ? retentionOf(metaUsr) : null;
  const isOver = retention === null || Date.parse(retention.until) <= nowMs;
  return !isOver && retention.mode === "COMPLIANCE";
}

/** The object that these entries name. A free version has them without a status. */
export function remoteIn(metaSys: MetaSys): RemoteData {
  return {
    tier: textIn(metaSys, TIER_KEY),
    name: textIn(metaSys, NAME_KEY),
    versionId: textIn(metaSys, REMOTE_VERSION_KEY),
  };
}

/** The MetaSys entries of a version whose data are in `remote`. */
export function remoteEntries({ tier, name, versionId }: RemoteData): [string, Uint8Array][] {
  return [
    [STATUS_KEY, Buffer.from("complete")],
    [TIER_KEY, Buffer.from(tier)],
    [NAME_KEY, Buffer.from(name)],
    [REMOTE_VERSION_KEY, Buffer.from(versionId)],
  ];
}

/** When the restored copy on the drives expires, in ms since 1970; null if there is none. */
export function restoredUntilMs({ metaUsr }: Pick<StoredVersion, "metaUsr">): number | null {
  const date = /^ongoing-request="false", expiry-date="([^"]*)"$/.exec(metaUsr.get(RESTORE_KEY) ?? "")?.[1];
  return Date.parse(date ?? "") || null;
}

/** The value of `x-amz-restore` for a restored copy. */
export function restoredUntil(ms: number): string {
  return `ongoing-request="false", expiry-date="${new Date(ms).toUTCString()}"`;
}

/** Returns a reader of the version's stored bytes, wherever they are. The caller still disposes `reader`. */
export function throughTier(
  ctx: { readonly hooks: { readonly tiers: TierAccess }; readonly time: { nowMs(): number } },
  reader: VersionReader,
): VersionReader {
  const { version } = reader;
  const remote = remoteDataOf(version);
  if (remote === null || (restoredUntilMs(version) ?? 0) > ctx.time.nowMs()) return reader;

  return {
    version,
    inline: null,
    stream: (sink, offset, length) => ctx.hooks.tiers.stream(remote, version, sink, [offset, length]),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

function textIn(metaSys: MetaSys, key: string): string {
  return Buffer.from(metaSys.get(key) ?? []).toString();
}

/** The storage class that clients see: the name of the tier, if the data are in one. */
export function shownStorageClass(info: { readonly internal: MetaSys; readonly storageClass: string }): string {
  return remoteDataOf({ metaSys: info.internal })?.tier ?? info.storageClass;
}

/** For a node that has not opened its tiers. */
export const NO_TIERS: TierAccess = {
  mayExist: false,
  names: () => Promise.resolve(new Set()),
  stream: unavailable,
  release: unavailable,
  journalRestore: unavailable,
  journalRecall: unavailable,
  queueTransitions: () => undefined,
};

function unavailable(): Promise<never> {
  return Promise.reject(new ObjectError("TierUnavailable", "The tiers are not connected yet."));
}
