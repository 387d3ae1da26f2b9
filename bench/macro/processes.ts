/**
 * Measures what limits one node on many cores: the CPU time per operation of the whole server, and of its busiest
 * JavaScript thread. The other threads belong to pools that grow with the number of cores.
 *
 * `bun bench/macro/processes.ts [OPTIONS] BINARY`
 *
 *   --drives N        16 by default. Several drives are measured over TLS, and the table has the computed rates on
 *                     more cores. One drive is measured over plain HTTP with signed bodies, and compared with MinIO
 *   --processes LIST  1,2,4,8 by default, or 1,2,4 for one drive
 *   --seconds N       the duration of each measurement, 2 by default
 *   --warm-up N       the longest warm-up of a workload in seconds per process, 2 by default for one drive
 *   --only TEXT       selects workloads by name
 *   --minio FILE      MinIO's executable, by default `minio` from the PATH
 *   --where DIR       the folder for the drives
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { makeCertificate } from "../minio/deployment.ts";
import { type Call, Client, type LoadResult, Payload, runLoad } from "./load.ts";
import { freePort, serve, usageOf } from "./server-process.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    processes: { type: "string" },
    drives: { type: "string", default: "16" },
    seconds: { type: "string", default: "2" },
    "warm-up": { type: "string" },
    minio: { type: "string", default: "minio" },
    only: { type: "string", default: "" },
    where: { type: "string", default: "/var/tmp" },
  },
});
const BINARY = resolve(positionals[0] ?? "dist/sherd");
const KEYS = { accessKey: "bench-user", secretKey: "bench-password" };
const CORES = [8, 32];
const KIB = 1024;
const MIB = 1024 * KIB;
const UNLIMITED = Number.POSITIVE_INFINITY;

const IS_ONE_DRIVE = values.drives === "1";
const PROCESSES = (values.processes ?? (IS_ONE_DRIVE ? "1,2,4" : "1,2,4,8")).split(",").map(Number);
const WARM_UP_SECONDS = Number(values["warm-up"] ?? (IS_ONE_DRIVE ? 2 : UNLIMITED));

interface Workload {
  readonly method: "GET" | "PUT";
  readonly sizeBytes: number;
  /** The number of different keys. */
  readonly objects: number;
  /** Both for each process. The optimizing compilers need the requests of the warm-up. */
  readonly clients: number;
  readonly warmUp: number;
}

const ON_SEVERAL_DRIVES: readonly Workload[] = [
  { method: "GET", sizeBytes: 4 * KIB, objects: 256, clients: 32, warmUp: 12_000 },
  { method: "GET", sizeBytes: 16 * MIB, objects: 4, clients: 12, warmUp: 12 },
  { method: "PUT", sizeBytes: 4 * KIB, objects: UNLIMITED, clients: 32, warmUp: 1_000 },
];
const ON_ONE_DRIVE: readonly Workload[] = [
  { method: "GET", sizeBytes: 4 * KIB, objects: 256, clients: 20, warmUp: 12_000 },
  { method: "GET", sizeBytes: 256 * KIB, objects: 64, clients: 20, warmUp: 2_000 },
  { method: "GET", sizeBytes: 10 * MIB, objects: 4, clients: 6, warmUp: 40 },
  { method: "PUT", sizeBytes: 16 * KIB, objects: UNLIMITED, clients: 20, warmUp: 2_000 },
  { method: "PUT", sizeBytes: 256 * KIB, objects: UNLIMITED, clients: 20, warmUp: 400 },
  { method: "PUT", sizeBytes: 10 * MIB, objects: 64, clients: 6, warmUp: 6 },
];

interface Server {
  readonly pid: number;
  readonly processes: number;
  readonly endpoint: string;
  /** The server's certificate as PEM, if the server uses TLS. */
  readonly ca?: string | undefined;
}

interface Measurement {
  readonly perSecond: number;
  /** CPU time per operation of all threads, and of the busiest main thread. */
  readonly totalMs: number;
  readonly busiestMs: number;
}

/** By the name of the workload. */
type Measurements = ReadonlyMap<string, Measurement>;

function nameOf({ method, sizeBytes }: Workload): string {
  return sizeBytes < MIB ? `${method} ${sizeBytes / KIB} KiB` : `${method} ${sizeBytes / MIB} MiB`;
}

function processTree(pid: number): number[] {
  return [pid, ...readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean).map(Number)];
}

function cpuMsOf(pid: number): { readonly total: number; readonly mainThread: number } {
  const mainThreadNs = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8"), 10);
  return { total: 1000 * usageOf(pid).cpuSeconds, mainThread: mainThreadNs / 1e6 };
}

async function load(client: Client, clients: number, seconds: number, call: () => Call | null): Promise<LoadResult> {
  const result = await runLoad(client, { clients, seconds, call });
  if (result.failures > 0) throw new Error(result.firstFailure);
  return result;
}

