/**
 * Finds the versions on which a bucket's lifecycle rules are due. Keys are searched in the key index, below the rules'
 * prefixes only. A row is only a candidate: the caller reads the key and decides (ADR 0095).
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import { Pace } from "#base/core/pace.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { abortOf, type LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { planKey, planMoves } from "#domain/bucket/lifecycle-plan.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { belongsTo } from "#domain/object/context/upload-owner.ts";
import { listKeyPages } from "#domain/object/key-pages.ts";
import { isPlaceholder, type UploadRef } from "#store/erasure/store.ts";

const VERSIONS_A_PAUSE = 32;

export interface Search {
  readonly bucket: Bucket;
  /** The time at which the rules are evaluated, in ms since 1970. */
  readonly atMs: number;
  readonly signal: Cancellation;
}

export interface SearchedPage {
  /** Keys for which the index shows something due. */
  readonly due: readonly string[];
  /** The number of keys and of versions that were examined. */
  readonly keys: number;
  readonly versions: number;
  /** The cursor after this page. */
  readonly after: string;
}

/** Yields the pages after the key `cursor`; "" is the beginning. Throws QuorumError. */
export async function* searchKeys(ctx: ObjectContext, search: Search, cursor: string): AsyncGenerator<SearchedPage> {
  const { bucket, atMs, signal } = search;
  const rules = bucket.lifecycle.filter(actsOnVersions);
  if (rules.length === 0) return;

  const prefixes = rules.map(({ filter }) => filter.prefix);
  const request = { bucket: bucket.name, prefixes, after: cursor, signal, beforePage: () => ctx.clock.yieldNow() };
  const pace = new Pace(ctx.clock);

  // A key that is missed only expires in a later pass. A listing that fails would stop the rules for all later keys.
  for await (const page of listKeyPages(ctx.store, { ...request, skipsUnreadable: true })) {
    const below = rules.filter(({ filter }) => filter.prefix.startsWith(page.prefix));
    const due: string[] = [];
    let versions = 0;
    let pausedAt = 0;

    for (const entry of page.entries) {
      // A thousand rules may apply to each version.
      if (versions - pausedAt >= VERSIONS_A_PAUSE) {
        pausedAt = versions;
        await pace.pause();
      }

      versions += entry.versions.length;
      if (isPlaceholder(entry)) continue; // the key's age is unknown

      const args = [below, entry.key, entry.versions, atMs] as const;
      if (planKey(...args).steps.length > 0 || planMoves(...args).length > 0) due.push(entry.key);
    }
    yield { due, keys: page.entries.length, versions, after: page.cursor };
  }
}

function actsOnVersions({ isEnabled, expiration, noncurrent, markerDays, transitions }: LifecycleRule): boolean {
  return isEnabled && (expiration !== null || noncurrent !== null || markerDays !== null || transitions.length > 0);
}

/** Yields the incomplete uploads that are due, each with the rule that aborts it. Throws QuorumError. */
export async function* searchUploads(
  ctx: ObjectContext,
  { bucket, atMs, signal }: Search,
): AsyncGenerator<{ readonly ref: UploadRef; readonly ruleId: string }> {
  const rules = bucket.lifecycle.filter(({ isEnabled, abortDays }) => isEnabled && abortDays !== null);
  if (rules.length === 0) return;

  const pace = new Pace(ctx.clock);
  const pause = async (): Promise<void> => {
    await pace.pause();
    signal.throwIfAborted();
  };
  const skips = (key: string): boolean => abortOf(rules, key, 0) === null;

  for await (const upload of ctx.store.listUploads(bucket.name, "", pause, skips)) {
    const due = abortOf(rules, upload.ref.key, Number(upload.initiatedNs / 1_000_000n));
    if (due !== null && due.atMs <= atMs && belongsTo(bucket, upload)) yield { ref: upload.ref, ruleId: due.ruleId };
  }
}
