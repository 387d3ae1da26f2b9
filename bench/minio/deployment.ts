/** Deployment: one server or a cluster, of sherd or of MinIO, on fresh drives and on loopback. Linux only. */
import assert from "node:assert";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "#base/core/message-of.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { realClock } from "#base/sys/clock.ts";
import type { Site } from "../../scripts/replicate-bucket.ts";
import { type Answer, type Call, Client } from "../macro/load.ts";
import { freePort, usageOf } from "../macro/server-process.ts";
import { mainThreadSecondsOf, type Profile, profileBy, profileOf } from "./profile.ts";
import { defaultEnvironment } from "./programs.ts";

const [USER, PASSWORD] = ["bench-user", "bench-password"];
const READY_MS = 120_000;
const STOP_MS = 120_000;
const REQUEST_MS = 300_000;
/** A deployment counts as idle when it uses less than this share of a core during one poll. */
const IDLE = { share: 0.1, pollMs: 100, waitMsMax: 5_000 };

export interface Setup {
  readonly name: string;
  readonly nodes: number;
  /** Of each node. */
  readonly drives: number;
  readonly hasTls: boolean;
  /** More variables for the servers. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The names of the only rows to measure. Default: all. */
  readonly rows?: readonly string[];
}

interface Node {
  readonly process: Bun.Subprocess;
  readonly client: Client;
  readonly url: string;
}

export class Deployment {
  private readonly nodes: Node[] = [];
  private readonly clock = realClock();
  /** By process: see `profileOf`. */
  private readonly codecThreads = new Map<number, Map<string, number>>();
  private requests = 0;
  private pools = 1;
  private target: Deployment | undefined;

  /** `folder` gets the drives and the logs. `certs`: a folder from `makeCertificate`, for a setup with TLS. */
  constructor(
    private readonly program: string,
    readonly folder: string,
    readonly setup: Setup,
    private readonly certs = "",
  ) {}

  driveOf(node: number, drive: number): string {
    return join(this.folder, `n${node}`, `d${drive}`);
  }

  /** The argument that names a pool of a single server. */
  poolOf(pool: number): string {
    const { drives } = this.setup;
    return join(this.folder, `n${pool}`, drives === 1 ? "d0" : `d{0...${drives - 1}}`);
  }

  get drives(): string[] {
    const { nodes, drives } = this.setup;
    const count = nodes * this.pools * drives;
    return Array.from({ length: count }, (_, n) => this.driveOf(Math.floor(n / drives), n % drives));
  }

  /** Resolves when every node serves requests. Throws with the log of a node that does not. */
  async start(): Promise<void> {
    const { nodes, drives, hasTls } = this.setup;
    const scheme = hasTls ? "https" : "http";
    const addresses = new Set<string>();
    while (addresses.size < nodes) addresses.add(`127.0.0.1:${await freePort()}`);

    for (const drive of this.drives) mkdirSync(drive, { recursive: true });
    const urlsOf = (address: string, node: number): string[] =>
      Array.from({ length: drives }, (_, drive) => `${scheme}://${address}${this.driveOf(node, drive)}`);
    const pools = Array.from({ length: this.pools }, (_, pool) => this.poolOf(pool));
    const endpoints = nodes === 1 ? pools : [...addresses].flatMap(urlsOf);

    const ca = hasTls ? readFileSync(join(this.certs, "public.crt"), "utf8") : undefined;
    for (const [node, address] of [...addresses].entries()) {
      const env = {
        ...defaultEnvironment(),
        ...{ MINIO_ROOT_USER: USER, MINIO_ROOT_PASSWORD: PASSWORD },
        ...(drives > 1 ? { MINIO_CI_CD: "1" } : {}), // allows drives on the root file system
        ...{ MINIO_BROWSER: "off", MINIO_UPDATE: "off", ...(nodes > 1 ? { _MINIO_SERVER_LOCAL: address } : {}) },
        ...this.setup.environment,
      };
      const flags = ["--address", address, ...(hasTls ? ["--certs-dir", this.certs] : [])];
      const stderr = Bun.file(join(this.folder, `log${node}`));
      const endpoint = new URL(`${scheme}://${address}`);
      this.nodes.push({
        process: Bun.spawn([this.program, "server", ...flags, ...endpoints], { env, stdout: "ignore", stderr }),
        client: new Client({ endpoint, accessKey: USER, secretKey: PASSWORD, signsPayload: false, ca }),
        url: endpoint.origin,
      });
    }
    for (let node = 0; node < nodes; node++) await this.untilReady(node);
  }

