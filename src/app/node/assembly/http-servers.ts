/** HttpServers starts the HTTP servers of a process, which share their limits, and drains them when it stops. */
import type { ServerOptions } from "#app/config/options.ts";
import { SlowClients } from "#base/core/memory/slow-clients.ts";
import { type BulkSender, threadSender } from "#base/http/bulk-sender.ts";
import { type HttpHandler, type HttpServerOptions, type RunningServer, startHttpServer } from "#base/http/server.ts";
import type { Facilities } from "../facilities/facilities.ts";
import { connectionsMaxOf } from "../limits/descriptors.ts";

const HEADER_BYTES_MAX = 64 * 1024;

/** What differs between the servers. */
export interface Listening
  extends Pick<HttpServerOptions, "host" | "port" | "descriptor" | "requestsCertificates" | "upgrade"> {
  readonly handler: HttpHandler;
}

export class HttpServers {
  readonly slowClients = new SlowClients([]);
  /** False if the stop has aborted requests that did not finish within the drain timeout. */
  isDrained = true;

  private readonly sendBulk: BulkSender;
  private readonly running: RunningServer[] = [];

  constructor(
    private readonly options: ServerOptions,
    private readonly facilities: Facilities,
  ) {
    this.sendBulk = threadSender(facilities.threads.codec, facilities.threads.native);
  }

  /** Starts an HTTP server. Throws HttpError with CannotListen if the address cannot be bound. */
  listen(on: Listening): RunningServer {
    const { options } = this;
    const { clock, log, threads, certificates, budget, gatewayToken, turns, stops } = this.facilities;

    const connectionsMax = Math.min(
      options.connectionsMax,
      certificates === null ? budget.connections.plain : budget.connections.tls,
    );

    const server = startHttpServer({
      host: on.host,
      port: on.port,
      descriptor: on.descriptor,
      requestsCertificates: on.requestsCertificates,
      upgrade: on.upgrade,
      handlerAt: () => on.handler,
      connectionsMax: connectionsMaxOf({ connectionsMax }),
      limits: this.running[0]?.limits,

      headerBytesMax: HEADER_BYTES_MAX,
      heldBytesMax: budget.heldBytes,
      bodyIdleMs: options.bodyIdleMs,
      headerMs: options.headerMs,
      idleMs: options.idleMs,
      trustedProxies: options.trustedProxies,
      proxyHeader: options.proxyHeader,
      gatewayToken,

      tls: certificates,
      calls: threads.codec,
      sendBulk: this.sendBulk,
      flowThreads: threads.flowThreads,
      slowClients: this.slowClients,
      work: turns.watch,
      elapsedMs: () => clock.elapsedMs(),
      cutOff: ({ user, address }, message) =>
        log.warn("client disconnected to free resources", { user, address, message }),
      failed: (error) => log.error("handler failed", { message: stackOf(error) }),
    });

    this.running.push(server);
    stops.add("drain", () => this.drain(server));
    return server;
  }

  certificatesRenewed(): void {
    for (const server of this.running) server.certificatesRenewed();
  }

  private async drain(server: RunningServer): Promise<void> {
    const hasFinished = await server.stop(this.options.drainTimeoutMs);
    if (!hasFinished) this.isDrained = false;
  }
}

function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
