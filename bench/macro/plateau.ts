/**
 * Whether memory stops growing when no limit is set. It fills the caches quickly, and then keeps the amount of data
 * constant under requests with ever new names. Exit status 1 if a request fails, or if a node's memory still grows.
 * `bun bench/macro/plateau.ts --where /mnt/disk [--start dist/sherd] [--nodes 4] [--minutes 60]`
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { ENGINE_OPTIONS } from "#base/sys/process-life.ts";
import { NodeProcesses } from "../../test/support/node-processes.ts";
import { type Answer, S3Client } from "../../test/support/s3-client.ts";
import { ServerProcess } from "../../test/support/server-process.ts";
import { inParallel } from "../minio/workloads.ts";
import { usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    nodes: { type: "string", default: "1" },
    minutes: { type: "string", default: "60" },
  },
});
const MIB = 1024 * 1024;
const CLIENTS = 16;
/** More than a drive remembers. */
const KEYS = 70_000;
/** With their policies, more than the caches of buckets and of compiled policies hold. */
const BUCKETS = 1_800;
/** In the hour, every kind of request is sent once in this time. */
const ROUND_MS = 400;
const SAMPLE_MS = 10_000;
/** The lowest sample of the last third against that of the middle one. A sawtooth passes, a slope does not. */
const GROWTH_MAX = 1.1;

const SMALL = Buffer.alloc(500);
const LARGE = Buffer.alloc(2 * MIB);
const ENCRYPTED = { "x-amz-server-side-encryption": "AES256" };
const OPTIONS = {
  program: [resolve(values.start)],
  env: { ...ENGINE_OPTIONS, SHERD_KMS_SECRET_KEY: `bench:${Buffer.alloc(32, "bench").toString("base64")}` },
};

async function expectStatus(status: number, request: Promise<Answer>): Promise<Answer> {
  const answer = await request;
  if (answer.status !== status) throw new Error(`status ${answer.status} instead of ${status}: ${answer.text}`);
  return answer;
}

const keyOf = (n: number): string => `/keys/${n % 100}/${Bun.hash(String(n))}`;
const bucketOf = (n: number): string => `bucket-${n % BUCKETS}`;

/** About 19 KB, and different for each `n`. */
function policyOf(n: number): string {
  const resources = Array.from({ length: 400 }, (_, i) => `arn:aws:s3:::${bucketOf(n)}/public/${n}/${i}/*`);
  const statement = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: resources };
  return JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
}

async function replaceKey(client: S3Client, n: number): Promise<void> {
  await expectStatus(200, client.put(keyOf(n), SMALL, ENCRYPTED));
  if (n >= KEYS) await expectStatus(204, client.delete(keyOf(n - KEYS)));
}

async function replacePolicy(client: S3Client, n: number): Promise<void> {
  await expectStatus(204, client.call("PUT", `/${bucketOf(n)}`, { query: "policy=", body: policyOf(n) }));
}

/** Every node reads the bucket, and compiles its policy. */
async function askAnonymously(clients: readonly S3Client[], n: number): Promise<void> {
  for (const client of clients) await (await fetch(client.urlOf(`/${bucketOf(n)}/private`))).bytes();
}

async function abortUpload(client: S3Client, n: number): Promise<void> {
  const path = `/keys/upload-${n}`;
  const { text } = await expectStatus(200, client.call("POST", path, { query: "uploads=" }));
  await expectStatus(204, client.delete(path, `uploadId=${/<UploadId>(.*?)</.exec(text)?.[1]}`));
}

async function signAsStranger(client: S3Client, n: number): Promise<void> {
  await expectStatus(403, new S3Client(client.endpoint, `stranger-${n}`, "wrong-secret").get(`/no-bucket-${n}`));
}

async function moveLargeObject(client: S3Client, n: number): Promise<void> {
  await expectStatus(200, client.put(`/keys/large-${n % CLIENTS}`, LARGE));
  await expectStatus(200, client.get(`/keys/large-${n % CLIENTS}`));
}

class Trial {
  constructor(
    private readonly servers: readonly ServerProcess[],
    private readonly clients: readonly S3Client[],
  ) {}

