/** The commands `ready` and `admin info`. */
import { bytesText } from "../../core/formats/bytes-text.ts";
import { counted } from "../../core/formats/counted.ts";
import { durationText } from "../../observe/progress.ts";
import { RemoteClient } from "../../remote/client.ts";
import { RemoteError } from "../../remote/errors.ts";
import { fetchTransport } from "../../sys/net/transport.ts";
import { readSettingFile } from "../../sys/setting-files.ts";
import { AdminApi } from "../admin-api.ts";
import { LOCAL } from "../aliases.ts";
import type { Call } from "../call.ts";
import { remotePlaceOf } from "../places.ts";

const POLL_MS = 1_000;
const ANSWER_MS = 5_000;

/** Waits without a limit, as `mc` does: scripts rely on that, and a health check has a timeout of its own. */
export async function ready(call: Call): Promise<void> {
  const { server } = remotePlaceOf(call, call.operand(0));
  const { name, alias } = server;
  const isDefault = name === "local" && alias.url === LOCAL.url && !alias.accessKey;
  const clients = isDefault ? clientsOfContainer(call) : [server.bucket("").client];

  for (let polls = 0; ; polls++) {
    const answer = await askHealth(call, clients);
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

/** Returns the headers of the first client that finds the server ready, or else the failure of the first. */
async function askHealth(
  call: Call,
  clients: readonly RemoteClient[],
): Promise<ReadonlyMap<string, string> | RemoteError> {
  const path = `/minio/health/cluster${call.has("cluster-read") ? "/read" : ""}`;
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

/** `local`, unless it was set, is the server of this container: on its port, with or without TLS. No key is sent. */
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

interface NodeInfo {
  readonly endpoint: string;
  readonly state: string;
  readonly uptime?: number;
  readonly version?: string;
  readonly drives?: readonly { readonly state: string }[];
}

interface ServerInfo {
  readonly servers?: readonly NodeInfo[];
  readonly usage?: { readonly size: number };
  readonly buckets?: { readonly count: number };
  readonly objects?: { readonly count: number };
  readonly backend?: { readonly onlineDisks: number; readonly offlineDisks: number; readonly standardSCParity: number };
}

export async function serverInfo(call: Call): Promise<void> {
  const info = await new AdminApi(call).get<ServerInfo>("info");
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
