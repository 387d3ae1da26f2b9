/**
 * Cluster: this node among the hosts on the command line. It accepts the peers' connections, maintains one to each of
 * them, and identifies itself as the host that responds with its own random id. Names can be stale, so it keeps
 * checking until its drives confirm that (ADR 0069).
 */
import { OperatingError } from "../core/errors.ts";
import { PEER_TOPIC, type Peer, type Peers } from "../core/peers.ts";
import type { Log } from "../observe/log.ts";
import type { OtherNodeFacts } from "../observe/node-families.ts";
import type { Drive } from "../storage/drive/drive.ts";
import type { Connection } from "../sys/connection.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import { CommonTime } from "./clock-difference.ts";
import { DialBack } from "./dial-back.ts";
import { type Hello, NO_FACTS, type NodeFacts, type PoolFacts } from "./hello.ts";
import { dialHost, NodeListener, type PeerOptions } from "./node-connections.ts";
import { differences, hostIndexAt, matchPools, refusalOf } from "./node-facts.ts";
import { PeerHandlers } from "./peer-handlers.ts";
import { type HostVerdict, PeerNode } from "./peer-node.ts";
import { RefusalLog } from "./refusal-log.ts";

/** After this node has found itself, how long to wait for hosts that do not respond: they may be its names too. */
const NAMES_MS = 1_000;
/** How many nodes are asked for a relay at a time. Each host that is down causes these requests every second. */
const RELAY_CANDIDATES = 3;

export class ClusterError extends OperatingError<"NoSuchNode" | "WrongHost"> {}

export interface ClusterHost {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

export interface ClusterOptions extends Omit<PeerOptions, "refused"> {
  readonly hosts: readonly ClusterHost[];
  /** Verifies the nodes' certificates; null = they do not use TLS. */
  readonly trust: TrustStore | null;
  /** The name of this node among the hosts; null = it finds itself. */
  readonly ownName: string | null;
  /** The name of the host that has the drive with this endpoint. */
  readonly hostOfDrive: (endpoint: string) => string;
  readonly facts: Pick<NodeFacts, "pools" | "settings" | "version">;
  readonly log: Log;
  /** Called when a peer has connected, or has drives that it did not have before. */
  readonly connected: () => void;
}

export class Cluster implements Peers {
  readonly listener: NodeListener;
  readonly time: CommonTime;
  readonly refusals: RefusalLog;
  /** By host: an alias of this node that was already logged. */
  private readonly furtherNames = new Set<string>();
  private readonly identityMismatch = Promise.withResolvers<string>();
  private readonly nodes: readonly PeerNode[];
  private readonly handlers = new PeerHandlers();
  private readonly drives: Drive[] = [];
  private readonly self: { readonly drives: readonly Drive[]; readonly handlers: PeerHandlers; facts: NodeFacts };
  /** Resolves when the next dial attempt ends. */
  private dialled = Promise.withResolvers<void>();
  /** By host: settings that differ from those of this node. */
  private readonly reported = new Map<string, string>();
  private found: readonly PeerNode[] = [];
  /** This node's index among the hosts; -1 = it has not found itself yet. */
  private index = -1;

  constructor(private readonly options: ClusterOptions) {
    const { hosts, trust, ownName, facts, rng, clock, log } = options;
    this.self = {
      drives: this.drives,
      handlers: this.handlers,
      facts: { ...NO_FACTS, ...facts, start: rng.uuid(), startedMs: options.clock.nowMs() },
    };
    this.refusals = new RefusalLog(clock, log);
    const refused = (address: string, why: string): void => this.refusals.add(address, why);
    const dialBack = new DialBack(options.processKey.id, clock, () => {
      for (const node of this.nodes) node.dialNow();
    });
    this.listener = new NodeListener(this.self, {
      ...options,
      refused,
      isHost: (id) => dialBack.isHost(id),
      openHost: (name) => this.openHost(name),
    });
    this.handlers.set(PEER_TOPIC.reaches, (name) =>
      Promise.resolve(Uint8Array.of(this.directLinkTo(new TextDecoder().decode(name)) === undefined ? 0 : 1)),
    );
    this.time = new CommonTime(options.clock);
    this.nodes = hosts.map(
      ({ name, host, port }, index) =>
        new PeerNode({
          ...options,
          name,
          index,
          time: this.time,
          target: { host, port, trust },
          ownName: () => this.name,
          refused,
          reached: (id) => dialBack.reached(name, id),
          evaluate: (hello) => this.evaluate(hello, name),
          isInDoubt: () => !this.isConfirmed(name),
          findRelay: () => this.findRelay(name),
          dialled: () => this.reconsider(),
        }),
    );
    if (ownName === null) return;
    const own = this.nodes.find(({ name }) => name === ownName);
    if (own === undefined)
      throw new ClusterError(
        "NoSuchNode",
        `--node ${ownName} is not one of the hosts in the arguments: ${hosts.map(({ name }) => name).join(", ")}`,
      );
    own.isSelf = true;
  }

