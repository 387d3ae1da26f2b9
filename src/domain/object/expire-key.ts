/**
 * Applies a bucket's lifecycle rules to one key. Every commit plans again under the key's lock, with the current rules
 * and the committed versions, so a version that was written, tagged or locked since the search stays (ADR 0095).
 */

import { assert, present } from "#base/core/assert.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import {
  actsAtOnce,
  type KeyPlan,
  type LifecycleStep,
  type Move,
  type PlannedVersion,
  planKey,
  planMoves,
} from "#domain/bucket/lifecycle-plan.ts";
import { hasStarted } from "#domain/bucket/lifecycle-start.ts";
import { isProtected } from "#domain/bucket/object-lock.ts";
import { modeOf } from "#domain/bucket/versioning.ts";
import type { StoredVersion, VersionChange } from "#store/erasure/store.ts";
import type { CommittedChange } from "./context/commit-hooks.ts";
import type { ObjectContext } from "./context/context.ts";
import type { Intent } from "./context/events.ts";
import { awaitsReplication } from "./context/expiry.ts";
import { expiryEntries } from "./context/marker-origin.ts";
import { mustStayLocal, remoteDataOf } from "./context/remote-data.ts";
import { actualSize, modTimeMs, TAGGING_KEY } from "./context/version-info.ts";
import { expiryEvents, expiryIntents, journaledPart } from "./expiry-events.ts";
import { NULL_VERSION } from "./put-object.ts";
import { VersionWrite } from "./write-version.ts";

/** Bounds the record in the commit log, which names the data directory of each version. */
const VERSIONS_A_COMMIT_MAX = 1000;
/** How often the bucket's settings may go stale while the key's lock is awaited. */
const STALE_MAX = 4;

export interface LifecycleTarget {
  readonly bucket: string;
  readonly key: string;
  readonly signal: Cancellation;
}

/** Receives the steps as they are committed, so that those before a failure are counted too. */
export interface StepSink {
  /** Reports a completed step. `isRemoved` is false if the version stays as a noncurrent version. */
  done(key: string, step: LifecycleStep, isRemoved: boolean): void;
  held(key: string, step: LifecycleStep): void;
  /** Reports that a version is due for a tier. */
  moving?(key: string, move: Move): void;
}

interface Decision {
  readonly plan: KeyPlan;
  readonly moves?: readonly Move[];
  readonly change: VersionChange | null;
}

/**
 * Makes all commits that are due for the key. Throws QuorumError if too few drives respond, or if the bucket's settings
 * keep changing.
 */
export async function expireKey(ctx: ObjectContext, target: LifecycleTarget, sink: StepSink): Promise<void> {
  const { key } = target;
  for (let stale = 0; stale < STALE_MAX; ) {
    const bucket = await ctx.buckets.get(target.bucket);
    if (bucket === null || !hasStarted(bucket)) return;

    const { decision, committed } = await commitNext(ctx, bucket, target);
    if (decision === null) {
      stale++;
      continue;
    }

    const { steps, held } = decision.plan;
    const isMarker = committed?.kind === "delete-marker";
    const ids = new Set(committed === null ? [] : (committed.after.removed ?? [steps[0]?.version.versionId]));
    const done = steps.filter(({ version }) => ids.has(version.versionId));
    for (const step of done) sink.done(key, step, !isMarker || step.version.versionId === committed.after.versionId);

    const mayFollow = isMarker && bucket.lifecycle.some((rule) => actsAtOnce(rule, ctx.time.nowMs()));
    if (committed !== null && (done.length < steps.length || mayFollow)) continue;

    for (const step of held) sink.held(key, step);
    for (const move of decision.moves ?? []) sink.moving?.(key, move);
    return;
  }
  throw new QuorumError("WriteQuorum", `the settings of the bucket ${target.bucket} keep changing`);
}

/** Plans under the key's lock, and makes the plan's first commit. Without a decision it must be tried again. */
async function commitNext(
  ctx: ObjectContext,
  bucket: Bucket,
  { key, signal }: LifecycleTarget,
): Promise<{ readonly decision: Decision | null; readonly committed: CommittedChange | null }> {
  const { events } = ctx.hooks;
  const intentsOf = (stored: readonly StoredVersion[], { plan, change } = decide(ctx, bucket, key, stored)): Intent[] =>
    expiryIntents(bucket, key, { stored, steps: plan.steps, change });

  // The journal cannot be written under the lock, so the intents come from a plan that is made before.
  const journaled =
    bucket.notification.length > 0 ? intentsOf(await ctx.store.readAllVersions(bucket.name, key)) : null;

  const by = { accessKey: null, signal };
  const write = new VersionWrite(ctx, bucket, { bucket: bucket.name, key, by, origin: "server", cause: "lifecycle" });
  let decision: Decision | null = null;
  let committed: CommittedChange | null = null;

  await events.publishAround(journaled ?? [], async () => {
    let intents: readonly Intent[] = [];
    committed = await write.commit("latest", (_, versionOf) => {
      // Rules that were deleted while this waited for the lock must not remove anything.
      const current = ctx.buckets.known(bucket.name);
      decision = null;
      if (current === null || !hasStarted(current)) return null;

      const stored = versionOf.all();
      const planned = decide(ctx, current, key, stored);
      intents = events.isWanted(bucket) ? intentsOf(stored, planned) : [];
      const change =
        planned.change === null || journaled === null
          ? planned.change
          : journaledPart(planned.change, intents, journaled);
      if (change === null && planned.change !== null) return null;

      decision = { ...planned, moves: dueTransitions(ctx, current, key, stored, ctx.time.nowMs()) };
      return change;
    });
    return committed === null ? [] : expiryEvents(intents, committed.after);
  });
  return { decision, committed };
}

