/** Tombstones are invisible to clients but keep a bucket's directories alive, so DeleteBucket has to deal with them. */

import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { counted } from "#base/core/formats/counted.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { listQueues, queueEntries, readQueue } from "#store/erasure/list/outbox-queues.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { parseQueueName, parseQueuePosition, queueName } from "#store/storage/xl-meta/outbox-queue.ts";
import { isOutstanding } from "#store/storage/xl-meta/replication-status.ts";
import type { RuleCache } from "./rule-cache.ts";
import { changeVersion, statusesOf } from "./status-edits.ts";

/** Clients empty a bucket and delete it at once. While the backlog of purges shrinks, the request waits for it. */
const DRAIN = { checkMs: 250, stalledChecksMax: 8, checksMax: 80 } as const;
const REMOVALS_AT_ONCE = 16;

interface RemovalDeps {
  readonly objects: ObjectContext;
  readonly pools: Pick<Pools, "activeSets">;
  readonly ruleCache: Pick<RuleCache, "rules" | "siteOf">;
}

/** Removes the tombstones of an otherwise empty bucket. Throws BucketNotEmpty while a target still needs a purge. */
export async function removeTombstonesOf(bucket: Bucket, deps: RemovalDeps): Promise<void> {
  const { objects, pools, ruleCache } = deps;
  const prefix = `${bucket.name}/`;
  if ((await listQueues(pools.activeSets, prefix)).queues.length === 0) return;

  const listing = { bucket: bucket.name, prefix: "", delimiter: "", after: "", inclusive: false, allVersions: true };
  if ((await objects.store.list({ ...listing, limit: 1, signal: NEVER_ABORTED })).entries.length > 0) return;

  const arns = new Set(ruleCache.rules(bucket).map(({ arn }) => arn));
  await requirePurgesSent(bucket, deps);

  const { queues } = await listQueues(pools.activeSets, prefix);
  for (const { name } of queues) {
    await forEachLimit(queueEntries(pools.activeSets, name), REMOVALS_AT_ONCE, async ({ key, versionId }) => {
      await changeVersion({ objects, bucket, key, signal: NEVER_ABORTED }, versionId, (version) => {
        const isNeeded = [...statusesOf(version)].some(([arn, status]) => arns.has(arn) && isOutstanding(status));
        return version.isPurged && !isNeeded ? { kind: "delete-version", versionId } : null;
      });
    });
  }
}

/** Waits while the backlog of an empty bucket shrinks. Throws BucketNotEmpty if a target still needs a purge then. */
export async function requirePurgesSent(bucket: Bucket, deps: RemovalDeps): Promise<void> {
  const arns = new Set(deps.ruleCache.rules(bucket).map(({ arn }) => arn));
  const { unsent, waiting } = await awaitPurges(`${bucket.name}/`, arns, deps);
  if (unsent === 0) return;

  const [site] = waiting.flatMap((arn) => deps.ruleCache.siteOf(bucket.name, arn) ?? []);
  const advice =
    site === undefined
      ? "Wait, or remove its replication rules."
      : `The site "${site}" is offline or behind. Wait for it, or remove it from the group.`;
  const message = `The bucket has ${counted(unsent, "deletion")} still to replicate. ${advice}`;
  throw new ObjectError("BucketNotEmpty", message, { bucket: bucket.name });
}

/**
 * Whether a purge waits for the target `arn`. The head of the queue suffices: versions that fill it are data, which
 * outlive the removal anyway. Throws QuorumError if too few drives respond.
 */
export async function owesPurges(bucket: string, arn: string, deps: Omit<RemovalDeps, "ruleCache">): Promise<boolean> {
  const { entries } = await readQueue(deps.pools.activeSets, queueName({ bucket, state: "pending", arn }), "");

  for (const { position, bytes } of entries) {
    if (bytes > 0) continue;

    const { key, versionId } = parseQueuePosition(position);
    const versions = await deps.objects.store.readAllVersions(bucket, key);
    if (versions.some((version) => version.versionId === versionId && version.isPurged)) return true;
  }
  return false;
}

/** Returns how many purges these targets still wait for, and the ARNs of those that wait. */
async function awaitPurges(
  prefix: string,
  arns: ReadonlySet<string>,
  { objects, pools }: RemovalDeps,
): Promise<{ readonly unsent: number; readonly waiting: readonly string[] }> {
  let unsent = Number.POSITIVE_INFINITY;
  let stalledChecks = 0;

  for (let checks = 1; ; checks++) {
    const { queues } = await listQueues(pools.activeSets, prefix);
    const ofTargets = queues.filter(({ name }) => arns.has(parseQueueName(name).arn));
    const now = ofTargets.reduce((sum, { versions }) => sum + versions, 0);

    stalledChecks = now < unsent ? 0 : stalledChecks + 1;
    unsent = now;
    if (unsent === 0 || stalledChecks === DRAIN.stalledChecksMax || checks === DRAIN.checksMax) {
      const waiting = ofTargets.filter(({ versions }) => versions > 0).map(({ name }) => parseQueueName(name).arn);
      return { unsent, waiting };
    }

    await objects.clock.sleep(DRAIN.checkMs);
  }
}
