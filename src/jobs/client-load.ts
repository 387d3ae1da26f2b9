/** ClientLoad counts client requests, in flight and in total. Background work yields to them. */
import type { HttpExchange } from "../http/server.ts";

type Handler = (exchange: HttpExchange) => Promise<void>;

const LISTENS = /(?:^|&)events=/;

export class ClientLoad {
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
