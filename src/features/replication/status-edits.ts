/** Reads and edits the per-target replication state in a version's MetaSys. */

import type { Cancellation } from "#base/core/cancellation.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { purgeStatusEntry, UPLOAD_KEY } from "#domain/object/context/replication-meta.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import type { StoredVersion, VersionChange, VersionPatch } from "#store/erasure/store.ts";
import {
  DUE_KEY,
  encodeFailure,
  encodeTargetList,
  FAILURE_KEY,
  failureOf,
  isOutstanding,
  PURGE_STATUS_KEY,
  parseTargetList,
  STATUS_KEY,
} from "#store/storage/xl-meta/replication-status.ts";

/** The id that a plain S3 target has given to the version. */
export const REMOTE_ID_KEY = "x-minio-internal-sherd-outbox-remote-id";
/** The last resync that has queued the version, so that a repeated scan does not queue it again. */
export const RESYNC_KEY = "x-minio-internal-sherd-outbox-resync";

/** How long a version that a target has refused waits before the next attempt. */
export const RETRY_FAILED_NS = 3_600_000_000_000n;

/** The most versions to pass to `editStatusOfAll`. It bounds how long one commit occupies a drive's event loop. */
export const VERSIONS_A_COMMIT = 64;

type WithStatus = Pick<StoredVersion, "metaSys" | "isPurged">;

/** ARN → status of the version, or of its purge if it is a tombstone. */
export function statusesOf({ metaSys, isPurged }: WithStatus): ReadonlyMap<string, string> {
  return parseTargetList(metaSys.get(isPurged ? PURGE_STATUS_KEY : STATUS_KEY));
}

/** Whether the version is to be sent to the target now. */
export function isDue(version: WithStatus, arn: string, nowNs: bigint): boolean {
  const status = statusesOf(version).get(arn);
  if (status !== "FAILED") return status === "PENDING";
  return (failureOf(version.metaSys, arn)?.timeNs ?? 0n) + RETRY_FAILED_NS <= nowNs;
}

/** Returns a value that `StatusEdit.note` has stored. */
export function noteOf({ metaSys }: WithStatus, name: string, arn: string): string | undefined {
  const value = parseTargetList(metaSys.get(name)).get(arn);
  return value === undefined ? undefined : Buffer.from(value, "base64url").toString("utf8");
}

/** Collects changes to the statuses of one version. */
export class StatusEdit {
  /** New MetaSys entries; null removes one. */
  readonly entries = new Map<string, Uint8Array | null>();

  constructor(private readonly version: WithStatus) {}

  /** Queues the version. If it is queued already, it keeps its position. Without `dueNs` the version's time counts. */
  pending(arn: string, dueNs?: bigint): this {
    if (dueNs !== undefined && statusesOf(this.version).get(arn) !== "PENDING") this.set(DUE_KEY, arn, `${dueNs}`);
    return this.status(arn, "PENDING").set(FAILURE_KEY, arn, null);
  }

  completed(arn: string): this {
    return this.status(arn, this.version.isPurged ? "COMPLETE" : "COMPLETED").forgetAttempts(arn);
  }

  failed(arn: string, reason: string, timeNs: bigint): this {
    return this.status(arn, "FAILED").set(FAILURE_KEY, arn, encodeFailure({ reason, timeNs }));
  }

  /** Removes the status, as if no rule had ever selected the version for the target. */
  dropped(arn: string): this {
    return this.status(arn, null).forgetAttempts(arn);
  }

  /** Stores arbitrary text for a target under REMOTE_ID_KEY, UPLOAD_KEY or RESYNC_KEY. */
  note(name: string, arn: string, text: string): this {
    return this.set(name, arn, Buffer.from(text).toString("base64url"));
  }

  /** Returns `metaSys` with the changes applied. */
  appliedTo(metaSys: ReadonlyMap<string, Uint8Array> | undefined): Map<string, Uint8Array> {
    const merged = new Map(metaSys);
    for (const [name, value] of this.entries) {
      if (value === null) merged.delete(name);
      else merged.set(name, value);
    }
    return merged;
  }

