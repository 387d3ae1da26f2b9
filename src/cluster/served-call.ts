/** ServedCall: a call of another node from when it came until it is answered. */
import { bad, isAnswered } from "../core/fan-out.ts";
import { FormatError } from "../core/format-error.ts";
import { messageOf } from "../core/message-of.ts";
import { type CommitWaiter, DriveError, type DriveOutcome } from "../storage/drive/drive.ts";
import { nothing, type Shape } from "./wire/shape.ts";

/** Who sends the answers. */
export interface CallAnswers {
  /** False: nobody waits for the call any more. */
  finish(call: ServedCall): boolean;
  answer<T>(call: ServedCall, shape: Shape<T>, value: T): void;
  refuse(call: ServedCall, error: DriveError): void;
  /** The memory is given back when it has left. */
  answerWithBulk(call: ServedCall, bulk: Uint8Array): void;
}

export class ServedCall implements CommitWaiter {
  private isCancelled = false;

  constructor(
    private readonly answers: CallAnswers,
    readonly id: number,
    private readonly shape: Shape<unknown>,
    /** What the call and its answer hold of this node's memory. */
    public heldBytes: number,
  ) {}

  /** The other side still wants to know when it ends, and nothing else. */
  cancel(): void {
    this.isCancelled = true;
  }

  follow(answer: Promise<DriveOutcome<unknown>>): void {
    if (isAnswered(answer)) this.answered(Bun.peek(answer) as DriveOutcome<unknown>);
    else answer.then((outcome) => this.answered(outcome), this.failed);
  }

  answered(outcome: DriveOutcome<unknown>): void {
    if (!this.answers.finish(this)) return;
    if (!outcome.ok) this.answers.refuse(this, outcome.error);
    else if (this.isCancelled) this.answers.answer(this, nothing, undefined);
    else this.answers.answer(this, this.shape, outcome.value);
  }

  /** False: the bulk stays with the caller. */
  answeredWithBulk(bulk: Uint8Array): boolean {
    if (this.isCancelled) {
      this.answered({ ok: true, value: undefined });
      return false;
    }
    if (!this.answers.finish(this)) return false;
    this.answers.answerWithBulk(this, bulk);
    return true;
  }

  /**
   * Metadata that another node sent may be no metadata: only the drive sees that. Any other error is a defect, which
   * the other node is told; the call may have had its effect. What a node sends never ends this process.
   */
  readonly failed = (error: unknown): void => {
    const code = error instanceof FormatError ? "Corrupt" : "Io";
    this.answered({ ok: false, error: new DriveError(code, messageOf(error)) });
  };
}

export function refuseStamp(call: ServedCall): void {
  call.answered(bad(new DriveError("Denied", "the stamp is before 1970, or centuries ahead")));
}
