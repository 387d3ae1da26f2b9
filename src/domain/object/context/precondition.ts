/**
 * Evaluates the preconditions of RFC 9110 in the order that it defines. Times are in ms, ETags have no quotes. Source:
 * docs/reference/s3.md §4.1.
 */
import { ObjectError } from "./errors.ts";
import type { Conditions } from "./types.ts";

export interface Validators {
  readonly etag: string;
  readonly modTimeMs: number;
  /** Only deletes have a condition on it. */
  readonly sizeBytes?: number;
}

/** The header whose condition does not hold. */
export type FailedCondition = "If-Match" | "If-None-Match" | "If-Modified-Since" | "If-Unmodified-Since";

/** Returns the condition that forbids reading an existing object, or null if none does. */
export function evaluateReadConditions(conditions: Conditions, found: Validators): FailedCondition | null {
  const modTimeMs = Math.floor(found.modTimeMs / 1000) * 1000; // HTTP dates have whole seconds

  if (conditions.ifMatch !== undefined) {
    if (!matches(conditions.ifMatch, found.etag)) return "If-Match";
  } else if (conditions.ifUnmodifiedSinceMs !== undefined && modTimeMs > conditions.ifUnmodifiedSinceMs) {
    return "If-Unmodified-Since";
  }

  if (conditions.ifNoneMatch !== undefined) {
    if (matches(conditions.ifNoneMatch, found.etag)) return "If-None-Match";
  } else if (conditions.ifModifiedSinceMs !== undefined && modTimeMs <= conditions.ifModifiedSinceMs) {
    return "If-Modified-Since";
  }
  return null;
}

/** Whether a GET or HEAD gets 304. */
export function isNotModified(failed: FailedCondition): boolean {
  return failed === "If-None-Match" || failed === "If-Modified-Since";
}

export type WriteVerdict =
  "go" | "absent" | "If-Match" | "If-None-Match" | "x-amz-if-match-size" | "x-amz-if-match-last-modified-time";

/**
 * Evaluates the conditions of a write or delete. `found` is null if the key does not exist or its latest version is a
 * delete marker.
 */
export function evaluateWriteConditions(conditions: Conditions, found: Validators | null): WriteVerdict {
  if (conditions.ifMatch !== undefined) {
    if (found === null) return "absent";
    if (!matches(conditions.ifMatch, found.etag)) return "If-Match";
  }

  if (conditions.ifNoneMatch !== undefined && found !== null && matches(conditions.ifNoneMatch, found.etag)) {
    return "If-None-Match";
  }
  if (found === null) return "go";

  if (conditions.ifMatchSizeBytes !== undefined && conditions.ifMatchSizeBytes !== found.sizeBytes) {
    return "x-amz-if-match-size";
  }

  const { ifMatchModTimeMs } = conditions;
  if (ifMatchModTimeMs !== undefined && Math.floor(ifMatchModTimeMs / 1000) !== Math.floor(found.modTimeMs / 1000)) {
    return "x-amz-if-match-last-modified-time";
  }
  return "go";
}

export function preconditionFailed(condition: string, detail: Readonly<Record<string, unknown>> = {}): ObjectError {
  const explanation = "At least one of the pre-conditions you specified did not hold";
  return new ObjectError("PreconditionFailed", explanation, { ...detail, condition });
}

/** Whether a write must read the current version to evaluate its conditions. */
export function hasWriteConditions(conditions: Conditions): boolean {
  return (
    conditions.ifMatch !== undefined ||
    conditions.ifNoneMatch !== undefined ||
    conditions.ifMatchSizeBytes !== undefined ||
    conditions.ifMatchModTimeMs !== undefined
  );
}

function matches(etags: readonly string[], etag: string): boolean {
  return etags.some((given) => given === "*" || given === etag);
}
