/** Makes the records that `mc admin trace` shows. Source: docs/reference/admin.md §3.10. */
import { z } from "zod";
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import type { HttpRequest } from "#base/http/server.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { FinishedRequest, RequestSigner } from "../served-request.ts";
import type { Feed, Feeds } from "./feed.ts";
import type { TraceRecord } from "./records.ts";
import { decodeLeniently, redactHeaders, redactLinks, redactQuery } from "./redact.ts";
import type { NodeIdentity } from "./server-log.ts";

/** The kinds of records that sherd produces: query parameter → bit. */
export const TRACE_TYPES = {
  storage: 2,
  s3: 4,
  internal: 8,
  scanner: 16,
  decommission: 32,
  healing: 64,
  rebalance: 1024,
  ilm: 16384,
} as const;
export type TraceType = keyof typeof TRACE_TYPES;

const FILTER = z.object({ types: z.number(), onlyErrors: z.boolean(), thresholdMs: z.number() });
/** `types` is a set of TRACE_TYPES bits. Calls that are faster than `thresholdMs` are left out. */
export type TraceFilter = z.infer<typeof FILTER>;

/** A call that has just ended. */
export interface TraceSpan {
  readonly type: TraceType;
  /** For example `s3.PutObject`. */
  readonly name: string;
  readonly path: string;
  readonly durationMs: number;
  /** Undefined if the call succeeded. */
  readonly error?: string | undefined;
  readonly request?: FinishedRequest;
  /** The object that background work has handled. */
  readonly object?: { readonly bucket: string; readonly key: string };
  readonly bytes?: number;
  readonly details?: Readonly<Record<string, string>>;
}

/** What a part of the server needs to trace its work. */
export interface SpanSink {
  /** Whether any subscriber listens to this type. Check it before building a span. */
  wants(type: TraceType): boolean;
  publish(span: TraceSpan): void;
}

/**
 * Opens the feed of trace spans. `onTypes` receives the bits that any subscriber wants, whenever they may have changed.
 */
export function openTraceFeed(
  feeds: Feeds,
  identity: NodeIdentity,
  onTypes: (types: number) => void,
): Feed<TraceSpan, TraceFilter> {
  return feeds.open<TraceSpan, TraceFilter>({
    name: "trace",
    filter: FILTER,
    accepts: ({ types, onlyErrors, thresholdMs }, { type, error, durationMs }) =>
      (types & TRACE_TYPES[type]) !== 0 && durationMs >= thresholdMs && (!onlyErrors || error !== undefined),
    render: (span) => JSON.stringify(recordOf(span, identity.node, feeds.clock)),
    filtersChanged: (filters) => onTypes(filters.reduce((all, { types }) => all | types, 0)),
  });
}

/** Converts an HTTP request. As in MinIO, only S3 calls have the type `s3`. */
export function spanOfRequest(request: FinishedRequest): TraceSpan {
  const { family, operation, status, durationMs, exchange, refusal } = request;
  return {
    type: family === "s3" ? "s3" : "internal",
    name: `${family}.${operation.minioName}`,
    path: redactLinks(decodeLeniently(exchange.request.rawPath)),
    durationMs,
    error: status >= 400 ? (refusal?.code ?? String(status)) : undefined,
    request,
  };
}

export function nanoseconds(ms: number): number {
  return Number.isFinite(ms) ? Math.round(ms * 1e6) : 0;
}

function recordOf(span: TraceSpan, node: string, clock: Clock): TraceRecord {
  const { type, name, path, durationMs, error, request, bytes, details } = span;
  const dur = nanoseconds(durationMs);
  const endNs = BigInt(Math.floor(clock.nowMs())) * 1_000_000n;
  const time = formatRfc3339(endNs - BigInt(dur));
  const record = { type: TRACE_TYPES[type], nodename: node, funcname: name, time, path, dur };
  if (request === undefined) return { ...record, error, bytes, custom: details };

  const { request: sent, response, receivedBytes } = request.exchange;
  const http = {
    request: {
      time,
      proto: "HTTP/1.1",
      method: sent.method,
      path: redactLinks(sent.rawPath),
      rawquery: sent.rawQuery === "" ? undefined : redactQuery(sent.rawQuery),
      headers: headersOf(sentHeadersOf(sent)),
      client: sent.remoteAddress,
    },
    response: {
      time: formatRfc3339(endNs),
      headers: headersOf(response.headers),
      body: request.refusal === null ? undefined : Buffer.from(errorTextOf(request.refusal)).toString("base64"),
      statuscode: request.status,
    },
    stats: {
      inputbytes: receivedBytes,
      outputbytes: response.bytesSent,
      latency: dur,
      timetofirstbyte: nanoseconds(request.firstByteMs),
    },
  };
  const user = userNameOf(request.caller);
  return { ...record, user, denial: request.refusal?.denial, bytes: receivedBytes + response.bytesSent, http };
}

/** The parent of a provider's user is a hash or a distinguished name, so these claims come first. */
const NAME_CLAIMS = ["ldap:username", "jwt:preferred_username", "jwt:email"];

/** The name by which people know the owner of a key. Undefined if the request was not authenticated. */
function userNameOf(caller: RequestSigner | null): string | undefined {
  if (caller === null) return undefined;

  const claimed = NAME_CLAIMS.map((name) => caller.claims.get(name)).find((value) => typeof value === "string");
  return claimed || caller.parentUser || caller.accessKey || undefined;
}

/** The headers of a request, with the `Host` that its client sent. */
export function sentHeadersOf({ headers, sentHost }: HttpRequest): ReadonlyMap<string, string> {
  return sentHost === undefined ? headers : new Map(headers).set("host", sentHost);
}

function headersOf(headers: Iterable<readonly [string, string]>): Record<string, string[]> {
  return Object.fromEntries(redactHeaders(headers).map(([name, value]) => [name, [value]]));
}

/**
 * Returns only the code and message of an error response. The rest can quote the request: SignatureDoesNotMatch has the
 * canonical request, with the session token and customer key.
 */
function errorTextOf({ code, body }: { readonly code: string; readonly body: string }): string {
  const message = /<Message>([^<]*)|"Message":"((?:[^"\\]|\\.)*)/.exec(body);
  return message === null ? code : `${code}: ${message[1] ?? message[2]}`;
}
