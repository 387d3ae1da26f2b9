/**
 * The outermost request handler of a cluster node. The node listens before its store is open, because peers connect on
 * the same port. Until then every request gets 503. Later, writes get 503 while the node must not accept them.
 */

import { withTimeout } from "#base/core/timeout.ts";
import type { HttpExchange, HttpHandler } from "#base/http/server.ts";
import type { Clock } from "#base/sys/clock.ts";

const WAIT_MS = 3_000;
const READS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);
/** This response needs no authentication, so it names no hosts or drives. */
const STARTING = "the node is starting: see its log for details";

export class StartupGate {
  private handler: HttpHandler | null = null;
  private readonly opened = Promise.withResolvers<void>();

  /**
   * Creates a closed gate. `refusesWrites` returns the reason why the node currently rejects writes, or null if it
   * accepts them. With a `clock`, requests wait a while for the gate to open: other processes on the same port may be
   * serving already.
   */
  constructor(
    private readonly refusesWrites: () => string | null,
    private readonly clock: Clock | null = null,
  ) {}

  open(handler: HttpHandler): void {
    this.handler = handler;
    this.opened.resolve();
  }

  readonly handle = async (exchange: HttpExchange): Promise<void> => {
    const { method, rawPath } = exchange.request;
    if (this.handler === null && this.clock !== null && !rawPath.startsWith("/minio/health/")) {
      await withTimeout(this.clock, WAIT_MS, this.opened.promise);
    }
    if (this.handler === null) {
      if (rawPath === "/minio/health/live") await exchange.response.send(200, [], "");
      else await refuse(exchange, STARTING);
      return;
    }

    const why = READS.has(method) ? null : this.refusesWrites();
    if (why === null) await this.handler(exchange);
    else await refuse(exchange, why);
  };
}

async function refuse({ request, response }: HttpExchange, reason: string): Promise<void> {
  const code = "<Code>XMinioServerNotInitialized</Code>";
  const text = reason.replace(/[<&]/g, (sign) => (sign === "<" ? "&lt;" : "&amp;"));
  const document = `<?xml version="1.0" encoding="UTF-8"?>\n<Error>${code}<Message>${text}</Message></Error>`;

  const headers = [
    ["Content-Type", "application/xml"],
    ["Retry-After", "1"],
  ] as const;
  await response.send(503, headers, request.method === "HEAD" ? "" : document);
}
