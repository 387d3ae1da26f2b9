/** The interface between a type of batch job and its execution, and what the types share. */
import { mergedPrefixes } from "../bucket/lifecycle-plan.ts";
import type { Glob } from "../core/formats/glob.ts";
import { compareKeys } from "../core/key-order.ts";
import type { ListedKey } from "../erasure/store.ts";
import type { ObjectContext } from "../object/context/context.ts";
import { isPrefix } from "../object/context/names.ts";
import type { Caller } from "../object/context/types.ts";
import type { Credentials } from "../remote/client.ts";
import type { Filter } from "./definition.ts";
import type { Counts, JobRecord } from "./job-store.ts";

const PAGE_KEYS = 1000;

export interface TaskContext {
  readonly objects: ObjectContext;
  readonly record: JobRecord;
  /** Aborts when the job is cancelled or moves to another node. */
  readonly signal: AbortSignal;
  /** The job's owner as the author of a change. Each commit checks the S3 action on the key again. */
  callerFor(action: string, key: string): Caller;
  /** The owner's current keys. Throws BatchError if they were revoked. */
  credentials(): Credentials;
}

/** Counts the versions of one key by their ids. Each counts once, however often the key is retried. */
export interface Outcome {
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
  readonly visit: ((outcome: Outcome) => Promise<void>) | null;
}

/** Yields the job's keys after the cursor, in order. */
export type Task = (cursor: string) => AsyncIterable<Item>;

/** Adds one version to the counts. */
export function addVersion(counts: Counts, { isDeleteMarker, sizeBytes = 0 }: CountedVersion, isFailed: boolean): void {
  const kind = isDeleteMarker ? "deleteMarkers" : "objects";
  counts[isFailed ? (`${kind}Failed` as const) : kind]++;
  counts[isFailed ? "bytesFailed" : "bytesTransferred"] += sizeBytes;
}

/** The listings that cover the keys below `prefixes` after `cursor`, in order and without overlap. */
export function rangesOf(prefixes: readonly string[], cursor: string): { prefix: string; after: string }[] {
  return mergedPrefixes(prefixes.length === 0 ? [""] : prefixes)
    .filter((prefix) => isPrefix(prefix) && (cursor.startsWith(prefix) || compareKeys(cursor, prefix) < 0))
    .map((prefix) => ({ prefix, after: cursor.startsWith(prefix) ? cursor : "" }));
}

/** Yields the keys of the job's bucket from the key index. Throws QuorumError. */
export async function* localKeys(
  { objects, record, signal }: TaskContext,
  prefixes: readonly string[],
  cursor: string,
): AsyncGenerator<ListedKey> {
  const request = { bucket: record.bucket, delimiter: "", inclusive: false, limit: PAGE_KEYS, allVersions: true };
  for (const range of rangesOf(prefixes, cursor))
    for (let after: string | null = range.after; after !== null; ) {
      const page = await objects.store.list({ ...request, prefix: range.prefix, after, signal });
      yield* page.entries;
      after = page.isTruncated ? page.next : null;
    }
}

/** Whether a version's time meets the filter. A version that is newer than the job never does. */
export function isInTime(filter: Partial<Filter>, { startedMs, agesFromMs }: JobRecord, modTimeMs: number): boolean {
  const { newerThan, olderThan, createdAfter, createdBefore } = filter;
  const ageMs = agesFromMs - modTimeMs;
  if (modTimeMs > startedMs || (olderThan && ageMs <= olderThan) || (newerThan && ageMs >= newerThan)) return false;
  return (
    modTimeMs > (createdAfter ?? Number.NEGATIVE_INFINITY) && modTimeMs < (createdBefore ?? Number.POSITIVE_INFINITY)
  );
}

/** Whether a version's tags and metadata meet `how` of the filter's. Names are compared without case. */
export function hasLabels(
  filter: Pick<Filter, "tags" | "metadata">,
  how: "every" | "some",
  version: { readonly tagging: string; readonly metadata: Iterable<readonly [string, string]> },
): boolean {
  const meets = (wanted: readonly { key: string; value: Glob }[], given: Iterable<readonly [string, string]>) =>
    wanted.length === 0 ||
    wanted[how](({ key, value }) =>
      [...given].some(([name, text]) => name.toLowerCase() === key.toLowerCase() && value.matches(text)),
    );
  return meets(filter.tags, new URLSearchParams(version.tagging)) && meets(filter.metadata, version.metadata);
}
