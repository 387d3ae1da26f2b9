/** Cancellation tells long work that nobody waits for its result any more. An AbortSignal is a Cancellation. */
import type { Client } from "./client-queue.ts";

export interface Cancellation {
  /** Throws if the work is cancelled. */
  throwIfAborted(): void;
  /** The client who waits for the result. Undefined if the server works for itself. */
  readonly client?: Client | undefined;
  /** Notes how many bytes the work keeps in memory outside of pools. They count against the client's share. */
  holds?(bytes: number): void;
  /** Resolves in a turn of the event loop that has room to parse so many bytes. Throws if the work is cancelled. */
  turnToParse?(bytes: number): Promise<void>;
}
