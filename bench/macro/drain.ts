/**
 * What a drain costs: the server's CPU time for moving objects, against a PUT and a GET of them, and the clients' p99
 * meanwhile. `bun bench/macro/drain.ts [--start dist/sherd --start minio] [--where DIR] [--small 4000] [--large 64]`.
 * Each server gets two pools of four drives. Objects are written with one pool, so that all of them have to move.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { forEachLimit } from "#base/core/map-limit.ts";
import { type Call, Client, Payload } from "./load.ts";
import { type StartedServer, serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", multiple: true, default: ["dist/sherd"] },
    where: { type: "string", default: "/var/tmp" },
    small: { type: "string", default: "4000" },
    large: { type: "string", default: "64" },
  },
});
const CREDENTIALS = { user: "bench-user", password: "bench-password" };
const SMALL = { name: "4 KiB", count: Number(values.small), body: Payload.random(4096) };
const LARGE = { name: "16 MiB", count: Number(values.large), body: Payload.random(16 * 1024 * 1024) };
/** The clients whose latency is measured, and the pause between their requests. */
const [CLIENTS, PAUSE_MS] = [4, 10];
const SAMPLE_MS = 4_000;
const POLL_MS = 100;
type Kind = typeof SMALL;

class Bench implements AsyncDisposable {
  private server!: StartedServer;
  private client!: Client;
  private readonly folder: string;
  private readonly pools: readonly string[];

  constructor(
    private readonly binary: string,
    private readonly kind: Kind,
  ) {
    mkdirSync(values.where, { recursive: true });
    this.folder = mkdtempSync(join(resolve(values.where), "bench-"));
    this.pools = ["a", "b"].map((name) => `${this.folder}/${name}{1...4}`);
  }

  async start(pools: number): Promise<void> {
    await this.stop();
    this.server = await serve(this.binary, this.pools.slice(0, pools), CREDENTIALS, { SHERD_MOVE_BANDWIDTH: "0" });
    const keys = { accessKey: CREDENTIALS.user, secretKey: CREDENTIALS.password };
    this.client = new Client({ endpoint: new URL(this.server.endpoint), ...keys, signsPayload: false });
  }

  async send(call: Call, wantsText = false): Promise<string> {
    const { status, text } = await this.client.send(call, wantsText);
    if (status !== 200) throw new Error(`${call.method} ${call.path}: ${status} ${text}`);
    return text;
  }

  /**
   * CPU seconds and wall-clock seconds. The server is stopped afterwards, and that counts as CPU time: only then has it
   * applied its commit log, which a long run of either kind does as it goes.
   */
  async measure(work: () => Promise<unknown>): Promise<readonly [cpu: number, wall: number]> {
    const [cpu, began] = [usageOf(this.server.pid).cpuSeconds, performance.now()];
    await work();
    const wall = (performance.now() - began) / 1000;
    await this.stop();
    return [this.server.finalCpuSeconds() - cpu, wall];
  }

  forAll(method: "PUT" | "GET"): Promise<void> {
    const body = method === "PUT" ? { body: this.kind.body } : {};
    const numbers = Array.from({ length: this.kind.count }, (_, i) => i);
    return forEachLimit(
      numbers,
      8,
      async (i) => void (await this.send({ method, path: `/bucket/${i % 50}/${i}`, ...body })),
    );
  }

  private admin(method: "GET" | "POST", path: string): Promise<string> {
    const query = `pool=${encodeURIComponent(this.pools[0] as string)}`; // MinIO refuses `by-id` for a decommission
    return this.send({ method, path: `/minio/admin/v3/pools/${path}`, query }, true);
  }

  /** Resolves when the drain is complete, or after `ms`. */
  async drain(ms = Number.POSITIVE_INFINITY): Promise<void> {
    await this.admin("POST", "decommission");
    for (const until = performance.now() + ms; performance.now() < until; await Bun.sleep(POLL_MS)) {
      const { complete, failed } = JSON.parse(await this.admin("GET", "status")).decommissionInfo;
      if (failed) throw new Error("the drain has failed");
      if (complete) return;
    }
  }

  /** The p99 in ms of small PUTs and GETs, until `during` resolves. */
  async p99(during: Promise<unknown>): Promise<number> {
    const times: number[] = [];
    let isOver = false;
    const client = async (_: unknown, number: number): Promise<void> => {
      for (let i = 0; !isOver; i++, await Bun.sleep(PAUSE_MS)) {
        const [path, began] = [`/clients/${number}-${(i >> 1) % 20}`, performance.now()];
        await this.send(i % 2 === 0 ? { method: "PUT", path, body: SMALL.body } : { method: "GET", path });
        times.push(performance.now() - began);
      }
    };
    await Promise.all([...Array.from({ length: CLIENTS }, client), during.finally(() => (isOver = true))]);
    return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)] ?? 0;
  }

  private async stop(): Promise<void> {
    this.client?.close();
    await this.server?.stop();
  }
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

async function filled(bench: Bench): Promise<number> {
  await bench.start(1);
  await bench.send({ method: "PUT", path: "/bucket" });
  const [cpu] = await bench.measure(() => bench.forAll("PUT").then(() => bench.forAll("GET")));
  await bench.start(2);
  return cpu;
}

for (const binary of values.start)
  for (const kind of [SMALL, LARGE].filter(({ count }) => count > 0)) {
    const name = `${basename(binary).padEnd(6)} ${kind.count} x ${kind.name}`.padEnd(22);
    {
      await using bench = new Bench(binary, kind);
      const clientCpu = await filled(bench);
      const [cpu, wall] = await bench.measure(() => bench.drain());
      const ratio = `x${(cpu / clientCpu).toFixed(2)} of PUT and GET (${clientCpu.toFixed(2)} s)`;
      console.log(`${name} drain: ${wall.toFixed(1)} s, ${cpu.toFixed(2)} s CPU, ${ratio}`);
    }
    if (basename(binary).startsWith("minio")) continue;
    await using bench = new Bench(binary, kind);
    await filled(bench);
    await bench.send({ method: "PUT", path: "/clients" });
    await bench.send({ method: "POST", path: "/minio/admin/v3/pools/bandwidth", query: `bytes=${100 * 1024 * 1024}` });
    await bench.p99(Bun.sleep(1_000)); // warm-up
    const [calm, busy] = [await bench.p99(Bun.sleep(SAMPLE_MS)), await bench.p99(bench.drain(SAMPLE_MS))];
    console.log(
      `${name} clients' p99: ${calm.toFixed(1)} ms, during the drain ${busy.toFixed(1)} ms, x${(busy / calm).toFixed(2)}`,
    );
  }
