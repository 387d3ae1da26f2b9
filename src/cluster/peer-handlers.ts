/** PeerHandlers: who answers which topic on this node. */
import { bad, good, isAnswered } from "../core/fan-out.ts";
import { messageOf } from "../core/message-of.ts";
import { type Peers, type PeerTopic, REQUEST_BYTES_MAX } from "../core/peers.ts";
import { DriveError, type DriveOutcome } from "../storage/drive/drive.ts";

/** Questions of all nodes that are being answered. */
const OPEN_MAX = 64;

type Answerer = Parameters<Peers["answer"]>[1];

export class PeerHandlers {
  private readonly answerers = new Map<number, Answerer>();
  private open = 0;

  set(topic: PeerTopic, answerer: Answerer): void {
    this.answerers.set(topic, answerer);
  }

  /** `from`: the name of the node that asks. */
  async answer(topic: number, request: Uint8Array, from: string): Promise<DriveOutcome<Uint8Array>> {
    const answerer = this.answerers.get(topic);
    if (answerer === undefined) return refused(`nobody answers about topic ${topic} yet`);
    if (this.open >= OPEN_MAX) return refused(`${OPEN_MAX} questions are being answered already`);
    this.open++;
    try {
      const answering = answerer(request, from);
      // An answer from memory leaves its place at once, however many such questions come in one turn.
      const answer = isAnswered(answering) ? (Bun.peek(answering) as Uint8Array) : await answering;
      return answer.length > REQUEST_BYTES_MAX ? refused(`the answer has ${answer.length} bytes`) : good(answer);
    } catch (error) {
      return refused(messageOf(error));
    } finally {
      this.open--;
    }
  }
}

function refused(why: string): DriveOutcome<never> {
  return bad(new DriveError("Faulty", why));
}
