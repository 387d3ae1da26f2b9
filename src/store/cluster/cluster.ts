/**
 * Cluster: this node among the hosts on the command line. It accepts the peers' connections, and maintains one to each
 * of them. Every process of a node has a Cluster of its own, and is a peer of all other processes (ADR 0113).
 *
 * Each connection begins with a handshake (proof.ts). The calls of a peer's drive (remote-drive.ts) become frames in
 * call-client.ts, and drive-service.ts serves them on the peer. flows/ has the links for large shards.
 */

import { OperatingError } from "#base/core/errors.ts";
import { levelRefusal } from "#base/core/level.ts";
import { PEER_TOPIC, type Peer, type Peers, PROCESSES_MAX, peerNumber, processOfPeer } from "#base/core/peers.ts";
import type { Log } from "#base/observe/log.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { IDLE_MS } from "./call-client.ts";
import { CommonTime } from "./clock-difference.ts";
import { DialBack } from "./dial-back.ts";
import { type Hello, NO_FACTS, type NodeFacts, type PoolFacts } from "./hello.ts";
import type { OtherNodeFacts } from "./metrics.ts";
import { NodeListener, type PeerOptions } from "./node-connections.ts";
import { differences, matchPools, refusalOf } from "./node-facts.ts";
import { OwnHost } from "./own-host.ts";
import { PeerHandlers } from "./peer-handlers.ts";
import { type HostVerdict, PeerNode, type PeerNodeOptions } from "./peer-node.ts";
import type { ClusterKeys } from "./proof.ts";
import { RefusalLog } from "./refusal-log.ts";
import type { OpenHost } from "./relay.ts";
import { RelayRoutes } from "./relay-routes.ts";
import { RemoteHost } from "./remote-node.ts";

/** Up to this many hosts, idle ones are pinged at the shortest interval. */
const FEW_HOSTS = 8;
/** How long `watch` lasts. Longer than the usual intervals of health probes. */
const WATCH_MS = 60_000;

export class ClusterError extends OperatingError<"NoSuchNode" | "WrongHost"> {}

export interface ClusterHost {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/** The processes of this node. */
export interface OwnProcesses {
  /** The index of this one. */
  readonly index: number;
  /** By index: the loopback port on which each accepts the others. */
  readonly ports: readonly number[];
  /** See `NodeFacts.group`. */
  readonly group: string;
  /** Known only to them. */
  readonly keys: ClusterKeys;
}

export interface ClusterOptions extends Omit<PeerOptions, "refused"> {
  /** Default: this is the only one. */
  readonly own?: OwnProcesses | undefined;
  readonly hosts: readonly ClusterHost[];
  /** Verifies the nodes' certificates; null = they do not use TLS. */
  readonly trust: TrustStore | null;
  /** The name of this node among the hosts; null = it finds itself. */
  readonly ownName: string | null;
  /** The name of the host that has the drive with this endpoint. */
  readonly hostOfDrive: (endpoint: string) => string;
  readonly facts: Pick<NodeFacts, "pools" | "settings">;
  readonly log: Log;
  /** Called when a peer has connected, or has drives that it did not have before. */
  readonly connected: () => void;
  /** See `ClientOptions`. */
  readonly isStarting?: () => boolean;
}

export class Cluster implements Peers {
  readonly listener: NodeListener;
  /** Accepts the other processes of this node. Null if there are none. */
  readonly localListener: NodeListener | null;
  readonly time: CommonTime;
  readonly refusals: RefusalLog;
  private readonly ownHost: OwnHost;
  private readonly relays: RelayRoutes;
  private readonly tooOld = Promise.withResolvers<string>();
  /** By host: its first process. */
  private readonly nodes: readonly PeerNode[];
  /** By the name of the host: its other processes, as many as it last reported. */
  private readonly further = new Map<string, PeerNode[]>();
  /** By index: the other processes of this node. Empty until it has found itself. */
  private readonly siblings = new Map<number, PeerNode>();
  private readonly hosts = new Map<string, RemoteHost>();
  private readonly dialBack: DialBack;
  private isStopped = false;
  private readonly handlers = new PeerHandlers();
  private readonly drives: Drive[] = [];
  private readonly self: { readonly drives: readonly Drive[]; readonly handlers: PeerHandlers; facts: NodeFacts };
  /** By host: settings that differ from those of this node. */
  private readonly reported = new Map<string, string>();
  /** This node's index among the hosts; -1 = it has not found itself yet. */
  private index = -1;
  private watchedUntilMs = 0;
  /** The result of `others`, which periodic work needs again and again. Null: the peers have changed. */
  private knownOthers: readonly PeerNode[] | null = null;

