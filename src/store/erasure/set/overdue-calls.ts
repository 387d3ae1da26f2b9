/**
 * Waits for calls that DriveTimeouts has abandoned, when the timely responses do not suffice. A timeout cannot tell a
 * slow drive from one that hangs for good, so responses are taken as they arrive, and no particular call is awaited.
 */
import { isFulfilled } from "#base/core/fan-out.ts";
import type { PendingCall } from "./drive-timeouts.ts";

type Take<T> = (position: number, response: T) => void;

/**
 * Passes responses to `take` until `isEnough`, or until all calls have ended. Returns the calls that are still pending.
 * Responses that have arrived together are all taken, even if fewer would do. Rejects if a call does.
 */
export async function takeUntil<T>(
  calls: readonly PendingCall<T>[],
  take: Take<T>,
  isEnough: (pending: readonly PendingCall<T>[]) => boolean,
): Promise<readonly PendingCall<T>[]> {
  let pending = calls;
  while (pending.length > 0 && !isEnough(pending)) pending = await takeNext(pending, take);
  return pending;
}

/** Waits until one of the calls has ended, then as `takeArrived`. `calls` must not be empty. */
export async function takeNext<T>(calls: readonly PendingCall<T>[], take: Take<T>): Promise<readonly PendingCall<T>[]> {
  await Promise.race(calls.map(({ response }) => response));
  return takeArrived(calls, take);
}

/** Passes the responses that have arrived to `take`, in call order, and returns the other calls. */
export function takeArrived<T>(calls: readonly PendingCall<T>[], take: Take<T>): readonly PendingCall<T>[] {
  const pending: PendingCall<T>[] = [];
  for (const call of calls) {
    if (isFulfilled(call.response)) take(call.position, Bun.peek(call.response) as T);
    else pending.push(call);
  }
  return pending;
}
