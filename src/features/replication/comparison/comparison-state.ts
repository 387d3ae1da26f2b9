/**
 * The progress and the results of a bucket's comparisons with its targets. They are one system document, so any node
 * can report or resume them. Losing it only repeats the comparisons. Times are ms since 1970.
 */
import { z } from "zod";
import { delayAfter } from "#base/core/backoff.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { Store } from "#store/erasure/store.ts";
import { hasPassed } from "#store/jobs/status.ts";
import type { RemoteTarget } from "../targets.ts";

const DAY_MS = 86_400_000;
/** An older result is no evidence any more. */
const VALID_MS = 7 * DAY_MS;
/** The pause after a pass with differences doubles up to `max`, or the time of this many passes if longer. */
const REPEAT_MS = { first: 2_000, max: 600_000, passes: 20 } as const;
const EXAMPLES_MAX = 20;

const DIFFERENCE = z.object({
  key: z.string(),
  versionId: z.string(),
  /**
   * "missing": the target lacks it, and it was not sent again. "queued": it is being sent. "tags": the target has other
   * tags. "unreadable": it differs, and the key could not be read here.
   */
  kind: z.enum(["missing", "queued", "tags", "unreadable"]),
});
export type Difference = z.infer<typeof DIFFERENCE>;

const PASS = z.object({
  /** Names the scans that had finished when it began. */
  revision: z.string(),
  startedMs: z.number(),
  /** The same moment by the target's clock. */
  targetStartedMs: z.number(),
  /** Every key up to this one is done. */
  after: z.string(),
  /** Versions that the rules select, and those of them that the target's lifecycle rules have removed. */
  versions: z.number(),
  expired: z.number(),
  found: z.record(DIFFERENCE.shape.kind, z.number()),
  /** The first differences. */
  examples: z.array(DIFFERENCE),
});
export type ComparisonPass = z.infer<typeof PASS>;

/** Of one target. */
export const COMPARISON = z.object({
  arn: z.string(),
  /** The target's address and bucket, which can change under the same ARN. */
  place: z.string(),
  running: PASS.nullable(),
  last: PASS.extend({ endedMs: z.number() }).nullable(),
  /** The number of consecutive passes that found differences. */
  repeats: z.number(),
  /** Why the last attempt failed; "" if it did not. */
  problem: z.string(),
});
export type Comparison = z.infer<typeof COMPARISON>;

const STORED = z.object({ created: z.string(), targets: z.array(COMPARISON) });
/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-comparison/<bucket>.json",
  version: 1,
  schema: STORED,
  ifDamaged: "empty",
});

/** What a status says of a target's comparisons. "unknown": none has ended lately, and none has found anything. */
export const VERDICT = z.object({
  state: z.enum(["equal", "differs", "unknown"]),
  endedMs: z.number().nullable(),
  differences: z.number(),
});
export type ComparisonVerdict = z.infer<typeof VERDICT>;

export const TARGET_VERDICT = VERDICT.extend({ bucket: z.string(), arn: z.string() });
export type TargetVerdict = z.infer<typeof TARGET_VERDICT>;

/**
 * Returns whether a target is equal, differs, or is unknown. The differences of a running pass count at once, because a
 * pass over a large bucket takes hours.
 */
export function verdictOf(comparison: Comparison | undefined, nowMs: number): ComparisonVerdict {
  const endedMs = comparison?.last?.endedMs ?? null;
  const differences = Math.max(differencesIn(comparison?.last ?? null), differencesIn(comparison?.running ?? null));
  if (differences > 0) return { state: "differs", endedMs, differences };

  const isRecent = endedMs !== null && !hasPassed(VALID_MS, endedMs, nowMs);
  return { state: isRecent ? "equal" : "unknown", endedMs, differences };
}

/** Several verdicts as one. Its time is that of the oldest comparison, and null if there is a target without any. */
export function sumOfVerdicts(verdicts: readonly ComparisonVerdict[]): ComparisonVerdict {
  const differences = verdicts.reduce((sum, verdict) => sum + verdict.differences, 0);
  const oldestMs = verdicts.reduce((least, { endedMs }) => Math.min(least, endedMs ?? 0), Number.POSITIVE_INFINITY);
  const endedMs = oldestMs > 0 && Number.isFinite(oldestMs) ? oldestMs : null;

  if (differences > 0) return { state: "differs", endedMs, differences };
  return { state: verdicts.every(({ state }) => state === "equal") ? "equal" : "unknown", endedMs, differences };
}

