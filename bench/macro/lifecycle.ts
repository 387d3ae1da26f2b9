/**
 * What lifecycle costs the server: a pass over many keys of which none is due, a removal compared with a client's
 * DELETE, and the time until the drives are free.
 * `bun bench/macro/lifecycle.ts --start dist/sherd --where DIR [--keys 1000000] [--removals 5000]`
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { forEachLimit } from "#base/core/map-limit.ts";
import { S3Client } from "../../test/support/s3-client.ts";
import { callAt } from "../../test/support/server.ts";
import { writeIndexes } from "./indexed-drives.ts";
import { type StartedServer, serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "/var/tmp" },
    keys: { type: "string", default: "1000000" },
    removals: { type: "string", default: "5000" },
  },
});
const [KEYS, REMOVALS] = [Number(values.keys), Number(values.removals)];
const CREDENTIALS = { user: "bench-user", password: "bench-password" };
const CLIENTS = 16;
const LARGE_OBJECTS = 100;

mkdirSync(values.where, { recursive: true });
const folder = mkdtempSync(join(resolve(values.where), "bench-"));
const drives = [1, 2, 3, 4].map((number) => join(folder, `d${number}`));
for (const drive of drives) mkdirSync(drive);
let server: StartedServer = await serve(values.start, drives, CREDENTIALS);

async function send(method: string, path: string, query = "", body: string | Uint8Array = ""): Promise<string> {
  const { hostname: host, port } = new URL(server.endpoint);
  const keys = { user: CREDENTIALS.user, secret: CREDENTIALS.password, region: "us-east-1" };
  const response = await callAt({ host, port: Number(port) }, method, path, { query, body, keys });
  if (response.status >= 300) throw new Error(`${method} ${path}: ${response.text}`);
  return response.text;
}

function eachKey(method: string, bucket: string, count: number, body?: Uint8Array): Promise<void> {
  // This client keeps its connections, so that a DELETE does not pay for a new one.
  const client = new S3Client(server.endpoint, CREDENTIALS.user, CREDENTIALS.password);
  return forEachLimit(new Array(count).keys(), CLIENTS, async (i) => {
    const { status, text } = await client.call(method, `/${bucket}/${i}`, body === undefined ? {} : { body });
    if (status === 0 || status >= 300) throw new Error(`${method}: ${text}`);
  });
}

/** Puts a rule, and waits for the end of its pass. */
async function pass(bucket: string, expiration: string, keys: number): Promise<void> {
  const rule = `<Rule><Status>Enabled</Status><Filter/><Expiration>${expiration}</Expiration></Rule>`;
  await send("PUT", `/${bucket}`, "lifecycle", `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`);
  for (; ; await Bun.sleep(200)) {
    const [{ last }] = JSON.parse(await send("GET", "/minio/admin/v3/lifecycle/status", `bucket=${bucket}`));
    if (last === null) continue;
    if (last.keys !== keys || last.failed > 0) throw new Error(`unexpected pass: ${JSON.stringify(last)}`);
    return;
  }
}

/** Waits until no drive has a file of the bucket, nor a shard anywhere else. */
async function untilFree(bucket: string): Promise<void> {
  const isLeft = (name: string): boolean => name.startsWith(`${bucket}/`) || name.endsWith("/part.1");
  const holds = (drive: string): boolean => {
    try {
      return readdirSync(drive, { recursive: true, encoding: "utf8" }).some(isLeft);
    } catch {
      return true; // a directory vanished while it was read
    }
  };
  while (drives.some(holds)) await Bun.sleep(250);
}

async function measure(what: string, count: number, work: () => Promise<unknown>): Promise<void> {
  const [before, beganMs] = [usageOf(server.pid).cpuSeconds, performance.now()];
  await work();
  const [cpu, seconds] = [usageOf(server.pid).cpuSeconds - before, (performance.now() - beganMs) / 1000];
  const each = `${((cpu * 1e6) / count).toFixed(1)} CPU-µs a key`;
  console.log(`${what.padEnd(52)} ${seconds.toFixed(1).padStart(6)} s ${cpu.toFixed(2).padStart(7)} CPU-s  ${each}`);
}

const PAST = "<Date>2001-01-01T00:00:00Z</Date>";
try {
  for (const bucket of ["deleted", "expired", "large", "listed"]) await send("PUT", `/${bucket}`);
  await eachKey("PUT", "large", LARGE_OBJECTS, new Uint8Array(1024 * 1024));
  await measure(`rule to free drives, ${LARGE_OBJECTS} objects of 1 MiB`, LARGE_OBJECTS, async () => {
    await pass("large", PAST, LARGE_OBJECTS);
    await untilFree("large");
  });
  for (const bucket of ["deleted", "expired"]) await eachKey("PUT", bucket, REMOVALS, new Uint8Array(4096));
  await server.stop(); // applies the commit log, so that both measurements start alike
  server = await serve(values.start, drives, CREDENTIALS);
  await measure(`DELETE, ${REMOVALS} objects of 4 KiB`, REMOVALS, async () => {
    await eachKey("DELETE", "deleted", REMOVALS);
  });
  await server.stop();
  server = await serve(values.start, drives, CREDENTIALS);
  // Unlike the DELETEs, this includes the part of the files' removal that has begun when the pass is seen to end.
  await measure(`rule, ${REMOVALS} objects of 4 KiB`, REMOVALS, () => pass("expired", PAST, REMOVALS));
  await measure("from there to free drives", REMOVALS, () => untilFree("expired"));
  await server.stop();
  await writeIndexes(drives, KEYS);
  server = await serve(values.start, drives, CREDENTIALS);
  await measure(`pass over ${KEYS} keys, none due`, KEYS, () => pass("listed", "<Days>36500</Days>", KEYS));
} finally {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
}
