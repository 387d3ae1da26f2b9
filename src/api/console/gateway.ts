/**
 * The gateway passes the browser's signed S3, STS and admin requests to the handler of the S3 port. It adds no
 * permissions. The real path and query travel in one query value, `-/s3?t=<base64url>`, because proxies and browsers
 * rewrite paths and would break the signature (ADR 0098).
 */
import { ForwardingResponder } from "#base/http/derived-exchange.ts";
import type { HeaderList } from "#base/http/response.ts";
import type { HttpExchange, HttpHandler, HttpRequest } from "#base/http/server.ts";
import type { LoginLimiter } from "#domain/iam/login-limiter.ts";
import { ORIGINAL_HEADER_PREFIX, SIGNED_HOST } from "./protocol.ts";
import { ConsoleError, INERT_HEADERS } from "./reply.ts";

/** A request target as the HTTP parser would accept it: absolute, printable ASCII. */
const TARGET = /^\/[!-~]*$/;
/** Without these, bucket CORS rules never apply, and the session cookie never reaches a trace or an audit log. */
const DROPPED_HEADERS = ["cookie", "origin"];
/** `X-Accel-Buffering` makes nginx pass streamed responses on at once. */
const ADDED_HEADERS: HeaderList = [...INERT_HEADERS, ["X-Accel-Buffering", "no"]];
const REPLACED_HEADERS: ReadonlySet<string> = new Set(ADDED_HEADERS.map(([name]) => name.toLowerCase()));

/** Serves `-/s3`. Throws ConsoleError for a malformed or anonymous request, and after too many wrong secrets. */
export async function serveGateway(exchange: HttpExchange, api: HttpHandler, limiter: LoginLimiter): Promise<void> {
  const request = innerRequest(exchange.request);
  const authorization = request.headers.get("authorization") ?? "";
  const isSts = isStsForm(request);
  const isSigned = authorization.startsWith("AWS4-HMAC-SHA256 ") || /(?:^|&)X-Amz-Signature=/.test(request.rawQuery);
  if (!isSigned && !isSts && !isUploadForm(request)) {
    throw new ConsoleError("AccessDenied", "The console passes on signed requests only.");
  }

  const signingIn = isSts ? /Credential=([^/]{1,256})/.exec(authorization)?.[1] : undefined;
  const attempt = signingIn === undefined ? undefined : limiter.beginWithKey(signingIn, request.remoteAddress);
  if (attempt === null) throw new ConsoleError("Throttling", "Too many failed attempts. Try again in a minute.");

  const response = new InertResponder(exchange.response);
  await api({
    request,
    response,
    signedBy: (user, accessKey) => exchange.signedBy(user, accessKey),
    named: (operation) => exchange.named(operation),
    get receivedBytes() {
      return exchange.receivedBytes;
    },
  });
  if (response.status !== 403) attempt?.refund();
}

function isStsForm({ method, rawPath, headers }: HttpRequest): boolean {
  const isForm = (headers.get("content-type") ?? "").startsWith("application/x-www-form-urlencoded");
  return method === "POST" && rawPath === "/" && isForm;
}

/**
 * Returns whether the request is a PostObject. Its signature is in the body, so the S3 handler checks that there is
 * one.
 */
function isUploadForm({ method, rawPath, rawQuery, headers }: HttpRequest): boolean {
  const isForm = (headers.get("content-type") ?? "").startsWith("multipart/form-data;");
  return method === "POST" && /^\/[a-z0-9][a-z0-9.-]+$/.test(rawPath) && rawQuery === "" && isForm;
}

function innerRequest(outer: HttpRequest): HttpRequest {
  const target = Buffer.from(new URLSearchParams(outer.rawQuery).get("t") ?? "", "base64url").toString("latin1");
  if (!TARGET.test(target)) throw new ConsoleError("InvalidRequest", "The parameter t is not a request target.");
  const question = target.indexOf("?");

  const headers = new Map(outer.headers).set("host", SIGNED_HOST);
  for (const name of DROPPED_HEADERS) headers.delete(name);
  // Browsers add Cache-Control to conditional requests. An upload must not store that as the object's metadata.
  const signsCacheControl = /SignedHeaders=(?:[^,]*;)?cache-control;/.test(headers.get("authorization") ?? "");
  if (!signsCacheControl) headers.delete("cache-control");

  return {
    method: outer.method,
    rawPath: question < 0 ? target : target.slice(0, question),
    rawQuery: question < 0 ? "" : target.slice(question + 1),
    headers,
    remoteAddress: outer.remoteAddress,
    isTls: outer.isTls,
    clientConnection: outer.clientConnection,
    clientCertificate: null,
    frontEnd: "console",
    sentHost: outer.headers.get("host"),
    needsSignedForm: true,
    body: outer.body,
    signal: outer.signal,
  };
}

/** Adds the headers that keep an uploaded page from running at the console's origin. */
class InertResponder extends ForwardingResponder {
  status = 0;

  send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void> {
    this.status = status;
    return this.inner.send(status, inert(headers), body);
  }

  start(status: number, headers: HeaderList, length: number | null) {
    this.status = status;
    return this.inner.start(status, inert(headers), length);
  }
}

/**
 * Rewrites response headers so that a browser does not run the content. An object's own type is withheld if it is a
 * script or a stylesheet: the application's policy trusts its origin, so an uploaded script must not be loadable from
 * there.
 */
function inert(headers: HeaderList): HeaderList {
  const kept = headers.flatMap(([name, value]): HeaderList => {
    const original = [ORIGINAL_HEADER_PREFIX + name, value] as const;
    if (REPLACED_HEADERS.has(name.toLowerCase())) return [original];

    const isCode = name.toLowerCase() === "content-type" && /script|css/i.test(value);
    return isCode ? [[name, "text/plain"], original] : [[name, value]];
  });
  return [...kept, ...ADDED_HEADERS];
}
