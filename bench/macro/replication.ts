/**
 * What bucket replication costs the source: the CPU time of marking and of sending, beside MinIO's in the same
 * run, the delay to an idle target, and memory and the time to report the lag with a large backlog.
 * `bun bench/macro/replication.ts --where DIR [--minio minio] [--count 4000] [--large 8] [--backlog 100000]`
 * `--only sending`, `delay`, `marking`, `backlog` or `million` runs one part.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { forEachLimit } from "#base/core/map-limit.ts";
import { STATUS_KEY } from "#store/storage/xl-meta/replication-status.ts";
import { makeVersionedBucket, replicateBucket, type Site } from "../../scripts/replicate-bucket.ts";
import { S3Client } from "../../test/support/s3-client.ts";
import { writeIndexes } from "./indexed-drives.ts";
import { Client, Payload } from "./load.ts";
import { type StartedServer, serve, startServer, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    minio: { type: "string", default: Bun.which("minio") ?? "" },
    where: { type: "string", default: "/var/tmp" },
    only: { type: "string", default: "" },
    count: { type: "string", default: "4000" },
    large: { type: "string", default: "8" },
    backlog: { type: "string", default: "100000" },
  },
});
const COUNT = Number(values.count);
const CREDENTIALS = { user: "bench-user", password: "bench-password" };
const MIB = 1024 * 1024;
const SMALL = Payload.random(4096);
const ROUNDS = 7;
/** In the backlog. Every key takes two inodes on each drive. */
const VERSIONS_PER_KEY = 5;
/** Time for the source to record the last confirmations. */
const SETTLE_MS = 1_000;
const LOCAL = { "x-minio-source-proxy-request": "false" };

const median = (all: number[]): number => all.toSorted((a, b) => a - b)[all.length >> 1] ?? 0;
const show = (what: string, figure: string): void => console.log(`${what.padEnd(58)} ${figure}`);

const siteOf = ({ endpoint }: StartedServer): Site => ({
  url: endpoint,
  accessKey: CREDENTIALS.user,
  secretKey: CREDENTIALS.password,
});
const queuedIn = ({ text }: { readonly text: string }): number => JSON.parse(text).currStats.queued.curr.count;

/** A source that replicates the bucket `sent` to a target of the same program. Its bucket `local` has no rule. */
class Pair implements AsyncDisposable {
  private readonly client: Client;
  private serial = 0;

  private constructor(
    readonly source: StartedServer,
    readonly target: StartedServer,
  ) {
    const endpoint = new URL(source.endpoint);
    this.client = new Client({
      endpoint,
      accessKey: CREDENTIALS.user,
      secretKey: CREDENTIALS.password,
      signsPayload: false,
    });
  }

  static async start(program: string): Promise<Pair> {
    const start = () => startServer(program, values.where, CREDENTIALS);
    await using unready = new AsyncDisposableStack();
    const owned = async () => unready.adopt(await start(), (server) => server.stop());
    const pair = new Pair(await owned(), await owned());
    const [from, to] = [siteOf(pair.source), siteOf(pair.target)];
    for (const [site, bucket] of [
      [from, "local"],
      [from, "sent"],
      [to, "sent"],
    ] as const)
      await makeVersionedBucket(site, bucket);
    await replicateBucket(from, to, "sent");
    unready.move();
    return pair;
  }

  /** Returns the paths. After `keys` keys it begins again with the first. */
  async put(bucket: string, count: number, body: Payload, keys = Number.POSITIVE_INFINITY): Promise<string[]> {
    const numbers = Array.from({ length: count }, () => this.serial++ % keys);
    const paths = numbers.map((number) => `/${bucket}/${number % 256}/${number}`);
    const clients = body.bytes.length > MIB ? 2 : body.bytes.length === 0 ? 64 : 16;
    await forEachLimit(paths, clients, async (path) => {
      const { status } = await this.client.send({ method: "PUT", path, body });
      if (status !== 200) throw new Error(`PUT ${path}: ${status}`);
    });
    return paths;
  }

  async arrival(paths: readonly string[], pollMs: number): Promise<void> {
    const client = new S3Client(this.target.endpoint, CREDENTIALS.user, CREDENTIALS.password);
    await forEachLimit(paths, 8, async (path) => {
      while ((await client.call("HEAD", path, { headers: LOCAL })).status !== 200) await Bun.sleep(pollMs);
    });
  }

  /** Returns the source's CPU time for each of `count` objects, in ms. */
  async cost(bucket: string, count: number, body: Payload, until: "stored" | "sent"): Promise<number> {
    const before = usageOf(this.source.pid).cpuSeconds;
    const paths = await this.put(bucket, count, body);
    if (until === "sent") await this.arrival(paths, 200).then(() => Bun.sleep(SETTLE_MS));
    return ((usageOf(this.source.pid).cpuSeconds - before) * 1000) / count;
  }

