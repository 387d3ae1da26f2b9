/**
 * Opens the drives of the command line as a store, for the server and the commands. It locks the drives before it reads
 * them, so that no other process changes what it reads.
 */

import { EndpointsError, type PoolLayout } from "#app/config/endpoints.ts";
import { isUrl } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { checkStorageClasses, isParityLowered, storageClassesOf } from "#app/config/storage-class.ts";
import { CachedReads } from "#base/codec/cached-reads.ts";
import { type Codec, loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import type { Log } from "#base/observe/log.ts";
import { namedWaits } from "#base/observe/long-turns.ts";
import { Loops } from "#base/observe/loops.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import { FlowThreads } from "#base/sys/flow-threads.ts";
import { readOnlyDisk } from "#base/sys/read-only-disk.ts";
import { SqliteTables } from "#base/sys/sqlite-tables.ts";
import { ClientActivity, ClientLoad } from "#store/jobs/client-load.ts";
import { LOG_DEFAULTS } from "#store/storage/commit/drive-log.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { NativeFlows } from "#store/storage/files/native-flows.ts";
import { NativeLinks } from "#store/storage/files/native-link.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { identifyDrive } from "#store/storage/slot/drive-identity.ts";
import { DriveOwners } from "#store/storage/slot/drive-owners.ts";
import { MountNotes } from "#store/storage/slot/mount-notes.ts";
import { keptFilesMaxOf } from "../limits/descriptors.ts";
import {
  cachedMetaOfDrive,
  checkMemoryLimit,
  loggedKeysOfDrive,
  type MemoryBudget,
  memoryBudget,
  nameBytesOfDrive,
} from "../limits/memory-budget.ts";
import { isFirstProcess, type Runtime } from "../runtime/runtime.ts";
import { type AssembledStore, assembleStore } from "./assemble-store.ts";
import type { PeerNodes } from "./peer-nodes.ts";
import { makeDrivesPlain } from "./resize-keeper.ts";
import type { StoreDeps, StoreSettings } from "./store-deps.ts";
import { findShape, type StoreShape, shapeOf, wantedPools } from "./store-shape.ts";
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
  /** For the drives. It is `native`, which with `--read-only` refuses every change. */
  readonly disk: SharedDisk;
  readonly flowThreads: FlowThreads;
  readonly links: NativeLinks;
}

/** An AssembledStore with the locks of its drives and the time that they record. */
export interface OpenedStore extends AssembledStore {
  readonly owners: DriveOwners;
  readonly timeKeeper: TimeKeeper;
  /** The requests of clients, which the builds of key indexes yield to. */
  readonly load: ClientLoad;
}

/** How many processes the node runs. */
function processesOf({ worker }: Pick<Runtime, "worker">): number {
  return worker?.place.ports.length ?? 1;
}

function codecThreadsOf(options: ServerOptions, runtime: Runtime): number {
  return options.codecThreads > 0 ? options.codecThreads : Math.ceil(runtime.cores / processesOf(runtime));
}

