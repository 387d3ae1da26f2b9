/**
 * Two to six nodes in one process: the store that ships on each, with drives, a clock and a random generator of its
 * own, and one simulated network between them. Every node coordinates requests over all drives. A process of a node
 * dies with its memory; its drives stay.
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import { Maintenance } from "#app/node/assembly/maintenance.ts";
import { type AssembledStore, assembleStore } from "#app/node/store/assemble-store.ts";
import type { StoreDeps, StoreSettings } from "#app/node/store/store-deps.ts";
import type { Codec } from "#base/codec/native.ts";
import { isFulfilled } from "#base/core/fan-out.ts";
import { NO_PEERS } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import type { Rng } from "#base/sys/rng.ts";
import { BucketCatalog } from "#domain/bucket/catalog.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { LOG_DEFAULTS } from "#store/storage/commit/drive-log.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { type RemoteSlot, readFormatForPeer } from "#store/storage/slot/drive-root.ts";
import { type DriveFormat, freshFormats } from "#store/storage/slot/format.ts";
import { installFormat, prepareFormat, tmpFormat } from "#store/storage/slot/use-drive.ts";
import { seededRng } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { SimulatedFlows } from "../simulated-flows.ts";
import { ShardLedger } from "./shard-ledger.ts";
import { SimulatedNetwork } from "./simulated-network.ts";
import { SimulatedPeers } from "./simulated-peers.ts";
import { NodeClock, SimulatedTime } from "./simulated-time.ts";
import { TravellingDrive, TravellingNode, type Way } from "./travelling-drive.ts";

const BLOCKS_BYTES_MAX = 64 * 1024 * 1024;
/** Small, so that it is applied often. */
const SMALL_LOG = { segmentBytes: 65_536, totalBytes: 262_144, retryMs: 0 };
const START_LIMIT_MS = 120_000;
/** The delay between a node's attempts to start. */
const RETRY_MS = 1_000;

export interface ClusterShape {
  readonly nodes: number;
  readonly drivesEach: number;
  /** Each set of each pool has an even share of the drives of every node. Default: 1. */
  readonly pools?: number;
  /** This many of the pools, the last ones, are not formatted, and no node names them at first. Default: 0. */
  readonly newPools?: number;
  /** In each pool. Default: 1. */
  readonly sets?: number;
  /** New versions go to any pool, as if pools were filling up all the time. No safety may depend on the choice. */
  readonly scatters?: boolean;
  readonly parity: number;
  /** Default: `parity`. */
  readonly reducedParity?: number;
  /** The drives of a frozen node are reported as unresponsive immediately. */
  readonly tellsSilence?: boolean;
  readonly inlineBytesMax: number;
  /** The scanner, hint replay and the other background jobs run on each node. */
  readonly hasMaintenance: boolean;
  /** Between two rounds of the scanner. Default: ten seconds. */
  readonly scanIntervalMs?: number;
  /** The limit of each set's mover. Default: none. */
  readonly moveBytesPerSecond?: number;
  /** The nodes use the same random numbers for their stamps. */
  readonly hasTwinStamps?: boolean;
  /** False: writes of a contended key take no lock, so that the rules of the drives meet every race. Default: true. */
  readonly hasKeyLocks?: boolean;
  /** False: no key is marked, as before the job has reached it, so every request meets all pools. Default: true. */
  readonly hasMarks?: boolean;
  /** As `--debug`. */
  readonly logsDebug?: boolean;
  /** The drives have key indexes. A process that starts rebuilds them. */
  readonly hasIndex?: boolean;
  /** Drives of this size, with the log and the reserve of a server. Default: they never fill up. */
  readonly driveBytes?: number;
  /** All drives of a node are folders of one file system. */
  readonly sharesFileSystem?: boolean;
  /** It starts without a bucket. */
  readonly isEmpty?: boolean;
  /** For several clusters that share one simulated clock. */
  readonly time?: SimulatedTime;
}

/** What one process of a node has; all of it ends with the process. */
export interface NodeProcess {
  readonly clock: NodeClock;
  readonly store: AssembledStore;
  readonly catalog: BucketCatalog;
  readonly maintenance: Maintenance | null;
  /** Resolves when it was killed. */
  readonly ended: Promise<void>;
}

