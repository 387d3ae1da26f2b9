/**
 * The connections between nodes, on the port that clients use: two to each peer, one for small calls and one for data.
 * The dialler is the RPC client and the acceptor the server, so any two nodes dial each other. Links for shard files
 * are dialled and accepted here too, and then handed to the codec.
 */
import { crash } from "#base/core/assert.ts";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import { HttpError } from "#base/http/error.ts";
import type { SocketConnection } from "#base/http/socket-connection.ts";
import { dialUpgrade, type Upgrade, type UpgradeTarget } from "#base/http/upgrade.ts";
import type { Connection } from "#base/sys/connection.ts";
import type { Rng } from "#base/sys/rng.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { LinkKeys, NativeLink } from "#store/storage/files/native-link.ts";
import { DriveService, type ServedSelf } from "./drive-service.ts";
import { type LinkSetup, ServedLinks } from "./flows/served-links.ts";
import type { LinkOffer } from "./hello.ts";
import {
  type ConnectionRoute,
  FIRST_BYTE,
  NO_COMMON_VERSION,
  NO_RESPONSE,
  type NodeCredentials,
  OTHER_PROCESS,
  type ProofOptions,
  type ProvedPeer,
  proved,
} from "./proof.ts";
import { type OpenHost, Tunnel, tunnelRequest } from "./relay.ts";
import type { FramingOptions } from "./wire/framed-connection.ts";

const DIAL_MS = 5_000;
/** Attempts to reach one process through a shared port, for each process of the node. They fail once in 3,000. */
const DIALS_PER_PROCESS = 8;
/** Until a node has reported how many it runs. */
const PROCESSES_ASSUMED = 4;
/** Stands in for the secret of a TLS session, with which the handshake adds no encryption. */
const LOCAL_BINDING = Uint8Array.of(1);
const FORGED = "message authentication failed";
const NO_HOST =
  "it has the root credentials, but is not reachable at any of the drives' hosts. " +
  "If it is a node, check its name and the firewall";

export interface PeerOptions extends FramingOptions, NodeCredentials {
  readonly rng: Rng;
  /** Called for each connection that is closed because its other end is not, or is no longer, a node. */
  readonly refused: (address: string, why: string) => void;
  /** The index of the process that is dialled or that listens, and the number of processes of its node. */
  readonly process?: number;
  readonly processes?: number;
  /** The connection cannot leave the machine, so it is not encrypted. */
  readonly isLocal?: boolean;
  /** Absent: shard files travel by RPC. */
  readonly links?: LinkSetup | undefined;
  /** The simulator passes its network. Default: sockets, with a handshake. */
  readonly dial?: typeof dialPair;
}

export interface NodeListenerOptions extends PeerOptions {
  /** Resolves to whether the process with this key is reachable at one of the drives' hosts. */
  readonly isHost: (id: string) => Promise<boolean>;
  /** Absent: this node relays nothing. */
  readonly openHost?: OpenHost;
  /** The port has TLS. */
  readonly requiresTls?: boolean;
}

/** Accepts the connections of peers on a node's server. */
export class NodeListener implements Upgrade {
  readonly firstByte = FIRST_BYTE;
  private readonly services = new Set<DriveService>();
  private readonly tunnels = new Set<Tunnel>();
  private readonly links: ServedLinks | null;

  constructor(
    private readonly self: ServedSelf,
    private readonly options: NodeListenerOptions,
  ) {
    const { links, clock, rng, traffic } = options;
    this.links = links === undefined ? null : new ServedLinks({ ...links, clock, rng, traffic });
  }

  accept(socket: SocketConnection, exempt: () => void): void {
    this.admit(socket).then((peer) => {
      if (!peer.ok) {
        if (!isSilence(peer.error)) this.options.refused(socket.remoteAddress, peer.error.message);
        return;
      }
      exempt();

      const { route, connection, linkKeys, wireVersion } = peer.value;
      if (linkKeys !== null) this.serveLink(socket, linkKeys);
      else if (route === "tunnel") this.relay(connection);
      else this.serveCalls(connection, socket.remoteAddress, wireVersion);
    }, crash);
  }

  /** Serves a peer that has proved itself. */
  serveCalls(connection: Connection, address: string, wireVersion?: number): void {
    const { self, options } = this;
    const ended = (): unknown => this.services.delete(service);
    const badFrame = (why: string): void => options.refused(address, `invalid call: ${why}`);

    const linkOffer = this.links?.offer;
    const service = new DriveService(connection, { ...options, self, wireVersion, linkOffer, ended, badFrame });
    this.services.add(service);
  }

  private serveLink(socket: SocketConnection, keys: LinkKeys): void {
    const { descriptor } = socket;
    const endpoints = this.self.drives.map(({ endpoint }) => endpoint);

    if (descriptor !== null) this.links?.serve(descriptor, keys, endpoints).catch(crash);
    socket.close();
  }

  private relay(origin: Connection): void {
    const { openHost = () => Promise.resolve(null), clock } = this.options;
    const tunnel = new Tunnel(origin, openHost, clock);
    this.tunnels.add(tunnel);
    tunnel.ended.then(() => this.tunnels.delete(tunnel), crash);
  }

  /**
   * Authenticates an incoming connection. A peer that uses the root key must also be one of the hosts. The root
   * password alone must not make a process a node: a node can remove locked versions, and root cannot.
   */
  private async admit(socket: SocketConnection): Promise<Outcome<ProvedPeer>> {
    const linkKey = this.links?.hasRoom === true ? { bytes: this.links.offer.key, isOfRoot: false } : undefined;
    const peer = await handshake(socket, "acceptor", { ...this.options, linkKey });
    if (!peer.ok || !peer.value.key.isOfRoot) return peer;
    if (await this.options.isHost(peer.value.id)) return peer;

    socket.close();
    return bad(new Error(NO_HOST));
  }

