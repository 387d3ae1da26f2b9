/** Replication support for the S3 API: checks of rules, and MinIO's JSON documents for status and resync. */

import type { Cancellation } from "#base/core/cancellation.ts";
import type { Transport } from "#base/sys/net/transport.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ReplicationRule } from "#domain/bucket/replication-rules.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { isScanning } from "./backfill.ts";
import { comparisonWith, readComparisons, verdictOf } from "./comparison/comparison-state.ts";
import { describeRange, type RangeRequest, type RangeResponse } from "./comparison/key-range.ts";
import { ReplicationError } from "./errors.ts";
import { ReadThrough } from "./read-through.ts";
import type { Replicator } from "./replicator.ts";
import { type ResyncRequest, resyncStatus, startResync } from "./resync.ts";
import { lagOf, type NodeTraffic, type TargetLag } from "./status.ts";
import { checkRules } from "./target-check.ts";
import { type Amount, addAmounts, addProxiedReads, addTraffic, type Traffic } from "./target-stats.ts";

const NEVER = "0001-01-01T00:00:00Z";

export class BucketReplicationApi {
  readonly readThrough: ReadThrough;
  private readonly objects: ObjectContext;
  private readonly transport: Transport;

  constructor(
    private readonly replicator: Replicator,
    private readonly nodeName: string,
  ) {
    const { objects, transport } = replicator.deps;
    this.objects = objects;
    this.transport = transport;
    this.readThrough = new ReadThrough(objects, replicator.ruleCache, transport, replicator.proxied);
  }

  /**
   * Checks the targets of rules that are about to be stored. Unchanged rules are not checked, and an offline target
   * does not count, so that rules can be edited during an outage. Throws ReplicationError if a target does not suit its
   * rules.
   */
  async checkNewRules(bucket: Bucket, rules: readonly ReplicationRule[]): Promise<void> {
    const isNew = (rule: ReplicationRule): boolean => !bucket.replication.some((old) => Bun.deepEquals(old, rule));
    await this.check(bucket, rules.filter(isNew), (error) => error.code !== "TargetUnreachable");
  }

  /** Checks the targets of all enabled rules. Throws ReplicationError if a target does not suit its rules. */
  checkStoredRules(bucket: Bucket): Promise<void> {
    return this.check(bucket, this.replicator.ruleCache.rules(bucket), () => true);
  }

  hasRules(bucket: Bucket): boolean {
    return this.replicator.ruleCache.rules(bucket).length > 0;
  }

  /**
   * The document of `?replication-metrics=2`. Its `currStats` is that of the first version. Throws QuorumError if too
   * few drives respond.
   */
  async metrics(bucket: Bucket): Promise<{ readonly currStats: object }> {
    const { status, targetStates, backfill } = this.replicator;
    const { store, clock } = this.objects;

    // Scans first: one that ends between the two reads has filled the queue by then.
    const scans = await backfill.scans(bucket);
    const [lag, nodes, targets, comparisons] = await Promise.all([
      status.lag(bucket.name),
      status.traffic(bucket.name),
      targetStates.of(bucket),
      readComparisons(store, bucket),
    ]);

    const all = nodes.flatMap((node) => node.links);
    const stats = [...targets].map(([arn, { target }]) => {
      const traffic = addTraffic(all.filter((one) => one.arn === arn).map((one) => one.traffic));
      const own = lagOf(lag, bucket.name, arn);
      const ofTarget = {
        ...counters(traffic, [own]),
        limitInBits: target.bytesPerSecond,
        currentBandwidth: traffic.bytesPerSecond,
        oldestPendingSeconds: status.ageMs(own) / 1000,
        isBacklogComplete: lag.isComplete && !scans.some((scan) => scan.arn === arn && isScanning(scan)),
        comparison: verdictOf(comparisonWith(target, comparisons), clock.nowMs()),
      };
      return [arn, ofTarget] as const;
    });

    const received = addAmounts(nodes.flatMap((node) => node.received.map(({ amount }) => amount)));
    const queued = addAmounts(lag.targets.flatMap(({ pending, failed }) => [pending, failed]));
    const uptime = Math.round((nodes[0]?.uptimeMs ?? 0) / 1000);
    const currStats = {
      Stats: Object.fromEntries(stats),
      ...counters(addTraffic(all.map(({ traffic }) => traffic)), lag.targets),
      replicaSize: received.bytes,
      replicaCount: received.count,
      queued: gauge(queued),
      isBacklogComplete: lag.isComplete,
    };

    // mc adds up the nodes' queues. The backlog belongs to no node, so the first one reports it.
    const reports = nodes.map((node, i) => this.nodeReport(node, i === 0 ? queued : { count: 0, bytes: 0 }));
    const document = { uptime, currStats, queueStats: { nodes: reports, uptime }, proxyStats: this.proxyStats(nodes) };
    return document;
  }