export class SimulatedNode {
  /** Null while it is down or starts. */
  process: NodeProcess | null = null;
  disk: SimulatedDisk;
  clock: NodeClock;
  /** How peers call several drives of this node at once. */
  readonly asNode = new TravellingNode();
  /** Belongs to the process that is running or starting. */
  peers: SimulatedPeers | null = null;
  /** The key indexes of that process, if the shape has them. */
  tables = new MemoryTables();
  /** The indices of the pools that its next process names. Null: all but the new ones. */
  namedPools: readonly number[] | null = null;
  /** Those that its next process runs. Default: those of the build. */
  levels: StoreDeps["levels"];
  /** Called when the node has acknowledged a change to a client. */
  onAnswer: (() => void) | null = null;
  /** The guards of the current process's local drives, once it has opened them. */
  private served = new Map<string, PromiseWithResolvers<Drive>>();
  private end: () => void = () => undefined;
  private lift: (() => void) | null = null;
  private lives = 0;

  constructor(
    readonly cluster: SimulatedCluster,
    readonly number: number,
    readonly endpoints: readonly string[],
  ) {
    const { driveBytes = Number.POSITIVE_INFINITY, sharesFileSystem = false } = cluster.shape;
    this.disk = SimulatedDisk.create(cluster.codec, cluster.seed * 10 + number, sharesFileSystem ? [] : endpoints);
    for (const endpoint of endpoints) {
      const files = this.disk.fileSystem(endpoint);
      files.totalBytes = sharesFileSystem ? driveBytes * endpoints.length : driveBytes;
      if (sharesFileSystem) files.create([endpoint.slice(1)], true);
    }
    this.clock = new NodeClock(cluster.time);
  }

  get isFrozen(): boolean {
    return this.lift !== null;
  }

  /** Whether the endpoint is in a pool of this node's arguments. */
  names(endpoint: string): boolean {
    const { layouts, shape } = this.cluster;
    if (this.namedPools === null && shape.newPools === undefined) return true;
    const pool = layouts.findIndex(({ endpoints }) => endpoints.includes(endpoint));
    return this.namedPools?.includes(pool) ?? pool < layouts.length - (shape.newPools ?? 0);
  }

  /** The drive that this node has at the endpoint, when its process has opened it. */
  drive(endpoint: string): Promise<Drive> {
    const served = this.served.get(endpoint) ?? Promise.withResolvers<Drive>();
    this.served.set(endpoint, served);
    return served.promise;
  }

  /** What this node's heartbeats report of the drive. */
  progressOf(endpoint: string): Drive["progress"] {
    const drive = this.drive(endpoint);
    return isFulfilled(drive) ? (Bun.peek(drive) as Drive).progress : "ok";
  }

  async start(): Promise<void> {
    const { cluster, number } = this;
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    this.end = resolve;
    this.served = new Map();
    this.tables = new MemoryTables();
    this.clock = new NodeClock(cluster.time, this.clock.aheadMs);
    cluster.network.join(number);
    const own = seededRng(cluster.seed * 1000 + number * 100 + ++this.lives);
    const rng = cluster.shape.hasTwinStamps === true ? beginningAlike(own) : own;
    const { clock } = this;
    const others = cluster.nodes.map((node) => node.number).filter((other) => other !== number);
    this.peers = new SimulatedPeers(cluster.network, number, others, (node) => cluster.node(node).peers);
    const log = createLog({
      json: true,
      quiet: false,
      debug: cluster.shape.logsDebug === true,
      clock,
      write: (line) => cluster.log.push(`node ${number} ${line}`),
    });
    const store = await this.assemble(this.deps(rng, log));
    if (cluster.shape.hasKeyLocks === false) for (const { set } of store.sets) Object.assign(set, { contended: null });
    if (cluster.shape.hasMarks === false) Object.defineProperty(store.pools, "markEra", { value: null });
    if (cluster.shape.scatters === true)
      store.pools.chooser.choose = (sets, _, { excludes }) => {
        const allowed = sets.filter((set) => excludes?.(set) !== true);
        if (allowed.length === 0) return Promise.reject(new QuorumError("StorageFull", "no pool is allowed"));
        return Promise.resolve(allowed[Math.floor(own.next() * allowed.length)] as ErasureSet);
      };
    const maintenance = cluster.shape.hasMaintenance ? maintenanceOf(store, clock, log, cluster.shape) : null;
    maintenance?.start();
    this.process = { clock, store, catalog: new BucketCatalog(store.pools, clock, store.register), maintenance, ended };
  }

  /** `deps`: those of a process without peers. */
  protected async assemble(deps: StoreDeps): Promise<AssembledStore> {
    const { layouts, shape } = this.cluster;
    const { parity, reducedParity = parity } = shape;
    const settings = this.settings({ standard: `EC:${parity}`, reduced: `EC:${reducedParity}` });
    const named = layouts.filter(({ endpoints }) => this.names(endpoints[0] as string));
    return await assembleStore(named, this.withPeers(deps), settings);
  }

