/** The commands that ask how a server is, or restart it: `ready`, `ping`, `admin info`, `admin service`, `support`. */

import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { durationText } from "#base/observe/progress.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { NodeInfo, ObjectSpeed, ServerInfo, SpeedLine } from "#base/responses/servers.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import { readSettingFile } from "#base/sys/setting-files.ts";
import { AdminApi, adminRequest, parsed } from "../admin-api.ts";
import { LOCAL } from "../aliases.ts";
import { type Call, ClientError } from "../call.ts";
import type { Connection } from "../connection.ts";
import { remotePlaceOf } from "../places.ts";

const POLL_MS = 1_000;
const ANSWER_MS = 5_000;

/**
 * Polls the server until it is ready. Waits without a limit, as `mc` does: scripts rely on that, and a health check has
 * a timeout of its own.
 */
export async function ready(call: Call): Promise<void> {
  const { server } = remotePlaceOf(call, call.operand(0));
  const { name } = server;
  const clients = clientsOf(call, server);
  const path = `/minio/health/cluster${call.has("cluster-read") ? "/read" : ""}`;

  for (let polls = 0; ; polls++) {
    const answer = await askHealth(call, clients, path);
    const isReady = !(answer instanceof RemoteError);
    const headers = isReady ? answer : answer.headers;
    const fields = {
      alias: name,
      healthy: isReady,
      maintenanceMode: !isReady && answer.status === 412,
      writeQuorum: Number(headers.get("x-minio-write-quorum") ?? 0),
      healingDrives: Number(headers.get("x-minio-healing-drives") ?? 0),
      error: isReady ? null : answer.message,
    };

    if (isReady) return await call.say(`The cluster '${name}' is ready`, fields);
    if (polls % 5 === 0) await call.say(`The cluster '${name}' is not ready: ${answer.message}`, fields);
    await call.shell.clock.sleep(POLL_MS, call.shell.signal);
  }
}

/** Probes the server until the command is interrupted or a flag ends it. Fails if the last request has failed. */
export async function ping(call: Call): Promise<void> {
  const { clock, signal } = call.shell;
  const { server } = remotePlaceOf(call, call.operand(0));
  const { url } = server.alias;
  const clients = clientsOf(call, server);
  const intervalMs = 1000 * (call.integer("interval") ?? 1);
  const count = call.integer("count") ?? Number.POSITIVE_INFINITY;
  const errorsMax = call.integer("error-count") ?? Number.POSITIVE_INFINITY;

  let errors = 0;
  for (let counter = 1; ; counter++) {
    const startedMs = clock.elapsedMs();
    const answer = await askHealth(call, clients, "/minio/health/live");
    const time = `${(clock.elapsedMs() - startedMs).toFixed(2)}ms`;

    const error = answer instanceof RemoteError ? answer.message : undefined;
    const status = error === undefined ? "ok" : "failed";
    errors = error === undefined ? 0 : errors + 1;
    const text = `${String(counter).padStart(3)}: ${url}   status=${status}  time=${time}  ${error ?? ""}`;
    await call.say(text.trimEnd(), { counter: String(counter), servers: [{ url, status, time, error }] });

    if (error === undefined && (counter >= count || call.has("exit"))) return;
    if (error !== undefined && (counter >= count || errors >= errorsMax)) throw new ClientError(error);
    await clock.sleep(intervalMs, signal);
  }
}

export async function service(call: Call, action: "restart" | "stop"): Promise<void> {
  const query = { action, "dry-run": String(call.has("dry-run")), type: "2" };
  const response = await new AdminApi(call).server.callOnce(adminRequest("POST", "service", query));
  const result = parsed<"POST service">(response);

  const done = call.has("dry-run") ? `can ${action}` : `has been told to ${action}`;
  await call.say(`\`${call.operand(0)}\` ${done}.`, { serverURL: call.operand(0), result });
  for (const { host, err } of result.results ?? []) if (err) await call.fail(host, err);
  if (!call.has("wait") || call.has("dry-run")) return;

  // The nodes answer first, and close their ports a moment later.
  await call.shell.clock.sleep(POLL_MS, call.shell.signal);
  await ready(call);
}

function clientsOf(call: Call, server: Connection): RemoteClient[] {
  const { name, alias } = server;
  const isDefault = name === "local" && alias.url === LOCAL.url && !alias.accessKey;
  return isDefault ? clientsOfContainer(call) : [server.bucket("").client];
}

