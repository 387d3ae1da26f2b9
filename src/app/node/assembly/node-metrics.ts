/** Opens the metrics with those of the process, the store and its maintenance. Each feature adds its own. */

import type { NodesSeen } from "#api/admin/nodes-seen.ts";
import { reachableHost } from "#app/config/option-values.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { BUILD } from "#app/config/version.ts";
import type { Emitter } from "#base/core/emitter.ts";
import { addFeedMetrics } from "#base/observe/live/metrics.ts";
import { addLoopMetrics } from "#base/observe/metrics/loop-metrics.ts";
import { RECORDED_FAMILIES } from "#base/observe/metrics/metric-totals.ts";
import { Metrics } from "#base/observe/metrics/metrics.ts";
import { addProcessMetrics } from "#base/observe/metrics/process-metrics.ts";
import { readProcessUsage } from "#base/observe/metrics/process-usage.ts";
import { addQueueMetrics, type Queues } from "#base/observe/status/queues.ts";
import { addKmsMetrics } from "#domain/kms/metrics.ts";
import { addPeerMetrics } from "#store/cluster/metrics.ts";
import { addLevelMetrics } from "#store/erasure/level/metrics.ts";
import { bucketNames, totalUsage, usageOfBuckets } from "#store/erasure/list/bucket-usage.ts";
import { addUsageMetrics } from "#store/erasure/list/metrics.ts";
import { StoreSpace, storeParity } from "#store/erasure/pools/set-space.ts";
import { isOnThisNode } from "#store/erasure/set/erasure-set.ts";
import { clusterHealth, rebuildingIn } from "#store/erasure/set/health.ts";
import { addSetMetrics, type DriveFacts } from "#store/erasure/set/metrics.ts";
import { physicalDrives } from "#store/heal/drives/physical-drives.ts";
import { healStatus } from "#store/heal/heal-status.ts";
import { addHealMetrics } from "#store/heal/metrics.ts";
import { addJobMetrics } from "#store/jobs/metrics.ts";
import { addMoveMetrics } from "#store/move/metrics.ts";
import { addDriveCallMetrics } from "#store/storage/drive/metrics.ts";
import { addFileMetrics } from "#store/storage/files/metrics.ts";
import { addCommitLogMetrics } from "#store/storage/log/metrics.ts";
import { addCertificateMetrics } from "../facilities/certificate-metrics.ts";
import type { Facilities } from "../facilities/facilities.ts";
import type { OpenedStore, RunningCodec } from "../store/open-store.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";
import type { Maintenance } from "./maintenance.ts";

interface Measured {
  readonly store: OpenedStore;
  readonly peerNodes: PeerNodes | null;
  readonly maintenance: Maintenance;
  readonly queues: Queues;
  readonly existingBuckets: Emitter<ReadonlySet<string>>;
}

export function openMetrics(options: ServerOptions, facilities: Facilities, measured: Measured): Metrics {
  const { store, peerNodes, maintenance, queues, existingBuckets } = measured;
  const { clock, turns, threads, kms, certificates, observers } = facilities;
  const metrics = newMetrics(options, facilities, maintenance);
  existingBuckets.listen((names) => {
    metrics.requests.keepBuckets(names);
    facilities.runtime.worker?.supervisor.send({ kind: "buckets", names: [...names] });
  });

  const usage = () => readProcessUsage(threads.native);
  addProcessMetrics(metrics, { usage, clock, lag: maintenance.lag, turns, build: BUILD });
  addFeedMetrics(metrics, () => observers.feeds.stats());
  addLoopMetrics(metrics, () => store.loops.facts());
  addQueueMetrics(metrics, queues);
  if (kms !== null) addKmsMetrics(metrics, kms, clock);
  if (certificates !== null) addCertificateMetrics(metrics, () => certificates.pairs);

  addPeerMetrics(metrics, {
    otherNodes: () => peerNodes?.cluster.otherNodes() ?? [],
    refusedConnections: () => peerNodes?.cluster.refusals.total ?? 0,
    traffic: peerNodes?.traffic ?? null,
  });
  addLocalDriveMetrics(metrics, store, threads);
  addStoreMetrics(metrics, store, peerNodes);
  addLevelMetrics(metrics, () => store.level.current);
  addMaintenanceMetrics(metrics, store, maintenance);
  return metrics;
}

