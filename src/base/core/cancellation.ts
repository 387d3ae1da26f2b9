/** Cancellation signals to long-running work that its result is no longer wanted. An AbortSignal is a Cancellation. */
import type { Client } from "./client-queue.ts";

export interface Cancellation {
  /** Checks for cancellation, and throws if the work is cancelled. */
  throwIfAborted(): void;
  /** The client that is waiting for the result. Undefined for the server's own work. */
  readonly client?: Client | undefined;
  /** Reports how many bytes the work holds in memory outside pools. They count against the client's share. */
  holds?(bytes: number): void;
  /** Like `holds`, for what the work has made of its input. The reports add up, and a negative one gives back. */
  holdsMore?(bytes: number): void;
  /** Calls `run` if the client leaves within its body, until the result is disposed. It costs more than a check. */
  onAbort?(run: (reason: Error) => void): Disposable;
  /** Ends the request's body and its response soon after its key, or its right to the response, is revoked. */
  endsWith?(signer: Revocable): void;
  /** Resolves in an event loop turn that has the budget to parse this many bytes. Throws if the work is cancelled. */
  turnToParse?(bytes: number): Promise<void>;
}

export interface Revocable {
  isRevoked(): boolean;
}

/** For work that nobody can cancel. All nodes of a process share it, so a listener on it must be removed. */
export const NEVER_ABORTED: AbortSignal = new AbortController().signal;
