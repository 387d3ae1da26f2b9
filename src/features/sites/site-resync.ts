/** A resync of a site is a resync of every bucket towards it, under one id. */

import { forEachLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { changeScans, scansPath } from "#features/replication/backfill-state.ts";
import { type ResyncStatus, resyncStatus, startResync } from "#features/replication/resync.ts";
import { SiteError } from "./errors.ts";
import type { SiteReplication } from "./site-replication.ts";
import { arnOf } from "./site-rules.ts";

const BUCKETS_AT_ONCE = 8;

/** Bucket -> why it has failed. */
export type BucketFailures = ReadonlyMap<string, string>;

/**
 * Sends all versions to the peer again, unless it has them. Throws SiteError if the peer is not in this site's group.
 */
export function startSiteResync(sites: SiteReplication, peerId: string, id: string): Promise<BucketFailures> {
  const { replicator } = sites.deps;
  return forEachBucket(sites, peerId, async (bucket, arn) => {
    await startResync(replicator, bucket, { arn, id, minAgeMs: 0 });
  });
}

/**
 * Stops queueing versions. Those that are queued already are still sent. Throws SiteError if the peer is not in this
 * site's group.
 */
export function cancelSiteResync(sites: SiteReplication, peerId: string): Promise<BucketFailures> {
  const { objects, register } = sites.deps;
  return forEachBucket(sites, peerId, async (bucket, arn) => {
    await changeScans(objects.store, bucket, (scans) =>
      scans.filter((scan) => scan.arn !== arn || scan.kind !== "resync"),
    );
    await register.announce([scansPath(bucket.name)]);
  });
}

/**
 * The last resync of each bucket that has one towards the peer. Throws SiteError if the peer is not in this site's
 * group.
 */
export async function siteResyncStatus(
  sites: SiteReplication,
  peerId: string,
): Promise<{ readonly buckets: ReadonlyMap<string, ResyncStatus>; readonly failures: BucketFailures }> {
  const { replicator } = sites.deps;
  const buckets = new Map<string, ResyncStatus>();
  const failures = await forEachBucket(sites, peerId, async (bucket, arn) => {
    const statuses = await resyncStatus(replicator, bucket);
    const status = statuses.find((one) => one.arn === arn);
    if (status !== undefined) buckets.set(bucket.name, status);
  });
  return { buckets, failures };
}

async function forEachBucket(
  sites: SiteReplication,
  peerId: string,
  work: (bucket: Bucket, arn: string) => Promise<void>,
): Promise<BucketFailures> {
  const peer = sites.requireGroup().peers.find(({ site }) => site.id === peerId)?.site;
  if (peer === undefined) throw new SiteError("Invalid", `No other site has the deployment id ${peerId}.`);

  const { objects } = sites.deps;
  const failures = new Map<string, string>();
  await forEachLimit(objects.buckets.list(), BUCKETS_AT_ONCE, async ({ name, settings }) => {
    if (settings === null) failures.set(name, "its settings cannot be read");
    else await work(settings, arnOf(peer, name)).catch((error: unknown) => failures.set(name, messageOf(error)));
  });
  return failures;
}