/** Loads the codec and starts its threads. */
export function startCodec(options: ServerOptions, runtime: Runtime): RunningCodec {
  const codec = codecOf(options);
  const keptFilesMax = keptFilesMaxOf(options);
  const native = new NativePool(codec, {
    threads: codecThreadsOf(options, runtime),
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
    disk: options.readOnly ? readOnlyDisk(native) : native,
    flowThreads,
    links: new NativeLinks({ codec, disk: native, threads: flowThreads }, linksMax),
  };
}

/** Loads the codec with the configured instruction set. Throws if the library cannot be loaded. */
export function codecOf(options: Pick<ServerOptions, "codecIsa">): Codec {
  return loadCodec({ isa: ISAS[options.codecIsa] });
}

/**
 * Locks and opens the drives of a single node. `optionsFor` can revise the options once the drives are locked. Throws
 * as `lockDrives` and `openLocked`.
 */
export async function openStore(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
  optionsFor: (drives: LockedDrives) => Promise<ServerOptions> = () => Promise.resolve(options),
): Promise<OpenedStore> {
  const threads = startCodec(options, runtime);
  const shape = await shapeOfNode(options, endpoints, runtime, threads.native);
  if (isOfCluster(shape)) {
    throw new EndpointsError("BadEndpoints", "these drives are part of a cluster resize, which must finish first");
  }

  const drives = await lockDrives(shape, runtime, { threads, peerNodes: null });
  try {
    return await openLocked(await optionsFor(drives), drives, runtime);
  } catch (error) {
    await drives.owners.releaseAll();
    throw error;
  }
}

/**
 * Determines the pools of this start. Throws EndpointsError or StartError, as `findShape` does.
 *
 * A worker uses the resize note that the supervisor has read. Race: (1) one worker starts, and updates the note on the
 * drives; (2) another worker starts. If each worker read the drives, the workers could have different pools.
 */
export async function shapeOfNode(
  options: ServerOptions,
  endpoints: readonly string[],
  { worker, absolute, clock }: Runtime,
  disk: SharedDisk,
): Promise<StoreShape> {
  if (worker !== undefined) return shapeOf(endpoints, worker.place.resizeNote, { options, absolute });
  return await findShape(endpoints, { options, absolute, disk, clock });
}

/** True if any pool has a URL as an endpoint, including the source of a resize from a cluster to a single node. */
export function isOfCluster({ layouts }: StoreShape): boolean {
  return layouts.some(({ endpoints }) => endpoints.some(isUrl));
}

/** The drives of the command line, of which this process has locked its own. */
export interface LockedDrives extends StoreShape {
  /** The absolute paths of the locked drives. */
  readonly roots: readonly string[];
  /** The number of slots on the locked drives, but at least 1. Memory budgets are divided by this number. */
  readonly ownCount: number;
  readonly owners: DriveOwners;
  readonly threads: RunningCodec;
  readonly peerNodes: PeerNodes | null;
}

/** Locks this process's drives. Throws OwnerError if another process holds a lock beyond `driveWaitMs`. */
export async function lockDrives(
  { layouts, note }: StoreShape,
  runtime: Runtime,
  { threads, peerNodes }: Pick<LockedDrives, "threads" | "peerNodes">,
): Promise<LockedDrives> {
  const { clock, rng, log, owner, driveWaitMs } = runtime;
  const own = layouts.flatMap((layout) => layout.endpoints).filter((one) => peerNodes?.isOwn(one) ?? true);
  const paths = own.map((endpoint) => peerNodes?.pathOf(endpoint) ?? runtime.absolute(endpoint));
  const roots = paths.filter((path) => driveOf(path) === path);

  const owners = new DriveOwners({ disk: threads.disk, clock, rng, identity: owner });
  await owners.takeAll(roots, driveWaitMs, (message) => log.warn("drives in use", { message }), runtime.stop);

  // A process may have no drive: its node has more processes than drives, or a resize removes it.
  return { layouts, note, roots, ownCount: Math.max(1, own.length), owners, threads, peerNodes };
}

/**
 * Opens the store on locked drives. Closing the store releases the locks. Throws StorageClassError, and the errors of
 * `openPools`. After an error, the caller must release the locks.
 */
export async function openLocked(options: ServerOptions, locked: LockedDrives, runtime: Runtime): Promise<OpenedStore> {
  const { layouts, note, roots, ownCount, owners, threads, peerNodes } = locked;
  const { clock, log, memoryLimitBytes = Number.POSITIVE_INFINITY } = runtime;

  const budget = memoryBudget(memoryLimitBytes);
  const settings = settingsOf(options, layouts, budget);
  if (isFirstProcess(runtime)) {
    checkMemoryLimit(memoryLimitBytes, { drives: ownCount, isClustered: peerNodes !== null }, log);
  }

  const tables = new SqliteTables(new CachedReads(threads.codec), budget.indexCacheBytes / ownCount);
  const loops = new Loops(clock, log);
  const keeper = new TimeKeeper({ clock, log, loops, peers: peerNodes?.cluster, acceptClock: options.acceptClock });
  const load = new ClientLoad();
  const deps = depsOf(options, locked, runtime, { budget, tables, loops, keeper, load });

  // Finish the renames of a resize before the peers can read this node's formats.
  if (note !== null && !options.readOnly) await makeDrivesPlain(roots, note, deps);
  peerNodes?.registerHandlers(threads.native, deps);
  peerNodes?.readSiblingsWith(threads.native);

  const store = await assembleStore(layouts, deps, settings);
  await keeper.start();

  const close: AssembledStore["close"] = async (beforeDrives) => {
    await keeper.stop();
    await store.close(beforeDrives);
    await tables.close();

    // A worker that stops alone is restarted with the same slots.
    const isLast = runtime.worker === undefined || beforeDrives !== undefined;
    if (isLast && !options.readOnly) await store.makeDrivesPlain();
    await owners.releaseAll();
  };
  return { ...store, owners, timeKeeper: keeper, load, close };
}

/** Derives the store's settings. Throws StorageClassError if a storage class does not fit the pools. */
function settingsOf(options: ServerOptions, layouts: readonly PoolLayout[], budget: MemoryBudget): StoreSettings {
  const classes = { standard: options.standardClass, reduced: options.reducedClass };
  checkStorageClasses(wantedPools(layouts), classes);

  return {
    classes,
    ...classRulesOf(options),
    writeBytesMax: budget.writeBytes,
    readBytesMax: budget.readBytes,
    gatheringBytes: budget.gatheringBytes,
    spareBytes: budget.spareBytes,
    queueBudget: budget.queues,
  };
}

function classRulesOf(
  options: ServerOptions,
): Pick<StoreSettings, "reducedCoversNode" | "inlineBytesMax" | "parityGrows"> {
  return {
    reducedCoversNode: options.reducedClass === "",
    inlineBytesMax: options.inlineBlockBytes ?? INLINE_BYTES_DEFAULT,
    parityGrows: options.storageClassOptimize === "availability",
  };
}

/**
 * Gives an open store the storage classes of `options`. Stored classes can only be read from an open store, so the
 * store opens with the classes of the variables. Call this function before the node serves clients.
 */
export function applyStorageClasses({ pools, resources }: AssembledStore, options: ServerOptions, log: Log): void {
  const classes = { standard: options.standardClass, reduced: options.reducedClass };
  Object.assign(resources, classRulesOf(options));

  for (const pool of pools.options.pools) {
    const setSize = pool.sets[0]?.size ?? 0;
    const { standardParity, reducedParity } = storageClassesOf(setSize, classes);
    for (const set of pool.sets) set.setParities(standardParity, reducedParity);

    if (pool.isParityLowered === true || !isParityLowered(setSize, classes)) continue;
    pool.isParityLowered = true;
    log.warn("a pool has less parity than configured", { pool: pool.argument, setSize, parity: standardParity });
  }
}

interface StoreParts {
  readonly budget: MemoryBudget;
  readonly tables: SqliteTables;
  readonly loops: Loops;
  readonly keeper: TimeKeeper;
  readonly load: ClientLoad;
}

function depsOf(
  options: ServerOptions,
  { note, ownCount, owners, threads, peerNodes }: LockedDrives,
  runtime: Runtime,
  { budget, tables, loops, keeper, load }: StoreParts,
): StoreDeps {
  const { codec, native, disk, flowThreads } = threads;
  const { clock, rng, log, work } = runtime;
  const warn = (message: string): void => log.warn("drive", { message });
  const clients = new ClientActivity(load);
  const hasClients = (): boolean => clients.isActiveAt(clock.elapsedMs());

  return {
    codec,
    disk,
    cores: codecThreadsOf(options, runtime),
    flows: new NativeFlows({ codec, disk: native, threads: flowThreads }),
    clock,
    clockOf: (job) => (work === undefined ? clock : namedWaits(clock, work, job)),
    nextTurn: () => clock.yieldNow(),
    rng,
    log,
    loops,
    spans: runtime.spans,

    absolute: (endpoint) => peerNodes?.pathOf(endpoint) ?? runtime.absolute(endpoint),
    resizeNote: note,
    owners: runtime.isRehearsal === true ? null : owners,
    async identify(lane, path) {
      const identity = await identifyDrive(lane, path);

      // Read-ahead saves seeks, but triples the CPU time of the kernel for a cold read. So an SSD does not turn it on.
      if (!identity.isSolidState) codec.symbols.sherd_read_ahead(budget.flows.readAheadBytes);
      return identity;
    },
    mountNotes: runtime.homeFolder === undefined ? undefined : new MountNotes(runtime.homeFolder),
    ...(peerNodes === null ? {} : clusterDeps(peerNodes)),
    time: keeper.time,
    async awaitQuorum(sets) {
      await peerNodes?.awaitQuorum(sets);
      await keeper.load(sets);
    },

    allowRootDrive: options.allowRootDrive,
    isReadOnly: options.readOnly,
    isRehearsal: runtime.isRehearsal,
    refusesNew: runtime.refusesNew || options.readOnly,
    acceptLoss: options.acceptLoss,
    commitLog: {
      ...LOG_DEFAULTS,
      totalBytes: options.logSizeBytes,
      applyAfterMs: options.applyAfterMs,
      keysMax: loggedKeysOfDrive(budget, ownCount),
      cachedMetaBytes: cachedMetaOfDrive(budget, ownCount),
      nameBytes: nameBytesOfDrive(budget, ownCount),
    },
    index: options.readOnly
      ? null
      : { tables, clock, rowCache: new RowCache(budget.largeMeta.rowBytes), warn, hasClients },
  };
}

/** Returns the dependencies through which a store reaches its peers. */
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
