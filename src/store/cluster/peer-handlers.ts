/** PeerHandlers: this node's RPC handlers, by topic. */
import { bad, good, isFulfilled } from "#base/core/fan-out.ts";
import { messageOf } from "#base/core/message-of.ts";
import { PEER_TOPIC, type Peers, type PeerTopic, REQUEST_BYTES_MAX } from "#base/core/peers.ts";
import { DriveError, type DriveOutcome } from "#store/storage/drive/drive.ts";

/** Maximum concurrent requests from all peers. */
const OPEN_MAX = 64;
const TOPICS: ReadonlySet<number> = new Set(Object.values(PEER_TOPIC));

type Handler = Parameters<Peers["handle"]>[1];

export class PeerHandlers {
  private readonly handlers = new Map<number, Handler>();
  private open = 0;

  set(topic: PeerTopic, handler: Handler): void {
    this.handlers.set(topic, handler);
  }

  /** Handles a request. `from`: the name of the requesting node. */
  async handle(topic: number, request: Uint8Array, from: string): Promise<DriveOutcome<Uint8Array>> {
    const handler = this.handlers.get(topic);
    if (handler === undefined && !TOPICS.has(topic))
      return bad(new DriveError("Unsupported", `unknown topic ${topic}`));
    if (handler === undefined) return refused(`no handler for topic ${topic} yet`);

    // Every starting node reads every format, and would have to start over. format-rpc.ts has a limit of its own.
    const slots = topic === PEER_TOPIC.readFormat ? 0 : 1;
    if (this.open + slots > OPEN_MAX) return refused(`${OPEN_MAX} requests are already in flight`);

    this.open += slots;
    try {
      const pending = handler(request, from);
      // A synchronous response frees its slot at once, however many such requests arrive in one event-loop tick.
      const response = isFulfilled(pending) ? (Bun.peek(pending) as Uint8Array) : await pending;
      if (response.length > REQUEST_BYTES_MAX) return refused(`response too large: ${response.length} bytes`);
      return good(response);
    } catch (error) {
      return refused(messageOf(error));
    } finally {
      this.open -= slots;
    }
  }
}

function refused(why: string): DriveOutcome<never> {
  return bad(new DriveError("Faulty", why));
}
