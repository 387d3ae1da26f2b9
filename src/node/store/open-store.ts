/**
 * Opens the drives of the command line as a store, for the server and the commands. It locks the drives before it reads
 * them, so that no other process changes what it reads.
 */

import { CachedReads } from "../../codec/cached-reads.ts";
import { type Codec, loadCodec } from "../../codec/native.ts";
import { NativePool } from "../../codec/pool.ts";
import { layoutPools, type PoolLayout } from "../../config/endpoints.ts";
import type { ServerOptions } from "../../config/options.ts";
import { checkStorageClasses } from "../../config/storage-class.ts";
import type { CautiousTime } from "../../core/cautious-time.ts";
import { namedWaits } from "../../observe/long-turns.ts";
import { Loops } from "../../observe/loops.ts";
import { LOG_DEFAULTS } from "../../storage/commit/drive-log.ts";
import { NativeFlows } from "../../storage/files/native-flows.ts";
import { NativeLinks } from "../../storage/files/native-link.ts";
import { RowCache } from "../../storage/index/row-cache.ts";
import { identifyDrive } from "../../storage/slot/drive-identity.ts";
import { DriveOwners } from "../../storage/slot/drive-owners.ts";
import { FlowThreads } from "../../sys/flow-threads.ts";
import { SqliteTables } from "../../sys/sqlite-tables.ts";
import { keptFilesMaxOf } from "../limits/descriptors.ts";
import {
  cachedMetaOfDrive,
  checkMemoryLimit,
  loggedKeysOfDrive,
  type MemoryBudget,
  memoryBudget,
} from "../limits/memory-budget.ts";
import { isFirstProcess, type Runtime } from "../runtime.ts";
import { type AssembledStore, assembleStore } from "./assemble-store.ts";
import type { PeerNodes } from "./peer-nodes.ts";
import type { StoreDeps, StoreSettings } from "./store-deps.ts";
import { TimeKeeper } from "./time-keeper.ts";

const INLINE_BYTES_DEFAULT = 128 * 1024;
/**
 * Threads beyond one per core serve calls that wait for drives. One drive may occupy 48 of them (`native/pool/pool.c`).
 */
const THREADS_MAX = 256;
const ISAS = { auto: -1, portable: 0, neon: 1, avx2: 3, avx512: 4 } as const;

/** The codec and its threads. */
export interface RunningCodec {
  readonly codec: Codec;
  readonly native: NativePool;
  readonly flowThreads: FlowThreads;
  readonly links: NativeLinks;
}

/** An AssembledStore with the locks of its drives and the time that they record. */
export interface OpenedStore extends AssembledStore {
  readonly owners: DriveOwners;
  readonly time: CautiousTime;
}

/** How many processes the node runs. */
function processesOf({ worker }: Pick<Runtime, "worker">): number {
  return worker?.place.ports.length ?? 1;
}

/** Loads the codec and starts its threads. */
export function startCodec(options: ServerOptions, runtime: Runtime): RunningCodec {
  const codec = codecOf(options);
  const keptFilesMax = keptFilesMaxOf(options);
  const native = new NativePool(codec, {
    threads: options.codecThreads > 0 ? options.codecThreads : Math.ceil(runtime.cores / processesOf(runtime)),
    threadsMax: THREADS_MAX,
    keptFilesMax,
    work: runtime.work,
  });

  // Each flow and each link has descriptors too.
  const { flows } = memoryBudget(runtime.memoryLimitBytes);
  const flowThreads = new FlowThreads(native, Math.min(flows.threads, Math.ceil(keptFilesMax / 2)));
  const linksMax = Math.min(flows.links, Math.ceil(keptFilesMax / 8));
  return {
    codec,
    native,
    flowThreads,
    links: new NativeLinks({ codec, disk: native, threads: flowThreads }, linksMax),
  };
}

export function codecOf(options: Pick<ServerOptions, "codecIsa">): Codec {
  return loadCodec({ isa: ISAS[options.codecIsa] });
}

/** Locks and opens the drives of a single node, for a command. Throws as `lockDrives` and `openLocked`. */
export async function openStore(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
): Promise<OpenedStore> {
  const threads = startCodec(options, runtime);
  const drives = await lockDrives(options, endpoints, runtime, { threads, peerNodes: null });
  try {
    return await openLocked(options, drives, runtime);
  } catch (error) {
    await drives.owners.releaseAll();
    throw error;
  }
}

/** The drives of the command line, of which this process has locked its own. */
export interface LockedDrives {
  readonly layouts: readonly PoolLayout[];
  readonly ownCount: number;
  readonly owners: DriveOwners;
  readonly threads: RunningCodec;
  readonly peerNodes: PeerNodes | null;
}

