/**
 * JsonTopic: a topic of `peers.ts` whose questions and answers are JSON. A sample of each gives its shape: what arrives
 * must have the sample's members, with the same types. Further members are ignored, so that a later version can add
 * some. A sample list has one entry, which stands for all.
 */
import { FormatError } from "./format-error.ts";
import type { Peer, Peers, PeerTopic } from "./peers.ts";

interface Timers {
  after(ms: number, run: () => void): () => void;
}

/** How long `broadcast` waits for a node, in ms. */
const TIMEOUT_MS = 1_000;

export class JsonTopic<Request, Answer> {
  constructor(
    private readonly topic: PeerTopic,
    private readonly samples: { readonly request: Request; readonly answer: Answer },
  ) {}

  /** Null: the node did not answer, or its answer has another shape. Never throws. */
  async ask(peer: Peer, request: Request): Promise<Answer | null> {
    const outcome = await peer.ask(this.topic, encode(request));
    return outcome.ok ? decode(outcome.value, this.samples.answer) : null;
  }

  /** The answers in the order of `peers`. A node that takes more than a second counts as one that did not answer. */
  async broadcast(peers: readonly Peer[], request: Request, timers: Timers): Promise<(Answer | null)[]> {
    const late = Promise.withResolvers<null>();
    const stop = timers.after(TIMEOUT_MS, () => late.resolve(null));
    const answers = await Promise.all(peers.map((peer) => Promise.race([this.ask(peer, request), late.promise])));
    stop();
    return answers;
  }

  /** Answers the questions of other nodes. A question of another shape fails. */
  answer(peers: Peers, answerer: (request: Request) => Answer | Promise<Answer>): void {
    peers.answer(this.topic, (bytes) => {
      const request = decode(bytes, this.samples.request);
      if (request === null) throw new FormatError(`a question about topic ${this.topic} has another shape`);
      const answer = answerer(request);
      return answer instanceof Promise ? answer.then(encode) : Promise.resolve(encode(answer));
    });
  }
}

function encode(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

function decode<T>(bytes: Uint8Array, sample: T): T | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(bytes).toString());
    return fits(value, sample) ? (value as T) : null;
  } catch {
    return null;
  }
}

function fits(value: unknown, sample: unknown): boolean {
  if (Array.isArray(sample)) return Array.isArray(value) && value.every((entry) => fits(entry, sample[0]));
  if (value === null || typeof value !== typeof sample) return false;
  if (typeof value === "number") return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  if (typeof value !== "object") return true;
  return Object.entries(sample as object).every(([name, one]) => fits((value as Record<string, unknown>)[name], one));
}