/**
 * Creates the registry of metrics. In a worker, the metrics are those of all workers, and the others can ask for this
 * one's metrics and readiness.
 */
function newMetrics({ address }: ServerOptions, { runtime }: Facilities, { readiness }: Maintenance): Metrics {
  const server = `${reachableHost(address)}:${address.port}`;
  if (runtime.worker === undefined) return new Metrics({ server });

  const { supervisor } = runtime.worker;
  const metrics = new Metrics({
    server,
    totals: async (kind) => RECORDED_FAMILIES.parse(await supervisor.askAll(kind)),
  });
  supervisor.respondWith((query) => (query === "ready" ? readiness.isCaughtUp() : metrics.part(query)));
  return metrics;
}

function addLocalDriveMetrics(metrics: Metrics, store: OpenedStore, threads: RunningCodec): void {
  addDriveCallMetrics(metrics, () =>
    store.localSlots.map(({ guard }) => ({ endpoint: guard.endpoint, ...guard.stats() })),
  );
  addCommitLogMetrics(metrics, () =>
    store.drives().map((drive) => ({ endpoint: drive.endpoint, ...drive.logStats() })),
  );
  addFileMetrics(metrics, () => ({
    nativePool: threads.native.stats(),
    flowThreads: threads.flowThreads,
    dialledLinks: threads.links.dialled.inUse,
    servedLinks: threads.links.served.inUse,
    groupSyncs: store.syncs.all(),
  }));
}

function addStoreMetrics(metrics: Metrics, store: OpenedStore, nodes: NodesSeen | null): void {
  const { pools, resources } = store;

  addSetMetrics(metrics, {
    async drives() {
      const sets = store.sets.map(({ set }) => set);
      const space = await StoreSpace.measure(pools, sets);
      const factsOfSets = new Map(sets.map((set) => [set, space.driveFactsOf(set)]));

      return physicalDrives(pools, nodes, sets).map(({ endpoint, slots }) => {
        const [{ set, position }] = slots;
        const facts = slots.map((slot) => factsOfSets.get(slot.set)?.[slot.position] as DriveFacts);
        const online = facts.every((one) => one.online);
        return { ...(facts[0] as DriveFacts), endpoint, online, isRemote: !isOnThisNode(set.drives[position]) };
      });
    },
    health: () => clusterHealth(pools.activeSets, { isHealing: rebuildingIn(pools.activeSets) }),
    parity: () => storeParity(pools),
    blocks: { writes: resources.blocks, reads: resources.readBlocks },
  });

  addUsageMetrics(metrics, {
    buckets: () => usageOfBuckets(pools),
    async contents() {
      const names = await bucketNames(pools);
      if (names === null) return null;

      const { total, isComplete } = await totalUsage(pools, names);
      return { buckets: names.length, usage: isComplete ? total : null };
    },
  });
}

function addMaintenanceMetrics(metrics: Metrics, store: OpenedStore, maintenance: Maintenance): void {
  const { pools } = store;
  const { jobs, healJobs, moveJobs, moves, resizer, reports } = maintenance;

  addJobMetrics(metrics, () => jobs.facts());
  addHealMetrics(metrics, {
    facts: async () => await healJobs.facts(await healStatus(pools, reports)),
    rebuilt: () => healJobs.rebuilt,
    queue: store.healQueue,
    clock: store.resources.clock,
  });
  addMoveMetrics(metrics, {
    marking: () => moveJobs.markingFacts(),
    pools: async () => (pools.options.pools.length === 1 ? [] : await moves.status()),
    resize: (facts) => resizer?.facts(facts),
  });
}