/**
 * Reports what `expireKey` would do at `atMs` with the rules of `bucket`, and changes nothing. Throws QuorumError if
 * too few drives respond.
 */
export async function previewKey(
  ctx: ObjectContext,
  { bucket, key, atMs }: { readonly bucket: Bucket; readonly key: string; readonly atMs: number },
  sink: StepSink,
): Promise<void> {
  const stored = await ctx.store.readAllVersions(bucket.name, key);
  const { steps, held } = planOf(ctx, bucket, key, stored, atMs);
  for (const move of dueTransitions(ctx, bucket, key, stored, atMs)) sink.moving?.(key, move);

  const mode = modeOf(bucket.versioning, key);
  for (const step of steps) {
    const isReplaced = mode !== "enabled" && step.version.versionId === NULL_VERSION;
    sink.done(key, step, step.action !== "expire" || isReplaced);
  }
  for (const step of held) sink.held(key, step);
}

/** The versions of a key that the bucket's rules make due for a tier at `nowMs`. */
export function dueTransitions(
  ctx: ObjectContext,
  bucket: Bucket,
  key: string,
  stored: readonly StoredVersion[],
  nowMs: number,
): Move[] {
  if (bucket.lifecycle.every(({ transitions }) => transitions.length === 0)) return [];
  return planMoves(bucket.lifecycle, key, plannedVersions(ctx, bucket, key, stored, nowMs), nowMs);
}

function planOf(
  ctx: ObjectContext,
  bucket: Bucket,
  key: string,
  stored: readonly StoredVersion[],
  nowMs: number,
): KeyPlan {
  const versions = plannedVersions(ctx, bucket, key, stored, nowMs);
  const plan = planKey(bucket.lifecycle, key, versions, nowMs);

  const last = plan.steps.at(-1);
  // Without versioning, the delete marker would replace the null version, which may be an older one.
  const replacesHeld =
    last?.action === "expire" &&
    modeOf(bucket.versioning, key) !== "enabled" &&
    versions.some(({ versionId, isHeld }) => versionId === NULL_VERSION && isHeld);
  return replacesHeld ? { steps: plan.steps.slice(0, -1), held: [...plan.held, last] } : plan;
}

/** The versions that clients can see, as the planner knows them. */
function plannedVersions(
  ctx: ObjectContext,
  bucket: Bucket,
  key: string,
  stored: readonly StoredVersion[],
  nowMs: number,
): PlannedVersion[] {
  const visible = stored.filter(({ isPurged }) => !isPurged);
  return visible.map((version) => {
    const isUnsent = awaitsReplication(ctx, bucket, key, version);
    return {
      versionId: version.versionId,
      modTimeMs: modTimeMs(version),
      isDeleteMarker: version.isDeleteMarker,
      sizeBytes: actualSize(version),
      storageClass: remoteDataOf(version)?.tier ?? "STANDARD",
      tagging: version.metaUsr.get(TAGGING_KEY) ?? "",
      isHeld: isUnsent || isProtected(version.metaUsr, nowMs, false),
      staysLocal: isUnsent || mustStayLocal(ctx, version.metaUsr, nowMs),
    };
  });
}

/**
 * Returns the first commit of the key's plan. The latest version is changed last and alone: a batch may be cut short,
 * and would then uncover an older version.
 */
function decide(ctx: ObjectContext, bucket: Bucket, key: string, stored: readonly StoredVersion[]): Decision {
  const nowMs = ctx.time.nowMs();
  const plan = planOf(ctx, bucket, key, stored, nowMs);

  const planned = new Set(plan.steps.map(({ version }) => version.versionId));
  const isLocked = ({ versionId, isPurged, metaUsr }: StoredVersion): boolean =>
    !isPurged && planned.has(versionId) && isProtected(metaUsr, nowMs, false);
  assert(!stored.some(isLocked), "no version expires under an object lock");

  const latest = stored.find(({ isLatest }) => isLatest);
  const older = plan.steps.map(({ version }) => version.versionId).filter((id) => id !== latest?.versionId);
  if (older.length > 0) {
    return { plan, change: { kind: "delete-versions", versionIds: older.slice(0, VERSIONS_A_COMMIT_MAX) } };
  }

  const [step] = plan.steps;
  if (step === undefined) return { plan, change: null };

  const mode = modeOf(bucket.versioning, key);
  if (step.action !== "expire" || mode === "unversioned" || key.endsWith("/")) {
    return { plan, change: { kind: "delete-version", versionId: step.version.versionId } };
  }

  const versionId = mode === "enabled" ? ctx.rng.uuid() : NULL_VERSION;
  const metaSys = expiryEntries(present(latest, "the version that expires").modTimeNs);
  return { plan, change: { kind: "delete-marker", versionId, metaSys } };
}
