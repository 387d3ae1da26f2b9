/** Runs asynchronous work on many items with bounded concurrency. */

/**
 * Calls `work` for each item, at most `limit` calls at a time, starting them in order. Items are pulled only when a
 * call can start. After the first error no call starts; the error is thrown when the running calls have ended.
 */
export async function forEachLimit<T>(
  items: Iterable<T> | AsyncIterable<T>,
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const source = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  const errors: unknown[] = [];

  const lane = async (): Promise<void> => {
    try {
      while (errors.length === 0) {
        const pulled = source.next();
        const next = pulled instanceof Promise ? await pulled : pulled;
        if (next.done === true || errors.length > 0) return;
        await work(next.value);
      }
    } catch (error) {
      errors.push(error);
    }
  };

  await Promise.all(Array.from({ length: limit }, lane));
  if (errors.length === 0) return;

  await source.return?.();
  throw errors[0];
}

/**
 * Maps the items with at most `limit` concurrent calls of `work`, and returns the results in the order of the items.
 * Throws the first error of `work`, like `forEachLimit`.
 */
export async function mapLimit<T, R>(items: readonly T[], limit: number, work: (item: T) => Promise<R>): Promise<R[]> {
  const results = new Array<R>(items.length);
  await forEachLimit(items.keys(), Math.min(limit, items.length), async (i) => {
    results[i] = await work(items[i] as T);
  });
  return results;
}
