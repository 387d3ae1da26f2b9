/**
 * Replication, transitions and notifications send objects, or their names and metadata, to other servers. Whoever sets
 * that up must be able to read all that will be sent. Once stored, a rule belongs to its bucket (ADR 0131).
 */

import { Pace } from "#base/core/pace.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { mergedPrefixes } from "#domain/bucket/lifecycle-plan.ts";
import type { ObjectContext } from "./context/context.ts";
import { ObjectError } from "./context/errors.ts";
import { mayReadBelow } from "./context/user-rights.ts";

/**
 * Checks that the caller of the context's request may list and read everything below these prefixes. Throws
 * AccessDenied otherwise. The server itself has no caller, and may send anything.
 */
export async function requireRightsToSend(
  ctx: ObjectContext,
  bucket: Bucket,
  prefixes: readonly string[],
): Promise<void> {
  const rights = ctx.rights?.();
  if (rights === undefined || rights.mayEverything) return;

  const pace = new Pace(ctx.clock);
  for (const prefix of mergedPrefixes(prefixes)) {
    await pace.pause();
    if (mayReadBelow(rights, bucket, prefix)) continue;

    const message = `This sends ${bucket.name}/${prefix}* elsewhere, and needs s3:ListBucket and s3:GetObject on all of it.`;
    throw new ObjectError("AccessDenied", message, { bucket: bucket.name });
  }
}

/** The rules that are new or changed. Others need no rights, so that users can share a bucket's document. */
export function addedRules<Rule>(before: readonly Rule[], after: readonly Rule[]): Rule[] {
  const known = new Set(before.map((rule) => JSON.stringify(rule)));
  return after.filter((rule) => !known.has(JSON.stringify(rule)));
}

/** The prefixes that these rules move to this tier, or to any. */
export function tieredPrefixes(rules: readonly LifecycleRule[], tier?: string): string[] {
  const moves = ({ transitions }: LifecycleRule): boolean => transitions.some((one) => one.tier === (tier ?? one.tier));
  return rules.filter((rule) => rule.isEnabled && moves(rule)).map(({ filter }) => filter.prefix);
}
