/** The router sends each request to the API that it belongs to. A new API is one route in `front.ts`. */
import type { HttpHandler, HttpRequest } from "../http/server.ts";

export interface Route {
  /** Runs for every request, so it must be cheap and must not throw. */
  readonly matches: (request: HttpRequest) => boolean;
  readonly handle: HttpHandler;
}

/** Returns a handler that uses the first matching route. `fallback` serves all other requests. */
export function routerOf(routes: readonly Route[], fallback: HttpHandler): HttpHandler {
  return (exchange) => {
    for (const route of routes) if (route.matches(exchange.request)) return route.handle(exchange);
    return fallback(exchange);
  };
}
