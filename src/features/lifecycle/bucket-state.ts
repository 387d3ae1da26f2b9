/**
 * The saved progress of lifecycle in one bucket, and the schedule that follows from it. It is a system document, so any
 * node can resume the pass. Losing it only repeats a pass. Times are ms since 1970, by CautiousTime, which ignores
 * clock jumps.
 */
import { z } from "zod";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { PASS } from "#base/responses/lifecycle.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { atOnceFromMs } from "#domain/bucket/lifecycle-plan.ts";
import { hasStarted, rulesDigest } from "#domain/bucket/lifecycle-start.ts";
import type { Store } from "#store/erasure/store.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** After passes in which a key has failed. */
const RETRY: Backoff = { firstMs: 15_000, maxMs: HOUR_MS };

export const STATE_FOLDER = "config/sherd-lifecycle/";

const STATE = z.object({
  running: PASS.nullable().default(null),
  last: PASS.nullable().default(null),
  /** The number of consecutive passes in which a key failed. */
  failedPasses: z.number().default(0),
});
export type BucketState = z.infer<typeof STATE>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-lifecycle/<bucket>.json",
  version: 1,
  schema: STATE,
  ifDamaged: "empty",
});

/**
 * Reads a bucket's lifecycle state, or returns an empty state. Throws QuorumError if too few drives respond, and
 * NewerDocumentError if a newer release has written the state.
 */
export async function loadState(store: Store, bucket: string): Promise<BucketState> {
  return (await DOCUMENT.at(store, `${STATE_FOLDER}${bucket}.json`).read()) ?? STATE.parse({});
}

/** Saves a bucket's lifecycle state. Throws like `loadState`. */
export function saveState(store: Store, bucket: string, state: BucketState): Promise<void> {
  return DOCUMENT.at(store, `${STATE_FOLDER}${bucket}.json`).change(() => state);
}

/** Returns a text that changes whenever the bucket is recreated, or its rules are put or started. */
export function revisionOf(bucket: Bucket): string {
  const { documents, updatedAt } = bucket.metadata;
  return [bucket.createdNs, updatedAt.lifecycle, rulesDigest(documents.lifecycle), hasStarted(bucket)].join();
}

/** What the schedule needs to know of a bucket's rules. */
export interface RuleSummary {
  readonly revision: string;
  /** From when a write can make some rule due immediately. */
  readonly atOnceFromMs: number;
}

export function summaryOf(bucket: Bucket): RuleSummary {
  return { revision: revisionOf(bucket), atOnceFromMs: Math.min(...bucket.lifecycle.map(atOnceFromMs)) };
}

/** When the bucket needs attention next: a pass, or after a dry run the start of its rules. 0 means at once. */
export function nextPassMs(rules: RuleSummary, { running, last, failedPasses }: BucketState, nowMs: number): number {
  if (running !== null || last?.endedMs == null || last.revision !== rules.revision) return 0;
  // A pass from the future was made by a wrong clock, and must not delay the next one.
  if (last.endedMs > nowMs + HOUR_MS) return 0;
  if (last.isDryRun) return last.endedMs + DAY_MS;

  const times = [(Math.floor(last.startedMs / DAY_MS) + 1) * DAY_MS];
  if (rules.atOnceFromMs <= nowMs) times.push(last.endedMs + HOUR_MS);
  // The queue of transitions may have overflowed, failed, or been lost in a restart.
  if (last.transitions > 0) times.push(last.endedMs + 5 * MINUTE_MS);
  if (failedPasses > 0) times.push(last.endedMs + delayAfter(RETRY, failedPasses));
  return Math.min(...times);
}

/** Whether work for the bucket may be waiting in a node's memory: recent writes, or transitions. */
export function usesQueues(rules: RuleSummary, { last }: BucketState, nowMs: number): boolean {
  if (last === null || last.isDryRun) return false;
  return last.transitions > 0 || rules.atOnceFromMs <= nowMs;
}
