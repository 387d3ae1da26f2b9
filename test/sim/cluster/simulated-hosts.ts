/**
 * SimulatedHosts stands in for PeerNodes: the hosts in the arguments of one process, over the simulated network. As
 * there, each process may name other pools and hosts, finds a drive by its id, and refuses a peer by its facts.
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import type { NodeEndpoints } from "#app/config/node-endpoints.ts";
import { readOptions } from "#app/config/options.ts";
import { factsOf } from "#app/node/assembly/find-peers.ts";
import type { ClusterHosts } from "#app/node/store/store-deps.ts";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import type { Peer, Peers, PeerTopic } from "#base/core/peers.ts";
import { NO_FACTS, type NodeFacts } from "#store/cluster/hello.ts";
import { matchPools, refusalOf } from "#store/cluster/node-facts.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { type RemoteSlot, readFormatForPeer } from "#store/storage/slot/drive-root.ts";
import type { FormatReading } from "#store/storage/slot/format.ts";
import type { OtherNodes } from "#store/storage/slot/use-drive.ts";
import type { SimulatedDisk } from "../simulated-disk.ts";
import type { Caller, SimulatedNetwork, Undelivered } from "./simulated-network.ts";
import type { NodeClock } from "./simulated-time.ts";
import { TravellingDrive, TravellingNode, type Way } from "./travelling-drive.ts";

const POLL_MS = 250;
const OPTIONS = readOptions(
  { flags: new Map(), ignored: [] },
  { SHERD_ROOT_USER: "root", SHERD_ROOT_PASSWORD: "password" },
);

type Handler = Parameters<Peers["handle"]>[1];

export interface HostsDeps {
  /** The name of this host. */
  readonly name: string;
  readonly layouts: readonly PoolLayout[];
  readonly endpoints: NodeEndpoints;
  readonly network: SimulatedNetwork;
  readonly disk: SimulatedDisk;
  readonly clock: NodeClock;
  /** By name: the hosts whose processes accept peers now. */
  readonly listening: ReadonlyMap<string, SimulatedHosts>;
}

/** The name of the node with this number, from 1. */
export function hostName(node: number): string {
  return `n${node}:9000`;
}

export function nodeOfHost(name: string): number {
  return Number.parseInt(name.slice(1), 10);
}

export class SimulatedHosts implements Peers, OtherNodes, ClusterHosts {
  readonly others: readonly Peer[];
  /** What its start has last waited for. */
  waitsFor = "";
  private facts: NodeFacts;
  private numbers: ReadonlyMap<string, number>;
  /** Whether this process refuses a peer with these facts. It is asked at every call. */
  private refusals = new Map<NodeFacts, boolean>();
  /** Its own, by id. */
  private readonly drives = new Map<string, Drive>();
  private readonly handlers = new Map<PeerTopic, Handler>();
  private readonly asNodes: ReadonlyMap<string, TravellingNode>;

  constructor(private readonly deps: HostsDeps) {
    const names = deps.endpoints.hosts.map(({ name }) => name);
    this.facts = { ...NO_FACTS, ...factsOf(OPTIONS, deps.layouts, deps.endpoints) };
    this.numbers = new Map(names.map((name, index) => [name, index]));
    this.asNodes = new Map(names.map((name) => [name, new TravellingNode()]));
    this.others = names.filter((name) => name !== deps.name).map((name) => this.peer(name));
  }

  // ---- connections

  /** The process at the other end; null = there is no connection. */
  private reach(name: string): SimulatedHosts | null {
    const { listening, network, name: own } = this.deps;
    const there = listening.get(name);
    if (there === undefined || !network.canReach(nodeOfHost(own), nodeOfHost(name))) return null;

    const isRefused = this.refusals.get(there.facts) ?? refusalOf(this.facts, there.facts) !== null;
    this.refusals.set(there.facts, isRefused);
    return isRefused ? null : there;
  }

  private call<T>(
    name: string,
    serve: (there: SimulatedHosts, caller: Caller) => Promise<T>,
  ): Promise<T | Undelivered> {
    const { listening, network, name: own } = this.deps;
    if (listening.get(own) !== this) return new Promise(() => undefined); // the process is dead

    const there = this.reach(name);
    if (there === null) return Promise.resolve("refused");
    return network.call(nodeOfHost(own), nodeOfHost(name), (caller) => serve(there, caller));
  }

