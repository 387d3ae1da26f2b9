/**
 * Cluster: this node among the hosts of the arguments. It takes connections of the others, keeps one to each of them,
 * and finds out which host it is itself: the one that answers with its own random number.
 */
import { OperatingError } from "../core/errors.ts";
import type { Peer, Peers } from "../core/peers.ts";
import type { Log } from "../observe/log.ts";
import type { OtherNodeFacts } from "../observe/node-families.ts";
import type { Drive } from "../storage/drive/drive.ts";
import { CommonTime } from "./clock-difference.ts";
import { type Hello, NO_FACTS, type NodeFacts } from "./hello.ts";
import { NodeListener, type PeerOptions } from "./node-connections.ts";
import { differences, refusalOf } from "./node-facts.ts";
import { PeerAnswers } from "./peer-answers.ts";
import { type Judgement, PeerNode } from "./peer-node.ts";

/** After this node has met itself, the hosts that do not answer are waited for so long: they may be its names too. */
const NAMES_MS = 1_000;

export class ClusterError extends OperatingError<"NoSuchNode"> {}

export interface ClusterHost {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

export interface ClusterOptions extends PeerOptions {
  readonly hosts: readonly ClusterHost[];
  /** Authorities (PEM) for the certificates of the nodes, which may be renewed; null = they do not speak TLS. */
  readonly authorities: () => readonly string[] | null;
  /** The name of this node among the hosts; null = it finds itself. */
  readonly ownName: string | null;
  readonly facts: Pick<NodeFacts, "pools" | "settings" | "version">;
  readonly log: Log;
  /** Another node is there, or has drives now that it did not have before. */
  readonly connected: () => void;
}

export class Cluster implements Peers {
  readonly listener: NodeListener;
  readonly time: CommonTime;
  private readonly nodes: readonly PeerNode[];
  private readonly answers = new PeerAnswers();
  private readonly drives: Drive[] = [];
  private readonly self: { readonly drives: readonly Drive[]; readonly answers: PeerAnswers; facts: NodeFacts };
  private readonly met = Promise.withResolvers<void>();
  /** By host: settings that differ from those of this node. */
  private readonly reported = new Map<string, string>();
  private found: readonly PeerNode[] = [];
  /** Of this node among the hosts; -1 = it has not met itself yet. */
  private number = -1;

  constructor(private readonly options: ClusterOptions) {
    const { hosts, authorities, ownName, facts, rng } = options;
    this.self = {
      drives: this.drives,
      answers: this.answers,
      facts: { ...NO_FACTS, ...facts, start: rng.uuid(), startedMs: options.clock.nowMs() },
    };
    this.listener = new NodeListener(this.self, options);
    this.time = new CommonTime(options.clock);
    this.nodes = hosts.map(
      ({ name, host, port }) =>
        new PeerNode({
          ...options,
          name,
          time: this.time,
          target: () => ({ host, port, authorities: authorities() }),
          ownName: () => this.name,
          judge: (told) => this.judge(told, name),
        }),
    );
    if (ownName === null) return;
    const own = this.nodes.find(({ name }) => name === ownName);
    if (own === undefined)
      throw new ClusterError(
        "NoSuchNode",
        `--node ${ownName} is not among the hosts of the drives: ${hosts.map(({ name }) => name).join(", ")}`,
      );
    own.isSelf = true;
    this.met.resolve();
  }

  /** Dials all hosts. Resolves when it is known which of them are this node. */
  async start(): Promise<void> {
    const { clock } = this.options;
    for (const node of this.nodes) if (!node.isSelf) node.start();
    await this.met.promise;
    const others = this.nodes.filter(({ isSelf }) => !isSelf);
    const late = Promise.withResolvers<void>();
    const cancel = clock.after(NAMES_MS, late.resolve);
    await Promise.race([Promise.all(others.map(({ tried }) => tried)), late.promise]);
    cancel();
    this.found = this.nodes.filter(({ isSelf }) => isSelf);
    this.number = this.nodes.indexOf(this.found[0] as PeerNode);
    this.options.log.info("this node", { names: this.found.map(({ name }) => name).join(" ") });
  }

  stop(): void {
    for (const node of this.nodes) node.stop();
    this.listener.close();
  }

  /** As the operator named this node; "" = it has not met itself yet. */
  get name(): string {
    return this.nodes[this.number]?.name ?? "";
  }
  /** The place of this node among the hosts. */
  get place(): { readonly number: number; readonly count: number } {
    return { number: this.number, count: this.nodes.length };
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
  }

  // ---- Peers

  get others(): readonly (Peer & PeerNode)[] {
    // A further name of this node stays among them, as one that never answers.
    return this.nodes.filter((_, number) => number !== this.number);
  }
  answer(...[topic, answerer]: Parameters<Peers["answer"]>): void {
    this.answers.set(topic, answerer);
  }

  private judge({ facts }: Hello, name: string): Judgement {
    const own = this.self.facts;
    if (facts.start === own.start) {
      if (this.found.length > 0)
        this.options.log.error("node", { message: `${name} is this node too: its drives are used after a restart` });
      this.met.resolve();
      return { isSelf: true, refusal: null };
    }
    const refusal = refusalOf(own, facts);
    if (refusal === null) this.compare(facts, name);
    return { isSelf: false, refusal };
  }

  private compare(facts: NodeFacts, name: string): void {
    const found = differences(this.self.facts, facts);
    const text = found.map(({ setting, own, other }) => `${setting}: ${own} here, ${other} there`).join("; ");
    if (text !== "" && text !== this.reported.get(name))
      this.options.log.warn("node with other settings", { node: name, message: text });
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
