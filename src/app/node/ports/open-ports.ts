/** Starts serving clients: on the S3 port and on that of the console. */
import type { HttpHandler } from "#base/http/server.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import type { HttpServers } from "../assembly/http-servers.ts";
import type { ServerListener } from "../assembly/server-listener.ts";
import { CertificateWatch } from "../facilities/certificate-watch.ts";
import type { Features } from "../features/features.ts";
import { ConsoleListener } from "./console-listener.ts";

export interface PortOptions {
  /** Serves the requests of both ports. */
  readonly handler: HttpHandler;
  /** The drives of the command line. */
  readonly endpoints: readonly string[];
  readonly listener: ServerListener;
  readonly servers: HttpServers;
}

export interface OpenedPorts {
  /** Null if the console is turned off or could not listen. */
  readonly consoleUrl: string | null;
  readonly inspectCertificates: () => void;
}

/** Begins to serve the S3 port and the console. Throws HttpError with CannotListen if it cannot listen. */
export function openPorts(node: BuiltNode, { identities, config }: Features, ports: PortOptions): OpenedPorts {
  const { handler, endpoints, listener, servers } = ports;
  const { transforms } = node.objects;

  // A response can hold blocks of these pools while it waits for its client.
  servers.slowClients.share([node.store.resources.readBlocks, transforms.readBlocks, transforms.tierReadBlocks]);

  const webConsole = new ConsoleListener({
    options: node.options,
    endpoints,
    identities,
    config,
    deploymentId: node.deploymentId,
    scheme: node.scheme,
    clock: node.clock,
    log: node.log,
    worker: node.facilities.runtime.worker,
    listen: ({ host, port }, handler) => servers.listen({ host, port, handler }),
  });

  const counted = node.maintenance.load.counted(handler);
  const s3 = listener.open(webConsole.redirecting(counted), identities.providers.certificates);
  webConsole.start(s3);

  const watch = watchCertificates(node, servers);
  return { consoleUrl: webConsole.url, inspectCertificates: () => watch?.pollNow() };
}

/** Starts to watch for renewed certificates. Returns null if the server speaks plain HTTP. */
function watchCertificates(node: BuiltNode, servers: HttpServers): CertificateWatch | null {
  const { clock, log, loops } = node;
  const folder = node.facilities.certificates;
  if (folder === null) return null;

  const watch = new CertificateWatch({ folder, clock, log, loops, renewed: () => servers.certificatesRenewed() });
  watch.start();
  node.stops.add("services", () => watch.stop());
  return watch;
}