  /**
   * Dials all hosts, and resolves once it is known which of them are this node. `canBeOneNode`: whether one node can be
   * all of these hosts. If not, one of the names is stale, and dialling continues until it no longer is.
   */
  async start(canBeOneNode: (names: readonly string[]) => boolean = () => true): Promise<void> {
    const { clock, log } = this.options;
    for (const node of this.nodes) if (!node.isSelf) node.start();
    const own = (): readonly PeerNode[] => this.nodes.filter(({ isSelf }) => isSelf);
    const isSettled = (): boolean => own().length > 0 && canBeOneNode(own().map(({ name }) => name));
    do {
      while (!isSettled()) await this.dialled.promise;
      const others = this.nodes.filter(({ isSelf }) => !isSelf);
      const late = Promise.withResolvers<void>();
      const cancel = clock.after(NAMES_MS, late.resolve);
      await Promise.race([Promise.all(others.map(({ tried }) => tried)), late.promise]);
      cancel();
    } while (!isSettled());
    this.found = own();
    this.index = this.nodes.indexOf(this.found[0] as PeerNode);
    this.self.facts = { ...this.self.facts, hosts: this.found.map((node) => this.nodes.indexOf(node)) };
    this.listener.greet();
    log.info("local node identified", { names: this.found.map(({ name }) => name).join(" ") });
  }

  stop(): void {
    for (const node of this.nodes) node.stop();
    this.listener.close();
    this.refusals.stop();
  }

  /** Resolves, with the reason, when this node turns out not to be the host that it took itself for. */
  get identityMismatched(): Promise<string> {
    return this.identityMismatch.promise;
  }

  /** The operator's name for this node; "" = it has not found itself yet. */
  get name(): string {
    return this.nodes[this.index]?.name ?? "";
  }
  /** The index of this node among the hosts. */
  get place(): { readonly number: number; readonly count: number } {
    return { number: this.nodes[this.index]?.number ?? -1, count: this.nodes.length };
  }
  /** Gives each host the number that the layout has for it. */
  renumber(numberOf: (name: string) => number): void {
    for (const node of this.nodes) node.number = numberOf(node.name);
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
    this.listener.greet();
  }
  isSelf(name: string): boolean {
    return this.found.some((node) => node.name === name);
  }
  node(name: string): PeerNode {
    return this.nodes.find((node) => node.name === name) as PeerNode;
  }

  /** Lets the others use drives of this node. */
  serve(drives: readonly Drive[]): void {
    this.drives.push(...drives);
    this.listener.greet();
  }
  belongsTo(deployment: string): void {
    this.self.facts = { ...this.self.facts, deployment };
    this.listener.greet();
    // Nodes that connected before the drives were read could not be compared with them.
    for (const { remote } of this.nodes) {
      const refusal = refusalOf(this.self.facts, remote.facts);
      if (refusal !== null) remote.close(refusal);
    }
  }

  // ---- Peers

  get others(): readonly (Peer & PeerNode)[] {
    // A further name of this node stays in the list, as a peer that never responds.
    return this.nodes.filter((_, index) => index !== this.index);
  }
  handle(...[topic, handler]: Parameters<Peers["handle"]>): void {
    this.handlers.set(topic, handler);
  }

  // ---- relays

  private directLinkTo(name: string): PeerNode | undefined {
    return this.nodes.find((node) => node.name === name && node.isDirect);
  }