  /** Sends a new hello to all connected peers. */
  greet(): void {
    for (const service of this.services) service.greet();
  }

  /** The number of authenticated, open connections. */
  get connections(): number {
    return this.services.size;
  }

  close(): void {
    for (const service of this.services) service.close();
    for (const tunnel of this.tunnels) tunnel.close();
    this.links?.close();
  }
}

export interface DialOptions extends PeerOptions {
  /** Called with the key of the responding process, before that process has admitted this one. */
  readonly reached?: (id: string) => void;
}

/** Whether a connection has failed only because the other end is absent or busy, as when it starts or stops. */
export function isSilence(error: Error): boolean {
  if (error instanceof HttpError) return error.code === "Unreachable";
  return error.message === NO_RESPONSE || error.message === OTHER_PROCESS;
}

/** Whether a connection has failed because its ends have no wire version in common. */
export function isIncompatible(error: Error): boolean {
  return error.message.startsWith(NO_COMMON_VERSION);
}

/** The two connections to a node, after their handshakes, and the version that those have agreed. */
export type ConnectionPair = readonly [calls: Connection, data: Connection, wireVersion?: number];

/** Opens both connections to the node at `target`, or through that node to the host named `beyond`. */
export async function dialPair(
  target: UpgradeTarget,
  options: DialOptions,
  beyond: string | null = null,
): Promise<Outcome<ConnectionPair>> {
  const dial = (): Promise<Outcome<ProvedPeer>> =>
    beyond === null ? dialProved(target, "direct", options) : dialThrough(target, beyond, options);
  const dialOne = async (): Promise<Outcome<ProvedPeer>> => {
    const peer = await dialProcess(dial, options);
    if (peer.ok) options.reached?.(peer.value.id);
    return peer;
  };

  const [calls, data] = await Promise.all([dialOne(), dialOne()]);
  if (calls.ok && data.ok && calls.value.wireVersion === data.value.wireVersion) {
    return good([calls.value.connection, data.value.connection, calls.value.wireVersion]);
  }

  for (const dialled of [calls, data]) if (dialled.ok) dialled.value.connection.close();
  if (!calls.ok) return calls;
  return data.ok ? bad(new DriveError("Faulty", "two builds respond at the same address")) : data;
}

/** Dials again while another process of the node responds. */
async function dialProcess<T>(dial: () => Promise<Outcome<T>>, { processes = 1 }: PeerOptions): Promise<Outcome<T>> {
  const dialsMax = DIALS_PER_PROCESS * Math.max(PROCESSES_ASSUMED, processes);

  let outcome = await dial();
  for (let dials = 1; dials < dialsMax; dials++) {
    if (outcome.ok || outcome.error.message !== OTHER_PROCESS) break;
    outcome = await dial();
  }
  return outcome;
}

/**
 * Dials a link to the process that has made this offer. It needs no TLS: the offer came over a connection that has it,
 * and is the secret of this handshake.
 */
export function dialLink(
  { host, port }: UpgradeTarget,
  offer: LinkOffer,
  options: PeerOptions & { readonly links: LinkSetup },
): Promise<Outcome<NativeLink>> {
  const { native, allowsClear } = options.links;
  const terms = { allowsClear: allowsClear && offer.allowsClear, timeoutMs: WAIT_MS.call };
  const proving: PeerOptions = { ...options, keys: [{ bytes: offer.key, isOfRoot: false }] };

  const dial = async (): Promise<Outcome<NativeLink>> => {
    const socket = await dialHost({ host, port, trust: null }, options);
    if (!socket.ok) return socket;

    const peer = await handshake(socket.value, "dialler", proving, "link");
    if (!peer.ok) return peer;

    const { descriptor } = socket.value;
    const keys = peer.value.linkKeys as LinkKeys;
    const link = descriptor === null ? null : native.adopt(descriptor, { ...terms, keys });
    socket.value.close();
    return link === null ? bad(new Error("the socket of a link could not be handed over")) : good(link);
  };

  return dialProcess(dial, options);
}

/** Connects to a host without a handshake. */
export function dialHost(target: UpgradeTarget, { clock }: FramingOptions): Promise<Outcome<SocketConnection>> {
  return dialUpgrade(target, (giveUp) => clock.after(DIAL_MS, giveUp));
}

async function dialProved(
  target: UpgradeTarget,
  route: ConnectionRoute,
  options: PeerOptions,
): Promise<Outcome<ProvedPeer>> {
  const socket = await dialHost(target, options);
  if (!socket.ok) return socket;

  const peer = await handshake(socket.value, "dialler", options, route);
  return peer.ok ? peer : bad(new DriveError("Denied", peer.error.message));
}

async function dialThrough(relay: UpgradeTarget, name: string, options: PeerOptions): Promise<Outcome<ProvedPeer>> {
  const tunnel = await dialProved(relay, "tunnel", options);
  if (!tunnel.ok) return tunnel;

  const { connection } = tunnel.value;
  connection.write(tunnelRequest(name));

  const forged = (): void => options.refused(relay.host, FORGED);
  return await proved(connection, {
    ...options,
    role: "dialler",
    route: "relayed",
    binding: new Uint8Array(0),
    forged,
  });
}

function handshake(
  socket: SocketConnection,
  role: "dialler" | "acceptor",
  options: PeerOptions & Pick<ProofOptions, "linkKey" | "requiresTls">,
  route: ConnectionRoute = "direct",
): Promise<Outcome<ProvedPeer>> {
  const forged = (): void => options.refused(socket.remoteAddress, FORGED);
  const binding = options.isLocal === true ? LOCAL_BINDING : socket.binding;
  return proved(socket, { ...options, role, route, binding, forged });
}
