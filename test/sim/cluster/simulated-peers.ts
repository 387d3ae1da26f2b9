/** The RPCs between the nodes of a simulated cluster, other than drive calls. */
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import type { Peer, Peers, PeerTopic } from "#base/core/peers.ts";
import type { SimulatedNetwork } from "./simulated-network.ts";

type Answerer = Parameters<Peers["handle"]>[1];

/** The peers of one process. */
export class SimulatedPeers implements Peers {
  readonly others: readonly Peer[];
  readonly place: Peers["place"];
  private readonly answerers = new Map<PeerTopic, Answerer>();

  constructor(
    private readonly network: SimulatedNetwork,
    private readonly own: number,
    others: readonly number[],
    /** The handlers of the node's current process. */
    private readonly peersOf: (node: number) => SimulatedPeers | null,
  ) {
    this.place = { number: own - 1, count: others.length + 1 };
    this.others = others.map((node) => ({
      name: `node${node}`,
      number: node - 1,
      get isConnected() {
        return network.canReach(own, node);
      },
      request: (topic, question) => this.request(node, topic, new Uint8Array(question)),
    }));
  }

  handle(topic: PeerTopic, handler: Answerer): void {
    this.answerers.set(topic, handler);
  }

  private async request(node: number, topic: PeerTopic, question: Uint8Array): Promise<Outcome<Uint8Array>> {
    const answer = await this.network.call(this.own, node, async () => {
      const handler = this.peersOf(node)?.answerers.get(topic);
      if (handler === undefined) return bad(new Error(`node ${node} does not know the topic ${topic}`));
      try {
        return good(await handler(question, `node${this.own}`));
      } catch (error) {
        return bad(error as Error);
      }
    });
    return typeof answer === "string" ? bad(new Error(`node ${node}: ${answer}`)) : answer;
  }
}
