/**
 * The servers that the applications use. Each node keeps its drive in a folder of an ext4 file system, which the test
 * also writes to. The servers get no settings except their addresses, credentials and log format.
 */
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { STATUS_SUMMARY, type StatusSummary } from "#base/observe/status/status-summary.ts";
import { MINIO } from "../../support/minio.ts";
import { PROGRAM } from "../../support/program.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { S3Client } from "../../support/s3-client.ts";
import { type LogLine, SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

/** From this size on, the commit log has its default size. The disk's image file is sparse. */
const DISK_SIZE = "32G";
const ENVIRONMENT = { MINIO_ROOT_USER: USER, MINIO_ROOT_PASSWORD: SECRET, MINIO_UPDATE: "off" };

export interface Usage {
  /** The anonymous memory of the node's processes. */
  readonly memoryMib: number;
  readonly descriptors: number;
  /** The size of `.minio.sys`. */
  readonly systemMib: number;
}

export class StoreNode {
  readonly address = `127.0.0.1:${reservePort()}`;
  readonly url = `http://${this.address}`;
  drive: string;
  private readonly consoleAddress = `127.0.0.1:${reservePort()}`;
  readonly client = new S3Client(this.url, USER, SECRET);
  /** Every server that this node has started. The last server is the current one. */
  private readonly servers: ServerProcess[] = [];

  constructor(readonly disk: string) {
    this.drive = join(disk, "data");
  }

  get server(): ServerProcess {
    return this.servers.at(-1) as ServerProcess;
  }

  async mount(): Promise<void> {
    const image = `${this.disk}.img`;
    mkdirSync(this.disk);
    await Bun.$`mkfs.ext4 -q -m 0 ${image} ${DISK_SIZE} && mount -o loop,discard ${image} ${this.disk}`.quiet();
    mkdirSync(this.drive, { mode: 0o750 });
  }

  /** Starts MinIO or sherd, and waits until the server has loaded its users and has a write quorum. */
  async start(program: readonly string[], endpoints: readonly string[]): Promise<void> {
    const flags = ["--json", "--address", this.address, "--console-address", this.consoleAddress];
    // Inside a container, MinIO must be told that a loopback address is its own.
    const env = { ...ENVIRONMENT, HOME: this.disk, _MINIO_SERVER_LOCAL: this.address };
    const server = ServerProcess.spawnExactly([...program, "server", ...flags, ...endpoints], this.disk, env);
    this.servers.push(server);

    await waitFor(`${this.address} to serve`, async () => {
      if (server.hasExited) throw new Error(`the server has exited: ${server.lines}\n${server.errorText.value}`);

      const hasLoadedUsers = (await this.client.adminGet("groups")).status === 200;
      return hasLoadedUsers && (await fetch(`${this.url}/minio/health/cluster`)).ok;
    });
  }

  async status(): Promise<StatusSummary> {
    const { text } = await this.client.adminGet("sherd/summary");
    return STATUS_SUMMARY.parse(JSON.parse(text));
  }

  /** Returns the log lines since the last call. Whatever a server prints to stderr counts as an error. */
  takeLog(): LogLine[] {
    return this.servers.flatMap((server) => {
      const lines = server.log();
      if (server.errorText.value !== "") lines.push({ level: "error", event: server.errorText.value });

      server.lines.length = 0;
      server.errorText.value = "";
      return lines;
    });
  }

  async usage(): Promise<Usage> {
    let memoryKib = 0;
    let descriptors = 0;
    for (const pid of [this.server.pid, ...this.server.children()]) {
      const status = await Bun.file(`/proc/${pid}/status`).text();
      memoryKib += Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]);
      descriptors += readdirSync(`/proc/${pid}/fd`).length;
    }

    // du exits with an error if a file vanishes, but still prints the total.
    const size = await Bun.$`du -sm ${this.drive}/.minio.sys`.nothrow().text();
    return { memoryMib: Math.round(memoryKib / 1024), descriptors, systemMib: Number.parseInt(size, 10) };
  }

  /** Leaves unsynced data on the file system, as other programs on a shared disk do. */
  async writeAsNeighbour(): Promise<void> {
    await Bun.$`dd if=/dev/zero of=${this.disk}/neighbour bs=1M count=16 conv=notrunc`.quiet();
  }

  /** Takes all free space. fallocate fails when the disk is full, but ext4 keeps the blocks that were allocated. */
  async fillDisk(): Promise<void> {
    await Bun.$`fallocate -l ${DISK_SIZE} ${this.disk}/filler`.quiet().nothrow();
  }

  freeDisk(): void {
    rmSync(join(this.disk, "filler"));
  }

  async remove(): Promise<void> {
    await this.servers.at(-1)?.kill();
    await Bun.$`umount --lazy ${this.disk}`.quiet().nothrow();
  }
}

export class Store implements AsyncDisposable {
  readonly nodes: readonly StoreNode[];

  /** Disposing of the store also removes `folder`. */
  constructor(
    readonly folder: string,
    nodeCount: number,
  ) {
    this.nodes = Array.from({ length: nodeCount }, (_, index) => new StoreNode(join(folder, `disk${index}`)));
  }

  /** Returns a node by its index, which wraps around. */
  node(index: number): StoreNode {
    return this.nodes[index % this.nodes.length] as StoreNode;
  }

  async start(nodes = this.nodes, program = PROGRAM): Promise<void> {
    const endpoints = this.nodes.map(({ url, drive }) => (this.nodes.length === 1 ? drive : url + drive));
    await Promise.all(nodes.map((node) => node.start(program, endpoints)));
  }

  /** A MinIO node passes its health check before the node has connected to enough drives for a write. */
  async startMinio(): Promise<void> {
    await this.start(this.nodes, [MINIO as string]);

    for (const { client } of this.nodes) {
      await waitFor("MinIO to accept writes", async () => {
        await client.put("/probe", "");
        return (await client.put("/probe/key", "text")).status === 200;
      });
    }
  }

  /** Sends SIGTERM, and returns the exit codes. */
  stop(nodes = this.nodes): Promise<number[]> {
    return Promise.all(nodes.map(({ server }) => server.stop()));
  }

  async kill(nodes = this.nodes): Promise<void> {
    await Promise.all(nodes.map(({ server }) => server.kill()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.remove()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