  constructor(private readonly options: ClusterOptions) {
    const { hosts, ownName, facts, build, rng, clock, log, own: processes } = options;
    const group = { processes: processes?.ports.length ?? 1, group: processes?.group ?? "" };
    this.self = {
      drives: this.drives,
      handlers: this.handlers,
      facts: { ...NO_FACTS, ...facts, ...group, build, start: rng.uuid(), startedMs: options.clock.nowMs() },
    };

    this.refusals = new RefusalLog(clock, log);
    this.dialBack = new DialBack(options.processKey.id, clock, () => {
      for (const node of this.everyPeer) node.dialNow();
    });

    const listening = {
      ...options,
      process: this.process,
      processes: group.processes,
      refused: this.refused,
      isHost: (id: string) => this.dialBack.isHost(id, options.isStarting?.()),
    };
    const openHost: OpenHost = (name) => this.relays.open(name);
    this.listener = new NodeListener(this.self, { ...listening, openHost, requiresTls: options.trust !== null });
    this.localListener =
      processes === undefined
        ? null
        : new NodeListener(this.self, { ...listening, ...localOptions(processes, options) });

    this.time = new CommonTime(options.clock);
    this.nodes = hosts.map((host, index) => new PeerNode(this.peerOptions(host, index, 0)));
    this.ownHost = new OwnHost({ nodes: this.nodes, isConfirmed: this.isConfirmed, clock, log });
    this.relays = new RelayRoutes(this.nodes, options);
    this.handlers.set(PEER_TOPIC.reaches, (request) => this.relays.respond(request));

    if (ownName === null) return;
    const own = this.nodes.find(({ name }) => name === ownName);
    if (own === undefined) {
      const names = hosts.map(({ name }) => name).join(", ");
      throw new ClusterError("NoSuchNode", `--node ${ownName} is not one of the hosts in the arguments: ${names}`);
    }
    own.isSelf = true;
  }

  private readonly refused = (address: string, why: string): void => this.refusals.add(address, why);

  private readonly isConfirmed = (name: string): boolean =>
    this.drives.some(({ endpoint, state }) => state !== "faulty" && this.options.hostOfDrive(endpoint) === name);

  private peerOptions({ name, host, port }: ClusterHost, node: number, process: number): PeerNodeOptions {
    const { options } = this;
    const drives = this.hosts.get(name) ?? new RemoteHost(name);
    this.hosts.set(name, drives);

    return {
      ...options,
      name,
      process,
      number: peerNumber(node, process),
      host: drives,
      processes: 1 + process,
      log: process === 0 && this.process === 0 ? options.log : furtherLog(options.log, process, () => this.node(name)),
      time: this.time,
      target: { host, port, trust: options.trust },
      ownName: () => this.name,
      refused: this.refused,
      reached: (id) => this.dialBack.reached(`${name} ${process}`, id),
      evaluate: (hello) => this.evaluate(hello, name),
      isStopping: () => this.self.facts.isStopping,
      isInDoubt: () => !this.isConfirmed(name),
      findRelay: async () => (this.index < 0 || this.isSelf(name) ? null : await this.relays.find(name)),
      isLoad: () => this.relays.isLoad,
      idleMs: () => this.idleMs,
      dialled: () => this.ownHost.reconsider(),
    };
  }

  /** Starts and stops the connections to a host's further processes, when it reports how many it runs. */
  private followProcesses(name: string, processes: number): void {
    const further = this.further.get(name) ?? [];
    this.further.set(name, further);
    for (const gone of further.splice(Math.max(0, processes - 1))) gone.stop();
    this.knownOthers = null;

    const host = this.options.hosts.find((one) => one.name === name) as ClusterHost;
    while (further.length + 1 < Math.min(processes, PROCESSES_MAX) && !this.isStopped) {
      const peer = new PeerNode({ ...this.peerOptions(host, this.node(name).number, further.length + 1), processes });
      further.push(peer);
      this.knownOthers = null;
      peer.start();
    }
  }

  private connectSiblings(own: OwnProcesses): void {
    const { name, number } = this.nodes[this.index] as PeerNode;
    const { clock, log } = this.options;
    const host = new RemoteHost("");

    for (const [process, port] of own.ports.entries()) {
      if (process === this.process) continue;
      const sibling = new PeerNode({
        ...this.peerOptions({ name, host: "127.0.0.1", port }, number, process),
        ...localOptions(own, this.options),
        host,
        target: { host: "127.0.0.1", port, trust: null },
        log: furtherLog(log, process, () => null), // the supervisor logs why a process has ended
        time: new CommonTime(clock), // its clock is this one, and must not outvote other nodes
        reached: (id) => this.dialBack.reached(`${process}`, id),
        evaluate: ({ facts }) => ({ isSelf: false, refusal: this.compareLevels(facts) }),
        findRelay: () => Promise.resolve(null),
      });

      this.siblings.set(process, sibling);
      this.knownOthers = null;
      sibling.start();
    }
  }