/** Returns the headers of the first client that finds the server ready, or else the failure of the first. */
async function askHealth(
  call: Call,
  clients: readonly RemoteClient[],
  path: string,
): Promise<ReadonlyMap<string, string> | RemoteError> {
  const query = { maintenance: call.has("maintenance") ? "true" : undefined };
  const request = { method: "GET", path, query, timeoutMs: ANSWER_MS, signal: call.shell.signal } as const;

  const failures: RemoteError[] = [];
  for (const client of clients) {
    try {
      return (await client.call(request)).headers;
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
      failures.push(error);
    }
  }
  return failures[0] as RemoteError;
}

/**
 * Returns an HTTP and an HTTPS client for the server of this container, which the alias `local` means unless it was
 * set. The clients send no key.
 */
function clientsOfContainer({ shell }: Call): RemoteClient[] {
  const { env, clock } = shell;
  const file = readSettingFile("/proc/1/cmdline");
  const given = [...(file.kind === "text" ? file.text : "").matchAll(/\0--?address[=\0]([^\0]*)/g)].at(-1)?.[1];
  const address = given || env["SHERD_ADDRESS"] || env["MINIO_ADDRESS"] || env["MINIO_API_PORT_NUMBER"] || "9000";
  const port = address.split(":").at(-1);

  const credentials = { accessKey: "", secretKey: "", sessionToken: "" };
  const deps = { transport: fetchTransport("own port"), clock };
  const origins = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${port}`];
  return origins.map((origin) => new RemoteClient({ origin, region: "", credentials }, deps));
}

export async function serverInfo(call: Call): Promise<void> {
  const info: Partial<ServerInfo> = await new AdminApi(call).get("info");
  const { servers = [], usage, buckets, objects, backend } = info;

  const counts = `${counted(buckets?.count ?? 0, "bucket")}, ${counted(objects?.count ?? 0, "object")}`;
  const online = counted(backend?.onlineDisks ?? 0, "drive");
  const offline = counted(backend?.offlineDisks ?? 0, "drive");
  const lines = [
    ...servers.flatMap(nodeLines),
    `${bytesText(usage?.size ?? 0)} used, ${counts}`,
    `${online} online, ${offline} offline, EC:${backend?.standardSCParity ?? 0}`,
  ];
  await call.say(lines, { info });
}

function nodeLines({ endpoint, state, uptime = 0, version = "", drives = [] }: NodeInfo): string[] {
  if (state !== "online") return [`${endpoint}: ${state}`, ""];

  const good = drives.filter((drive) => drive.state === "ok").length;
  const facts = [`Uptime: ${durationText(uptime)}`, `Version: ${version}`, `Drives: ${good}/${drives.length} OK`];
  return [endpoint, ...facts.map((fact) => `   ${fact}`), ""];
}

export async function topLocks(call: Call): Promise<void> {
  const query = { count: String(call.integer("count") ?? 10) };
  for (const lock of await new AdminApi(call).get("top/locks", query)) {
    await call.say([lock.time, lock.owner, lock.source, lock.resource].join("  "), lock);
  }
}

export async function speedTest(call: Call, kind: "drive" | "net" | "object"): Promise<void> {
  const duration = `${call.durationMs("duration") ?? 10_000}ms`;
  const queries = {
    drive: { filesize: String(call.bytes("filesize") ?? 1024 ** 3), serial: String(call.has("serial")) },
    net: { duration },
    object: { duration, size: String(call.bytes("size") ?? 64 * 1024 ** 2), concurrent: call.text("concurrent") },
  };

  for await (const result of new AdminApi(call).lines("POST", `speedtest/${kind}`, queries[kind])) {
    await call.say(speedLines(result), result);

    const { string, drivePerf = [], nodeResults = [], PUTStats, GETStats } = result;
    const ofObjects = [PUTStats, GETStats].flatMap((stats) => stats?.servers ?? []).map(({ err }) => err);
    const errors = [string, ...[...drivePerf, ...nodeResults].map(({ error }) => error), ...ofObjects];
    for (const error of new Set(errors)) if (error) await call.fail("", error);
  }
}

function speedLines({ endpoint, drivePerf = [], nodeResults = [], PUTStats, GETStats }: SpeedLine): string[] {
  const rate = (bytes: number): string => `${bytesText(bytes)}/s`;
  const ofObjects = (verb: string, stats?: ObjectSpeed): string[] =>
    stats === undefined ? [] : [`${verb}: ${rate(stats.throughputPerSec)}, ${stats.objectsPerSec} objects/s`];

  return [
    ...drivePerf.map(
      (one) => `${endpoint} ${one.path}: write ${rate(one.writeThroughput)}, read ${rate(one.readThroughput)}`,
    ),
    ...nodeResults.map((one) => `${one.endpoint}: sent ${rate(one.tx)}, received ${rate(one.rx)}`),
    ...ofObjects("PUT", PUTStats),
    ...ofObjects("GET", GETStats),
  ];
}
