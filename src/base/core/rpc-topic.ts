/**
 * RpcTopic: a typed RPC between nodes, on a topic of `peers.ts`. Requests and responses are MessagePack values that the
 * receiver validates with a zod schema. Unknown fields are dropped, so a later version can add fields.
 */
import { Packr } from "msgpackr/pack";
import type { z } from "zod";
import { FormatError } from "./format-error.ts";
import { MsgpackReader } from "./formats/msgpack.ts";
import type { Peer, Peers, PeerTopic } from "./peers.ts";
import type { Timers } from "./timeout.ts";

/** How long `broadcast` waits for a peer, in ms. */
const BROADCAST_TIMEOUT_MS = 1_000;

const OPTIONS = { useRecords: false, variableMapSize: true, skipValues: [undefined], copyBuffers: true };
const PACKR = new Packr(OPTIONS);

export class RpcTopic<Request, Response> {
  constructor(
    readonly topic: PeerTopic,
    readonly schemas: { readonly request: z.ZodType<Request>; readonly response: z.ZodType<Response> },
  ) {}

  /**
   * Sends a request to one peer and returns its response. Returns null if the peer did not respond or its response is
   * invalid. Never throws.
   */
  async call(peer: Peer, request: Request): Promise<Response | null> {
    const outcome = await peer.request(this.topic, encodeMessage(request));
    return outcome.ok ? decodeMessage(outcome.value, this.schemas.response) : null;
  }

  /** Calls all `peers` and returns their responses in order: null for one that fails or times out after a second. */
  async broadcast(peers: readonly Peer[], request: Request, timers: Timers): Promise<(Response | null)[]> {
    const timeout = Promise.withResolvers<null>();
    const cancel = timers.after(BROADCAST_TIMEOUT_MS, () => timeout.resolve(null));
    const responses = await Promise.all(peers.map((peer) => Promise.race([this.call(peer, request), timeout.promise])));
    cancel();
    return responses;
  }

  /** Registers the handler for requests from peers. An invalid request fails without reaching it. */
  handle(peers: Peers, handler: (request: Request) => Response | Promise<Response>): void {
    peers.handle(this.topic, (bytes) => {
      const request = decodeMessage(bytes, this.schemas.request);
      if (request === null) throw new FormatError(`invalid request for RPC topic ${this.topic}`);
      const response = handler(request);
      return response instanceof Promise ? response.then(encodeMessage) : Promise.resolve(encodeMessage(response));
    });
  }
}

/** Encodes plain data: no dates, maps or sets. Fields that are `undefined` are left out. */
export function encodeMessage(value: unknown): Uint8Array {
  return PACKR.pack(value);
}

/** Decodes a message and validates it against `schema`. Returns null if the message is invalid. */
export function decodeMessage<T>(bytes: Uint8Array, schema: z.ZodType<T>): T | null {
  try {
    // msgpackr allocates arrays by their declared length, and its extensions can build cycles and regular expressions.
    new MsgpackReader(bytes).skipPlain();
    return schema.safeParse(PACKR.unpack(bytes)).data ?? null;
  } catch {
    return null;
  }
}
