/** ClientLoad counts client requests, in flight and in total. Background work yields to them. */
import type { HttpExchange } from "#base/http/server.ts";

type Handler = (exchange: HttpExchange) => Promise<void>;

const LISTENS = /(?:^|&)events=/;
/** Clients count as active for this long after a request. */
const ACTIVE_MS = 1_000;

/** Numbers of clients' requests: in flight, and started so far. */
export interface ClientLoadFacts {
  readonly inFlight: number;
  readonly begun: number;
}

export class ClientLoad implements ClientLoadFacts {
  inFlight = 0;
  begun = 0;

  counted(handle: Handler): Handler {
    return async (exchange) => {
      // Probes, scrapes and status polls arrive constantly, and would slow down the work that they watch.
      if (exchange.request.rawPath.startsWith("/minio/")) return await handle(exchange);
      // A listener for events stays connected for hours, and costs the drives nothing.
      if (LISTENS.test(exchange.request.rawQuery)) return await handle(exchange);

      this.inFlight++;
      this.begun++;
      try {
        await handle(exchange);
      } finally {
        this.inFlight--;
      }
    };
  }
}

/** Tells whether clients are active by sampling the counters, so that a request need not read the clock. */
export class ClientActivity {
  private begun = 0;
  private activeUntilMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly load: ClientLoadFacts) {}

  /** True if this call, or one within the last second, has found a request in flight or a new one. */
  isActiveAt(elapsedMs: number): boolean {
    const { inFlight, begun } = this.load;
    if (inFlight > 0 || begun !== this.begun) this.activeUntilMs = elapsedMs + ACTIVE_MS;
    this.begun = begun;

    return elapsedMs < this.activeUntilMs;
  }
}