export function differencesIn(pass: ComparisonPass | null): number {
  return Object.values(pass?.found ?? {}).reduce((sum, count) => sum + count, 0);
}

/** The target's entry, or an empty one. Results from a former address of the target say nothing about this one. */
export function comparisonWith(target: RemoteTarget, stored: readonly Comparison[]): Comparison {
  const empty = { arn: target.arn, place: placeOf(target), running: null, last: null, repeats: 0, problem: "" };
  return stored.find(({ arn, place }) => arn === empty.arn && place === empty.place) ?? empty;
}

export function placeOf({ endpoint, bucket }: RemoteTarget): string {
  return `${endpoint.origin}/${bucket}`;
}

export function newPass(start: Pick<ComparisonPass, "revision" | "startedMs" | "targetStartedMs">): ComparisonPass {
  const found = { missing: 0, queued: 0, tags: 0, unreadable: 0 };
  return { ...start, after: "", versions: 0, expired: 0, found, examples: [] };
}

export function addDifference(pass: ComparisonPass, difference: Difference): void {
  pass.found[difference.kind]++;
  if (pass.examples.length < EXAMPLES_MAX) pass.examples.push(difference);
}

/** What a comparison's result depends on. */
export interface Circumstances {
  readonly revision: string;
  readonly nowMs: number;
  /** When this process started. */
  readonly startedMs: number;
  /** When a process of the target last started, by the target's clock. 0 if that is not known. */
  readonly targetStartedMs: number;
}

/**
 * Whether a pass is to run now: daily, sooner after differences, and after a change of the rules, a resync or a restart
 * of either side. A site that has lost its drives or was restored from a backup shows only by its restart.
 */
export function isPassDue({ running, last, repeats }: Comparison, now: Circumstances): boolean {
  if (running !== null || last === null || last.revision !== now.revision) return true;
  if (last.startedMs < now.startedMs || last.targetStartedMs < now.targetStartedMs) return true;
  if (repeats === 0) return hasPassed(DAY_MS, last.endedMs, now.nowMs);

  // A third site or an operator may have mended the differences, and nothing tells this site.
  const tookMs = last.endedMs - last.startedMs;
  const firstMs = Math.max(REPEAT_MS.first, tookMs);
  const maxMs = Math.min(DAY_MS, Math.max(REPEAT_MS.max, REPEAT_MS.passes * tookMs));
  return hasPassed(delayAfter({ firstMs, maxMs }, repeats), last.endedMs, now.nowMs);
}

/** Reads the stored comparisons of a bucket. Throws QuorumError if too few drives respond. */
export async function readComparisons(store: Store, bucket: Bucket): Promise<Comparison[]> {
  return comparisonsIn(await DOCUMENT.at(store, pathOf(bucket.name)).read(), bucket);
}

/**
 * Saves a comparison, and drops the comparisons of targets that are not among `arns`. Throws QuorumError if too few
 * drives respond.
 */
export async function saveComparison(
  store: Store,
  bucket: Bucket,
  comparison: Comparison,
  arns: readonly string[],
): Promise<void> {
  await DOCUMENT.at(store, pathOf(bucket.name)).change((stored) => {
    const others = comparisonsIn(stored, bucket).filter(({ arn }) => arn !== comparison.arn && arns.includes(arn));
    return { created: `${bucket.createdNs}`, targets: [...others, comparison] };
  });
}

/** Removes the stored comparisons of a bucket. Throws QuorumError if too few drives respond. */
export async function removeComparisons(store: Store, bucket: string): Promise<void> {
  await DOCUMENT.at(store, pathOf(bucket)).remove();
}

function pathOf(bucket: string): string {
  return `config/sherd-comparison/${bucket}.json`;
}

/** Returns the stored comparisons. The document of an earlier bucket with this name counts as empty. */
function comparisonsIn(stored: z.infer<typeof STORED> | null, bucket: Bucket): Comparison[] {
  return stored?.created === `${bucket.createdNs}` ? stored.targets : [];
}
