/**
 * Finds the versions on which a bucket's lifecycle rules are due. Keys are searched in the key index, below the rules'
 * prefixes only. A row is only a candidate: the caller reads the key and decides (ADR 0095).
 */
import type { Bucket } from "../bucket/catalog.ts";
import { abortOf } from "../bucket/lifecycle.ts";
import { mergedPrefixes, planKey, planMoves } from "../bucket/lifecycle-plan.ts";
import type { Cancellation } from "../core/cancellation.ts";
import { compareKeys } from "../core/key-order.ts";
import { Pace } from "../core/pace.ts";
import type { UploadRef } from "../erasure/store.ts";
import type { ObjectContext } from "../object/context/context.ts";
import { isPrefix } from "../object/context/names.ts";
import { belongsTo } from "../object/context/upload-owner.ts";

const PAGE_KEYS = 1000;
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
  const rules = bucket.lifecycle.filter(
    (rule) =>
      rule.isEnabled &&
      (rule.expiration !== null || rule.noncurrent !== null || rule.markerDays !== null || rule.transitions.length > 0),
  );
  const request = { bucket: bucket.name, delimiter: "", inclusive: false, limit: PAGE_KEYS, allVersions: true, signal };
  const pace = new Pace(ctx.clock);
  let after = cursor;
  for (const prefix of mergedPrefixes(rules.map(({ filter }) => filter.prefix)).filter(isPrefix)) {
    if (compareKeys(after, prefix) > 0 && !after.startsWith(prefix)) continue;
    const below = rules.filter(({ filter }) => filter.prefix.startsWith(prefix));
    for (let hasMore = true; hasMore; ) {
      await ctx.clock.yieldNow();
      signal.throwIfAborted();
      const page = await ctx.store.list({ ...request, prefix, after: after.startsWith(prefix) ? after : "" });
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
        const args = [below, entry.key, entry.versions, atMs] as const;
        if (planKey(...args).steps.length > 0 || planMoves(...args).length > 0) due.push(entry.key);
      }
      hasMore = page.isTruncated;
      after = hasMore ? page.next : (page.entries.at(-1)?.key ?? after);
      yield { due, keys: page.entries.length, versions, after };
    }
  }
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