  /** Stops a single server cleanly. Throws if the server does not exit in time. */
  async shutDown(): Promise<void> {
    assert(this.nodes.length === 1);
    const { process, client } = this.nodes[0] as Node;
    client.close();
    process.kill("SIGTERM");

    const code = await withTimeout(this.clock, STOP_MS, process.exited);
    if (code === null) throw new Error(`${this.program} did not stop within ${STOP_MS / 1000} s`);
    this.nodes.pop();
  }

  /** Restarts a single server with one more pool, which is empty. */
  async addPool(): Promise<void> {
    await this.shutDown();
    this.pools++;
    await this.start();
  }

  /** Starts a second deployment like this one, to replicate to. It stops with this one; its CPU time is its own. */
  async startTarget(): Promise<void> {
    assert(this.target === undefined);
    this.target = new Deployment(this.program, join(this.folder, "target"), this.setup, this.certs);
    await this.target.start();
  }

  get replicationTarget(): Deployment {
    assert(this.target !== undefined);
    return this.target;
  }

  private async untilReady(node: number): Promise<void> {
    const { process, client } = this.nodes[node] as Node;
    const isOk = async (path: string): Promise<boolean> =>
      (await withTimeout(this.clock, READY_MS, client.send({ method: "GET", path })).catch(() => null))?.status === 200;
    for (const until = performance.now() + READY_MS; performance.now() < until; await Bun.sleep(100)) {
      if (process.exitCode !== null) break;
      if ((await isOk("/minio/health/cluster")) && (await isOk("/minio/health/ready")) && (await isOk("/"))) return;
    }
    throw new Error(`${this.program} did not start:\n${readFileSync(join(this.folder, `log${node}`), "utf8")}`);
  }

  /** Sends a request to the next node in turn. Throws unless it succeeds with the expected length. */
  async send(call: Call, wantsText = false): Promise<Answer> {
    const { client } = this.nextNode();
    const answer = await withTimeout(this.clock, REQUEST_MS, client.send(call, wantsText)).catch((error: unknown) => {
      throw new Error(`${this.program}: ${call.method} ${call.path}: ${messageOf(error)}`);
    });
    if (answer === null) throw new Error(`${this.program}: ${call.method} ${call.path}: timed out`);
    if (answer.status >= 300 || (call.wantBytes ?? answer.bytes) !== answer.bytes)
      throw new Error(
        `${this.program}: ${call.method} ${call.path}: status ${answer.status} with ${answer.bytes} bytes`,
      );
    return answer;
  }

  /** Whether this deployment itself has the object, without asking a replication peer. */
  async has(path: string): Promise<boolean> {
    const signedHeaders = { "x-minio-source-proxy-request": "false" };
    const { status } = await this.nextNode().client.send({ method: "HEAD", path, signedHeaders });
    if (status !== 200 && status !== 404) throw new Error(`HEAD ${path}: status ${status}`);
    return status === 200;
  }

  /** The next node in turn, for other clients than `send`. */
  nextSite(): Site {
    return { url: this.nextNode().url, accessKey: USER, secretKey: PASSWORD };
  }

  /** `host:port` of each node. */
  get hosts(): string[] {
    return this.nodes.map(({ url }) => new URL(url).host);
  }