  async fill(): Promise<void> {
    await expectStatus(200, this.clientOf(0).put("/keys", ""));
    await this.repeat("large objects", 256, moveLargeObject);
    await this.repeat("keys", KEYS, replaceKey);
    await this.repeat("uploads", 9_000, abortUpload);
    await this.repeat("strangers", 25_000, signAsStranger);

    await this.repeat("buckets", BUCKETS, async (client, n) => {
      await expectStatus(200, client.put(`/${bucketOf(n)}`, ""));
      await replacePolicy(client, n);
      await askAnonymously(this.clients, n);
    });
  }

  /** Returns the samples: the MiB of each node. */
  async hold(): Promise<number[][]> {
    const samples: number[][] = [];
    const beganMs = performance.now();

    for (let n = KEYS; performance.now() - beganMs < Number(values.minutes) * 60_000; n++) {
      await Promise.all([this.round(n), Bun.sleep(ROUND_MS)]);
      if (performance.now() - beganMs < samples.length * SAMPLE_MS) continue;

      samples.push(this.sample());
      if (samples.length % 30 === 0) this.report(`minute ${((performance.now() - beganMs) / 60_000).toFixed(0)}`);
    }
    return samples;
  }

  private async round(n: number): Promise<void> {
    const client = this.clientOf(n);
    await replaceKey(client, n);
    await expectStatus(200, client.get(keyOf(n - Math.floor(Math.random() * KEYS))));
    await signAsStranger(client, n);

    // Five and the numbers of nodes have no common factor, so each node gets each of these.
    if (n % 5 === 0) await abortUpload(client, n);
    if (n % 5 === 1) await replacePolicy(client, n);
    if (n % 5 === 2) await askAnonymously(this.clients, n - 1);
    if (n % 5 === 3) await expectStatus(200, client.get("/keys", `list-type=2&max-keys=50&prefix=${n % 100}%2F`));
    if (n % 25 === 4) await moveLargeObject(client, n);
  }

  private async repeat(what: string, count: number, work: (client: S3Client, n: number) => Promise<void>) {
    await inParallel(CLIENTS, count, (n) => work(this.clientOf(n), n));
    this.report(`${count} ${what}`);
  }

  private clientOf(n: number): S3Client {
    return this.clients[n % this.clients.length] as S3Client;
  }

  private sample(): number[] {
    return this.servers.map(({ pid }) => Math.round(usageOf(pid).anonymousBytes / MIB));
  }

  private report(what: string): void {
    process.stdout.write(`${what.padEnd(20)} ${this.sample().join(", ")} MiB\n`);
  }
}

async function run(trial: Trial): Promise<void> {
  await trial.fill();
  const samples = await trial.hold();
  const third = Math.floor(samples.length / 3);

  for (const node of samples[0]?.keys() ?? []) {
    const series = samples.map((sample) => sample[node] as number);
    const thirds = [0, 1, 2].map((i) => series.slice(i * third, (i + 1) * third));
    const ranges = thirds.map((part) => `${Math.min(...part)} to ${Math.max(...part)}`);

    const [, middle = 0, last = 0] = thirds.map((part) => Math.min(...part));
    const grows = last > GROWTH_MAX * middle;
    if (grows) process.exitCode = 1;
    process.stdout.write(`node ${node + 1}, MiB in each third: ${ranges.join(", ")}${grows ? ": IT GROWS" : ""}\n`);
  }
}

const folder = mkdtempSync(resolve(values.where, "plateau-"));
try {
  if (values.nodes === "1") {
    for (const drive of [1, 2, 3, 4]) mkdirSync(`${folder}/d${drive}`);
    await using server = await ServerProcess.start({ ...OPTIONS, cwd: folder, flags: ["--allow-root-drive"] });
    await run(new Trial([server], [server.client]));
  } else {
    await using nodes = await NodeProcesses.create(folder, { count: Number(values.nodes), options: () => OPTIONS });
    await nodes.start(...nodes.numbers);

    const servers = nodes.numbers.map((number) => nodes.node(number));
    const clients = nodes.numbers.map((number) => nodes.client(number));
    await run(new Trial(servers, clients));
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
