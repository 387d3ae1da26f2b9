/**
 * The connections between nodes on the port that clients use: two to each other node, one for small calls and one for
 * data. Whoever dials asks, whoever accepts answers; two nodes dial each other.
 */
import { bad, type Outcome } from "../core/fan-out.ts";
import type { SocketConnection } from "../http/socket-connection.ts";
import { dialUpgrade, type Upgrade, type UpgradeTarget } from "../http/upgrade.ts";
import { DriveError } from "../storage/drive/drive.ts";
import type { Rng } from "../sys/rng.ts";
import { DriveService, type ServedSelf } from "./drive-service.ts";
import { type Credentials, FIRST_BYTE, type ProvedPeer, proved } from "./proof.ts";
import type { RemoteNode } from "./remote-node.ts";
import type { LinkOptions } from "./wire/frame-link.ts";

const DIAL_MS = 5_000;
const FORGED = "bytes were changed on the way";
const NO_HOST =
  "it knows root's password, but this node does not reach it at any host of the drives. " +
  "If it is a node, check its name and the firewall";

export interface PeerOptions extends LinkOptions, Credentials {
  readonly rng: Rng;
  /** Called for each connection that is closed because its other end is not, or is no longer, a node. */
  readonly refused: (address: string, why: string) => void;
}

export interface ListenerOptions extends PeerOptions {
  /** Resolves to whether the process with this key answers at a host of the drives. */
  readonly isHost: (id: string) => Promise<boolean>;
}

/** What the server of a node takes connections of other nodes with. */
export class NodeListener implements Upgrade {
  readonly firstByte = FIRST_BYTE;
  private readonly services = new Set<DriveService>();

  constructor(
    private readonly self: ServedSelf,
    private readonly options: ListenerOptions,
  ) {}

  accept(socket: SocketConnection, exempt: () => void): void {
    this.admit(socket).then((peer) => {
      if (!peer.ok) {
        this.options.refused(socket.remoteAddress, peer.error.message);
        return;
      }
      exempt();
      const ended = (): unknown => this.services.delete(service);
      const badFrame = (why: string): void => this.options.refused(socket.remoteAddress, `a wrong call: ${why}`);
      const service = new DriveService(peer.value.connection, { ...this.options, self: this.self, ended, badFrame });
      this.services.add(service);
    }, broken);
  }

  /** Root's password alone makes nobody a node: a node can remove locked versions, and root must not. */
  private async admit(socket: SocketConnection): Promise<Outcome<ProvedPeer>> {
    const peer = await handshake(socket, "acceptor", this.options);
    if (!peer.ok || !peer.value.key.isOfRoot || (await this.options.isHost(peer.value.id))) return peer;
    socket.close();
    return bad(new Error(NO_HOST));
  }

  /** Tells all connected nodes what this one is now. */
  greet(): void {
    for (const service of this.services) service.greet();
  }

  /** Proved, and open. */
  get connections(): number {
    return this.services.size;
  }
  close(): void {
    for (const service of this.services) service.close();
  }
}

export interface DialOptions extends PeerOptions {
  /** Is told the key of the process that answers, before that process has admitted this one. */
  readonly reached?: (id: string) => void;
}

/** Connects a node that has no connection now. */
export async function dialNode(node: RemoteNode, target: UpgradeTarget, options: DialOptions): Promise<Outcome<void>> {
  const [calls, data] = await Promise.all([dialProved(target, options), dialProved(target, options)]);
  if (calls.ok && data.ok) return await node.attach(calls.value.connection, data.value.connection);
  for (const dialled of [calls, data]) if (dialled.ok) dialled.value.connection.close();
  return calls.ok ? (data as Outcome<void>) : calls;
}

async function dialProved(target: UpgradeTarget, options: DialOptions): Promise<Outcome<ProvedPeer>> {
  const socket = await dialUpgrade(target, (giveUp) => options.clock.after(DIAL_MS, giveUp));
  if (!socket.ok) return socket;
  const peer = await handshake(socket.value, "dialler", options);
  if (!peer.ok) return bad(new DriveError("Denied", `${target.host}:${target.port}: ${peer.error.message}`));
  options.reached?.(peer.value.id);
  return peer;
}

function handshake(
  socket: SocketConnection,
  role: "dialler" | "acceptor",
  options: PeerOptions,
): Promise<Outcome<ProvedPeer>> {
  const forged = (): void => options.refused(socket.remoteAddress, FORGED);
  return proved(socket, { ...options, role, binding: socket.binding, forged });
}

function broken(error: unknown): never {
  throw error;
}