  protected settings(classes: StoreSettings["classes"]): StoreSettings {
    return {
      classes,
      reducedCoversNode: true,
      inlineBytesMax: this.cluster.shape.inlineBytesMax,
      parityGrows: false,
      writeBytesMax: BLOCKS_BYTES_MAX,
      readBytesMax: BLOCKS_BYTES_MAX,
    };
  }

  private deps(rng: Rng, log: StoreDeps["log"]): StoreDeps {
    const { cluster, clock, disk } = this;
    return {
      codec: cluster.codec,
      disk,
      flows: new SimulatedFlows(cluster.codec),
      clock,
      rng,
      log,
      loops: new Loops(clock, log),
      absolute: (path) => path,
      levels: this.levels,
      owners: null,
      allowRootDrive: true,
      commitLog: cluster.shape.driveBytes === undefined ? SMALL_LOG : LOG_DEFAULTS,
      index:
        cluster.shape.hasIndex === true
          ? {
              tables: this.tables,
              clock,
              rowCache: new RowCache(),
              warn: (message) => log.warn("drive", { message }),
            }
          : null,
    };
  }

  private withPeers(deps: StoreDeps): StoreDeps {
    const { cluster, clock } = this;
    return {
      ...deps,
      node: { number: this.number - 1, count: cluster.shape.nodes },
      others: {
        remote: (endpoint) => cluster.distantDrive(this, endpoint),
        wait: () => clock.sleep(RETRY_MS),
      },
      peers: this.peers ?? NO_PEERS,
      seenAs: (drive, _, setSize) => {
        if (this.endpoints.includes(drive.endpoint)) {
          const served = this.served.get(drive.endpoint) ?? Promise.withResolvers<Drive>();
          this.served.set(drive.endpoint, served);
          cluster.ledger.watch(drive, setSize);
          served.resolve(drive);
        }
        return drive;
      },
    };
  }

  /** Stops its background jobs, and waits for the work in progress. */
  async rest(): Promise<void> {
    await this.process?.store.layoutStore.stop();
    await this.process?.store.register.stop();
    await this.process?.maintenance?.stop();
    await this.process?.store.healQueue.stop();
    await this.process?.store.background.idle();
  }

  // ---- what a test does to it

  /** A graceful stop: the process persists its state. */
  async stop(): Promise<void> {
    const { process } = this;
    await process?.maintenance?.stop();
    await process?.store.close();
    this.kill();
  }
  /** As kill -9, or with `losesPower` what was not synced is lost too. */
  kill(losesPower = false): void {
    const { cluster, number } = this;
    this.thaw();
    this.process = null;
    this.peers = null;
    this.clock.end();
    this.disk.crash();
    cluster.network.leave(number);
    const seed = Math.floor(cluster.rng.next() * 1e9);
    this.disk = losesPower ? this.disk.afterCrash(seed, "ordered") : this.disk.fork(seed);
    this.end();
  }
  freeze(): void {
    if (this.lift !== null) return;
    this.lift = this.disk.fail({ prefix: "/", effect: "hang" });
    this.clock.freeze();
    this.cluster.network.freeze(this.number);
  }
  thaw(): void {
    if (this.lift === null) return;
    this.lift();
    this.lift = null;
    this.clock.thaw();
    this.cluster.network.thaw(this.number);
  }
}

export class SimulatedCluster {
  readonly time: SimulatedTime;
  readonly ledger = new ShardLedger(() => this.layouts);
  readonly rng: Rng;
  readonly network: SimulatedNetwork;
  /** A resize may remove the last ones. */
  nodes: readonly SimulatedNode[];
  readonly layouts: readonly PoolLayout[];
  /** By endpoint. */
  private readonly formats = new Map<string, DriveFormat>();
  /** The log lines of the nodes. */
  readonly log: string[] = [];

  protected constructor(
    readonly codec: Codec,
    readonly seed: number,
    readonly shape: ClusterShape,
  ) {
    this.time = shape.time ?? new SimulatedTime();
    this.rng = seededRng(seed);
    this.network = new SimulatedNetwork(this.time, seededRng(seed + 1e6));
    this.nodes = Array.from({ length: shape.nodes }, (_, i) => this.newNode(i + 1));
    // As an operator's `http://node{1...4}/drive{1...2}`: the drives of a node beside each other.
    const { pools = 1, sets = 1 } = shape;
    const deployment = this.rng.uuid();
    this.layouts = Array.from({ length: pools }, (_, pool) => {
      const ofSet = (set: number): string[] =>
        this.nodes.flatMap((node) => node.endpoints.filter((__, i) => i % (pools * sets) === pool * sets + set));
      const endpoints = Array.from({ length: sets }, (__, set) => ofSet(set)).flat();
      const setSize = endpoints.length / sets;
      const formats = freshFormats(deployment, sets, setSize, () => this.rng.uuid());
      if (pool < pools - (shape.newPools ?? 0))
        for (const [i, format] of formats.entries()) this.formats.set(endpoints[i] as string, format);
      return { argument: endpoints.join(" "), endpoints, setSize, setCount: sets };
    });
  }

