/** ReplicationStatus reports the state of replication for the whole deployment, from any node. */

import { z } from "zod";
import { assert } from "#base/core/assert.ts";
import { onOtherNodes, PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { listQueues } from "#store/erasure/list/outbox-queues.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { parseQueueName, parseQueuePosition } from "#store/storage/xl-meta/outbox-queue.ts";
import { type Backfill, isScanning } from "./backfill.ts";
import { TARGET_VERDICT, type TargetVerdict, verdictOf } from "./comparison/comparison-state.ts";
import type { BucketTargetFacts, ReplicationFacts } from "./metrics.ts";
import type { TargetHealth, TargetState } from "./target-state.ts";
import type { TargetStates } from "./target-states.ts";
import {
  Amount,
  addAmounts,
  addProxiedReads,
  addTraffic,
  GaugeHistory,
  ProxiedReads,
  Traffic,
} from "./target-stats.ts";

/** Bounds the size of a response between nodes. */
const REPORTED_MAX = 3_000;
const HEALTH_MAX_AGE_MS = 5_000;
/** Lag is shown in whole seconds. */
const AGE_MS_MIN = 1_000;
const HEALTH_WAIT_MS = 2_000;

const NodeTraffic = z.object({
  uptimeMs: z.number(),
  /** By target. The name is part of the wire. */
  links: z.array(z.object({ bucket: z.string(), arn: z.string(), traffic: Traffic })),
  received: z.array(z.object({ bucket: z.string(), amount: Amount })),
  proxied: z.array(z.object({ bucket: z.string(), reads: ProxiedReads })),
  verdicts: z.array(TARGET_VERDICT),
});
export type NodeTraffic = z.infer<typeof NodeTraffic>;

const TRAFFIC = new RpcTopic(PEER_TOPIC.replicationTraffic, {
  request: z.object({ bucket: z.string().nullable() }),
  response: NodeTraffic,
});

/** The backlog of one target of one bucket. */
export interface TargetLag {
  readonly bucket: string;
  readonly arn: string;
  /** Versions, changes of versions and purges that wait to be sent. */
  readonly pending: Amount;
  /** Those that the target has refused. */
  readonly failed: Amount;
  /** When the oldest pending change was made, in ns since 1970. Null if nothing is pending. */
  readonly oldestNs: bigint | null;
}

export interface Lag {
  /** Targets without a backlog are absent. */
  readonly targets: readonly TargetLag[];
  /** False while drives are missing or build their key index. The backlog may then be larger. */
  readonly isComplete: boolean;
  /** Tombstones that no target waits for. They are removed an hour after their purge, unless a site is behind. */
  readonly tombstones: number;
}

const NOTHING: Amount = { count: 0, bytes: 0 };

/** The entry of `lag` for a target, or one without a backlog. */
export function lagOf({ targets }: Pick<Lag, "targets">, bucket: string, arn: string): TargetLag {
  return targets.find((one) => one.bucket === bucket && one.arn === arn) ?? noLag(bucket, arn);
}

function noLag(bucket: string, arn: string): TargetLag {
  return { bucket, arn, pending: NOTHING, failed: NOTHING, oldestNs: null };
}

export interface StatusDeps {
  readonly pools: Pick<Pools, "activeSets">;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly targetStates: TargetStates;
  readonly backfill: Backfill;
  /** Replicas that this node has stored, by bucket. */
  readonly received: ReadonlyMap<string, Amount>;
  /** Reads that this node has proxied, by bucket. */
  readonly proxied: ReadonlyMap<string, ProxiedReads>;
}

export class ReplicationStatus {
  private verdicts: (() => readonly TargetVerdict[]) | null = null;
  private readonly startedMs: number;
  /** As of the last sample. */
  private hasQueues = false;
  private readonly history = { active: new GaugeHistory(), count: new GaugeHistory(), bytes: new GaugeHistory() };

  constructor(private readonly deps: StatusDeps) {
    this.startedMs = deps.clock.elapsedMs();
    TRAFFIC.handle(deps.peers, ({ bucket }) => this.ownTraffic(bucket));
  }

  /**
   * Registers the function that returns the results of the comparisons that this process runs. Their job is built on
   * the replicator.
   */
  useVerdicts(verdicts: () => readonly TargetVerdict[]): void {
    assert(this.verdicts === null, "one job compares the targets");
    this.verdicts = verdicts;
  }

  get uptimeMs(): number {
    return this.deps.clock.elapsedMs() - this.startedMs;
  }

  /** The backlog of one bucket, or of all. It is exact when the drives agree, and too high otherwise. */
  async lag(bucket: string | null): Promise<Lag> {
    const { queues, isComplete } = await listQueues(this.deps.pools.activeSets, bucket === null ? "" : `${bucket}/`);

    const targets = new Map<string, TargetLag>();
    let tombstones = 0;
    for (const { name, versions: count, bytes, first } of queues) {
      const { bucket, state, arn } = parseQueueName(name);
      if (state === "confirmed") {
        tombstones += count;
        continue;
      }

      const id = `${bucket}/${arn}`;
      const lag = targets.get(id) ?? noLag(bucket, arn);
      if (state === "failed") targets.set(id, { ...lag, failed: { count, bytes } });
      else targets.set(id, { ...lag, pending: { count, bytes }, oldestNs: parseQueuePosition(first).dueNs });
    }

    return { targets: [...targets.values()], isComplete, tombstones };
  }

  /** Takes a sample for the averages and maxima in the metrics. */
  sample(queues: readonly { readonly name: string; readonly versions: number; readonly bytes: number }[]): void {
    const isPending = ({ name }: { readonly name: string }): boolean => parseQueueName(name).state === "pending";
    const pending = addAmounts(queues.filter(isPending).map(({ versions: count, bytes }) => ({ count, bytes })));

    this.hasQueues = queues.length > 0;
    this.history.active.add(this.activeKeys());
    this.history.count.add(pending.count);
    this.history.bytes.add(pending.bytes);
  }

  private activeKeys(): number {
    return this.deps.targetStates.known(null).reduce((sum, { busyKeys }) => sum + busyKeys.size, 0);
  }

  /** The age of a target's oldest pending change in ms; 0 only if it has none. */
  ageMs({ oldestNs }: TargetLag): number {
    if (oldestNs === null) return 0;

    // A change from the future waits at least until the target's clock has reached it.
    return Math.max(AGE_MS_MIN, Math.abs(this.deps.clock.nowMs() - Number(oldestNs / 1_000_000n)));
  }

  /**
   * Returns whether the target is known to have confirmed everything that the bucket's rules select. Null means all
   * targets.
   */
  async isInSync(bucket: Bucket, arn: string | null): Promise<boolean> {
    const isSelected = (one: { readonly arn: string }): boolean => arn === null || one.arn === arn;

    // Scans first: one that ends between the two reads has filled the queue by then.
    const scans = await this.deps.backfill.scans(bucket);
    if (scans.filter(isSelected).some(isScanning)) return false;

    const { targets, isComplete } = await this.lag(bucket.name);
    return isComplete && !targets.some(isSelected);
  }

  /** The health of each target of a bucket as this node sees it. Stale ones are probed, with a short timeout. */
  async health(bucket: Bucket): Promise<ReadonlyMap<string, TargetHealth>> {
    const targetStates = [...(await this.deps.targetStates.of(bucket))];
    const probes = targetStates.map(([, state]) => state.refresh(HEALTH_MAX_AGE_MS));
    await withTimeout(this.deps.clock, HEALTH_WAIT_MS, Promise.allSettled(probes));
    return new Map(targetStates.map(([arn, state]) => [arn, state.health]));
  }

  /** The counters of all nodes that respond. The first entry is this node, whose name is "". */
  async traffic(bucket: string | null): Promise<(NodeTraffic & { readonly node: string })[]> {
    const { peers, clock } = this.deps;
    const { others } = peers;
    const remote = onOtherNodes(peers);
    const responses = await TRAFFIC.broadcast(others, { bucket }, clock);
    const names = others.map((peer) => (remote.includes(peer) ? peer.name : ""));
    const received = responses.flatMap((one, i) => (one === null ? [] : [{ ...one, node: names[i] ?? "" }]));

    const byNode = Map.groupBy([{ ...this.ownTraffic(bucket), node: "" }, ...received], ({ node }) => node);
    return Array.from(byNode, ([node, processes]) => ({
      node,
      uptimeMs: Math.max(...processes.map(({ uptimeMs }) => uptimeMs)),
      // Only the first process of a node sends, so its entries come last, and win where they are looked up by target.
      links: processes.flatMap(({ links }) => links).sort((a, b) => a.traffic.sent.count - b.traffic.sent.count),
      received: processes.flatMap(({ received }) => received),
      proxied: processes.flatMap(({ proxied }) => proxied),
      verdicts: processes.flatMap(({ verdicts }) => verdicts),
    }));
  }

  /** Returns the figures for the metrics: this node's counters, or with `ofAllNodes` their sums over the deployment. */
  async facts(ofAllNodes: boolean): Promise<ReplicationFacts> {
    const { targetStates } = this.deps;
    const known = targetStates.known(null);
    const isUnused = known.length === 0 && this.deps.received.size === 0 && !this.hasQueues;
    const lag = isUnused ? { targets: [], isComplete: true, tombstones: null } : await this.lag(null);
    const nodes = ofAllNodes ? await this.traffic(null) : [this.ownTraffic(null)];

    const targets = this.targetFacts(known, lag.targets, nodes);
    const pending = addAmounts(targets.map((target) => target.pending));
    const received = byBucket(nodes.flatMap((node) => node.received));
    const proxied = byBucket(nodes.flatMap((node) => node.proxied));

    return {
      targets,
      isComplete: lag.isComplete,
      tombstones: lag.tombstones,
      uptimeMs: this.uptimeMs,
      history: {
        active: this.history.active.with(this.activeKeys()),
        count: this.history.count.with(pending.count),
        bytes: this.history.bytes.with(pending.bytes),
      },
      proxied: [...new Set(known.map(({ bucket }) => bucket))].map((bucket) => ({
        bucket,
        ...addProxiedReads((proxied.get(bucket) ?? []).map(({ reads }) => reads)),
      })),
      received: [...received].map(([bucket, all]) => ({ bucket, ...addAmounts(all.map(({ amount }) => amount)) })),
    };
  }

  private targetFacts(
    targetStates: readonly TargetState[],
    backlogs: readonly TargetLag[],
    nodes: readonly NodeTraffic[],
  ): BucketTargetFacts[] {
    const idOf = ({ bucket, arn }: { readonly bucket: string; readonly arn: string }): string => `${bucket}/${arn}`;
    const lags = new Map(backlogs.map((one) => [idOf(one), one]));
    const verdicts = new Map(nodes.flatMap((node) => node.verdicts).map((one) => [idOf(one), one]));
    const reported = nodes.flatMap((node) => node.links);
    const sent = Map.groupBy(reported, idOf);

    return targetStates.map(({ bucket, target: { arn, endpoint }, health }) => {
      const id = idOf({ bucket, arn });
      const own = lags.get(id) ?? noLag(bucket, arn);
      const traffic = addTraffic((sent.get(id) ?? []).map((one) => one.traffic));
      const host = endpoint.origin.replace(/^https?:\/\//, "");
      const comparison = verdicts.get(id) ?? verdictOf(undefined, 0);
      const isScanning = this.deps.backfill.isScanning(bucket);
      return { ...own, ...traffic, ...health, host, ageMs: this.ageMs(own), isScanning, comparison };
    });
  }

  private ownTraffic(bucket: string | null): NodeTraffic {
    const { targetStates, received, proxied } = this.deps;
    const wanted = <T>(all: ReadonlyMap<string, T>): [string, T][] =>
      [...all].filter(([name]) => bucket === null || name === bucket).slice(0, REPORTED_MAX);

    return {
      uptimeMs: this.uptimeMs,
      links: targetStates
        .known(bucket)
        .map((state) => ({
          bucket: state.bucket,
          arn: state.target.arn,
          traffic: state.stats.snapshot(state.busyKeys.size),
        }))
        .filter(({ traffic }) => traffic.sent.count + traffic.errors.totals.count + traffic.active > 0)
        .slice(0, REPORTED_MAX),
      received: wanted(received).map(([name, amount]) => ({ bucket: name, amount })),
      proxied: wanted(proxied).map(([name, reads]) => ({ bucket: name, reads })),
      // Differences first, so that the limit can only hide that a target is equal.
      verdicts: (this.verdicts?.() ?? [])
        .filter((verdict) => bucket === null || verdict.bucket === bucket)
        .sort((a, b) => b.differences - a.differences)
        .slice(0, REPORTED_MAX),
    };
  }
}

function byBucket<T extends { readonly bucket: string }>(all: readonly T[]): Map<string, T[]> {
  return Map.groupBy(all, ({ bucket }) => bucket);
}
