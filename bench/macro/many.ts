/**
 * What listings and lookups cost when the store has 10,000 of their things: CPU time of the server for the first
 * request after a start and for later ones, and its memory. A request about one name must not depend on the count.
 * `bun bench/macro/many.ts --start dist/sherd --where /dev/shm [--count 10000] [--only buckets,uploads,parts,versions]`
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { setVersion } from "../../test/support/set-version.ts";
import { type Call, Client, Payload, runLoad } from "./load.ts";
import { type StartedServer, serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    count: { type: "string", default: "10000" },
    only: { type: "string", default: "buckets,uploads,parts,versions" },
  },
});
const COUNT = Number(values.count);
const CREDENTIALS = { user: "bench-user", password: "bench-password" };
/** A request is repeated until it has used so much CPU time, which is counted in steps of 10 ms. */
const MEASURED_MS = 200;
const REPEATS_MAX = 200;
const BYTE = new Payload(Buffer.from("x"));
const VERSIONING = new Payload(
  Buffer.from("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
);

const numbered = (n: number): string => String(n).padStart(6, "0");
const get = (path: string, query = ""): Call => ({ method: "GET", path, ...(query === "" ? {} : { query }) });

class Bench {
  readonly drives: readonly string[];
  private server!: StartedServer;
  private client!: Client;

  constructor(folder: string) {
    this.drives = [1, 2, 3, 4].map((i) => join(folder, `d${i}`));
    for (const drive of this.drives) mkdirSync(drive);
  }

  async start(): Promise<void> {
    this.server = await serve(values.start, this.drives, CREDENTIALS, { MINIO_PROMETHEUS_AUTH_TYPE: "public" });
    const keys = { accessKey: CREDENTIALS.user, secretKey: CREDENTIALS.password };
    this.client = new Client({ endpoint: new URL(this.server.endpoint), ...keys, signsPayload: true });
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.server.stop();
  }

  async restart(between = (): void => undefined): Promise<void> {
    await this.stop();
    between();
    await this.start();
    this.report("start", `${this.cpuMs().toFixed(0).padStart(6)} ms`);
  }

  async text(call: Call): Promise<string> {
    return (await this.client.send(call, true)).text;
  }

  async fill(what: string, callOf: (n: number) => Call): Promise<void> {
    let next = 0;
    const before = this.cpuMs();
    const call = (): Call | null => (next < COUNT ? callOf(next++) : null);
    const { failures, firstFailure } = await runLoad(this.client, { clients: 16, seconds: 3600, call });
    if (failures > 0) throw new Error(firstFailure);
    this.report(what, `${((this.cpuMs() - before) / COUNT).toFixed(2).padStart(6)} ms each`);
  }

  async measure(what: string, call: Call): Promise<void> {
    const before = this.cpuMs();
    const { status, bytes } = await this.client.send(call);
    const afterFirst = this.cpuMs();
    let repeats = 0;
    for (; repeats < REPEATS_MAX && this.cpuMs() - afterFirst < MEASURED_MS; repeats++) await this.client.send(call);
    const first = (afterFirst - before).toFixed(0).padStart(6);
    const later = ((this.cpuMs() - afterFirst) / repeats).toFixed(1).padStart(7);
    this.report(what, `${first} ms, then ${later} ms, status ${status}, ${bytes} bytes`);
  }

  private cpuMs(): number {
    return usageOf(this.server.pid).cpuSeconds * 1000;
  }

  private report(what: string, cost: string): void {
    const memory = (usageOf(this.server.pid).anonymousBytes / 2 ** 20).toFixed(0).padStart(4);
    process.stdout.write(`  ${what.padEnd(44)} ${memory} MiB ${cost}\n`);
  }
}

async function buckets(bench: Bench): Promise<void> {
  await bench.fill("CreateBucket", (n) => ({ method: "PUT", path: `/bucket-${numbered(n)}` }));
  await bench.fill("PutObject, one in each", (n) => ({ method: "PUT", path: `/bucket-${numbered(n)}/k`, body: BYTE }));
  await bench.restart();
  await bench.measure("HeadBucket", { method: "HEAD", path: "/bucket-000000" });
  await bench.measure("HeadBucket, missing", { method: "HEAD", path: "/missing" });
  await bench.measure("ListBuckets, a page of 10", get("/", "max-buckets=10"));
  await bench.measure("ListBuckets", get("/"));
  await bench.measure("admin info", get("/minio/admin/v3/info"));
  await bench.measure("admin data usage", get("/minio/admin/v3/datausageinfo"));
  await bench.measure("admin account info", get("/minio/admin/v3/accountinfo"));
  for (const kind of ["cluster", "node", "bucket"])
    await bench.measure(`metrics of the ${kind}`, get(`/minio/v2/metrics/${kind}`));
  await bench.measure("health", get("/minio/health/cluster"));
}

async function uploads(bench: Bench): Promise<void> {
  for (const path of ["/busy", "/quiet"]) await bench.text({ method: "PUT", path });
  const begin = (n: number): Call => ({ method: "POST", path: `/busy/key-${numbered(n)}`, query: "uploads=" });
  await bench.fill("CreateMultipartUpload", begin);
  await bench.restart();
  await bench.measure("ListMultipartUploads, another bucket", get("/quiet", "uploads="));
  await bench.measure("ListMultipartUploads, one key", get("/busy", "prefix=key-000007&uploads="));
  await bench.measure("ListMultipartUploads, a page of 10", get("/busy", "max-uploads=10&uploads="));
  await bench.measure("ListMultipartUploads, a page of 1,000", get("/busy", "uploads="));
}

async function parts(bench: Bench): Promise<void> {
  await bench.text({ method: "PUT", path: "/bucket" });
  const begun = await bench.text({ method: "POST", path: "/bucket/key", query: "uploads=" });
  const upload = `uploadId=${/<UploadId>([^<]*)/.exec(begun)?.[1]}`;
  const part = (n: number): Call => {
    return { method: "PUT", path: "/bucket/key", query: `partNumber=${n + 1}&${upload}`, body: BYTE };
  };
  await bench.fill("UploadPart", part);
  await bench.restart();
  await bench.measure("ListParts, a page of 10", get("/bucket/key", `max-parts=10&${upload}`));
  await bench.measure("ListParts, a page of 1,000", get("/bucket/key", upload));
  await bench.measure("UploadPart, once more", part(0));
}

/** Repeats the newest version of a key in the stopped store, which is much quicker than as many requests. */
function multiplyNewest(drives: readonly string[], key: string): void {
  const ids = Array.from({ length: COUNT - 1 }, () => crypto.randomUUID());
  for (const drive of drives) {
    const file = join(drive, key, "xl.meta");
    const meta = XlMeta.decode(readFileSync(file));
    const newest = decodeVersion(meta.versions[0]?.body as Uint8Array);
    const inline = meta.inlineData(newest.versionId);
    for (const [i, versionId] of ids.entries())
      setVersion(meta, { ...newest, versionId, modTime: newest.modTime + BigInt(i + 1) }, inline);
    writeFileSync(file, meta.encode());
    rmSync(join(drive, ".minio.sys/sherd/index.db"), { force: true });
  }
}

async function versions(bench: Bench): Promise<void> {
  await bench.text({ method: "PUT", path: "/bucket" });
  await bench.text({ method: "PUT", path: "/bucket", query: "versioning=", body: VERSIONING });
  for (const key of ["versions", "markers", "zebra"])
    await bench.text({ method: "PUT", path: `/bucket/${key}`, body: BYTE });
  await bench.text({ method: "DELETE", path: "/bucket/markers" });
  await bench.restart(() => {
    for (const key of ["bucket/versions", "bucket/markers"]) multiplyNewest(bench.drives, key);
  });
  await bench.measure("ListObjectsV2", get("/bucket", "list-type=2"));
  await bench.measure("GetObject, the latest version", get("/bucket/versions"));
  await bench.measure("HeadObject behind delete markers", { method: "HEAD", path: "/bucket/markers" });
  await bench.measure("ListObjectVersions, a page of 10", get("/bucket", "max-keys=10&versions="));
  await bench.measure("ListObjectVersions, a page of 1,000", get("/bucket", "prefix=versions&versions="));
  await bench.fill("DeleteObject, a marker on each key", (n) => ({ method: "DELETE", path: `/bucket/gone/${n}` }));
  await bench.measure("ListObjectsV2, one key behind deleted keys", get("/bucket", "list-type=2&max-keys=1"));
  await bench.measure("ListObjectsV2, the same with a delimiter", get("/bucket", "delimiter=%2F&list-type=2"));
}

for (const [name, scenario] of Object.entries({ buckets, uploads, parts, versions })) {
  if (!values.only.split(",").includes(name)) continue;
  process.stdout.write(`${COUNT} ${name}\n`);
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  const bench = new Bench(folder);
  await bench.start();
  try {
    await scenario(bench);
  } finally {
    await bench.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}
