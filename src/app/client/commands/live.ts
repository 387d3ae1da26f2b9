/** The commands `watch`, `admin trace` and `admin logs`. They run until they are interrupted, or the server stops. */
import { Glob } from "#base/core/formats/glob.ts";
import type { HeaderLists, TraceRecord } from "#base/observe/live/records.ts";
import { AdminApi } from "../admin-api.ts";
import { type Call, ClientError } from "../call.ts";
import { jsonLines } from "../json-lines.ts";
import { remotePlaceOf } from "../places.ts";
import { ruleOfFlags } from "./events.ts";

interface EventRecord {
  readonly eventTime: string;
  readonly eventName: string;
  readonly s3: { readonly bucket: { readonly name: string }; readonly object: { key: string; size?: number } };
}

export async function watch(call: Call): Promise<void> {
  const { server, bucket, key } = remotePlaceOf(call, call.operand(0));
  const { event, prefix, suffix } = ruleOfFlags(call);
  const query = { events: event, prefix: key + prefix, suffix, ping: "10" };
  using response = await server.send({ method: "GET", ...(bucket === "" ? { path: "/" } : { bucket }), query });

  const shape = { parse: (line: unknown) => (line as { Records: EventRecord[] | null }).Records ?? [] };
  for await (const records of jsonLines(response.body, shape)) {
    for (const { eventTime: time, eventName: type, s3 } of records) {
      const path = `${server.alias.url}/${s3.bucket.name}/${s3.object.key}`;
      const { size = 0 } = s3.object;
      await call.say(`[${time}] ${size} ${type} ${path}`, { events: { time, size, path, type } });
    }
  }
  throw ended();
}

export async function trace(call: Call): Promise<void> {
  const kinds = call.texts("call").flatMap((list) => list.split(","));
  const query = {
    ...Object.fromEntries((kinds.length === 0 ? ["s3"] : kinds).map((kind) => [kind, "true"])),
    err: String(call.has("errors")),
    threshold: `${call.durationMs("response-duration") ?? 0}ms`,
  };
  const paths = Glob.of((call.text("path-pattern") ?? "*").replace(/^\//, ""));
  const methods = call.texts("method").map((method) => method.toUpperCase());

  for await (const record of new AdminApi(call).lines("GET", "trace", query)) {
    const hasMethod = methods.length === 0 || methods.includes(record.http?.request.method ?? "");
    if (!hasMethod || !paths.matches(record.path.replace(/^\//, ""))) continue;

    await call.say([traceLine(record), ...(call.has("verbose") ? detailLines(record) : [])], record);
  }
  throw ended();
}

function traceLine({ time, nodename, funcname, path, dur, http, error }: TraceRecord): string {
  const target = http?.request.rawquery ? `${path}?${http.request.rawquery}` : path;
  const columns = [time, nodename, http?.response.statuscode, funcname, target, `${(dur / 1e6).toFixed(1)}ms`, error];
  return columns.filter(Boolean).join("  ");
}

function detailLines({ http }: TraceRecord): string[] {
  if (http === undefined) return [];

  const linesOf = (mark: string, headers: HeaderLists = {}): string[] =>
    Object.entries(headers).map(([name, values]) => `  ${mark} ${name}: ${values.join(", ")}`);
  const { request, response } = http;
  const body = response.body ? [`  < ${Buffer.from(response.body, "base64").toString()}`] : [];
  return [...linesOf(">", request.headers), ...linesOf("<", response.headers), ...body];
}

export async function logs(call: Call): Promise<void> {
  const query = { node: call.operand(1), limit: String(call.integer("last") ?? 0), logType: "all" };

  for await (const entry of new AdminApi(call).lines("GET", "log", query)) {
    const { time, node, level, message, error, ConsoleMsg } = entry;
    await call.say([time, node, level, message || error?.message || ConsoleMsg].filter(Boolean).join("  "), entry);
  }
  throw ended();
}

function ended(): ClientError {
  return new ClientError("the server has ended the stream");
}
