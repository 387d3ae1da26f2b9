/**
 * A simulated cluster of any size, with one pool. Unlike `cluster/simulated-cluster.ts` it
 * has the server's own peers, frames and heartbeats, beside the store, the features and all background jobs. Only the
 * sockets with their handshake, the shard links and the console's histories are left out.
 */

import { layoutPools, type PoolLayout } from "#app/config/endpoints.ts";
import { type NodeEndpoints, nodeEndpoints } from "#app/config/node-endpoints.ts";
import { readOptions } from "#app/config/options.ts";
import { BUILD } from "#app/config/version.ts";
import { type BuiltNode, buildNode } from "#app/node/assembly/build-node.ts";
import { factsOf } from "#app/node/assembly/find-peers.ts";
import { openFeatures } from "#app/node/features/features.ts";
import { type AdminExtras, frontOf } from "#app/node/ports/front.ts";
import { assembleStore } from "#app/node/store/assemble-store.ts";
import { clusterDeps, type OpenedStore } from "#app/node/store/open-store.ts";
import { PeerNodes } from "#app/node/store/peer-nodes.ts";
import type { StoreDeps } from "#app/node/store/store-deps.ts";
import type { Codec } from "#base/codec/native.ts";
import { NativeRecordCiphers } from "#base/codec/record-cipher.ts";
import { CautiousTime } from "#base/core/cautious-time.ts";
import { Emitter } from "#base/core/emitter.ts";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { HttpError } from "#base/http/error.ts";
import type { HttpHandler } from "#base/http/server.ts";
import { createLog, type Log } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { RemoteClient } from "#base/remote/client.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { ConnectionPair } from "#store/cluster/node-connections.ts";
import { ProcessKey } from "#store/cluster/proof.ts";
import { LOG_DEFAULTS } from "#store/storage/commit/drive-log.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { type DriveFormat, freshFormats } from "#store/storage/slot/format.ts";
import { installFormat, prepareFormat, tmpFormat } from "#store/storage/slot/use-drive.ts";
import { seededRng } from "../../support/seeded.ts";
import { NodeClock } from "../cluster/simulated-time.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { simulatedFacilities } from "../simulated-facilities.ts";
import { SimulatedFlows } from "../simulated-flows.ts";
import { collected, serve } from "../sites/exchange.ts";
import { CREDENTIALS } from "../sites/site.ts";
import { streamed } from "../sites/site-network.ts";
import { CountedConnection, Port } from "./counted-connection.ts";
import { SteppedTime } from "./stepped-time.ts";

const PORT = 9000;
const OPTIONS = readOptions(
  { flags: new Map(), ignored: [] },
  { SHERD_ROOT_USER: CREDENTIALS.accessKey, SHERD_ROOT_PASSWORD: CREDENTIALS.secretKey },
);
const SETTINGS = {
  classes: { standard: "", reduced: "" },
  inlineBytesMax: 128 * 1024,
  parityGrows: true,
  writeBytesMax: 64 * 1024 * 1024,
  readBytesMax: 64 * 1024 * 1024,
};

export class WiredNode {
  readonly port = new Port();
  readonly peerNodes: PeerNodes;
  readonly disk: SimulatedDisk;
  /** Null until it has started. */
  running: { readonly node: BuiltNode; readonly handler: HttpHandler } | null = null;
  private isDead = false;
  private readonly clock: NodeClock;
  private readonly rng: Rng;
  private readonly log: Log;
  private readonly reconnects = new Emitter();

  constructor(
    private readonly cluster: WiredCluster,
    readonly name: string,
    seed: number,
  ) {
    const { codec, layouts, endpoints } = cluster;
    const clock = new NodeClock(cluster.time);
    const write = (line: string): void => void cluster.warnings.push(`${name} ${line}`);
    this.clock = clock;
    this.rng = seededRng(seed);
    this.log = createLog({ json: true, quiet: true, clock, write });
    this.disk = SimulatedDisk.create(
      codec,
      seed,
      Array.from({ length: cluster.drivesEach }, (_, i) => `/d${i + 1}`),
    );

    this.peerNodes = new PeerNodes({
      clock,
      rng: this.rng,
      log: this.log,
      connected: () => this.reconnects.emit(),
      stop: undefined,
      layouts,
      endpoints,
      hosts: endpoints.hosts,
      ownName: name,
      keys: [{ bytes: new Uint8Array(32), isOfRoot: false }],
      build: BUILD,
      processKey: new ProcessKey(this.rng),
      ciphers: new NativeRecordCiphers(codec),
      hostOfDrive: (endpoint) => endpoints.hostOf(endpoint).name,
      spareBuffers: new SpareBuffers(),
      facts: factsOf(OPTIONS, layouts, endpoints),
      trust: null,
      dial: ({ host }) => this.dial(cluster.named(`${host}:${PORT}`)),
    });
  }

  /** Sends requests to this node, as root. */
  get client(): RemoteClient {
    const { handler } = this.running as NonNullable<WiredNode["running"]>;
    const endpoint = { origin: `http://${this.name}`, region: "", credentials: CREDENTIALS };
    return new RemoteClient(endpoint, {
      transport: async (request) => streamed(await serve(handler, await collected(request))),
      clock: this.clock,
    });
  }

