/**
 * fanOut runs the same work on several items and waits for all of them. Failures are returned as values, as input to
 * the quorum rules. `Promise.all` would return at the first failure, while other calls still use the caller's buffers.
 */
export type Outcome<T, E extends Error = Error> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: E };

export const good = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value });
export const bad = <E extends Error>(error: E): { readonly ok: false; readonly error: E } => ({ ok: false, error });

/** Whether the promise is already fulfilled. */
export function isFulfilled(response: Promise<unknown>): boolean {
  return Bun.peek.status(response) === "fulfilled";
}

/** Runs `work` on all items at once and waits for all. `work` must not throw; it returns failures as an Outcome. */
export function fanOut<I, T, E extends Error>(
  items: readonly I[],
  work: (item: I, index: number) => Promise<Outcome<T, E>>,
): Promise<Outcome<T, E>[]> {
  return Promise.all(items.map(work));
}
