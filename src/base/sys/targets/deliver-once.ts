/** Delivers a single message, for a caller that waits for the outcome. */
import type { Backoff } from "#base/core/backoff.ts";
import type { Clock } from "../clock.ts";
import { MemoryBacklog } from "./backlog.ts";
import { Delivery } from "./delivery.ts";
import { TargetConnector } from "./target-connector.ts";

export interface OnceOptions {
  readonly clock: Clock;
  readonly retry: Backoff;
  readonly attemptsMax: number;
  /** For each attempt. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * Calls `send` until it succeeds. Its signal aborts when the attempt is over. Returns null, or why the last attempt
 * failed. Throws the reason of `options.signal`.
 */
export async function deliverOnce(
  send: (signal: AbortSignal) => Promise<void>,
  { clock, retry, attemptsMax, timeoutMs, signal }: OnceOptions,
): Promise<string | null> {
  signal.throwIfAborted();
  const backlog = new MemoryBacklog<object>();
  backlog.add({});

  let failure: string | null = null;
  const delivery = new Delivery(backlog, {
    clock,
    retry,
    givesUp: ({ failures }) => failures >= attemptsMax,
    onDrop: (_, message) => {
      failure = message;
    },
  });
  const connect = (closed: AbortSignal) => Promise.resolve({ batchMax: 1, requestsMax: 1, send: () => send(closed) });
  delivery.connectTo(new TargetConnector(connect, clock, { connectMs: timeoutMs, sendMs: timeoutMs }));
  delivery.start();

  const aborted = Promise.withResolvers<void>();
  const onAbort = (): void => aborted.resolve();
  signal.addEventListener("abort", onAbort);
  await Promise.race([delivery.emptied(), aborted.promise]);
  signal.removeEventListener("abort", onAbort);

  await delivery.stop(0);
  if (backlog.entries.size > 0) signal.throwIfAborted();
  return failure;
}