  private nextNode(): Node {
    return this.nodes[this.requests++ % this.nodes.length] as Node;
  }

  /** The CPU time of all live nodes and their child processes, user and system. */
  get cpuSeconds(): number {
    return this.pids.reduce((sum, pid) => sum + usageOf(pid).cpuSeconds, 0);
  }

  /** The resident memory of all live nodes that no file backs. */
  get anonymousBytes(): number {
    return this.pids.reduce((sum, pid) => sum + usageOf(pid).anonymousBytes, 0);
  }

  /** The part of `cpuSeconds` that the main threads spent. */
  get mainThreadSeconds(): number {
    return this.pids.reduce((sum, pid) => sum + mainThreadSecondsOf(pid), 0);
  }

  /** `cpuSeconds`, by where they were spent. */
  get profile(): Profile {
    const profiles = this.pids.map((pid) => {
      const threads = this.codecThreads.get(pid) ?? new Map<string, number>();
      this.codecThreads.set(pid, threads);
      return profileOf(pid, threads);
    });
    return profileBy((part) => profiles.reduce((sum, one) => sum + one[part], 0));
  }

  private get pids(): number[] {
    return this.nodes.flatMap(({ process }) => treeOf(process.pid));
  }

  /** Waits for the work that follows the last response. */
  async untilIdle(): Promise<void> {
    for (let waitedMs = 0; waitedMs < IDLE.waitMsMax; waitedMs += IDLE.pollMs) {
      const before = this.cpuSeconds;
      await Bun.sleep(IDLE.pollMs);
      if (this.cpuSeconds - before < (IDLE.share * IDLE.pollMs) / 1000 + 0.005) return;
    }
  }

  /** For sherd: writes the changes in the commit logs to the drives' folders now, instead of a minute later. */
  async flushLogs(): Promise<void> {
    const { text } = await this.send({ method: "POST", path: "/minio/admin/v3/sherd/flush" }, true);
    if (JSON.parse(text).failures.length > 0) throw new Error(`the commit logs were not flushed: ${text}`);
  }

  /** For MinIO, which keeps deleted files for minutes. Returns the kernel's CPU time for removing them, in seconds. */
  emptyTrash(): number {
    const before = process.cpuUsage();
    for (const drive of this.drives) {
      const trash = join(drive, ".minio.sys/tmp/.trash");
      if (!existsSync(trash)) continue;
      for (const name of readdirSync(trash)) rmSync(join(trash, name), { recursive: true, force: true });
    }
    return process.cpuUsage(before).system / 1e6;
  }

  async killLastNode(): Promise<void> {
    const node = this.nodes.pop();
    node?.client.close();
    node?.process.kill("SIGKILL");
    await node?.process.exited;
  }

  /** Kills the nodes with SIGKILL. */
  async stop(): Promise<void> {
    await Promise.all([...this.nodes].map(() => this.killLastNode()));
    await this.target?.stop();
  }
}

function treeOf(pid: number): number[] {
  const childrenOf = (thread: string): string[] => {
    try {
      return readFileSync(`/proc/${pid}/task/${thread}/children`, "utf8").match(/\d+/g) ?? [];
    } catch {
      return []; // the thread has ended
    }
  };
  return [pid, ...readdirSync(`/proc/${pid}/task`).flatMap(childrenOf).map(Number).flatMap(treeOf)];
}

/** Writes a self-signed certificate for 127.0.0.1 into `folder`, which servers present and trust. Needs `openssl`. */
export async function makeCertificate(folder: string): Promise<void> {
  mkdirSync(join(folder, "CAs"), { recursive: true });
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "private.key"];
  const names = ["-subj", "/CN=bench", "-addext", "subjectAltName=IP:127.0.0.1"];
  await Bun.$`openssl req -x509 -days 2 ${key} ${names} -out public.crt && cp public.crt CAs/`.cwd(folder).quiet();
}
