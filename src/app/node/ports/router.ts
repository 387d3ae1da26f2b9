/**
 * The router sends each request to the API that it belongs to, if the request's front end reaches that API (ADR 0131).
 * A new API is one route in `front.ts`. A new front end is one row in `reachOf`.
 */
import type { HttpExchange, HttpHandler, HttpRequest } from "#base/http/server.ts";
import type { CorsRule } from "#domain/bucket/cors.ts";
import { serveToPage, withExposedHeaders } from "./cross-origin.ts";

/**
 * The APIs besides S3, which every front end reaches. "account" is the part of the admin API with which users manage
 * their own keys and sessions, and "sites" the part that other sites call. "links" are the pages of short links.
 */
export type Api = "sts" | "account" | "admin" | "sites" | "health" | "metrics" | "links";

/** The APIs that a page of another origin may use, because they need no administrative permissions. */
const OPEN_TO_PAGES: readonly Api[] = ["sts", "account", "health", "metrics", "links"];

export interface Route {
  /** Runs for every request, so it must be cheap and must not throw. */
  readonly matches: (request: HttpRequest) => boolean;
  /** Runs for requests that match. Must not throw. */
  readonly apiOf: (request: HttpRequest) => Api;
  /** `reached` has all APIs of the request's front end. */
  readonly handle: (exchange: HttpExchange, reached: readonly Api[]) => Promise<void>;
}

export interface RouterOptions {
  /** Whether the console offers administration. */
  readonly consoleAdmin: boolean;
  /** Whether the request's host is below a website domain. */
  readonly isWebsite: (request: HttpRequest) => boolean;
  /** The server's CORS rules. The S3 handler applies them itself, because a bucket can have rules of its own. */
  readonly cors: readonly CorsRule[];
}

type FrontEnd = NonNullable<HttpRequest["frontEnd"]> | "port" | "website";

function reachOf({ consoleAdmin }: RouterOptions): Readonly<Record<FrontEnd, readonly Api[]>> {
  return {
    port: ["sts", "account", "admin", "sites", "health", "metrics", "links"],
    console: consoleAdmin ? ["sts", "account", "admin", "links"] : ["sts", "account", "links"],
    loopback: [],
    website: ["health"],
  };
}

/** Returns a handler that uses the first matching route. `s3` serves all other requests. */
export function routerOf(routes: readonly Route[], s3: HttpHandler, options: RouterOptions): HttpHandler {
  const reach = reachOf(options);

  const serve = (route: Route, exchange: HttpExchange): Promise<void> => {
    const { request } = exchange;
    const frontEnd = request.frontEnd ?? (options.isWebsite(request) ? "website" : "port");
    const api = route.apiOf(request);
    const reached = reach[frontEnd];
    // On a website, such a path is a key of its bucket.
    if (!reached.includes(api)) return frontEnd === "website" ? s3(exchange) : refuse(exchange, api);

    if (!isFromPage(request) || !OPEN_TO_PAGES.includes(api)) return route.handle(exchange, reached);
    return serveToPage(exchange, options.cors, (allowed) => route.handle(allowed, reached));
  };

  return (received) => {
    const exchange = isFromPage(received.request) ? withExposedHeaders(received) : received;
    for (const route of routes) if (route.matches(exchange.request)) return serve(route, exchange);
    return s3(exchange);
  };
}

/** Whether a page has sent the request to the port itself. The console's requests are never open to other origins. */
function isFromPage({ headers, frontEnd }: HttpRequest): boolean {
  return frontEnd === undefined && headers.has("origin");
}

function refuse({ request, response }: HttpExchange, api: Api): Promise<void> {
  const body = JSON.stringify({ Code: "AccessDenied", Message: `The ${api} API is not served at this address.` });
  return response.send(403, [["Content-Type", "application/json"]], request.method === "HEAD" ? "" : body);
}
