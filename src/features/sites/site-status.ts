/** Compares all sites for an operator. Something is in sync only if every site has responded and confirms it. */

import { forEachLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isScanning } from "#features/replication/backfill.ts";
import {
  type ComparisonVerdict,
  readComparisons,
  sumOfVerdicts,
  verdictOf,
} from "#features/replication/comparison/comparison-state.ts";
import { addAmounts } from "#features/replication/target-stats.ts";
import { BUCKET_PREFIX } from "./bucket-fields.ts";
import { asUnreadable } from "./errors.ts";
import { ALL_SHARDS } from "./ledger.ts";
import type { Site } from "./membership.ts";
import type { ResponseOf } from "./peer-protocol.ts";
import { areEqual, type Hashes, isExpired, liveHashes, type Subjects, shardOf } from "./records.ts";
import type { PeerState, SiteGroup } from "./site-group.ts";
import type { SiteReplication } from "./site-replication.ts";
import { arnOf, isSiteArn } from "./site-rules.ts";

const READS_AT_ONCE = 16;
const NO_HASHES: Hashes = new Map();

export type SiteReport = ResponseOf<"report">;

interface SiteView {
  readonly site: Site;
  /** Null if the site did not respond. */
  readonly report: SiteReport | null;
  /** Why it did not; else "". */
  readonly error: string;
  readonly latencyMs: number;
  readonly shards: readonly Subjects[];
}

export interface SubjectStatus {
  readonly subject: string;
  /** The fields that each site has, in the order of the views. */
  readonly hashes: readonly Hashes[];
  /** For each site: whether it is not known to have confirmed or sent everything of this subject. */
  readonly isBehind: readonly boolean[];
  readonly isInSync: boolean;
}

export interface GroupStatus {
  /** This site comes first. */
  readonly views: readonly SiteView[];
  /** All subjects that any site has. */
  readonly subjects: readonly SubjectStatus[];
  /** All sites have the same records, and nothing left to send. A site may still have lost what it confirmed. */
  readonly isDelivered: boolean;
  /** Also, the last comparisons have found nothing missing. */
  readonly isInSync: boolean;
}

/** This site's records and backlog, as they are now. */
export async function reportOf(sites: SiteReplication): Promise<SiteReport> {
  const group = sites.requireGroup();
  const { replicator, objects } = sites.deps;
  const { errors } = await group.observe();
  const unreadable = [...errors.keys()];

  const behind = new Set<string>();
  const unverified: string[] = [];
  const verdicts: ComparisonVerdict[] = [];
  // Scans first: one that ends between the two reads has filled the queue by then.
  await forEachLimit(objects.buckets.list(), READS_AT_ONCE, async ({ name, settings }) => {
    const scans = settings === null ? null : await replicator.backfill.scans(settings).catch(asUnreadable);
    const isQueueing = scans?.some((scan) => isSiteArn(scan.arn, name, group.peers) && isScanning(scan)) ?? true;
    if (isQueueing) behind.add(name);

    const ofBucket = await verdictsOf(sites, name, settings);
    if (ofBucket.some(({ state }) => state !== "equal")) unverified.push(name);
    verdicts.push(...ofBucket);
  });

  const { targets, isComplete } = await replicator.status.lag(null);
  if (!isComplete || group.unpaired.length > 0) unreadable.push(BUCKET_PREFIX);

  const backlog = group.peers.map(({ site }) => {
    const own = targets.filter(({ arn, bucket }) => arn === arnOf(site, bucket));
    for (const { bucket } of own) behind.add(bucket);
    const sum = (state: "pending" | "failed") => addAmounts(own.map((lag) => lag[state]));
    return { site: site.id, pending: sum("pending"), failed: sum("failed") };
  });

  return {
    ...(await group.summary()),
    unreadable,
    behind: [...behind],
    unverified,
    backlog,
    comparison: sumOfVerdicts(verdicts),
  };
}

