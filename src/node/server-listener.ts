/**
 * Decides when the server starts listening. A single node listens once its store is open. Cluster nodes connect to each
 * other on the same port, so they listen earlier.
 */
import type { Codec } from "../codec/native.ts";
import type { ServerOptions } from "../config/options.ts";
import type { Emitter } from "../core/emitter.ts";
import type { HttpHandler, HttpServerOptions, RunningServer } from "../http/server.ts";
import type { CertificateFolder } from "../http/tls.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import { peerNodesOf } from "./find-peers.ts";
import type { Runtime } from "./open-store.ts";
import type { PeerNodes } from "./peer-nodes.ts";
import { StartupGate } from "./startup-gate.ts";

type Listening = Pick<HttpServerOptions, "handlerAt" | "requestsCertificates" | "upgrade">;

export interface ServerListenerDeps extends Runtime {
  readonly certificates: CertificateFolder | null;
  readonly trust: TrustStore;
  readonly codec: Codec;
  readonly listen: (by: Listening) => RunningServer;
  /** Emits when remote drives may be reachable again. */
  readonly reconnects: Emitter;
}

export interface ServerListener {
  /** Null if all drives are local. */
  readonly peerNodes: PeerNodes | null;
  /** Starts serving clients. `knowsCertificates`: whether to request TLS client certificates. */
  open(handlerAt: (port: number) => HttpHandler, knowsCertificates: boolean): RunningServer;
}

export async function serverListenerOf(
  options: ServerOptions,
  endpoints: readonly string[],
  deps: ServerListenerDeps,
): Promise<ServerListener> {
  const gate = new StartupGate(() => peerNodes?.cluster.refusesWrites() ?? null);
  const peerNodes = await peerNodesOf(options, endpoints, { ...deps, connected: () => deps.reconnects.emit() });
  if (peerNodes === null)
    return {
      peerNodes,
      open: (handlerAt, knowsCertificates) => deps.listen({ handlerAt, requestsCertificates: knowsCertificates }),
    };
  const { listener: upgrade } = peerNodes.cluster;
  const http = deps.listen({ upgrade, requestsCertificates: true, handlerAt: () => gate.handle });
  await peerNodes.find();
  return {
    peerNodes,
    open: (handlerAt) => {
      gate.open(handlerAt(http.port));
      return http;
    },
  };
}