  private announce(facts: Partial<NodeFacts>): void {
    this.facts = { ...this.facts, ...facts };
    this.refusals = new Map();
  }

  // ---- Peers

  get place(): Peers["place"] {
    return { number: this.numberOf(this.deps.name), count: this.numbers.size };
  }

  handle(topic: PeerTopic, handler: Handler): void {
    this.handlers.set(topic, handler);
  }

  numberOf(name: string): number {
    return this.numbers.get(name) as number;
  }

  private peer(name: string): Peer {
    const number = (): number => this.numberOf(name);
    const isConnected = (): boolean => this.reach(name) !== null;
    return {
      name,
      get number() {
        return number();
      },
      get isConnected() {
        return isConnected();
      },
      request: (topic, request) => this.request(name, topic, new Uint8Array(request)),
    };
  }

  private async request(name: string, topic: PeerTopic, request: Uint8Array): Promise<Outcome<Uint8Array>> {
    const response = await this.call(name, async ({ handlers }): Promise<Outcome<Uint8Array>> => {
      const handler = handlers.get(topic);
      if (handler === undefined) return bad(new Error(`${name} does not know the topic ${topic}`));
      return await handler(request, this.deps.name).then(good, (error: unknown) => bad(error as Error));
    });
    return typeof response === "string" ? bad(new Error(`${name}: ${response}`)) : response;
  }

  // ---- OtherNodes

  remote(endpoint: string): RemoteSlot | null {
    const { name } = this.deps.endpoints.hostOf(endpoint);
    if (name === this.deps.name) return null;

    return {
      drive: (id) => this.remoteDrive(name, id, endpoint),
      readFormat: () => this.readFormat(name, endpoint),
      prepareFormat: () => Promise.resolve("the first pool is formatted before, and later ones by their own nodes"),
    };
  }

  wait(why: string): Promise<void> {
    this.waitsFor = why;
    return this.deps.clock.sleep(POLL_MS);
  }

  private remoteDrive(name: string, id: string, endpoint: string): Drive {
    const served = (): Drive | undefined => this.reach(name)?.drives.get(id);
    const way: Way = {
      get isOpen() {
        return (served()?.state ?? "faulty") !== "faulty";
      },
      call: (serve) => {
        const drive = served();
        return drive === undefined ? Promise.resolve("refused") : this.call(name, (_, caller) => serve(drive, caller));
      },
    };

    const drive = new TravellingDrive(id, endpoint, way, this.asNodes.get(name) as TravellingNode);
    return Object.defineProperty(drive, "progress", { get: () => served()?.progress ?? "ok" });
  }

  /** Peers name a drive by its pool and position, since they may spell its path differently. */
  private async readFormat(name: string, endpoint: string): Promise<FormatReading> {
    const { layouts } = this.deps;
    const pool = layouts.findIndex(({ endpoints }) => endpoints.includes(endpoint));
    const position = (layouts[pool] as PoolLayout).endpoints.indexOf(endpoint);

    const response = await this.call(name, async ({ facts, deps }): Promise<FormatReading> => {
      const poolThere = matchPools(this.facts.pools, facts.pools)[pool] as number;
      const own = deps.layouts[poolThere]?.endpoints[position];
      if (own === undefined || deps.endpoints.hostOf(own).name !== name) return { kind: "offline" };

      return await readFormatForPeer({ endpoint: own, path: deps.endpoints.pathOf(own), disk: deps.disk.lane() });
    });
    return typeof response === "string" ? { kind: "offline" } : response;
  }

  // ---- ClusterHosts

  serve(deployment: string, own: readonly Drive[]): void {
    this.announce({ deployment });
    for (const drive of own) this.drives.set(drive.id, drive);
  }

  requireLevel(floor: number): void {
    this.announce({ floor });
  }

  hostsOf(drives: readonly string[]): readonly string[] {
    return [...new Set(drives.map((endpoint) => this.deps.endpoints.hostOf(endpoint).name))];
  }

  renumber(numbers: ReadonlyMap<string, number>): void {
    this.numbers = numbers;
  }

  requirePools(areRequired: readonly boolean[]): void {
    const pools = this.facts.pools.map(
      (pool, i) => ({ ...pool, need: areRequired[i] ? "required" : "optional" }) as const,
    );
    this.announce({ pools });
  }
}
