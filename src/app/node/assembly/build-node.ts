/** Builds the Node (`features/node.ts`) on an open store, for the server and for the simulator of sites. */

import { reachableHost } from "#app/config/option-values.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { VERSION } from "#app/config/version.ts";
import { Emitter } from "#base/core/emitter.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { WorkerLocks } from "#base/core/worker-locks.ts";
import { namedWaits } from "#base/observe/long-turns.ts";
import { Queues } from "#base/observe/status/queues.ts";
import { withSharedTurns } from "#base/sys/shared-turns.ts";
import { BucketCatalog } from "#domain/bucket/catalog.ts";
import { ExistingBuckets } from "#domain/bucket/existing-buckets.ts";
import { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { withCache } from "#domain/kms/cached-kms.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { QuotaLedger } from "#domain/object/context/quota.ts";
import { newTransforms } from "#domain/object/context/transforms.ts";
import type { Node } from "#features/node.ts";
import type { Facilities } from "../facilities/facilities.ts";
import { buffersOf, trimLoop } from "../limits/trim-buffers.ts";
import { isOfThisNode } from "../store/assemble-store.ts";
import type { OpenedStore } from "../store/open-store.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";
import { startStandby } from "../store/start-standby.ts";
import { ClockAlarm } from "./clock-alarm.ts";
import { CopyGuard } from "./copy-guard.ts";
import { Maintenance } from "./maintenance.ts";
import { openMetrics } from "./node-metrics.ts";

/** A store that this process has opened, and where it is served. */
export interface JoinedStore {
  readonly store: OpenedStore;
  /** Null if this process owns all drives. */
  readonly peerNodes: PeerNodes | null;
  readonly scheme: Node["scheme"];
  readonly port: number;
}

/** A Node with the parts that features do not see. */
export interface BuiltNode extends Node {
  readonly options: ServerOptions;
  readonly facilities: Facilities;
  readonly store: OpenedStore;
  readonly peerNodes: PeerNodes | null;
  readonly maintenance: Maintenance;
  readonly copyGuard: CopyGuard;
  readonly clockAlarm: ClockAlarm;
}

export function buildNode(options: ServerOptions, facilities: Facilities, joined: JoinedStore): BuiltNode {
  const { clock, rng, log, observers, envelope, stops } = facilities;
  const { codec } = facilities.threads;
  const { store, peerNodes, scheme } = joined;
  const { pools, peers } = store;

  const { deploymentId } = pools.options;
  const address = `${reachableHost(options.address)}:${joined.port}`;
  const endpoint = peerNodes?.cluster.name ?? address;
  observers.connect(peers, { node: endpoint, deploymentId });
  stops.add("before drain", () => observers.feeds.stop());

  const standby = startStandby(store, { clock, log }, options.readOnly);
  stops.add("jobs", () => standby.stop());

  const objects = objectContextOf(options, facilities, store);
  stops.add("services", () => objects.buckets.stop());

  const { rootUser, rootPassword } = options;
  const seal = new ConfigSeal({ codec, rng, kms: objects.transforms.kms, envelope, rootUser, rootPassword });

  const { serving, working, maintenance } = backgroundOf(options, facilities, joined, objects);
  const copyGuard = new CopyGuard(options, store.sets.flatMap(({ slots }) => slots).filter(isOfThisNode));

  const existingBuckets = existingBucketsOf(objects, { loops: store.loops, serving, stops });
  const queues = new Queues();
  queues.add(() => [{ kind: "heal", target: "", ...store.healQueue.state() }]);

  return {
    deploymentId,
    hostId: Bun.hash.xxHash64(deploymentId).toString(16).padStart(16, "0"),
    endpoint,
    scheme,
    url: `${scheme}://${address}`,
    version: VERSION,

    clock,
    rng,
    log,
    codec,
    envelope,
    trust: facilities.trust,
    transport: copyGuard.guard(facilities.transport),
    destinations: options.allowedDestinations,
    gatewayToken: facilities.gatewayToken,

    peers,
    nodeLocks: store.nodeLocks,
    pools,
    nodesOf: store.nodesOf,
    drives: store.drives,
    register: store.register,
    documents: new ConfigDocuments(pools, seal),
    objects,

    jobs: maintenance.jobs,
    loops: store.loops,
    queues,
    metrics: openMetrics(options, facilities, { store, peerNodes, maintenance, queues, existingBuckets }),
    observers,
    existingBuckets,
    serving,
    working,
    stops,

    options,
    facilities,
    store,
    peerNodes,
    maintenance,
    copyGuard,
    clockAlarm: new ClockAlarm(store.timeKeeper.time, { objects, log, loops: store.loops, stops, endpoint }),
  };
}

/** The node's own background work, and the emitters that start it. */
function backgroundOf(
  options: ServerOptions,
  facilities: Facilities,
  { store, peerNodes }: JoinedStore,
  { transforms }: ObjectContext,
): Pick<BuiltNode, "serving" | "working" | "maintenance"> {
  const { stops } = facilities;
  const serving = new Emitter();
  const working = new Emitter();
  serving.listen(() => peerNodes?.started());
  if (!options.readOnly) serving.listen(() => working.emit());

  const maintenance = maintenanceOf(options, facilities, store);
  working.listen(() => maintenance.start());
  stops.add("jobs", () => maintenance.stop());

  const peerBuffers = peerNodes === null ? [] : [peerNodes.spareBuffers];
  const trimming = trimLoop([...buffersOf(store.resources, transforms), ...peerBuffers], store.loops);
  serving.listen(() => trimming.start());
  stops.add("services", () => trimming.stop());
  return { serving, working, maintenance };
}

function objectContextOf(options: ServerOptions, facilities: Facilities, store: OpenedStore): ObjectContext {
  const { rng, log, observers, budget } = facilities;
  const { codec, native } = facilities.threads;
  const { pools, peers, nodeLocks, resources } = store;
  const clock = namedWaits(withSharedTurns(facilities.clock), facilities.turns.watch);

  const buckets = new BucketCatalog(pools, clock, store.register, {
    log,
    cacheBytes: budget.bucketCacheBytes,
    readsAhead: pools.configuredSets.length > 1,
  });

  const kms = withCache(facilities.kms, facilities.clock);
  const coding = { codec, jobs: native, rng: resources.rng, lanes: resources.digests, senders: resources.senders, kms };

  return {
    store: pools,
    buckets,
    codec,
    clock,
    // A snapshot is read for what it holds, also if a rule would have removed that by now.
    time: options.readOnly ? { nowMs: () => 0 } : store.timeKeeper.time,
    rng,
    region: options.region,
    ending: new WorkerLocks({ purpose: "end of upload", peers, nodeLocks, clock }),
    selfCopies: processLocks(),
    hooks: new CommitHooks(),
    spans: observers,
    audit: observers,
    quotas: new QuotaLedger(),
    defaultChecksum: options.defaultChecksum ? "CRC64NVME" : null,
    complianceStaysLocal: !options.tierCompliance,
    transforms: newTransforms(coding, options, [resources.readBlocks], budget.transforms),
  };
}

function existingBucketsOf(
  { store, buckets }: ObjectContext,
  { loops, serving, stops }: Pick<Node, "loops" | "serving" | "stops">,
): Node["existingBuckets"] {
  const existing = new ExistingBuckets(store, buckets.changes, loops);
  serving.listen(() => existing.start());
  stops.add("services", () => existing.stop());
  return existing.listed;
}

function maintenanceOf(settings: ServerOptions, facilities: Facilities, store: OpenedStore): Maintenance {
  const { clock, log, turns, threadCpuMs } = facilities;
  const clockOf = (job: string) => namedWaits(clock, turns.watch, job);
  return new Maintenance({ store, settings, clock, clockOf, log, threadCpuMs, load: store.load });
}
