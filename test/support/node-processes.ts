/** The nodes of one store: real processes, on loopback addresses that no other test uses. */
import { existsSync, mkdirSync } from "node:fs";
import { reservePort } from "./reserve-port.ts";
import { type Answer, S3Client } from "./s3-client.ts";
import { type LogLine, SECRET, ServerProcess, type StartOptions, USER } from "./server-process.ts";
import { waitFor } from "./wait-for.ts";

export interface NodesShape {
  /** Default: 4. */
  readonly count?: number;
  /** Default: 1. */
  readonly drivesEach?: number;
  /** The pools share the nodes evenly, in their order. Default: 1. */
  readonly pools?: number;
  readonly scheme?: "http" | "https";
  /** The first three octets of the addresses. Default: a loopback range. */
  readonly network?: string;
  /** How a node is started, each time. */
  readonly options?: (number: number, nodes: NodeProcesses) => Partial<StartOptions>;
}

export class NodeProcesses implements AsyncDisposable {
  private readonly running = new Map<number, ServerProcess>();
  /** The numbers of all nodes, from 1. */
  readonly numbers: readonly number[];

  private constructor(
    private readonly cwd: string,
    private readonly shape: Required<NodesShape>,
    readonly port: number,
  ) {
    this.numbers = Array.from({ length: shape.count }, (_, i) => i + 1);
  }

  /** `cwd`: a fresh folder, in which each node has `d<number>`. */
  static async create(cwd: string, shape: NodesShape = {}): Promise<NodeProcesses> {
    const network = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}`;
    const port = reservePort(`${network}.1`);
    const usual = { count: 4, drivesEach: 1, pools: 1, scheme: "http", network, options: () => ({}) } as const;
    const nodes = new NodeProcesses(cwd, { ...usual, ...shape }, port);
    for (const folder of nodes.numbers.flatMap((one) => nodes.foldersOf(one))) mkdirSync(folder, { recursive: true });
    return nodes;
  }

  hostOf(number: number): string {
    return `${this.shape.network}.${number}`;
  }
  urlOf(number: number): string {
    return `${this.shape.scheme}://${this.hostOf(number)}:${this.port}`;
  }
  /** The drives of a node. */
  foldersOf(number: number): readonly string[] {
    const { drivesEach } = this.shape;
    const own = `${this.cwd}/d${number}`;
    return drivesEach === 1 ? [own] : Array.from({ length: drivesEach }, (_, i) => `${own}/${i + 1}`);
  }

  get endpoints(): readonly string[] {
    const { count, drivesEach, pools, scheme, network } = this.shape;
    if (drivesEach === 1) return this.numbers.map((number) => `${this.urlOf(number)}${this.cwd}/d${number}`);
    // A pattern gives all nodes the same paths. Through /proc they lead to the working folder of each.
    return Array.from({ length: pools }, (_, pool) => {
      const hosts = `${network}.{${1 + (pool * count) / pools}...${((pool + 1) * count) / pools}}`;
      return `${scheme}://${hosts}:${this.port}/proc/self/cwd/{1...${drivesEach}}`;
    });
  }

  /** Does not wait for anything. */
  spawn(number: number, more: Partial<StartOptions> = {}): ServerProcess {
    const address = `${this.hostOf(number)}:${this.port}`;
    const options = { ...this.shape.options(number, this), ...more };
    const node = ServerProcess.spawn({
      cwd: this.shape.drivesEach === 1 ? this.cwd : `${this.cwd}/d${number}`,
      endpoints: this.endpoints,
      ...options,
      flags: ["--address", address, "--allow-root-drive", ...(options.flags ?? [])],
    });
    this.running.set(number, node);
    return node;
  }

  /** Resolves when all of them serve. */
  async start(...numbers: readonly number[]): Promise<void> {
    const isFormatted = this.foldersOf(1).some((folder) => existsSync(`${folder}/.minio.sys/format.json`));
    const isFirstStart = !isFormatted && this.running.size === 0 && numbers.length === this.numbers.length;
    const nodes = numbers.map((number) => this.spawn(number));
    for (const [i, node] of nodes.entries())
      if ((await node.until((line) => line.event === "listening")) === null)
        throw new Error(`node ${numbers[i]} ended: ${node.lines.join("\n")}\n${node.errorText.value}`);
    if (isFirstStart && numbers.length / this.shape.pools >= 4) await this.mayLoseOne();
  }

  /**
   * A node serves as soon as it has a quorum, and may reach the last drive a second later. Killing another node before
   * that would leave it without a quorum.
   */
  private async mayLoseOne(): Promise<void> {
    for (const number of this.numbers) {
      const probe = (): Promise<Answer> => this.client(number).get("/minio/health/cluster", "maintenance=true");
      await waitFor(`the cluster to tolerate the loss of node ${number}`, async () => (await probe()).status !== 412);
    }
  }

  node(number: number): ServerProcess {
    return this.running.get(number) as ServerProcess;
  }
  /** Also works for a node that is not serving yet. */
  client(number: number): S3Client {
    return new S3Client(this.urlOf(number), USER, SECRET);
  }
  /** Resolves when the node has logged this. */
  async said(number: number, event: string, words: string): Promise<LogLine | null> {
    return await this.node(number).until((line) => line.event === event && JSON.stringify(line).includes(words));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(Array.from(this.running.values(), (node) => node[Symbol.asyncDispose]()));
  }
}
