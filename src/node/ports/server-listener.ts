/**
 * Decides when the server starts listening. A single node binds its port before it opens its drives, and accepts
 * connections once its store is open. Cluster nodes connect to each other on the same port, so they accept earlier. The
 * workers of a node inherit sockets that are listening already.
 */
import type { NodeListener } from "../../cluster/node-connections.ts";
import type { Codec } from "../../codec/native.ts";
import type { ServerOptions } from "../../config/options.ts";
import type { Emitter } from "../../core/emitter.ts";
import { type ListeningSocket, listeningSocket, PortListener } from "../../http/listener.ts";
import type { HttpHandler, HttpServerOptions, RunningServer } from "../../http/server.ts";
import { SocketConnection } from "../../http/socket-connection.ts";
import type { CertificateFolder } from "../../http/tls.ts";
import type { NativeLinks } from "../../storage/files/native-link.ts";
import type { TrustStore } from "../../sys/net/trust-store.ts";
import { INHERITED } from "../processes/messages.ts";
import { peerNodesOf } from "../store/find-peers.ts";
import type { Runtime } from "../runtime.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";
import { StartupGate } from "./startup-gate.ts";

type Listening = Pick<HttpServerOptions, "handlerAt" | "requestsCertificates" | "upgrade" | "descriptor"> & {
  /** The port of `descriptor`. Default: that of `--address`. */
  readonly port?: number;
};

export interface ServerListenerDeps extends Runtime {
  readonly certificates: CertificateFolder | null;
  readonly trust: TrustStore;
  readonly codec: Codec;
  readonly links: NativeLinks;
  readonly listen: (by: Listening) => RunningServer;
  /** Emits when remote drives may be reachable again. */
  readonly reconnects: Emitter;
}

export interface ServerListener {
  /** Null if this process owns all drives. */
  readonly peerNodes: PeerNodes | null;
  /**
   * Binds the port unless that is done. Call it once the drives are locked: a predecessor has then freed the port, and
   * a start that fails here has formatted nothing. Throws HttpError CannotListen.
   */
  readonly bind: () => void;
  /** Starts serving clients. `knowsCertificates`: whether to request TLS client certificates. */
  open(handlerAt: (port: number) => HttpHandler, knowsCertificates: boolean): RunningServer;
}

export async function serverListenerOf(
  options: ServerOptions,
  endpoints: readonly string[],
  deps: ServerListenerDeps,
): Promise<ServerListener> {
  const isWorker = deps.worker !== undefined;
  const gate = new StartupGate(() => peerNodes?.cluster.refusesWrites() ?? null, isWorker ? deps.clock : null);
  const peerNodes = await peerNodesOf(options, endpoints, { ...deps, connected: () => deps.reconnects.emit() });
  if (peerNodes === null) return soleListener(options, deps);

  const { listener: upgrade, localListener } = peerNodes.cluster;
  if (localListener !== null) acceptSiblings(localListener, deps.codec);
  const descriptor = isWorker ? INHERITED.s3 : undefined;
  if (peerNodes.isSingleNode) {
    await peerNodes.find();
    // Clients wait in the queue of the socket until then.
    return {
      peerNodes,
      bind: () => undefined,
      open: (handlerAt, requestsCertificates) => deps.listen({ handlerAt, requestsCertificates, descriptor }),
    };
  }
  const http = deps.listen({ upgrade, descriptor, requestsCertificates: true, handlerAt: () => gate.handle });
  await peerNodes.find();
  return {
    peerNodes,
    bind: () => undefined,
    open: (handlerAt) => {
      gate.open(handlerAt(http.port));
      return http;
    },
  };
}

/** For a process that owns all drives. Clients wait in the queue of the socket until the store is open. */
function soleListener({ address }: ServerOptions, deps: ServerListenerDeps): ServerListener {
  let socket: ListeningSocket | null = null;
  return {
    peerNodes: null,
    bind() {
      socket = listeningSocket(address, deps.codec);
    },
    open: (handlerAt, requestsCertificates) => deps.listen({ ...socket, handlerAt, requestsCertificates }),
  };
}

/** Accepts the other processes of this node until this one exits. */
function acceptSiblings(listener: NodeListener, calls: Codec): void {
  const options = { host: "", port: 0, descriptor: INHERITED.local, tls: null, connectionsMax: 0, calls };
  PortListener.open(options, (socket) => listener.accept(new SocketConnection(socket, []), () => undefined));
}
