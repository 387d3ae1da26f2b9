/**
 * What events cost a PUT of 4 KiB from 16 clients: without rules, with a webhook that answers, and with one that is
 * down. The time of a live webhook includes the delivery of the last event.
 * `bun bench/macro/events.ts --start dist/sherd --where DIR [--puts 8000] [--rounds 3]`
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { forEachLimit } from "#base/core/map-limit.ts";
import { notificationRule } from "../../test/support/webhook-receiver.ts";
import { Client, Payload } from "./load.ts";
import { serve, usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "/var/tmp" },
    puts: { type: "string", default: "8000" },
    rounds: { type: "string", default: "3" },
  },
});
const [PUTS, ROUNDS] = [Number(values.puts), Number(values.rounds)];
const CREDENTIALS = { user: "bench-user", password: "bench-password" };
const CLIENTS = 16;
const BODY = Payload.random(4096);
const CASES = ["none", "live", "dead"] as const;

let received = 0;
const receiver = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch(request) {
    await request.bytes();
    received++;
    return new Response();
  },
});
mkdirSync(values.where, { recursive: true });
const folder = mkdtempSync(join(resolve(values.where), "bench-"));

/** Each case has a fresh server, so that none pays for applying the commit log of another. */
async function measure(name: (typeof CASES)[number]): Promise<{ cpuUs: number; perSecond: number }> {
  const drives = [1, 2, 3, 4].map((number) => join(folder, `d${number}`));
  for (const drive of drives) mkdirSync(drive);
  const server = await serve(values.start, drives, CREDENTIALS, {
    MINIO_NOTIFY_WEBHOOK_ENABLE: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT: `http://127.0.0.1:${name === "dead" ? 1 : receiver.port}/`,
  });
  const endpoint = new URL(server.endpoint);
  const client = new Client({
    endpoint,
    accessKey: CREDENTIALS.user,
    secretKey: CREDENTIALS.password,
    signsPayload: true,
  });
  const put = async (path: string, body: Payload, query?: string): Promise<void> => {
    const { status } = await client.send({ method: "PUT", path, body, ...(query === undefined ? {} : { query }) });
    if (status !== 200) throw new Error(`PUT ${path}: status ${status}`);
  };
  const load = async (prefix: string): Promise<void> => {
    received = 0;
    await forEachLimit(new Array(PUTS).keys(), CLIENTS, (i) => put(`/bench/${prefix}${i}`, BODY));
    while (name === "live" && received < PUTS) await Bun.sleep(1);
  };
  try {
    await put("/bench", new Payload(new Uint8Array(0)));
    const rule = new Payload(Buffer.from(notificationRule("_:webhook", ["ObjectCreated:*"])));
    if (name !== "none") await put("/bench", rule, "notification=");
    await load("warm-");
    const [cpuBefore, beganMs] = [usageOf(server.pid).cpuSeconds, performance.now()];
    await load("");
    const perSecond = (PUTS * 1000) / (performance.now() - beganMs);
    return { cpuUs: ((usageOf(server.pid).cpuSeconds - cpuBefore) * 1e6) / PUTS, perSecond };
  } finally {
    client.close();
    process.kill(server.pid, "SIGKILL");
    await server.stop();
    for (const drive of drives) rmSync(drive, { recursive: true });
  }
}

const median = (all: number[]): number => all.sort((a, b) => a - b)[all.length >> 1] as number;
try {
  const results: [string, Awaited<ReturnType<typeof measure>>][] = [];
  for (let round = 0; round < ROUNDS; round++) for (const name of CASES) results.push([name, await measure(name)]);
  const of = (name: string, field: "cpuUs" | "perSecond"): number =>
    median(results.filter(([one]) => one === name).map(([, result]) => result[field]));
  for (const name of CASES) {
    const [cpuUs, perSecond] = [of(name, "cpuUs"), of(name, "perSecond")];
    const cpu = `${cpuUs.toFixed(0)} CPU-µs a PUT (×${(cpuUs / of("none", "cpuUs")).toFixed(2)})`;
    console.log(
      `webhook ${name}: ${cpu}, ${perSecond.toFixed(0)} PUTs/s (time ×${(of("none", "perSecond") / perSecond).toFixed(2)})`,
    );
  }
} finally {
  await receiver.stop(true);
  rmSync(folder, { recursive: true, force: true });
}
