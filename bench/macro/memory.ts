/**
 * Whether a server stays within its memory limit: the peak of its anonymous memory, which a cgroup cannot reclaim,
 * under one kind of load after the other. Exit status 1 if a peak is above the limit, or a request fails.
 * `bun bench/macro/memory.ts --start dist/sherd --where /mnt/disk [--limit 256] [--drives 4] [--only "100 kB"]`
 * `--limit` is in MiB; 0 passes none.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { type Call, Client, Payload, runLoad } from "./load.ts";
import { serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    limit: { type: "string", default: "256" },
    drives: { type: "string", default: "4" },
    only: { type: "string", default: "" },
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
  { name: "2 MiB, overload", bytes: 2 * MIB, objects: 1024, clients: 256, mayRefuse: true },
  { name: "16 MiB", bytes: 16 * MIB, objects: 64, clients: 32 },
];

const folder = mkdtempSync(join(resolve(values.where), "bench-"));
const drives = Array.from({ length: Number(values.drives) }, (_, i) => join(folder, `d${i + 1}`));
for (const drive of drives) mkdirSync(drive);
const environment = LIMIT_BYTES === 0 ? {} : { MINIO_MEMLIMIT: `${values.limit}MiB` };
const server = await serve(values.start, drives, CREDENTIALS, environment);
const keys = { accessKey: CREDENTIALS.user, secretKey: CREDENTIALS.password };
const client = new Client({ endpoint: new URL(server.endpoint), ...keys, signsPayload: false });
let peakBytes = 0;
const sampler = setInterval(() => {
  peakBytes = Math.max(peakBytes, usageOf(server.pid).anonymousBytes);
}, SAMPLE_MS);

async function measure(what: string, count: number, clients: number, callOf: (n: number) => Call): Promise<number> {
  const before = usageOf(server.pid);
  peakBytes = before.anonymousBytes;
  let next = 0;
  const result = await runLoad(client, { clients, seconds: 600, call: () => (next < count ? callOf(next++) : null) });
  const cpuMs = ((usageOf(server.pid).cpuSeconds - before.cpuSeconds) * 1000) / count;
  const isAbove = LIMIT_BYTES > 0 && peakBytes > LIMIT_BYTES;
  if (isAbove) process.exitCode = 1;
  const peak = `peak ${(peakBytes / MIB).toFixed(0).padStart(4)} MiB`;
  const verdict = `${isAbove ? " ABOVE THE LIMIT" : ""} ${result.failures === 0 ? "" : `${result.failures} failed: ${result.firstFailure}`}`;
  process.stdout.write(`${what.padEnd(40)} ${peak}, ${cpuMs.toFixed(2).padStart(6)} CPU-ms each${verdict}\n`);
  return result.failures;
}

try {
  await client.send({ method: "PUT", path: "/bucket" });
  for (const { name, bytes, objects, clients, mayRefuse = false } of LOADS) {
    if (!name.includes(values.only)) continue;
    const body = Payload.random(bytes);
    const path = (n: number): string => `/bucket/${bytes}/${n}`;
    const put = (n: number): Call => ({ method: "PUT", path: path(n), body });
    const what = `${objects} × ${name}, ${clients} clients`;
    const failures = await measure(`PUT ${what}`, objects, clients, put);
    if (mayRefuse) continue;
    const mixed = (n: number): Call => (n % 2 === 0 ? put(n) : { method: "GET", path: path(n) });
    if (failures + (await measure(`PUT and GET ${what}`, objects, clients, mixed)) > 0) process.exitCode = 1;
  }
} finally {
  clearInterval(sampler);
  client.close();
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
}
