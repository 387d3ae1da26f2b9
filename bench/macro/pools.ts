/**
 * What more pools cost: server CPU for requests of 4 KiB with 1, 2 and 4 pools, for keys from before and after the
 * expansion. Every key is touched once, after a restart, so no cache knows its pool.
 * `bun bench/macro/pools.ts [--start dist/sherd] [--minio PATH] [--where DIR] [--count 3000] [--pools 1,2,4]`.
 * With `--nodes 4` every pool has a drive on each of four nodes; with `--own-hosts` too, it has four nodes of its own.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { S3Client } from "../../test/support/s3-client.ts";
import { freePort, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    minio: { type: "string", default: "" },
    where: { type: "string", default: "/var/tmp" },
    count: { type: "string", default: "3000" },
    pools: { type: "string", default: "1,2,4" },
    nodes: { type: "string", default: "1" },
    "own-hosts": { type: "boolean", default: false },
  },
});
const COUNT = Number(values.count);
const NODES = Number(values.nodes);
const CLIENTS = 16;
const BODY = crypto.getRandomValues(new Uint8Array(4096));
const [USER, PASSWORD] = ["bench-user", "bench-password"];
/** Name, method and key prefix. MinIO is measured in the last two. */
const ROWS = [
  ["GET, key from before", "GET", "old-read"],
  ["GET, key from after", "GET", "new-read"],
  ["overwrite, key from before", "PUT", "old-write"],
  ["overwrite, key from after", "PUT", "new-write"],
  ["PUT of a new key", "PUT", "fresh"],
  ["DELETE", "DELETE", "new-read"],
] as const;

class Deployment implements AsyncDisposable {
  private readonly folder = mkdtempSync(join(resolve(values.where), "bench-"));
  private readonly isMinio: boolean;
  private children: Bun.Subprocess<"ignore", Bun.BunFile>[] = [];
  private clients: S3Client[] = [];

  constructor(
    private readonly binary: string,
    private readonly port: number,
  ) {
    this.isMinio = basename(binary).startsWith("minio");
  }

  private argumentOf(pool: number): string {
    if (NODES === 1) return `${this.folder}/n0/p${pool}d{1...4}`;
    const first = 1 + (values["own-hosts"] ? pool * NODES : 0);
    return `http://127.0.1.{${first}...${first + NODES - 1}}:${this.port}/proc/self/cwd/p${pool}`;
  }

  async restart(pools: number): Promise<void> {
    await this.stop();
    const endpoints = Array.from({ length: pools }, (_, pool) => this.argumentOf(pool));
    const nodes = NODES > 1 && values["own-hosts"] ? NODES * pools : NODES;
    for (let node = 0; node < nodes; node++) {
      const [cwd, address] = [`${this.folder}/n${node}`, `127.0.1.${node + 1}:${this.port}`];
      mkdirSync(cwd, { recursive: true });
      const shared = { MINIO_ROOT_USER: USER, MINIO_ROOT_PASSWORD: PASSWORD, MINIO_CI_CD: "1", MINIO_BROWSER: "off" };
      const env = {
        PATH: Bun.env["PATH"],
        HOME: cwd,
        ...shared,
        ...(this.isMinio ? { _MINIO_SERVER_LOCAL: address } : {}),
      };
      const command = [resolve(this.binary), "server", "--json", "--address", address, ...endpoints];
      this.children.push(Bun.spawn(command, { cwd, env, stdout: Bun.file(`${cwd}/log`), stderr: "ignore" }));
      this.clients.push(new S3Client(`http://${address}`, USER, PASSWORD));
    }
    for (const client of this.clients) while ((await client.get("/")).status !== 200) await Bun.sleep(100);
  }

  /** Waits until the background job has marked the keys of the first pool. */
  async marked(): Promise<void> {
    const logs = (): Promise<string[]> =>
      Promise.all(this.children.map((_, node) => Bun.file(`${this.folder}/n${node}/log`).text()));
    while (!this.isMinio && !(await logs()).join().includes('"keys marked","pool":1')) await Bun.sleep(200);
  }

  async send(method: string, path: string, turn = 0): Promise<void> {
    const client = this.clients[turn % this.clients.length] as S3Client;
    const answer = await client.call(method, path, method === "PUT" && path !== "/bucket" ? { body: BODY } : {});
    if (answer.status === 0 || answer.status >= 300) throw new Error(`${method} ${path}: ${answer.text}`);
  }

  /** Returns the CPU seconds of all nodes for 1,000 requests. */
  async run(method: string, prefix: string): Promise<number> {
    const cpu = (): number => this.children.reduce((sum, { pid }) => sum + usageOf(pid).cpuSeconds, 0);
    const before = cpu();
    let next = 0;
    const client = async (): Promise<void> => {
      for (let i = next++; i < COUNT; i = next++) await this.send(method, `/bucket/${prefix}/${i}`, i);
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
    await Bun.sleep(300); // work that the server deferred until after the last response counts too
    return ((cpu() - before) * 1000) / COUNT;
  }

  private async stop(): Promise<void> {
    for (const child of this.children) child.kill("SIGTERM");
    await Promise.all(this.children.map(({ exited }) => exited));
    [this.children, this.clients] = [[], []];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

async function measure(
  binary: string,
  pools: number,
  rows: readonly (typeof ROWS)[number][],
): Promise<Map<string, number>> {
  await using deployment = new Deployment(binary, await freePort());
  const fill = async (age: string): Promise<void> => {
    for (const prefix of new Set(rows.map(([, , keys]) => keys)))
      if (prefix.startsWith(age)) await deployment.run("PUT", prefix);
  };
  // Without rows for old keys there is no need to expand. Right after an expansion, MinIO may not find its buckets.
  await deployment.restart(rows.some(([, , keys]) => keys.startsWith("old")) ? 1 : pools);
  await deployment.send("PUT", "/bucket");
  await fill("old");
  await deployment.restart(pools);
  if (pools > 1) await deployment.marked();
  await fill("new");
  await deployment.restart(pools);
  for (const method of ["PUT", "PUT", "GET", "GET", "DELETE"]) await deployment.run(method, "warm-up");
  const figures = new Map<string, number>();
  for (const [name, method, prefix] of rows) figures.set(name, await deployment.run(method, prefix));
  return figures;
}

console.log(`CPU seconds per 1,000 requests; ${NODES} node(s)${values["own-hosts"] ? " per pool" : ""}`);
let first: ReadonlyMap<string, number> | null = null;
for (const pools of values.pools.split(",").map(Number)) {
  const own = await measure(values.start, pools, ROWS);
  const minio = values.minio === "" ? null : await measure(values.minio, pools, ROWS.slice(-2));
  first ??= own;
  for (const [name, seconds] of own) {
    const ofMinio = minio?.get(name);
    const ratio = `×${(seconds / (first.get(name) as number)).toFixed(2)} of the first run`;
    const versus = ofMinio === undefined ? "" : `, ${(seconds / ofMinio).toFixed(2)} of MinIO's ${ofMinio.toFixed(2)}`;
    console.log(`${pools} pool(s)  ${name.padEnd(28)} ${seconds.toFixed(3)}  ${ratio}${versus}`);
  }
}