  private async openHost(name: string): Promise<Connection | null> {
    const node = this.directLinkTo(name);
    const socket = node === undefined ? null : await dialHost(node.target, this.options);
    return socket?.ok === true ? socket.value : null;
  }

  /** The candidates are drawn at random, so that repeated attempts reach all nodes. */
  private async findRelay(name: string): Promise<PeerNode | null> {
    if (this.index < 0 || this.isSelf(name)) return null;
    const linked = this.nodes.filter((node) => node.name !== name && node.isDirect);
    const from = Math.floor(this.options.rng.next() * linked.length);
    const candidates = [...linked.slice(from), ...linked.slice(0, from)].slice(0, RELAY_CANDIDATES);
    const { promise, resolve } = Promise.withResolvers<PeerNode | null>();
    const requests = candidates.map(async (node) => {
      const response = await node.request(PEER_TOPIC.reaches, new TextEncoder().encode(name));
      if (response.ok && response.value[0] === 1) resolve(node);
    });
    return await Promise.race([promise, Promise.all(requests).then(() => null)]);
  }

  private evaluate({ facts }: Hello, name: string): HostVerdict {
    const own = this.self.facts;
    if (facts.start === own.start) return { isSelf: true, refusal: null };
    const refusal = refusalOf(own, facts) ?? this.wrongHost(facts, name);
    if (refusal === null) this.compare(facts, name);
    return { isSelf: false, refusal };
  }

  /** A stale name or a relay can lead to a genuine node other than the one that was dialled. */
  private wrongHost(facts: NodeFacts, name: string): string | null {
    if (this.isSelf(name)) {
      if (!this.isConfirmed(name))
        this.identityMismatch.resolve(`this node identified itself as ${name}, but another node now responds there`);
      return "another node responds under this node's name";
    }
    const there = hostIndexAt(this.self.facts, facts, this.nodes.indexOf(this.node(name)));
    if (facts.hosts.length === 0 || (there !== null && facts.hosts.includes(there))) return null;
    const taken = this.nodes.filter((_, host) => facts.hosts.includes(hostIndexAt(this.self.facts, facts, host) ?? -1));
    return `the node at this address identifies itself as ${taken.map((node) => node.name).join(", ") || "another host"}`;
  }

  /** A drive is used only at the position that its format names, so a drive in use confirms which host this is. */
  private isConfirmed(name: string): boolean {
    return this.drives.some(({ endpoint, state }) => state !== "faulty" && this.options.hostOfDrive(endpoint) === name);
  }

  private reconsider(): void {
    this.dialled.resolve();
    this.dialled = Promise.withResolvers();
    const reached = this.nodes.filter(({ isSelf }) => isSelf).map(({ name }) => name);
    if (this.found.length === 0 || reached.length === 0) return;
    const lost = this.found.find(({ name, isSelf }) => !isSelf && !this.isConfirmed(name));
    if (lost !== undefined)
      this.identityMismatch.resolve(`this node identified itself as ${lost.name}, but is now reached as ${reached[0]}`);
    for (const name of reached.filter((one) => !this.isSelf(one) && !this.furtherNames.has(one))) {
      this.furtherNames.add(name);
      const message = `${name} also resolves to this node: if that is intended, restart to use its drives`;
      this.options.log.error("invalid node address", { message });
    }
  }

  private compare(facts: NodeFacts, name: string): void {
    const found = differences(this.self.facts, facts);
    const text = found.map(({ setting, own, other }) => `${setting}: ${own} here, ${other} there`).join("; ");
    if (text !== "" && text !== this.reported.get(name))
      this.options.log.warn("node configuration mismatch", { node: name, message: text });
    this.reported.set(name, text);
  }
  /** Why this node must not write now; null = it may. */
  refusesWrites(): string | null {
    return this.time.refusal();
  }
  otherNodes(): readonly (OtherNodeFacts & Pick<NodeFacts, "version" | "startedMs">)[] {
    const others = this.others.filter(({ isSelf }) => !isSelf);
    return others.map(({ name, isConnected, clock, remote }) => {
      const { version, startedMs } = remote.facts;
      const isUnlike = (this.reported.get(name) ?? "") !== "";
      return { name, isConnected, clockAheadMs: clock.aheadMs, isUnlike, version, startedMs };
    });
  }
}