  private get process(): number {
    return this.options.own?.index ?? 0;
  }

  private get everyPeer(): readonly PeerNode[] {
    return [...this.nodes, ...this.siblings.values(), ...[...this.further.values()].flat()];
  }

  private greet(): void {
    this.listener.greet();
    this.localListener?.greet();
  }

  /** Dials all hosts, and resolves once it is known which of them are this node. See `OwnHost.search`. */
  async start(canBeOneNode: (names: readonly string[]) => boolean = () => true): Promise<void> {
    for (const node of this.nodes) if (!node.isSelf) node.start();

    const found = await this.ownHost.search(canBeOneNode);
    this.index = this.nodes.indexOf(found[0] as PeerNode);
    this.knownOthers = null;
    this.self.facts = { ...this.self.facts, hosts: found.map((node) => this.nodes.indexOf(node)) };
    this.greet();

    const names = found.map(({ name }) => name).join(" ");
    if (this.options.own !== undefined) this.connectSiblings(this.options.own);

    const isWorthLogging = this.process === 0 && (this.nodes.length > 1 || this.options.own === undefined);
    if (isWorthLogging) this.options.log.info("local node identified", { names });
  }

  /** Tells the peers that this node is about to stop. From now on it reports no lost connection either. */
  async announceStop(): Promise<void> {
    this.self.facts = { ...this.self.facts, isStopping: true };
    this.greet();

    // Frames are written at the end of the turn, and closing a connection discards those that wait.
    await this.options.clock.yieldNow();
  }

  /** Whether this node stops, or lacks a peer for a reason that needs no warning so far. */
  get isSettling(): boolean {
    return this.self.facts.isStopping || this.everyPeer.some((peer) => peer.isSettling);
  }

  stop(): void {
    this.isStopped = true;
    for (const node of this.everyPeer) node.stop();
    this.listener.close();
    this.localListener?.close();
    this.refusals.stop();
  }

  /** Resolves, with the reason, when this node turns out not to be the host that it took itself for. */
  get identityMismatched(): Promise<string> {
    return this.ownHost.mismatched;
  }

  /** Resolves, with the reason, when a peer reports a level of the store that this build cannot run. */
  get levelRefused(): Promise<string> {
    return this.tooOld.promise;
  }

  /** The operator's name for this node; "" = it has not found itself yet. */
  get name(): string {
    return this.nodes[this.index]?.name ?? "";
  }

  /** The number of this node; -1 = it has not found itself yet. */
  get nodeNumber(): number {
    return this.nodes[this.index]?.number ?? -1;
  }

  get place(): { readonly number: number; readonly count: number; readonly processes: number } {
    const number = this.index < 0 ? -1 : peerNumber(this.nodeNumber, this.process);
    const count = this.others.length + (this.index < 0 ? 0 : 1);
    return { number, count, processes: this.self.facts.processes };
  }

  /** Gives each host the number that the layout has for it. */
  renumber(numberOf: (name: string) => number): void {
    for (const peer of this.everyPeer) peer.number = peerNumber(numberOf(peer.name), processOfPeer(peer.number));
  }

  /** The index that another node's arguments give to a pool of this node's arguments; -1 = they do not name it. */
  poolIndexAt({ remote }: PeerNode, pool: number): number {
    return matchPools(this.self.facts.pools, remote.facts.pools)[pool] ?? -1;
  }

  /**
   * Announces which pools the other nodes must have in their arguments, by index. Nodes that lack one will close their
   * connections.
   */
  requirePools(areRequired: readonly boolean[]): void {
    const { facts } = this.self;
    const pools = facts.pools.map(
      (pool, i): PoolFacts => ({ ...pool, need: areRequired[i] ? "required" : "optional" }),
    );
    if (Bun.deepEquals(pools, facts.pools)) return;

    this.self.facts = { ...facts, pools };
    this.greet();
  }

  /** Announces that builds must run this level. A peer that cannot is disconnected, and stops when it hears of it. */
  requireLevel(floor: number): void {
    if (floor <= this.self.facts.floor) return;

    this.self.facts = { ...this.self.facts, floor };
    this.greet();

    for (const { remote } of this.everyPeer.filter(({ isConnected }) => isConnected)) {
      const refusal = this.compareLevels(remote.facts);
      if (refusal !== null) remote.close(refusal);
    }
  }

  isSelf(name: string): boolean {
    return this.ownHost.has(name);
  }

  node(name: string): PeerNode {
    return this.nodes.find((node) => node.name === name) as PeerNode;
  }

  /** Another process of this node. */
  sibling(process: number): PeerNode {
    return this.siblings.get(process) as PeerNode;
  }

  /** Lets the others use drives of this node. */
  serve(drives: readonly Drive[]): void {
    this.drives.push(...drives);
    this.greet();
  }

