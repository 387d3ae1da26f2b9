/**
 * Whether a server stays within its memory limit: the peak of its anonymous memory, which a cgroup cannot reclaim,
 * under one kind of load after the other. Exit status 1 if a peak is above the limit, or a request fails.
 * `bun bench/macro/memory.ts --start dist/sherd --where /mnt/disk [--limit 256] [--drives 4] [--only "100 kB"]`
 * `--limit` is in MiB; 0 passes none. The loads run twice: a second server has every kind of target, all are down, and
 * their queues are filled first. `--targets none` or `--targets down` runs one of the two.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { STATUS_SUMMARY } from "#base/observe/status/status-summary.ts";
import { BUCKETS, DeadTargets, demand, FAILURES, TIERED_OBJECTS } from "./dead-targets.ts";
import { type Call, Client, Payload, runLoad } from "./load.ts";
import { serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    limit: { type: "string", default: "256" },
    drives: { type: "string", default: "4" },
    only: { type: "string", default: "" },
    targets: { type: "string", default: "none,down" },
  },
});
const MIB = 1024 * 1024;
const LIMIT_BYTES = Number(values.limit) * MIB;
const SAMPLE_MS = 10;
const CREDENTIALS = { user: "bench-user", password: "bench-password" };

const LOADS = [
  { name: "100 kB", bytes: 100_000, objects: 3000, clients: 16 },
  { name: "100 B", bytes: 100, objects: 30_000, clients: 32 },
  { name: "1 MiB", bytes: MIB, objects: 512, clients: 48 },
  { name: "16 MiB", bytes: 16 * MIB, objects: 64, clients: 32 },
  // Last, because what it leaves behind would count for the next one.
  { name: "2 MiB, overload", bytes: 2 * MIB, objects: 1024, clients: 256, mayRefuse: true },
];

/** For each kind of failure. With keys this long, the three rounds fill the queues of a node with 256 MiB. */
const FILLING = { objects: 7_000, clients: 32, prefix: `${"k".repeat(200)}/` };
const RESTORE = new Payload(Buffer.from("<RestoreRequest><Days>1</Days></RestoreRequest>"));

interface Subject {
  readonly pid: number;
  readonly client: Client;
}

/** Returns the number of requests that failed. */
async function measure(
  { pid, client }: Subject,
  what: string,
  { objects: count, clients }: { readonly objects: number; readonly clients: number },
  callOf: (n: number) => Call,
): Promise<number> {
  const before = usageOf(pid);
  let peakBytes = before.anonymousBytes;
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, usageOf(pid).anonymousBytes);
  }, SAMPLE_MS);

  let next = 0;
  const call = (): Call | null => (next < count ? callOf(next++) : null);
  const result = await runLoad(client, { clients, seconds: 600, call }).finally(() => clearInterval(sampler));

  const cpuMs = ((usageOf(pid).cpuSeconds - before.cpuSeconds) * 1000) / count;
  const isAbove = LIMIT_BYTES > 0 && peakBytes > LIMIT_BYTES;
  if (isAbove) process.exitCode = 1;
  const peak = `peak ${(peakBytes / MIB).toFixed(0).padStart(4)} MiB`;
  const verdict = `${isAbove ? " ABOVE THE LIMIT" : ""} ${result.failures === 0 ? "" : `${result.failures} failed: ${result.firstFailure}`}`;
  process.stdout.write(`${what.padEnd(48)} ${peak}, ${cpuMs.toFixed(2).padStart(6)} CPU-ms each${verdict}\n`);
  return result.failures;
}

async function runLoads(subject: Subject, bucket: string): Promise<void> {
  for (const load of LOADS) {
    const { name, bytes, objects, clients, mayRefuse = false } = load;
    if (!name.includes(values.only)) continue;
    const body = Payload.random(bytes);
    const path = (n: number): string => `/${bucket}/${bytes}/${n}`;
    const put = (n: number): Call => ({ method: "PUT", path: path(n), body });
    const what = `${objects} × ${name}, ${clients} clients`;
    const failures = await measure(subject, `PUT ${what}`, load, put);
    if (mayRefuse) continue;

    const mixed = (n: number): Call => (n % 2 === 0 ? put(n) : { method: "GET", path: path(n) });
    if (failures + (await measure(subject, `PUT and GET ${what}`, load, mixed)) > 0) process.exitCode = 1;
  }
}

async function fillQueues(subject: Subject, targets: DeadTargets): Promise<void> {
  const body = Payload.random(100);

  for (const [round, failure] of FAILURES.entries()) {
    await targets.fail(failure);
    const callOf = (n: number): Call => {
      if (round > 0 || n >= TIERED_OBJECTS)
        return { method: "PUT", path: `/${BUCKETS[n % 2]}/${FILLING.prefix}${round}-${n}`, body };
      const path = `/tiered/old/${n}`;
      return n % 2 === 0 ? { method: "POST", path, query: "restore=", body: RESTORE } : { method: "DELETE", path };
    };
    if ((await measure(subject, `targets ${failure}`, FILLING, callOf)) > 0) process.exitCode = 1;
  }
}

async function printStuckQueues(client: Client): Promise<void> {
  const summary = await demand(client, { method: "GET", path: "/minio/admin/v3/sherd/summary" });
  const queues = STATUS_SUMMARY.parse(JSON.parse(summary)).stuckQueues.map(({ kind, length }) => `${kind} ${length}`);
  process.stdout.write(`stuck queues: ${queues.join(", ")}\n`);
}

async function run(hasTargets: boolean): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true }));
  const drives = Array.from({ length: Number(values.drives) }, (_, i) => join(folder, `d${i + 1}`));
  for (const drive of drives) mkdirSync(drive);

  const targets = hasTargets ? await DeadTargets.start(values.start, folder, CREDENTIALS) : null;
  cleanup.defer(() => targets?.stop());
  const limit = LIMIT_BYTES === 0 ? {} : { MINIO_MEMLIMIT: `${values.limit}MiB` };
  const server = await serve(values.start, drives, CREDENTIALS, { ...limit, ...targets?.environment });
  cleanup.defer(server.stop);
  const keys = { accessKey: CREDENTIALS.user, secretKey: CREDENTIALS.password };
  const client = new Client({ endpoint: new URL(server.endpoint), ...keys, signsPayload: false });
  cleanup.defer(() => client.close());

  const subject = { pid: server.pid, client };
  await targets?.setUp(server);
  if (targets === null) await demand(client, { method: "PUT", path: "/bucket" });
  else await fillQueues(subject, targets);

  await runLoads(subject, targets === null ? "bucket" : "mirrored");
  if (targets !== null) await printStuckQueues(client);
}

if (values.targets.includes("none")) await run(false);
if (values.targets.includes("down")) await run(true);
