/** The interface between a type of batch job and its execution. */
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { JobCounts, JobRecord } from "./job-store.ts";
import type { Owner } from "./owner.ts";

export interface TaskContext {
  /** Without the store: a task reaches objects only through `owner`. */
  readonly objects: Pick<ObjectContext, "clock" | "time" | "region" | "transforms">;
  readonly owner: Owner;
  readonly record: JobRecord;
  /** Aborts when the job is cancelled or moves to another node. */
  readonly signal: AbortSignal;
}

/** Counts the versions of one key by their ids. Each counts once, however often the key is retried. */
export interface VersionCounter {
  done(id: string, version: CountedVersion): void;
  failed(id: string, version: CountedVersion, reason: string): void;
  /**
   * Runs `work` unless the version is counted already. It returns false if the version no longer exists. A permanent
   * error is counted, and a temporary one is rethrown.
   */
  attempt(id: string, version: CountedVersion, work: () => Promise<boolean>): Promise<void>;
}

export interface CountedVersion {
  readonly isDeleteMarker: boolean;
  readonly sizeBytes?: number;
}

export interface Item {
  readonly key: string;
  /** Must be idempotent. If it throws a temporary error, it is called again. Null: the key needs nothing. */
  readonly visit: ((outcome: VersionCounter) => Promise<void>) | null;
}

/** Yields the job's keys after the cursor, in order. */
export type Task = (cursor: string) => AsyncIterable<Item>;

/** Adds one version to the counts. */
export function addVersion(
  counts: JobCounts,
  { isDeleteMarker, sizeBytes = 0 }: CountedVersion,
  isFailed: boolean,
): void {
  const kind = isDeleteMarker ? "deleteMarkers" : "objects";
  counts[isFailed ? (`${kind}Failed` as const) : kind]++;
  counts[isFailed ? "bytesFailed" : "bytesTransferred"] += sizeBytes;
}
