/**
 * A simulated cluster whose nodes start as a server does: from their arguments, `--resize-from` and the notes on their
 * drives. Every machine has the drives /d1, /d2 and so on, each a file system that holds both slots of a resize. A
 * supervisor restarts a process that has crashed or was refused.
 */

import { layoutPools, type PoolLayout } from "#app/config/endpoints.ts";
import { nodeEndpoints } from "#app/config/node-endpoints.ts";
import { type AssembledStore, assembleStore } from "#app/node/store/assemble-store.ts";
import { makeDrivesPlain } from "#app/node/store/resize-keeper.ts";
import type { StoreDeps } from "#app/node/store/store-deps.ts";
import { findShape } from "#app/node/store/store-shape.ts";
import type { Codec } from "#base/codec/native.ts";
import { crash } from "#base/core/assert.ts";
import { OperatingError } from "#base/core/errors.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { freshFormats } from "#store/storage/slot/format.ts";
import { type ClusterShape, SimulatedCluster, SimulatedNode } from "./simulated-cluster.ts";
import { hostName, nodeOfHost, SimulatedHosts } from "./simulated-hosts.ts";

const PORT = 9000;
const RESTART_MS = 3_000;
const SERVES_MS = 60_000;
/** About the number of disk steps in which a start formats and notes a new pool, and in which a stop renames. */
const STEPS = { start: 300, renames: 120 } as const;

/** `sherd server TO --resize-from FROM`. */
export interface Command {
  readonly to: string;
  /** "" = without the flag. */
  readonly from: string;
}

/** The arguments of the old shape and of the new one. The hosts are n1, n2 and so on. */
export interface Resize {
  readonly from: string;
  readonly to: string;
}

/** The drives of an argument, in its order. Plain paths are those of node 1. */
export function drivesOf(argument: string): readonly { readonly node: number; readonly path: string }[] {
  const { endpoints } = poolOf(argument);
  const urls = nodeEndpoints(endpoints, PORT);
  if (urls === null) return endpoints.map((path) => ({ node: 1, path }));
  return endpoints.map((endpoint) => ({ node: nodeOfHost(urls.hostOf(endpoint).name), path: urls.pathOf(endpoint) }));
}

export function poolOf(argument: string): PoolLayout {
  return layoutPools([argument])[0] as PoolLayout;
}

export class ServerNode extends SimulatedNode {
  declare readonly cluster: ServerCluster;
  /** That of its next process. Null: the machine is switched off. */
  command: Command | null = null;
  /** That of the last process that came to serve. */
  servedWith: Command | null = null;
  /** Why its last start was refused; "" = it was not. */
  refusal = "";
  private isAlive = false;

  /** Does nothing if a process runs. It does not wait: a node with only new drives serves when all have restarted. */
  override start(): Promise<void> {
    const { cluster, command, disk } = this;
    if (this.isAlive || command === null) return Promise.resolve();
    this.isAlive = true;
    this.mayCrash(STEPS.start);

    const die = (words: string): void => {
      if (this.disk !== disk) return;
      cluster.tell(`node ${this.number} ${words}`);
      this.kill(cluster.rng.next() < 0.5);
      cluster.time.after(cluster.rng.next() * RESTART_MS, () => void this.start());
    };
    disk.crashed.then(() => cluster.time.after(0, () => die("crashes")), crash);

    const served = (): void => {
      this.servedWith = command;
      this.refusal = "";
    };
    const failed = (error: unknown): void => {
      if (this.disk !== disk) return;
      if (!(error instanceof OperatingError)) cluster.problems.push(`start of node ${this.number}: ${String(error)}`);
      this.refusal = String(error);
      die(`is refused: ${this.refusal}`);
    };
    super.start().then(served, failed);
    return Promise.resolve();
  }

  /** SIGTERM. A process that does not serve yet just ends. */
  override async stop(): Promise<void> {
    const { process, disk } = this;
    this.process = null;

    if (process !== null) {
      const close = async (): Promise<void> => {
        await process.maintenance?.stop();
        await process.store.close();
        if (this.disk === disk) this.mayCrash(STEPS.renames);
        await process.store.makeDrivesPlain();
      };
      await Promise.race([close(), process.ended]);
    }
    if (this.isAlive && this.disk === disk) this.kill();
  }

  override kill(losesPower = false): void {
    this.isAlive = false;
    this.cluster.listening.delete(hostName(this.number));
    super.kill(losesPower);
  }

  /** Disk steps take no simulated time, so a fault that is timed never falls between two of them. */
  private mayCrash(withinSteps: number): void {
    const { rng, crashShare } = this.cluster;
    if (rng.next() < crashShare) this.disk.crashAt(Math.floor(rng.next() ** 2 * withinSteps));
  }