async function measure(client: Client, { pid, processes }: Server, workload: Workload): Promise<Measurement> {
  const { method, sizeBytes, objects } = workload;
  const body = Payload.random(sizeBytes);
  let sent = 0;
  const nextPath = (): string => `/bench/${method}-${sizeBytes}-${sent++ % objects}`;
  const put = (): Call => ({ method: "PUT", path: nextPath(), body });
  const get = (): Call => ({ method: "GET", path: nextPath(), wantBytes: sizeBytes });

  const clients = workload.clients * processes;
  const call = method === "GET" ? get : put;
  if (method === "GET") await load(client, clients, UNLIMITED, () => (sent < objects ? put() : null));
  const warmUpEnd = sent + workload.warmUp * processes;
  await load(client, clients, WARM_UP_SECONDS * processes, () => (sent < warmUpEnd ? call() : null));

  const before = new Map(processTree(pid).map((member) => [member, cpuMsOf(member)]));
  const { operations, seconds } = await load(client, clients, Number(values.seconds), call);

  let total = 0;
  let busiest = 0;
  for (const [member, start] of before) {
    const end = cpuMsOf(member);
    total += end.total - start.total;
    busiest = Math.max(busiest, end.mainThread - start.mainThread);
  }
  return { perSecond: operations / seconds, totalMs: total / operations, busiestMs: busiest / operations };
}

async function measureAll(server: Server, title: string): Promise<Measurements> {
  const measurements = new Map<string, Measurement>();
  for (const workload of IS_ONE_DRIVE ? ON_ONE_DRIVE : ON_SEVERAL_DRIVES) {
    if (!nameOf(workload).includes(values.only)) continue;

    // A client reuses its most recent connections, which are all to the process that finished last.
    const client = new Client({
      ...KEYS,
      endpoint: new URL(server.endpoint),
      signsPayload: IS_ONE_DRIVE,
      ca: server.ca,
    });
    try {
      if (measurements.size === 0) await client.send({ method: "PUT", path: "/bench" });
      measurements.set(nameOf(workload), await measure(client, server, workload));
    } finally {
      client.close();
    }
  }

  const bytes = processTree(server.pid).reduce((sum, pid) => sum + usageOf(pid).anonymousBytes, 0);
  console.error(`${title} holds ${Math.round(bytes / MIB)} MiB of anonymous memory`);
  return measurements;
}

async function measureSherd(processes: number, cwd: string): Promise<Measurements> {
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ["--json", "--address", address, "--processes", String(processes)];
  let ca: string | undefined;
  if (IS_ONE_DRIVE) {
    flags.push("./d1");
  } else {
    await makeCertificate(join(cwd, "certs"));
    ca = readFileSync(join(cwd, "certs/public.crt"), "utf8");
    flags.push("--certs-dir", "certs", `./d{1...${values.drives}}`);
  }

  const server = Bun.spawn([BINARY, "server", ...flags], {
    cwd,
    env: { SHERD_ROOT_USER: KEYS.accessKey, SHERD_ROOT_PASSWORD: KEYS.secretKey },
    stdout: Bun.file(join(cwd, "log")),
  });
  try {
    while (!readFileSync(join(cwd, "log"), "utf8").includes('"listening"') && server.exitCode === null)
      await Bun.sleep(50);

    const endpoint = `${ca === undefined ? "http" : "https"}://${address}`;
    return await measureAll({ pid: server.pid, processes, endpoint, ca }, `sherd with --processes ${processes}`);
  } finally {
    server.kill("SIGKILL"); // its drives are removed anyway
    await server.exited;
  }
}

async function measureMinio(folder: string): Promise<Measurements> {
  const server = await serve(values.minio, [folder], { user: KEYS.accessKey, password: KEYS.secretKey });
  try {
    return await measureAll({ pid: server.pid, processes: 1, endpoint: server.endpoint }, "MinIO");
  } finally {
    await server.stop();
  }
}

async function inNewFolder(work: (folder: string) => Promise<Measurements>): Promise<Measurements> {
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  try {
    return await work(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** The rates at which either all cores or one thread is fully used. */
function computedRates({ totalMs, busiestMs }: Measurement): number[] {
  return CORES.map((cores) => Math.round(1000 / Math.max(totalMs / cores, busiestMs)));
}

/** MinIO's CPU time, and the number of cores from which MinIO is faster if it scales perfectly. */
function comparison(sherd: Measurement, minio: Measurement): string[] {
  const cores = minio.totalMs < sherd.totalMs ? "any" : (minio.totalMs / sherd.busiestMs).toFixed(1);
  return [minio.totalMs.toFixed(3), cores];
}

function printRow(cells: readonly (string | number)[]): void {
  console.log(`| ${cells.join(" | ")} |`);
}

const ofMinio = IS_ONE_DRIVE ? await inNewFolder(measureMinio) : null;
const computedColumns = IS_ONE_DRIVE
  ? ["MinIO's CPU ms each", "cores from which MinIO is faster"]
  : CORES.map((cores) => `computed for ${cores} cores`);
printRow(["workload", "processes", "operations/s", "CPU ms each", "busiest thread", ...computedColumns]);
console.log("|---|---|---|---|---|---|---|");

for (const processes of PROCESSES) {
  for (const [name, sherd] of await inNewFolder((folder) => measureSherd(processes, folder))) {
    const minio = ofMinio?.get(name);
    const busiest = `${sherd.busiestMs.toFixed(3)} ms, ${Math.round((100 * sherd.busiestMs) / sherd.totalMs)} %`;
    const computed = minio === undefined ? computedRates(sherd) : comparison(sherd, minio);
    printRow([name, processes, Math.round(sherd.perSecond), sherd.totalMs.toFixed(3), busiest, ...computed]);
  }
}