  /** Answers a source that compares its bucket with this one. Throws QuorumError if too few drives respond. */
  describeRange(bucket: Bucket, request: RangeRequest & { readonly signal: Cancellation }): Promise<RangeResponse> {
    const { uptimeMs } = this.replicator.status;
    return describeRange(this.objects, bucket, { ...request, uptimeMs });
  }

  /** Starts a resync, and returns MinIO's response document. Throws ReplicationError if the resync is refused. */
  async startResync(bucket: Bucket, request: ResyncRequest): Promise<object> {
    const arn = await startResync(this.replicator, bucket, request);
    return { target: [{ arn, resetid: request.id, startTime: NEVER, endTime: NEVER }] };
  }

  /** Returns the status of a target's resync in MinIO's form, or of all targets if `arn` is "". */
  async resyncStatus(bucket: Bucket, arn: string, showsKeys: boolean): Promise<object> {
    const all = (await resyncStatus(this.replicator, bucket)).filter((one) => arn === "" || one.arn === arn);
    return {
      target: all.map(({ arn, id, state, startedMs, endedMs, sent, failed, lastKey }) => ({
        arn,
        resetid: id,
        startTime: new Date(startedMs).toISOString(),
        endTime: endedMs === null || state === "Ongoing" ? NEVER : new Date(endedMs).toISOString(),
        resyncStatus: state,
        completedReplicationSize: sent.bytes,
        replicationCount: sent.count,
        failedReplicationSize: failed.bytes,
        failedReplicationCount: failed.count,
        bucket: bucket.name,
        object: showsKeys ? lastKey : "",
      })),
    };
  }

  private async check(
    bucket: Bucket,
    rules: readonly ReplicationRule[],
    counts: (error: ReplicationError) => boolean,
  ): Promise<void> {
    const { ruleCache } = this.replicator;
    const remote = { transport: this.transport, clock: this.objects.clock };

    for (const target of await ruleCache.targets(bucket)) {
      const own = rules.filter((rule) => rule.isEnabled && rule.arn === target.arn);
      if (own.length === 0) continue;

      await checkRules(remote, bucket, target, own).catch((error: unknown) => {
        if (!(error instanceof ReplicationError) || counts(error)) throw error;
      });
    }
  }

  private proxyStats(nodes: readonly NodeTraffic[]): object {
    const { GET, HEAD, tagging } = addProxiedReads(nodes.flatMap(({ proxied }) => proxied.map(({ reads }) => reads)));
    return {
      getProxyTotal: GET.total,
      getProxyFailed: GET.failed,
      headProxyTotal: HEAD.total,
      headProxyFailed: HEAD.failed,
      getTaggingProxyTotal: tagging.total,
      getTaggingProxyFailed: tagging.failed,
    };
  }

  private nodeReport({ node, uptimeMs, links }: NodeTraffic & { readonly node: string }, queued: Amount): object {
    const total = addTraffic(links.map(({ traffic }) => traffic));
    const rates = ({ bytesPerSecond, peakBytesPerSecond, sent }: Traffic): object => {
      const avgRate = (1000 * sent.bytes) / Math.max(1, uptimeMs);
      const rate = {
        currRate: bytesPerSecond,
        avgRate,
        peakRate: Math.max(avgRate, peakBytesPerSecond),
        n: sent.count,
      };
      return { Small: rate, Total: rate }; // not broken down by size
    };

    return {
      nodeName: node === "" ? this.nodeName : node,
      uptime: Math.round(uptimeMs / 1000),
      activeWorkers: { curr: total.active, avg: total.active, max: total.active },
      transferSummary: rates(total),
      tgtTransferStats: Object.fromEntries(links.map(({ arn, traffic }) => [arn, rates(traffic)])),
      queueStats: gauge(queued),
      mrfStats: { failedCount_last5min: 0, droppedCount_since_uptime: 0, droppedBytes_since_uptime: 0 },
    };
  }
}

function counters({ sent, errors }: Traffic, lags: readonly TargetLag[]): object {
  const pending = addAmounts(lags.map((one) => one.pending));
  const failed = addAmounts(lags.map((one) => one.failed));

  return {
    completedReplicationSize: sent.bytes,
    replicationCount: sent.count,
    failed: errors,
    pendingReplicationSize: pending.bytes,
    pendingReplicationCount: pending.count,
    failedReplicationSize: failed.bytes,
    failedReplicationCount: failed.count,
  };
}

/** Formats a backlog as MinIO's gauge. The backlog has no history, so its average and maximum are its current value. */
function gauge(amount: Amount): object {
  return { curr: amount, avg: amount, max: amount, peak: amount };
}
