/** RelayRoutes: finds a node that can relay to a host (relay.ts), and responds to other nodes that look for one. */
import { PEER_TOPIC } from "#base/core/peers.ts";
import type { Connection } from "#base/sys/connection.ts";
import { dialHost, type PeerOptions } from "./node-connections.ts";
import type { PeerNode } from "./peer-node.ts";

/** How many nodes are asked for a relay at a time. Each host that is down causes these requests every second. */
const CANDIDATES = 3;
/** If more hosts than this are missing heartbeats at once, the cause is taken to be load. */
const UNRESPONSIVE_MAX = 2;

export class RelayRoutes {
  /** Creates the search for relays. `nodes` has the first process of each host. */
  constructor(
    private readonly nodes: readonly PeerNode[],
    private readonly options: Omit<PeerOptions, "refused">,
  ) {}

  /** True if so many hosts are slow that a relay would not help. */
  get isLoad(): boolean {
    const slow = this.nodes.filter(({ isConnected, remote }) => isConnected && remote.calls?.isUnresponsive === true);
    return slow.length > UNRESPONSIVE_MAX;
  }

  /**
   * Finds a node that can relay to the host `name`, or returns null. The candidates are drawn at random, so that
   * repeated attempts reach all nodes.
   */
  async find(name: string): Promise<PeerNode | null> {
    const direct = this.nodes.filter((node) => node.name !== name && node.isDirect);
    const from = Math.floor(this.options.rng.next() * direct.length);
    const candidates = [...direct.slice(from), ...direct.slice(0, from)].slice(0, CANDIDATES);

    const { promise, resolve } = Promise.withResolvers<PeerNode | null>();
    const requests = candidates.map(async (node) => {
      const response = await node.request(PEER_TOPIC.reaches, new TextEncoder().encode(name));
      if (response.ok && response.value[0] === 1) resolve(node);
    });
    return await Promise.race([promise, Promise.all(requests).then(() => null)]);
  }

  /** Responds to a request of another node's `find`. */
  respond(request: Uint8Array): Promise<Uint8Array> {
    const isReached = this.directNode(new TextDecoder().decode(request)) !== undefined;
    return Promise.resolve(Uint8Array.of(isReached ? 1 : 0));
  }

  /** Implements OpenHost. */
  async open(name: string): Promise<Connection | null> {
    const node = this.directNode(name);
    const socket = node === undefined ? null : await dialHost(node.target, this.options);
    return socket?.ok === true ? socket.value : null;
  }

  private directNode(name: string): PeerNode | undefined {
    return this.nodes.find((node) => node.name === name && node.isDirect);
  }
}
