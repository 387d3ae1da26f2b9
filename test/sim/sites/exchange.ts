/** Serves one request with an HTTP handler, without a socket. */

import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { DIRECT_WITHOUT_TLS } from "#base/http/forwarded.ts";
import type { HeaderList, HttpResponder } from "#base/http/response.ts";
import type { HttpHandler } from "#base/http/server.ts";
import type { TransportRequest } from "#base/sys/net/transport.ts";

export interface WireRequest {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export interface WireResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
}

const NEVER_ABORTED = new AbortController().signal;

export async function collected({ method, target, headers, body }: TransportRequest): Promise<WireRequest> {
  if (body === null || body instanceof Uint8Array) return { method, target, headers, body: body ?? new Uint8Array(0) };
  const blocks: Uint8Array[] = [];
  await body.writeTo({ write: async (bytes) => void blocks.push(new Uint8Array(bytes)) });
  return { method, target, headers, body: Buffer.concat(blocks) };
}

export async function serve(
  handler: HttpHandler,
  { method, target, headers, body }: WireRequest,
): Promise<WireResponse> {
  let head = { status: 500, headers: [] as HeaderList };
  const blocks: Uint8Array[] = [];
  const sink = { write: async (bytes: Uint8Array) => void blocks.push(new Uint8Array(bytes)) };
  const response: HttpResponder = {
    send(status, sent, content) {
      head = { status, headers: sent };
      return sink.write(Buffer.from(content));
    },
    start(status, sent, length) {
      head = { status, headers: length === null ? sent : [...sent, ["content-length", `${length}`]] };
      return sink;
    },
    stream: (send) => send(sink, 0),
    end: () => Promise.resolve(),
    destroy: () => {
      head = { status: 500, headers: [] };
    },
    ...{ headSent: false, bytesSent: 0, firstByteMs: 0, clientLeft: false, headers: [] },
  };
  const [rawPath = "", rawQuery = ""] = target.split("?");
  const request = {
    ...{ method, rawPath, rawQuery, remoteAddress: "192.0.2.1", isTls: true, clientCertificate: null },
    clientConnection: DIRECT_WITHOUT_TLS,
    headers: new Map(Object.entries({ ...headers, "content-length": String(body.length) })),
    body: sourceOf(new Uint8Array(body)),
    signal: NEVER_ABORTED,
  };
  await handler({ request, response, receivedBytes: body.length, signedBy: () => undefined, named: () => undefined });
  return {
    status: head.status,
    headers: new Map([
      ["server", "sherd"],
      ...head.headers.map(([name, value]) => [name.toLowerCase(), value] as const),
    ]),
    body: method === "HEAD" ? new Uint8Array(0) : Buffer.concat(blocks),
  };
}

export function errorResponse(status: number, code: string, headers: Record<string, string> = {}): WireResponse {
  const body = Buffer.from(`<Error><Code>${code}</Code><Message>refused by the test</Message></Error>`);
  return { status, headers: new Map(Object.entries(headers)), body };
}
