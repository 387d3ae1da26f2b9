/**
 * Lets pages of other origins read the responses of the port. `api/s3/operations/cors.ts` decides which origins may.
 * The headers are added as a response is sent, so they cover every error, and no handler needs to know of them.
 */
import { corsHeaders } from "#api/s3/operations/cors.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { exchangeWith, ForwardingResponder } from "#base/http/derived-exchange.ts";
import type { Header, HeaderList, HttpResponder } from "#base/http/response.ts";
import type { HttpExchange, HttpHandler } from "#base/http/server.ts";
import type { CorsRule } from "#domain/bucket/cors.ts";

const VARY: Header = ["Vary", "Origin"];

/** Applies the server's CORS rules to an API other than S3, and answers preflight requests for it. */
export function serveToPage(exchange: HttpExchange, rules: readonly CorsRule[], handle: HttpHandler): Promise<void> {
  const { request, response } = exchange;
  const cors = corsHeaders(request, null, rules);
  if (request.method === "OPTIONS") return response.send(cors.length > 0 ? 200 : 403, [...cors, VARY], "");

  // A browser may present its client certificate on behalf of any page, and STS exchanges it for keys. Therefore only
  // origins that the operator has listed may read the response.
  const isAllowed = request.clientCertificate === null || allowsCredentials(cors);
  return handle(withHeaders(exchange, (headers) => [...headers, ...(isAllowed ? cors : []), VARY]));
}

/**
 * Makes `*` in Access-Control-Expose-Headers work for requests with browser credentials. For those, browsers take it
 * for the name of a header. No fixed list can replace it, because users choose the names of their metadata.
 */
export function withExposedHeaders(exchange: HttpExchange): HttpExchange {
  return withHeaders(exchange, (headers) => (allowsCredentials(headers) ? withNamesExposed(headers) : headers));
}

function allowsCredentials(headers: HeaderList): boolean {
  return headers.some(([name]) => name === "Access-Control-Allow-Credentials");
}

/** The rule's own list stays, because a browser applies the list of a 304 to all headers of its cached response. */
function withNamesExposed(headers: HeaderList): HeaderList {
  // The connection adds Date later. SDKs read it to correct their clocks.
  const names = ["Date", ...headers.map(([name]) => name).filter((name) => !name.startsWith("Access-Control-"))];

  return headers.map(([name, value]) => {
    const exposesAll = name === "Access-Control-Expose-Headers" && value.split(", ").includes("*");
    return [name, exposesAll ? [value, ...names].join(", ") : value];
  });
}

type HeaderChange = (headers: HeaderList) => HeaderList;

function withHeaders(exchange: HttpExchange, change: HeaderChange): HttpExchange {
  return exchangeWith(exchange, exchange.request, new ChangedResponse(exchange.response, change));
}

class ChangedResponse extends ForwardingResponder {
  constructor(
    inner: HttpResponder,
    private readonly change: HeaderChange,
  ) {
    super(inner);
  }

  send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void> {
    return this.inner.send(status, this.change(headers), body);
  }

  start(status: number, headers: HeaderList, length: number | null): ByteSink {
    return this.inner.start(status, this.change(headers), length);
  }
}