  protected newNode(number: number): SimulatedNode {
    const names = Array.from({ length: this.shape.drivesEach }, (_, drive) => `/n${number}d${drive + 1}`);
    return new SimulatedNode(this, number, names);
  }

  /** The size of the smallest set that the cluster has at any time. */
  get smallestSet(): number {
    return this.layouts[0]?.setSize ?? 0;
  }

  /** Formatted, started, and with a bucket. */
  static async start(codec: Codec, seed: number, shape: ClusterShape): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(codec, seed, shape);
    for (const node of cluster.nodes)
      for (const endpoint of node.endpoints) await cluster.format(node, endpoint, cluster.formats.get(endpoint));
    await cluster.time.finish(Promise.all(cluster.nodes.map((node) => node.start())), START_LIMIT_MS);
    if (shape.isEmpty !== true) await cluster.time.finish(cluster.store(1).pools.makeBucket("bucket"));
    return cluster;
  }

  protected async format(node: SimulatedNode, endpoint: string, format: DriveFormat | undefined): Promise<void> {
    const tmp = tmpFormat(this.rng, endpoint);
    if (format === undefined) return;
    const { error } = await node.disk.run([...prepareFormat(endpoint, tmp, format), ...installFormat(endpoint, tmp)]);
    if (error !== 0) throw new Error(`${endpoint} cannot be formatted: ${error}`);
  }

  /** From 1. */
  node(number: number): SimulatedNode {
    return this.nodes[number - 1] as SimulatedNode;
  }
  store(number: number): AssembledStore {
    const { process } = this.node(number);
    if (process === null) throw new Error(`node ${number} is down`);
    return process.store;
  }

  /** What `from` sees of another node's drive; null = it is its own. */
  distantDrive(from: SimulatedNode, endpoint: string): RemoteSlot | null {
    if (from.endpoints.includes(endpoint)) return null;
    const { network } = this;
    const to = this.nodes.find((node) => node.endpoints.includes(endpoint)) as SimulatedNode;
    const { clock } = from; // of the calling process
    const way: Way = {
      get isOpen() {
        return network.canReach(from.number, to.number) && to.names(endpoint);
      },
      call: (serve) =>
        from.clock === clock
          ? to.names(endpoint)
            ? network.call(from.number, to.number, async (caller) => await serve(await to.drive(endpoint), caller))
            : Promise.resolve("refused" as const)
          : new Promise(() => undefined), // the process is dead
    };
    const silence = this.shape.tellsSilence === true ? { isUnresponsive: { get: () => to.isFrozen } } : {};
    const health = { ...silence, progress: { get: () => (way.isOpen ? to.progressOf(endpoint) : "ok") } };
    return {
      drive: (driveId) => Object.defineProperties(new TravellingDrive(driveId, endpoint, way, to.asNode), health),
      prepareFormat: () => Promise.resolve("the drives are formatted before"),
      readFormat: async () => {
        const answer = await network.call(from.number, to.number, () =>
          readFormatForPeer({ endpoint, path: endpoint, disk: to.disk.lane() }),
        );
        return typeof answer === "string" ? { kind: "offline" } : answer;
      },
    };
  }
}

/** The first bytes are those of which the stamps are made. */
function beginningAlike(own: Rng): Rng {
  let isFirst = true;
  const fill = (bytes: Uint8Array): Uint8Array => {
    const by = isFirst ? seededRng(1) : own;
    isFirst = false;
    return by.fill(bytes);
  };
  return { ...own, fill };
}

export function maintenanceOf(
  store: AssembledStore,
  clock: StoreDeps["clock"],
  log: StoreDeps["log"],
  shape: Pick<ClusterShape, "scanIntervalMs" | "moveBytesPerSecond">,
): Maintenance {
  return new Maintenance({
    store,
    clock,
    clockOf: () => clock,
    log,
    settings: {
      scanSpeed: "fastest",
      scanIntervalMs: shape.scanIntervalMs ?? 10_000,
      scanGraceMs: 5_000,
      scrubDays: 0,
      moveBytesPerSecond: shape.moveBytesPerSecond ?? 0,
      scrubBytesPerSecond: null,
      staleUploadMs: 86_400_000,
    },
  });
}