  belongsTo(deployment: string): void {
    this.self.facts = { ...this.self.facts, deployment };
    this.greet();

    // Nodes that connected before the drives were read could not be compared with them.
    for (const { remote } of this.everyPeer) {
      const refusal = refusalOf(this.self.facts, remote.facts);
      if (refusal !== null) remote.close(refusal);
    }
  }

  // ---- Peers

  get others(): readonly (Peer & PeerNode)[] {
    // A further name of this node stays in the list, as a peer that never responds.
    this.knownOthers ??= this.everyPeer.filter((_, index) => index !== this.index);
    return this.knownOthers;
  }

  handle(...[topic, handler]: Parameters<Peers["handle"]>): void {
    this.handlers.set(topic, handler);
  }

  watch(): void {
    this.watchedUntilMs = this.options.clock.elapsedMs() + WATCH_MS;
  }

  /**
   * The interval between pings on an idle connection, which grows with the cluster. The intervals divide each other, so
   * that all pings leave at the same ticks.
   */
  private get idleMs(): number {
    const { hosts, clock } = this.options;
    if (hosts.length <= FEW_HOSTS || clock.elapsedMs() < this.watchedUntilMs) return IDLE_MS.min;
    return hosts.length <= 2 * FEW_HOSTS ? 2 * IDLE_MS.min : IDLE_MS.max;
  }

  // ---- the greetings of other nodes

  private evaluate({ facts }: Hello, name: string): HostVerdict {
    const own = this.self.facts;
    const isSelf = facts.start === own.start || (own.group !== "" && facts.group === own.group);
    if (isSelf) return { isSelf, refusal: null };

    const refusal = refusalOf(own, facts) ?? this.compareLevels(facts) ?? this.ownHost.wrongHost(name, facts, own);
    if (refusal === null) {
      this.compare(facts, name);
      this.followProcesses(name, facts.processes);
    }
    return { isSelf: false, refusal };
  }

  /** Why one of the two builds is too old for the store; null = neither is. For this one, `levelRefused` resolves. */
  private compareLevels({ floor, build }: NodeFacts): string | null {
    const own = this.self.facts;
    if (floor > own.build.levels.highest) {
      const refusal = `the store ${levelRefusal(floor, own.build.levels, build.version)}`;
      this.tooOld.resolve(refusal);
      return refusal;
    }

    if (own.floor <= build.levels.highest) return null;
    return `it runs ${build.version}, which is too old for feature level ${own.floor}: install sherd ${own.build.version} there`;
  }

  private compare(facts: NodeFacts, name: string): void {
    const found = differences(this.self.facts, facts);
    const text = found.map(({ setting, own, other }) => `${setting}: ${own} here, ${other} there`).join("; ");

    const isNews = text !== "" && text !== this.reported.get(name);
    if (isNews && this.process === 0) {
      this.options.log.warn("node configuration mismatch", { node: name, message: text });
    }
    this.reported.set(name, text);
  }

  /** Why this node must not write now; null = it may. */
  refusesWrites(): string | null {
    return this.time.refusal();
  }

  otherNodes(): readonly (OtherNodeFacts &
    Pick<NodeFacts, "build" | "startedMs"> &
    Pick<PeerNode, "incompatibility">)[] {
    const others = this.nodes.filter(({ isSelf }, index) => !isSelf && index !== this.index);
    return others.map(({ name, clock, remote, incompatibility }) => {
      const isConnected = [this.node(name), ...(this.further.get(name) ?? [])].some((peer) => peer.isConnected);
      const { build, startedMs } = remote.facts;
      const isUnlike = (this.reported.get(name) ?? "") !== "";
      return { name, isConnected, clockAheadMs: clock.aheadMs, isUnlike, build, startedMs, incompatibility };
    });
  }
}

/** The options of connections within a node. Their bytes do not count as traffic between nodes. */
function localOptions(
  { keys }: OwnProcesses,
  { links }: ClusterOptions,
): Pick<PeerOptions, "keys" | "isLocal" | "traffic" | "links"> {
  const traffic = { sentBytes: 0, receivedBytes: 0 };
  return { keys, isLocal: true, traffic, links: links && { ...links, allowsClear: true } };
}

/**
 * The log of a connection that has a further process at one end. That between the first processes of two nodes reports
 * what happens to the whole node, so this one only warns while that is connected.
 */
function furtherLog(log: Log, process: number, first: () => PeerNode | null): Log {
  const at =
    (level: () => keyof Log): Log["warn"] =>
    (event, fields) =>
      log[level()](event, { ...fields, peerProcess: process });

  const debug = at(() => "debug");
  const isNews = (): boolean => process > 0 && first()?.isConnected === true;
  return { debug, info: debug, warn: at(() => (isNews() ? "warn" : "debug")), error: at(() => "error") };
}
