/** A limit on how long a caller waits for work. */

/** The part of a Clock that a timeout needs. */
export interface Timers {
  after(ms: number, run: () => void): () => void;
}

/**
 * Settles like `work`, or resolves with null after `ms`. The work is not cancelled, and a failure that comes too late
 * is dropped.
 */
export function withTimeout<T>(timers: Timers, ms: number, work: Promise<T>): Promise<T | null> {
  const expired = Promise.withResolvers<null>();
  const cancel = timers.after(ms, () => expired.resolve(null));

  const first = Promise.race([work, expired.promise]);
  first.then(cancel, cancel);
  return first;
}