/** What the comparisons of a bucket with each other site have found. `bucket` is null if it cannot be read. */
async function verdictsOf(sites: SiteReplication, name: string, bucket: Bucket | null): Promise<ComparisonVerdict[]> {
  const { objects } = sites.deps;
  const comparisons = bucket === null ? null : await readComparisons(objects.store, bucket).catch(asUnreadable);
  return sites.requireGroup().peers.map(({ site }) => {
    const comparison = comparisons?.find(({ arn }) => arn === arnOf(site, name));
    return verdictOf(comparison, objects.clock.nowMs());
  });
}

/** Queries every site. Throws SiteError if this site belongs to no group. */
export async function groupStatus(sites: SiteReplication): Promise<GroupStatus> {
  const group = sites.requireGroup();
  const { clock } = sites.deps;
  const nowMs = clock.nowMs();

  const report = await reportOf(sites);
  const shards = await Promise.all(ALL_SHARDS.map((shard) => group.sync.ledger.shard(shard)));
  const own: SiteView = { site: group.own, report, error: "", latencyMs: 0, shards };
  const peers = await Promise.all(group.peers.map((peer) => viewOf(sites, group, peer, own)));
  const views = [own, ...peers, ...group.unpaired.map(unpairedView)];

  const doubts = views.map(({ report: seen }) => doubtsOf(seen));
  const subjects: SubjectStatus[] = [];
  for (const shard of ALL_SHARDS) {
    await clock.yieldNow();
    for (const subject of new Set(views.flatMap((view) => [...(view.shards[shard]?.keys() ?? [])]))) {
      const states = views.map((view) => view.shards[shardOf(subject)]?.get(subject));
      const hashes = states.map((state) =>
        state === undefined || isExpired(state, nowMs) ? NO_HASHES : liveHashes(state),
      );
      if (hashes.every(({ size }) => size === 0)) continue;

      const isBehind = doubts.map((isDoubtful) => isDoubtful(subject));
      const isInSync = !isBehind.includes(true) && areAllEqual(hashes);
      subjects.push({ subject, hashes, isBehind, isInSync });
    }
  }

  const isValid = ({ report: seen }: SiteView): boolean => seen?.unreadable.length === 0 && seen.behind.length === 0;
  const isDelivered = views.every(isValid) && subjects.every(({ hashes }) => areAllEqual(hashes));
  const isVerified = views.every(({ report: seen }) => seen?.unverified.length === 0);
  return { views, subjects, isDelivered, isInSync: isDelivered && isVerified };
}

function areAllEqual(hashes: readonly Hashes[]): boolean {
  return hashes.every((one) => areEqual(one, hashes[0] as Hashes));
}

async function viewOf(sites: SiteReplication, group: SiteGroup, peer: PeerState, own: SiteView): Promise<SiteView> {
  const { clock } = sites.deps;
  const { site, client } = peer;
  try {
    const beganMs = clock.elapsedMs();
    const report = await client.call("report", {});
    const latencyMs = clock.elapsedMs() - beganMs;

    // A site with another list does not send to the same peers, so its backlog proves nothing.
    if (report.site !== site.id || !Bun.deepEquals(report.membership, group.membership)) {
      return { site, report: null, error: "it has another list of sites", latencyMs, shards: [] };
    }

    const shards = [...own.shards];
    for (const shard of ALL_SHARDS) {
      if (report.digests[shard] !== own.report?.digests[shard]) shards[shard] = await client.shard(shard);
    }
    return { site, report, error: "", latencyMs, shards };
  } catch (error) {
    return { site, report: null, error: messageOf(error), latencyMs: 0, shards: [] };
  }
}

function unpairedView(site: Site): SiteView {
  const error = "it was not joined with this site. Run mc admin replicate add again, with all sites";
  return { site, report: null, error, latencyMs: 0, shards: [] };
}

function doubtsOf(report: SiteReport | null): (subject: string) => boolean {
  if (report === null) return () => true;

  const buckets = [...report.behind, ...report.unverified];
  const named = new Set([...report.unreadable, ...buckets.map((bucket) => BUCKET_PREFIX + bucket)]);
  const prefixes = report.unreadable.filter((subject) => subject.endsWith("/"));
  return (subject) => named.has(subject) || prefixes.some((prefix) => subject.startsWith(prefix));
}