/** Throws OwnerError if another process keeps a drive locked. */
export async function lockDrives(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
  { threads, peerNodes }: Pick<LockedDrives, "threads" | "peerNodes">,
): Promise<LockedDrives> {
  const { clock, rng, log, owner, driveWaitMs } = runtime;
  const layouts = layoutPools(endpoints, options.setDriveCount);
  const own = layouts.flatMap((layout) => layout.endpoints).filter((one) => peerNodes?.isOwn(one) ?? true);
  const paths = own.map((endpoint) => peerNodes?.pathOf(endpoint) ?? runtime.absolute(endpoint));

  const owners = new DriveOwners({ disk: threads.native, clock, rng, identity: owner });
  await owners.takeAll(paths, driveWaitMs, (message) => log.warn("drives in use", { message }), runtime.stop);
  return { layouts, ownCount: own.length, owners, threads, peerNodes };
}

/** Closing the store releases the locks. Throws StartError, and they are then still held. */
export async function openLocked(options: ServerOptions, locked: LockedDrives, runtime: Runtime): Promise<OpenedStore> {
  const { layouts, ownCount, owners, threads, peerNodes } = locked;
  const { clock, log, memoryLimitBytes = Number.POSITIVE_INFINITY } = runtime;

  const budget = memoryBudget(memoryLimitBytes);
  const settings = settingsOf(options, layouts, budget);
  if (isFirstProcess(runtime)) {
    checkMemoryLimit(memoryLimitBytes, { drives: ownCount, isClustered: peerNodes !== null }, log);
  }

  const tables = new SqliteTables(new CachedReads(threads.codec), budget.indexCacheBytes / ownCount);
  const loops = new Loops(clock, log);
  const keeper = new TimeKeeper({ clock, log, loops, acceptClock: options.acceptClock });
  const deps = depsOf(options, locked, runtime, { budget, tables, loops, keeper });
  peerNodes?.registerHandlers(threads.native, deps);
  peerNodes?.readSiblingsWith(threads.native);

  const store = await assembleStore(layouts, deps, settings);
  await keeper.start();

  const close: AssembledStore["close"] = async (beforeDrives) => {
    await keeper.stop();
    await store.close(beforeDrives);
    await tables.close();
    await owners.releaseAll();
  };
  return { ...store, owners, time: keeper.time, close };
}

/** Throws StorageClassError. */
function settingsOf(options: ServerOptions, layouts: readonly PoolLayout[], budget: MemoryBudget): StoreSettings {
  const classes = { standard: options.standardClass, reduced: options.reducedClass };
  checkStorageClasses(layouts, classes);

  return {
    classes,
    reducedCoversNode: options.reducedClass === "",
    inlineBytesMax: options.inlineBlockBytes ?? INLINE_BYTES_DEFAULT,
    parityGrows: options.storageClassOptimize === "availability",
    writeBytesMax: budget.writeBytes,
    readBytesMax: budget.readBytes,
    gatheringBytes: budget.gatheringBytes,
    spareBytes: budget.spareBytes,
    queueBudget: budget.queues,
  };
}

function depsOf(
  options: ServerOptions,
  { ownCount, owners, threads, peerNodes }: LockedDrives,
  runtime: Runtime,
  { budget, tables, loops, keeper }: { budget: MemoryBudget; tables: SqliteTables; loops: Loops; keeper: TimeKeeper },
): StoreDeps {
  const { codec, native, flowThreads } = threads;
  const { clock, rng, log, work } = runtime;
  const warn = (message: string): void => log.warn("drive", { message });

  return {
    codec,
    disk: native,
    flows: new NativeFlows({ codec, disk: native, threads: flowThreads }),
    clock,
    clockOf: (job) => (work === undefined ? clock : namedWaits(clock, work, job)),
    nextTurn: () => clock.yieldNow(),
    rng,
    log,
    loops,
    spans: runtime.spans,

    absolute: (endpoint) => peerNodes?.pathOf(endpoint) ?? runtime.absolute(endpoint),
    owners,
    identify: identifyDrive,
    ...(peerNodes === null ? {} : clusterDeps(peerNodes)),
    time: keeper.time,
    async awaitQuorum(sets) {
      await peerNodes?.awaitQuorum(sets);
      await keeper.load(sets);
    },

    allowRootDrive: options.allowRootDrive,
    refusesNew: runtime.refusesNew,
    acceptLoss: options.acceptLoss,
    commitLog: {
      ...LOG_DEFAULTS,
      totalBytes: options.logSizeBytes,
      applyAfterMs: options.applyAfterMs,
      keysMax: loggedKeysOfDrive(budget, ownCount),
      cachedMetaBytes: cachedMetaOfDrive(budget, ownCount),
    },
    index: { tables, clock, rowCache: new RowCache(budget.largeMeta.rowBytes), warn },
  };
}

export function clusterDeps(
  peerNodes: PeerNodes,
): Pick<StoreDeps, "others" | "hosts" | "peers" | "node" | "nodesWith"> {
  const { cluster } = peerNodes;
  return {
    others: peerNodes,
    hosts: peerNodes,
    peers: cluster,
    node: cluster.place,
    nodesWith: (endpoints) => peerNodes.nodesWith(endpoints),
  };
}
