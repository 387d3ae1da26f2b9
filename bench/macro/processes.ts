/**
 * One node with 1, 2, 4 and 8 processes, over TLS: the rate, the CPU time per operation, and the share of the busiest
 * thread. From the last two it computes the rate that more cores allow.
 * `bun bench/macro/processes.ts [--processes 1,2,4,8] [--drives 16] [--seconds 2] [--only TEXT] [--where DIR] BINARY`.
 * `--only` picks workloads by name. For processes without drives: `--drives 4 --processes 4,8`.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { makeCertificate } from "../minio/deployment.ts";
import { type Call, Client, type LoadResult, Payload, runLoad } from "./load.ts";
import { freePort, usageOf } from "./server-process.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    processes: { type: "string", default: "1,2,4,8" },
    drives: { type: "string", default: "16" },
    seconds: { type: "string", default: "2" },
    only: { type: "string", default: "" },
    where: { type: "string", default: "/var/tmp" },
  },
});
const BINARY = resolve(positionals[0] ?? "dist/sherd");
const KEYS = { accessKey: "bench-user", secretKey: "bench-password" };
const CORES = [8, 32];
const SMALL = Payload.random(4096);
const LARGE = Payload.random(16 * 1024 * 1024);
const OBJECTS = { small: 256, large: 4 };

interface Workload {
  readonly name: string;
  /** Both for each process. The optimizing compilers need the requests of the warm-up. */
  readonly clients: number;
  readonly warmUp: number;
  readonly call: (n: number) => Call;
}

function get(kind: keyof typeof OBJECTS, { bytes }: Payload): Workload["call"] {
  return (n) => ({ method: "GET", path: `/bench/${kind}-${n % OBJECTS[kind]}`, wantBytes: bytes.length });
}
function put(kind: keyof typeof OBJECTS, body: Payload): Workload["call"] {
  return (n) => ({ method: "PUT", path: `/bench/${kind}-${n % OBJECTS[kind]}`, body });
}

const WORKLOADS: readonly Workload[] = [
  { name: "GET 4 KiB", clients: 32, warmUp: 12_000, call: get("small", SMALL) },
  { name: "GET 16 MiB", clients: 12, warmUp: 12, call: get("large", LARGE) },
  { name: "PUT 4 KiB", clients: 32, warmUp: 1_000, call: (n) => ({ method: "PUT", path: `/bench/${n}`, body: SMALL }) },
];

function processTree(pid: number): number[] {
  return [pid, ...readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ").filter(Boolean).map(Number)];
}

/** By thread id: its CPU time in seconds. */
function threadSeconds(pid: number): Map<string, number> {
  const seconds = new Map<string, number>();
  for (const process of processTree(pid))
    for (const thread of readdirSync(`/proc/${process}/task`))
      try {
        seconds.set(
          thread,
          Number.parseInt(readFileSync(`/proc/${process}/task/${thread}/schedstat`, "utf8"), 10) / 1e9,
        );
      } catch (error) {
        if (!["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
      }
  return seconds;
}

async function load(client: Client, clients: number, seconds: number, call: () => Call | null): Promise<LoadResult> {
  const result = await runLoad(client, { clients, seconds, call });
  if (result.failures > 0) throw new Error(result.firstFailure);
  return result;
}

async function measure(client: Client, pid: number, processes: number, workload: Workload): Promise<void> {
  const clients = workload.clients * processes;
  let n = 0;
  await load(client, clients, Number.POSITIVE_INFINITY, () =>
    n < workload.warmUp * processes ? workload.call(n++) : null,
  );
  const before = threadSeconds(pid);
  const { operations, seconds } = await load(client, clients, Number(values.seconds), () => workload.call(n++));
  const spent = Array.from(threadSeconds(pid), ([thread, after]) => after - (before.get(thread) ?? 0));
  const [all, busiest] = [spent.reduce((sum, one) => sum + one, 0), Math.max(...spent)];
  // Either all cores are busy, or one thread is.
  const computed = CORES.map((cores) => Math.round(operations / Math.max(all / cores, busiest)));
  const cells = [Math.round(operations / seconds), ((1000 * all) / operations).toFixed(3)];
  const share = `${((1000 * busiest) / operations).toFixed(3)} ms, ${Math.round((100 * busiest) / all)} %`;
  console.log(`| ${[workload.name, processes, ...cells, share, ...computed].join(" | ")} |`);
}

async function run(processes: number, cwd: string): Promise<void> {
  await makeCertificate(join(cwd, "certs"));
  const ca = readFileSync(join(cwd, "certs/public.crt"), "utf8");
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ["--json", "--address", address, "--certs-dir", "certs", "--processes", String(processes)];
  const server = Bun.spawn([BINARY, "server", ...flags, `./d{1...${values.drives}}`], {
    cwd,
    env: { SHERD_ROOT_USER: KEYS.accessKey, SHERD_ROOT_PASSWORD: KEYS.secretKey },
    stdout: Bun.file(join(cwd, "log")),
  });
  const connect = (): Client =>
    new Client({ endpoint: new URL(`https://${address}`), ...KEYS, signsPayload: false, ca });
  let client = connect();
  try {
    while (!readFileSync(join(cwd, "log"), "utf8").includes('"listening"') && server.exitCode === null)
      await Bun.sleep(50);
    await client.send({ method: "PUT", path: "/bench" });
    const fill = [
      ...Array.from({ length: OBJECTS.small }, (_, n) => put("small", SMALL)(n)),
      ...Array.from({ length: OBJECTS.large }, (_, n) => put("large", LARGE)(n)),
    ];
    await load(client, 16, Number.POSITIVE_INFINITY, () => fill.pop() ?? null);
    for (const workload of WORKLOADS.filter(({ name }) => name.includes(values.only))) {
      // A client reuses its most recent connections, which are all to the process that finished last.
      client.close();
      client = connect();
      await measure(client, server.pid, processes, workload);
    }
    const bytes = processTree(server.pid).reduce((sum, pid) => sum + usageOf(pid).anonymousBytes, 0);
    console.error(`${processes} processes hold ${Math.round(bytes / 2 ** 20)} MiB of anonymous memory`);
  } finally {
    client.close();
    server.kill("SIGKILL"); // its drives are removed anyway
    await server.exited;
  }
}

const computedColumns = CORES.map((cores) => `computed for ${cores} cores`).join(" | ");
console.log(`| workload | processes | operations/s | CPU ms each | busiest thread | ${computedColumns} |`);
console.log("|---|---|---|---|---|---|---|");
for (const processes of values.processes.split(",").map(Number)) {
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  try {
    await run(processes, folder);
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
