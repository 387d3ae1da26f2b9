/**
 * FrontDoor: what a node of a cluster answers to clients. It listens before its store is there, because the nodes find
 * each other on the same port. Until then every request gets 503, and so do writes while the node must not take any.
 */
import type { HttpExchange, HttpHandler } from "../http/server.ts";

const READS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS"]);
/** Anybody gets this answer, so it names no hosts and no drives. */
const STARTING = "the node is starting: its log says what it waits for";

export class FrontDoor {
  private handler: HttpHandler | null = null;

  /** `refusesWrites`: why the node takes no writes now; null = it does. */
  constructor(private readonly refusesWrites: () => string | null) {}

  open(handler: HttpHandler): void {
    this.handler = handler;
  }

  readonly handle = async (exchange: HttpExchange): Promise<void> => {
    const { method, rawPath } = exchange.request;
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