  /** The steps of `joinStore`. Never resolves if the process dies meanwhile. */
  protected override async assemble(alone: StoreDeps): Promise<AssembledStore> {
    const { cluster, clock, disk } = this;
    const { to, from } = this.command as Command;
    const address = { host: "", port: PORT };
    const options = { resizeFrom: from === "" ? [] : [from], setDriveCount: 0, address, node: null };
    const { layouts, note } = await findShape([to], { options, absolute: alone.absolute, disk, clock });

    const deps = this.withHosts({ ...alone, resizeNote: note }, layouts);
    const isOwn = (endpoint: string): boolean => (deps.others?.remote(endpoint) ?? null) === null;
    const own = layouts.flatMap(({ endpoints }) => endpoints).filter(isOwn);
    if (own.length === 0) return await never(); // it looks for itself among the hosts for ever

    const roots = new Set(own.map((endpoint) => driveOf(deps.absolute(endpoint))));
    if (note !== null) await makeDrivesPlain([...roots], note, deps);
    if (this.disk !== disk) return await never();
    if (deps.hosts instanceof SimulatedHosts) cluster.listening.set(hostName(this.number), deps.hosts);

    const seenAs: StoreDeps["seenAs"] = (drive, _, setSize) => {
      if (isOwn(drive.endpoint)) cluster.ledger.watch(drive, setSize);
      return drive;
    };
    const store = await assembleStore(layouts, { ...deps, seenAs }, this.settings({ standard: "", reduced: "" }));
    return this.disk === disk ? store : await never();
  }

  private withHosts(deps: StoreDeps, layouts: readonly PoolLayout[]): StoreDeps {
    const { cluster, clock, disk } = this;
    const all = layouts.flatMap((layout) => layout.endpoints);
    const endpoints = nodeEndpoints(all, PORT);
    if (endpoints === null) return deps;

    const { network, listening } = cluster;
    const name = hostName(this.number);
    const hosts = new SimulatedHosts({ name, layouts, endpoints, network, disk, clock, listening });
    return {
      ...deps,
      absolute: endpoints.pathOf,
      others: hosts,
      hosts,
      peers: hosts,
      node: hosts.place,
      nodesWith: (drives) => hosts.hostsOf(drives).map((host) => hosts.numberOf(host)),
    };
  }
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}

export class ServerCluster extends SimulatedCluster {
  declare nodes: readonly ServerNode[];
  /** By name: the hosts whose processes accept peers now. */
  readonly listening = new Map<string, SimulatedHosts>();
  /** The share of starts and stops in which the process crashes, or the power fails. */
  crashShare = 0;
  readonly trace: string[] = [];
  readonly problems: string[] = [];

  private constructor(
    codec: Codec,
    seed: number,
    shape: ClusterShape,
    readonly resize: Resize,
  ) {
    super(codec, seed, shape);
  }

  /** The machines of both shapes. Those of the old one are formatted and serve, and there is a bucket. */
  static async before(
    codec: Codec,
    seed: number,
    resize: Resize,
    shape: Pick<ClusterShape, "inlineBytesMax" | "moveBytesPerSecond">,
  ): Promise<ServerCluster> {
    const old = drivesOf(resize.from);
    const both = [...old, ...drivesOf(resize.to)];
    const nodes = new Set(both.map(({ node }) => node)).size;
    const drivesEach = new Set(both.map(({ path }) => path)).size;

    // Each pool has the default parity of its sets. The room for a resize is estimated from the key indexes.
    const machines = { ...shape, nodes, drivesEach, parity: 0, hasMaintenance: true, hasIndex: true };
    const cluster = new ServerCluster(codec, seed, machines, resize);

    const formats = freshFormats(cluster.rng.uuid(), 1, old.length, () => cluster.rng.uuid());
    for (const [i, { node, path }] of old.entries()) await cluster.format(cluster.node(node), path, formats[i]);

    const members = cluster.nodesOf(resize.from);
    for (const node of members) {
      node.command = { to: resize.from, from: "" };
      await node.start();
    }
    await cluster.untilServing(members);
    await cluster.time.finish(cluster.store(1).pools.makeBucket("bucket"));
    return cluster;
  }

  protected override newNode(number: number): ServerNode {
    const paths = Array.from({ length: this.shape.drivesEach }, (_, drive) => `/d${drive + 1}`);
    return new ServerNode(this, number, paths);
  }

  override get smallestSet(): number {
    return Math.min(poolOf(this.resize.from).setSize, poolOf(this.resize.to).setSize);
  }

  nodesOf(argument: string): readonly ServerNode[] {
    const numbers = drivesOf(argument).map(({ node }) => node);
    return this.nodes.filter(({ number }) => numbers.includes(number));
  }

  /** No more crashes, also not those that are due. Resolves when all nodes serve. */
  async endCrashes(): Promise<void> {
    this.crashShare = 0;
    for (const { disk } of this.nodes) disk.crashAt(Number.POSITIVE_INFINITY);
    await this.time.pass(RESTART_MS);
    await this.untilServing(this.nodes);
  }

  /** False: it timed out. */
  untilServing(nodes: readonly ServerNode[]): Promise<boolean> {
    return this.time.run(() => nodes.every(({ process }) => process !== null), SERVES_MS);
  }

  tell(words: string): void {
    this.trace.push(`${this.time.now.toFixed(1)} ms: ${words}`);
  }
}
