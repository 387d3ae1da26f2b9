/** ClientLoad counts client requests, in flight and in total. Background work yields to them. */
import type { HttpExchange } from "../http/server.ts";

type Handler = (exchange: HttpExchange) => Promise<void>;

export class ClientLoad {
  inFlight = 0;
  begun = 0;

  counted(handle: Handler): Handler {
    return async (exchange) => {
      this.inFlight++;
      // Load balancer probes arrive constantly, and would hold background work at a tenth of its speed.
      if (!exchange.request.rawPath.startsWith("/minio/health/")) this.begun++;
      try {
        await handle(exchange);
      } finally {
        this.inFlight--;
      }
    };
  }
}
