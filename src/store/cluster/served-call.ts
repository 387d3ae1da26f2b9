/** ServedCall: a peer's call, from its arrival until its response is sent. */
import { bad, isFulfilled } from "#base/core/fan-out.ts";
import { FormatError } from "#base/core/format-error.ts";
import { messageOf } from "#base/core/message-of.ts";
import { type CommitWaiter, DriveError, type DriveOutcome } from "#store/storage/drive/drive.ts";
import { nothing, type Shape } from "./wire/shape.ts";

/** Sends the responses. */
export interface Responder {
  /** Marks a call as ended. Returns false if the caller is no longer waiting for it. */
  finish(call: ServedCall): boolean;
  respond<T>(call: ServedCall, shape: Shape<T>, value: T): void;
  refuse(call: ServedCall, error: DriveError): void;
  /** Sends a response with a bulk payload. The memory is released once it has been sent. */
  respondWithBulk(call: ServedCall, bulk: Uint8Array): void;
}

export class ServedCall implements CommitWaiter {
  private isCancelled = false;

  constructor(
    private readonly responder: Responder,
    readonly id: number,
    private readonly shape: Shape<unknown>,
    /** The memory that the call and its response hold on this node. */
    public heldBytes: number,
  ) {}

  /** Marks the call as cancelled. The peer still needs to learn when the call ends, but not its result. */
  cancel(): void {
    this.isCancelled = true;
  }

  follow(response: Promise<DriveOutcome<unknown>>): void {
    if (isFulfilled(response)) this.onResponded(Bun.peek(response) as DriveOutcome<unknown>);
    else response.then((outcome) => this.onResponded(outcome), this.failed);
  }

  onResponded(outcome: DriveOutcome<unknown>): void {
    if (!this.responder.finish(this)) return;

    if (!outcome.ok) this.responder.refuse(this, outcome.error);
    else if (this.isCancelled) this.responder.respond(this, nothing, undefined);
    else this.responder.respond(this, this.shape, outcome.value);
  }

  /** Ends the call with `bulk` as its response. Returns false if the bulk is not sent, and so stays with the caller. */
  completeWithBulk(bulk: Uint8Array): boolean {
    if (this.isCancelled) {
      this.onResponded({ ok: true, value: undefined });
      return false;
    }

    if (!this.responder.finish(this)) return false;
    this.responder.respondWithBulk(this, bulk);
    return true;
  }

  /**
   * Metadata from a peer may be invalid, which only the drive detects. Any other error is a bug, and is reported to the
   * peer; the call may have taken effect. Nothing that a peer sends may crash this process.
   */
  readonly failed = (error: unknown): void => {
    const code = error instanceof FormatError ? "Corrupt" : "Io";
    this.onResponded({ ok: false, error: new DriveError(code, messageOf(error)) });
  };
}

/** Refuses a call whose stamp is out of range (storage/drive/stamp-range.ts) with "Denied". */
export function refuseStamp(call: ServedCall): void {
  call.onResponded(bad(new DriveError("Denied", "stamp out of range: before 1970, or centuries ahead")));
}