  async format(path: string, format: DriveFormat): Promise<void> {
    const tmp = tmpFormat(this.rng, path);
    const { error } = await this.disk.run([...prepareFormat(path, tmp, format), ...installFormat(path, tmp)]);
    if (error !== 0) throw new Error(`${path} cannot be formatted: ${error}`);
  }

  /** The steps of `startServer`. */
  async start(): Promise<void> {
    const { peerNodes, clock, rng, log, disk } = this;
    const { codec, layouts } = this.cluster;
    await peerNodes.find();

    const deps = this.storeDeps();
    peerNodes.registerHandlers(disk, deps);
    const assembled = await assembleStore(layouts, deps, SETTINGS);
    this.reconnects.listen(() => assembled.reconnects.emit());

    const store = { ...assembled, timeKeeper: { time: new CautiousTime(clock) } } as OpenedStore;
    const transport = (): Promise<never> => Promise.reject(new Error("there is no other server"));
    const facilities = simulatedFacilities({ codec, disk, clock, rng, log, transport });
    const node = buildNode(OPTIONS, facilities, { store, peerNodes, scheme: "http", port: PORT });
    const handler = frontOf(node, await openFeatures(node), { control() {} } as unknown as AdminExtras);

    node.serving.emit();
    this.running = { node, handler };
  }

  /** As kill -9: the kernel closes the connections. */
  kill(): void {
    this.isDead = true;
    this.clock.end();
    for (const connection of this.port.connections) connection.close();
  }

  /** As kill -STOP: the connections stay open. */
  freeze(): void {
    this.clock.freeze();
    for (const connection of this.port.connections) connection.pause();
  }

  /** As kill -CONT. */
  thaw(): void {
    this.clock.thaw();
    for (const connection of this.port.connections) connection.resume();
  }

  private storeDeps(): StoreDeps {
    const { peerNodes, clock, rng, log, disk } = this;
    const { codec } = this.cluster;
    const warn = (message: string): void => log.warn("drive", { message });

    return {
      ...clusterDeps(peerNodes),
      codec,
      disk,
      flows: new SimulatedFlows(codec),
      clock,
      rng,
      log,
      loops: new Loops(clock, log),
      absolute: (endpoint) => peerNodes.pathOf(endpoint),
      awaitQuorum: (sets) => peerNodes.awaitQuorum(sets),
      owners: null,
      allowRootDrive: true,
      commitLog: { ...LOG_DEFAULTS, segmentBytes: 65_536, totalBytes: 1_048_576, reservesSpace: false },
      index: { tables: new MemoryTables(), clock, rowCache: new RowCache(), warn },
    };
  }

  private async dial(to: WiredNode): Promise<Outcome<ConnectionPair>> {
    this.port.messages += 2;
    await this.clock.sleep(1);
    if (to.isDead) return bad(new HttpError("Unreachable", "it refuses connections"));

    const calls = CountedConnection.between(this.cluster.time, this.port, to.port);
    const data = CountedConnection.between(this.cluster.time, this.port, to.port);
    for (const { accepted } of [calls, data]) to.peerNodes.cluster.listener.serveCalls(accepted, this.name);
    return good([calls.dialled, data.dialled]);
  }
}

export class WiredCluster {
  readonly time = new SteppedTime();
  readonly layouts: readonly PoolLayout[];
  readonly endpoints: NodeEndpoints;
  readonly nodes: readonly WiredNode[];
  /** The warnings and errors in the logs of the nodes. */
  readonly warnings: string[] = [];

  private constructor(
    readonly codec: Codec,
    count: number,
    readonly drivesEach: number,
  ) {
    const paths = drivesEach === 1 ? "d1" : `d{1...${drivesEach}}`;
    this.layouts = layoutPools([`http://node{1...${count}}:${PORT}/${paths}`]);
    this.endpoints = nodeEndpoints(this.pool.endpoints, PORT) as NodeEndpoints;
    this.nodes = this.endpoints.hosts.map(({ name }, i) => new WiredNode(this, name, i + 1));
  }

  /** Formatted, and with every node serving. */
  static async start(codec: Codec, count: number, drivesEach = 4): Promise<WiredCluster> {
    const cluster = new WiredCluster(codec, count, drivesEach);
    await cluster.format();
    await cluster.time.finish(Promise.all(cluster.nodes.map((node) => node.start())));
    return cluster;
  }

  named(name: string): WiredNode {
    return this.nodes.find((node) => node.name === name) as WiredNode;
  }

  private get pool(): PoolLayout {
    return this.layouts[0] as PoolLayout;
  }

  private async format(): Promise<void> {
    const { hostOf, pathOf } = this.endpoints;
    const { endpoints, setCount, setSize } = this.pool;
    const rng = seededRng(0);
    const formats = freshFormats(rng.uuid(), setCount, setSize, () => rng.uuid());

    for (const [i, endpoint] of endpoints.entries()) {
      await this.named(hostOf(endpoint).name).format(pathOf(endpoint), formats[i] as DriveFormat);
    }
  }
}
