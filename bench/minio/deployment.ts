/** Deployment: one server or a cluster, of sherd or of MinIO, on fresh drives and on loopback. Linux only. */
import assert from "node:assert";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "#base/core/message-of.ts";
import type { Site } from "../../scripts/replicate-bucket.ts";
import { type Answer, type Call, Client } from "../macro/load.ts";
import { freePort, usageOf } from "../macro/server-process.ts";
import { mainThreadSecondsOf, type Profile, profileBy, profileOf } from "./profile.ts";

const [USER, PASSWORD] = ["bench-user", "bench-password"];
/** For SSE-S3. Both servers encrypt only the objects whose request asks for it. */
const MASTER_KEY = `bench-key:${Buffer.alloc(32, "bench").toString("base64")}`;
const DRIVES = 4;
const READY_MS = 60_000;
/** A deployment counts as idle when it uses less than this share of a core during one poll. */
const IDLE = { share: 0.1, pollMs: 100, waitMsMax: 5_000 };

export interface Setup {
  readonly name: string;
  readonly nodes: number;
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
  private requests = 0;
  private pools = 1;
  private target: Deployment | undefined;

  /** `folder` gets the drives and the logs. `certs`: a folder from `makeCertificate`, for a setup with TLS. */
  constructor(
    private readonly program: string,
    readonly folder: string,
    private readonly setup: Setup,
    private readonly certs: string,
  ) {}

  driveOf(node: number, drive: number): string {
    return join(this.folder, `n${node}`, `d${drive}`);
  }

  /** The argument that names a pool of a single server. */
  poolOf(pool: number): string {
    return join(this.folder, `n${pool}`, `d{0...${DRIVES - 1}}`);
  }

  get drives(): string[] {
    const count = this.setup.nodes * this.pools * DRIVES;
    return Array.from({ length: count }, (_, n) => this.driveOf(Math.floor(n / DRIVES), n % DRIVES));
  }

  /** Resolves when every node serves requests. Throws with the log of a node that does not. */
  async start(): Promise<void> {
    const { nodes, hasTls } = this.setup;
    const scheme = hasTls ? "https" : "http";
    const addresses = new Set<string>();
    while (addresses.size < nodes) addresses.add(`127.0.0.1:${await freePort()}`);

    for (const drive of this.drives) mkdirSync(drive, { recursive: true });
    const urlsOf = (address: string, node: number): string[] =>
      Array.from({ length: DRIVES }, (_, drive) => `${scheme}://${address}${this.driveOf(node, drive)}`);
    const pools = Array.from({ length: this.pools }, (_, pool) => this.poolOf(pool));
    const endpoints = nodes === 1 ? pools : [...addresses].flatMap(urlsOf);

    const ca = hasTls ? readFileSync(join(this.certs, "public.crt"), "utf8") : undefined;
    for (const [node, address] of [...addresses].entries()) {
      const env = {
        ...Bun.env,
        ...{ MINIO_ROOT_USER: USER, MINIO_ROOT_PASSWORD: PASSWORD, MINIO_CI_CD: "1", MINIO_KMS_SECRET_KEY: MASTER_KEY },
        ...{ MINIO_BROWSER: "off", MINIO_UPDATE: "off", ...(nodes > 1 ? { _MINIO_SERVER_LOCAL: address } : {}) },
        SHERD_MOVE_BANDWIDTH: "0", // MinIO does not limit a drain either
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

  /** Restarts a single server with one more pool, which is empty. */
  async addPool(): Promise<void> {
    assert(this.setup.nodes === 1);
    const { process, client } = this.nodes[0] as Node;
    client.close();
    process.kill("SIGTERM");
    await process.exited;
    this.nodes.pop();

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
      (await client.send({ method: "GET", path }).catch(() => null))?.status === 200;
    for (const until = performance.now() + READY_MS; performance.now() < until; await Bun.sleep(100)) {
      if (process.exitCode !== null) break;
      if ((await isOk("/minio/health/cluster")) && (await isOk("/minio/health/ready")) && (await isOk("/"))) return;
    }
    throw new Error(`${this.program} did not start:\n${readFileSync(join(this.folder, `log${node}`), "utf8")}`);
  }

  /** Sends a request to the next node in turn. Throws unless it succeeds with the expected length. */
  async send(call: Call, wantsText = false): Promise<Answer> {
    const { client } = this.nextNode();
    const answer = await client.send(call, wantsText).catch((error: unknown) => {
      throw new Error(`${this.program}: ${call.method} ${call.path}: ${messageOf(error)}`);
    });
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

  private nextNode(): Node {
    return this.nodes[this.requests++ % this.nodes.length] as Node;
  }

  /** The CPU time of all live nodes and their child processes, user and system. */
  get cpuSeconds(): number {
    return this.pids.reduce((sum, pid) => sum + usageOf(pid).cpuSeconds, 0);
  }

  /** The part of `cpuSeconds` that the main threads spent. */
  get mainThreadSeconds(): number {
    return this.pids.reduce((sum, pid) => sum + mainThreadSecondsOf(pid), 0);
  }

  /** `cpuSeconds`, by where they were spent. */
  get profile(): Profile {
    const profiles = this.pids.map(profileOf);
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

  /** For MinIO, which keeps overwritten objects for minutes: they would fill the disk. */
  emptyTrash(): void {
    for (const drive of this.drives) {
      const trash = join(drive, ".minio.sys/tmp/.trash");
      if (!existsSync(trash)) continue;
      for (const name of readdirSync(trash)) rmSync(join(trash, name), { recursive: true, force: true });
    }
  }

  async killLastNode(): Promise<void> {
    const node = this.nodes.pop();
    node?.client.close();
    node?.process.kill("SIGKILL");
    await node?.process.exited;
  }

  /** Kills the nodes: their drives are not needed any more. */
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
