/**
 * Connects the metrics to the parts of the server that they describe. Each source is read when the metrics are
 * requested.
 */

import { bucketNames, totalUsage, usageOfBuckets } from "../erasure/list/bucket-usage.ts";
import { StoreSpace } from "../erasure/pools/set-space.ts";
import { type ErasureSet, isOnThisNode } from "../erasure/set/erasure-set.ts";
import { clusterHealth, rebuildingIn } from "../erasure/set/health.ts";
import { healStatus } from "../heal/heal-status.ts";
import type { IamStore } from "../iam/iam-store.ts";
import type { CountedKms } from "../kms/counted-kms.ts";
import type { Metrics } from "../observe/metrics/metrics.ts";
import { readProcessUsage } from "../observe/metrics/process-usage.ts";
import type { StoreFacts } from "../observe/store-families.ts";
import type { Maintenance } from "./maintenance.ts";
import type { OpenedReplication } from "./open-replication.ts";
import type { OpenedStore } from "./store/open-store.ts";
import type { PeerNodes } from "./store/peer-nodes.ts";

export function metricSources(
  store: OpenedStore,
  maintenance: Maintenance,
  peerNodes: PeerNodes | null,
  kms: CountedKms | null,
  { replicator, sites }: OpenedReplication,
): ConstructorParameters<typeof Metrics>[0]["sources"] {
  const { pools } = store;
  return {
    drives: async () => {
      const sets = store.sets.map(({ set }) => set);
      const space = await StoreSpace.measure(sets);
      return sets.flatMap((set) =>
        space.driveFactsOf(set).map((facts, i) => ({ ...facts, isRemote: !isOnThisNode(set.drives[i]) })),
      );
    },
    health: () => clusterHealth(pools.allSets, { isHealing: rebuildingIn(pools.allSets) }),
    process: () => readProcessUsage(store.native),
    replication: (ofAllNodes) => replicator.status.facts(ofAllNodes),
    sites: () => sites.facts(),
    bucketUsage: () => usageOfBuckets(pools),
    contents: async () => {
      const names = await bucketNames(pools);
      if (names === null) return null;
      const { total, isComplete } = await totalUsage(pools, names);
      return { buckets: names.length, usage: isComplete ? total : null };
    },
    heal: () => ({
      waiting: store.healQueue.length,
      healed: store.healQueue.healed,
      failed: store.healQueue.failed,
      dropped: store.healQueue.dropped,
    }),
    healedMs: () => store.healQueue.healedMs,
    kms: async () => {
      if (kms === null) return null;
      const { endpoints } = await kms.status();
      const { succeeded, refused, failed } = kms;
      return { online: endpoints.every(({ online }) => online), succeeded, refused, failed };
    },
    driveCalls: () =>
      store.sets
        .flatMap(({ slots }) => slots)
        .filter(({ remote }) => remote === null)
        .map(({ guard }) => ({ endpoint: guard.endpoint, ...guard.stats() })),
    maintenance: async () => await maintenance.facts(await healStatus(pools, maintenance.reports)),
    pools: async () => (pools.options.pools.length === 1 ? [] : await maintenance.moves.status()),
    rebuild: () => maintenance.healJobs.rebuilt,
    nativePool: () => store.native.stats(),
    flows: () => ({
      threads: store.flowThreads,
      dialledLinks: store.links.dialled.inUse,
      servedLinks: store.links.served.inUse,
    }),
    blocks: () => ({ writes: store.resources.blocks, reads: store.resources.readBlocks }),
    commitLogs: () => store.drives().map((drive) => ({ endpoint: drive.endpoint, ...drive.logStats() })),
    otherNodes: () => peerNodes?.cluster.otherNodes() ?? [],
    refusedNodeConnections: () => peerNodes?.cluster.refusals.total ?? 0,
    groupSyncs: () =>
      store.syncs
        .all()
        .reduce((sum, s) => ({ syncs: sum.syncs + s.syncs, served: sum.served + s.served }), { syncs: 0, served: 0 }),
  };
}

export function storeFacts(
  { pools, resources }: OpenedStore,
  { reloads }: IamStore,
  peerNodes: PeerNodes | null,
): StoreFacts {
  const { standardParity, reducedParity } = pools.allSets[0] as ErasureSet;
  const { successes, failures, last } = reloads;
  const lastDurationMs = last === null ? null : last.endedMs - last.startedMs;
  const sinceLastMs = last === null ? null : resources.clock.elapsedMs() - last.endedMs;
  const identities = { successes, failures, lastDurationMs, sinceLastMs };
  return { standardParity, reducedParity, identities, traffic: peerNodes?.traffic ?? null };
}