  private status(arn: string, status: string | null): this {
    return this.set(this.version.isPurged ? PURGE_STATUS_KEY : STATUS_KEY, arn, status);
  }

  private forgetAttempts(arn: string): this {
    return this.set(DUE_KEY, arn, null).set(FAILURE_KEY, arn, null).set(UPLOAD_KEY, arn, null);
  }

  private set(name: string, arn: string, value: string | null): this {
    const before = parseTargetList(this.entries.has(name) ? this.entries.get(name) : this.version.metaSys.get(name));
    if ((before.get(arn) ?? null) === value) return this;

    const values = new Map(before);
    if (value === null) values.delete(arn);
    else values.set(arn, value);

    // A tombstone without its purge status would turn into a visible delete marker.
    if (name === PURGE_STATUS_KEY) this.entries.set(name, purgeStatusEntry(values));
    else this.entries.set(name, values.size === 0 ? null : encodeTargetList(values));
    return this;
  }
}

/** Whether any target still waits for the version or its purge. */
export function hasOutstanding(version: WithStatus): boolean {
  return [...statusesOf(version).values()].some(isOutstanding);
}

/** A key that the server accesses internally, without a client request. */
export interface KeyContext {
  readonly objects: ObjectContext;
  readonly bucket: Bucket;
  readonly key: string;
  readonly signal: Cancellation;
}

/**
 * Commits what `decide` makes of a version or tombstone, as read under the key's lock. Returns false if it no longer
 * exists or `decide` returns null.
 */
export async function changeVersion(
  context: KeyContext,
  versionId: string,
  decide: (version: StoredVersion) => VersionChange | null,
): Promise<boolean> {
  const change = await serverWrite(context).commit({ versionId }, (_, versionOf) => {
    const version = versionOf(versionId, true);
    return version === null ? null : decide(version);
  });
  return change !== null;
}

function serverWrite({ objects, bucket, key, signal }: KeyContext): VersionWrite {
  const target = { bucket: bucket.name, key, by: { accessKey: null, signal }, origin: "server" } as const;
  return new VersionWrite(objects, bucket, target);
}

export type StatusEditor = (statuses: StatusEdit, version: StoredVersion) => void;

/** Commits the changes that `edit` makes to the statuses of a version. Returns false if there are none. */
export function editStatus(context: KeyContext, versionId: string, edit: StatusEditor): Promise<boolean> {
  return changeVersion(context, versionId, (version) => patchOf(version, edit));
}

/**
 * Like `editStatus` for several versions of a key, with as few commits as possible: each rewrites the whole xl.meta on
 * every drive. Returns the ids of the versions that it changed. If it throws, some may have been changed.
 */
export async function editStatusOfAll(
  context: KeyContext,
  versionIds: readonly string[],
  edit: StatusEditor,
): Promise<readonly string[]> {
  const changed: string[] = [];
  let left = versionIds;
  while (left.length > 0) {
    let patches: readonly VersionPatch[] = [];
    const committed = await serverWrite(context).commit({ versionId: left[0] as string }, (_, versionOf) => {
      patches = left.flatMap((id) => patchOf(versionOf(id, true), edit) ?? []);
      return patches.length > 1 ? { kind: "patch-versions", patches } : (patches[0] ?? null);
    });
    if (committed === null) break;

    const { versionId, patched = [versionId] } = committed.after;
    changed.push(...patched);
    left = patches.map((patch) => patch.versionId).filter((id) => !patched.includes(id));
  }

  return changed;
}

function patchOf(version: StoredVersion | null, edit: StatusEditor): VersionPatch | null {
  if (version === null) return null;

  const statuses = new StatusEdit(version);
  edit(statuses, version);
  return statuses.entries.size === 0
    ? null
    : { kind: "patch", versionId: version.versionId, metaSys: statuses.entries };
}
