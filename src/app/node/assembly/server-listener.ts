/**
 * Decides when the server starts listening. A single node binds its port before it opens its drives, and accepts
 * connections once its store is open. Cluster nodes connect to each other on the same port, so they accept earlier. The
 * workers of a node inherit sockets that are listening already.
 */

import type { ListenAddress } from "#app/config/option-values.ts";
import type { ServerOptions } from "#app/config/options.ts";
import type { Codec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { closeSocket, type ListeningSocket, listeningSocket, PortListener } from "#base/http/listener.ts";
import type { HttpHandler, RunningServer } from "#base/http/server.ts";
import { SocketConnection } from "#base/http/socket-connection.ts";
import type { NodeListener } from "#store/cluster/node-connections.ts";
import type { Facilities } from "../facilities/facilities.ts";
import { INHERITED } from "../runtime/messages.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";
import type { HttpServers } from "./http-servers.ts";
import { StartupGate } from "./startup-gate.ts";

export interface ServerListener {
  /**
   * Binds the port unless that is done, and returns it. Call it once the drives are locked: a predecessor has then
   * freed the port, and a start that fails here has formatted nothing. Throws HttpError CannotListen.
   */
  bind(): number;
  /** Starts serving clients. `requestsCertificates`: whether to ask them for TLS certificates. */
  open(handler: HttpHandler, requestsCertificates: boolean): RunningServer;
}

/**
 * Returns the listener that suits this process, and begins to accept peers. Throws HttpError with CannotListen if the
 * address cannot be bound.
 */
export function serverListenerOf(
  { address }: ServerOptions,
  facilities: Facilities,
  peerNodes: PeerNodes | null,
  servers: HttpServers,
): ServerListener {
  if (peerNodes === null) return soleListener(address, facilities, servers);

  const { localListener } = peerNodes.cluster;
  if (localListener !== null) acceptSiblings(localListener, facilities.threads.codec);

  if (peerNodes.isSingleNode) return workerListener(address, servers);
  return clusterListener(address, facilities, peerNodes, servers);
}

/**
 * Returns the listener for a process that owns all drives. Clients wait in the queue of the socket until the store is
 * open.
 */
function soleListener(address: ListenAddress, { threads, stops }: Facilities, servers: HttpServers): ServerListener {
  /** Null again once a server has taken it over. */
  let unserved: ListeningSocket | null = null;
  stops.add("drain", () => {
    if (unserved !== null) closeSocket(unserved);
  });

  return {
    bind() {
      unserved = listeningSocket(address, threads.codec);
      return unserved.port;
    },
    open(handler, requestsCertificates) {
      const { port, descriptor } = present(unserved, "the bound socket");
      unserved = null;
      return servers.listen({ host: address.host, port, descriptor, handler, requestsCertificates });
    },
  };
}

/** Returns the listener for a worker of a single node. Its clients wait in the queue of the inherited socket. */
function workerListener({ host, port }: ListenAddress, servers: HttpServers): ServerListener {
  return {
    bind: () => port,
    open: (handler, requestsCertificates) =>
      servers.listen({ host, port, descriptor: INHERITED.s3, handler, requestsCertificates }),
  };
}

/** Returns the listener for a process of a cluster. It listens at once, and refuses clients until the store is open. */
function clusterListener(
  { host, port }: ListenAddress,
  { runtime, clock }: Facilities,
  { cluster }: PeerNodes,
  servers: HttpServers,
): ServerListener {
  const isWorker = runtime.worker !== undefined;
  const gate = new StartupGate(() => cluster.refusesWrites(), isWorker ? clock : null);
  const server = servers.listen({
    host,
    port,
    descriptor: isWorker ? INHERITED.s3 : undefined,
    upgrade: cluster.listener,
    requestsCertificates: true,
    handler: gate.handle,
  });

  return {
    bind: () => server.port,
    open(handler) {
      gate.open(handler);
      return server;
    },
  };
}

/** Accepts the other processes of this node until this one exits. */
function acceptSiblings(listener: NodeListener, calls: Codec): void {
  const options = { host: "", port: 0, descriptor: INHERITED.local, tls: null, connectionsMax: 0, calls };
  PortListener.open(options, (socket) => listener.accept(new SocketConnection(socket, []), () => undefined));
}