  async lag(): Promise<number> {
    const { text } = await this.client.send({ method: "GET", path: "/sent", query: "replication-metrics=2" }, true);
    return queuedIn({ text });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.close();
    await Promise.all([this.source.stop(), this.target.stop()]);
  }
}

/** Returns the source's CPU time for a PUT and its replication, in ms: of 4 KiB and of 64 MiB. */
async function sending(program: string): Promise<readonly [number, number]> {
  await using pair = await Pair.start(program);
  await pair.cost("sent", COUNT, SMALL, "sent");
  const small = await pair.cost("sent", COUNT, SMALL, "sent");
  const large = Payload.random(64 * MIB);
  await pair.cost("sent", 2, large, "sent");
  return [small, await pair.cost("sent", Number(values.large), large, "sent")];
}

async function delay(pair: Pair): Promise<void> {
  const delays: number[] = [];
  for (let i = 0; i < 10; i++) {
    await Bun.sleep(300);
    const paths = await pair.put("sent", 1, SMALL);
    const began = performance.now();
    await pair.arrival(paths, 2);
    delays.push(performance.now() - began);
  }
  show(
    "from the response to the idle target: median; maximum",
    `${median(delays).toFixed(0)} ms; ${Math.max(...delays).toFixed(0)} ms`,
  );
}

/** With the target stopped, a PUT on the replicated bucket pays for its mark and nothing else. */
async function marking(pair: Pair): Promise<void> {
  const ratios: number[] = [];
  for (let round = -1; round < ROUNDS; round++) {
    const order = round % 2 === 0 ? ["local", "sent"] : ["sent", "local"];
    const costs = new Map<string, number>();
    for (const bucket of order) costs.set(bucket, await pair.cost(bucket, COUNT, SMALL, "stored"));
    if (round >= 0) ratios.push((costs.get("sent") ?? 0) / (costs.get("local") ?? 0));
  }
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  show("PUT of 4 KiB, replicated bucket / other bucket", `x${median(ratios).toFixed(2)} (${range})`);
}

async function showBacklog(pid: number, lag: () => Promise<number>): Promise<void> {
  const began = performance.now();
  const count = await lag();
  const figures = `${(usageOf(pid).anonymousBytes / MIB).toFixed(0)} MiB; ${(performance.now() - began).toFixed(0)} ms`;
  show(`backlog of ${count.toLocaleString("en-US")}: memory; time to report the lag`, figures);
}

/** Writes fill the caches of the commit logs, so the bucket without a rule gets as many first. */
async function backlog(pair: Pair): Promise<void> {
  const count = Number(values.backlog);
  for (const bucket of ["local", "sent"]) {
    await pair.put(bucket, count, Payload.random(0), Math.ceil(count / VERSIONS_PER_KEY));
    await showBacklog(pair.source.pid, () => pair.lag());
  }
}

/** A million pending versions that exist only in the key index of one drive. The queue consists of nothing else. */
async function million(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const drive = stack.adopt(mkdtempSync(join(values.where, "bench-")), (path) => rmSync(path, { recursive: true }));
  const started = async () => stack.adopt(await serve(values.start, [drive], CREDENTIALS), (server) => server.stop());
  const report = async ({ pid, endpoint }: StartedServer): Promise<void> => {
    const client = new S3Client(endpoint, CREDENTIALS.user, CREDENTIALS.password);
    await Bun.sleep(5 * SETTLE_MS);
    await showBacklog(pid, async () =>
      queuedIn(await client.call("GET", "/listed", { query: "replication-metrics=2" })),
    );
  };
  const first = await started();
  const target = stack.adopt(await startServer(values.start, values.where, CREDENTIALS), (server) => server.stop());
  for (const server of [first, target]) await makeVersionedBucket(siteOf(server), "listed");
  await replicateBucket(siteOf(first), siteOf(target), "listed");
  const rules = await new S3Client(first.endpoint, CREDENTIALS.user, CREDENTIALS.password).call("GET", "/listed", {
    query: "replication=",
  });
  await target.stop();
  await report(first);
  await first.stop();
  const status = `${/arn:[^<]*/.exec(rules.text)?.[0]}=PENDING;`;
  await writeIndexes([drive], 1_000_000, new Map([[STATUS_KEY, Buffer.from(status)]]));
  await report(await started());
}

const runs = (part: string): boolean => values.only === "" || values.only === part;
if (runs("sending")) {
  const own = await sending(values.start);
  const minio = values.minio === "" ? null : await sending(values.minio);
  for (const [index, name] of ["4 KiB", "64 MiB"].entries()) {
    const [ms = 0, other] = [own[index], minio?.[index]];
    const ratio = other === undefined ? "" : `; MinIO ${other.toFixed(2)} ms; x${(ms / other).toFixed(2)}`;
    show(`PUT and replication of ${name}, processor time`, `${ms.toFixed(2)} ms${ratio}`);
  }
}
if (runs("million")) await million();
await using pair = await Pair.start(values.start);
if (runs("delay")) await delay(pair);
await pair.target.stop();
if (runs("marking")) await marking(pair);
if (runs("backlog")) await backlog(pair);
