/** mapLimit and forEachLimit: the bound, the order, and what an error does. */
import { expect, test } from "bun:test";
import { forEachLimit, mapLimit } from "#base/core/map-limit.ts";
import { turns } from "../../../support/seeded.ts";

test("results keep the order of the items, and no more than the limit run at once", async () => {
  const calls = { now: 0, most: 0 };
  const doubled = await mapLimit([5, 1, 4, 2, 3], 2, async (n) => {
    calls.most = Math.max(calls.most, ++calls.now);
    for (let i = 0; i < n; i++) await turns();
    calls.now--;
    return 2 * n;
  });
  expect([doubled, calls.most, await mapLimit([], 2, turns)]).toEqual([[10, 2, 8, 4, 6], 2, []]);
});

test("an error starts no more calls, waits for the running ones, and closes the source", async () => {
  const events: string[] = [];
  async function* endless(): AsyncGenerator<number> {
    try {
      for (let n = 0; ; n++) yield await Promise.resolve(n);
    } finally {
      events.push("closed");
    }
  }
  const work = async (n: number): Promise<void> => {
    if (n === 1) throw new Error("one");
    await turns();
    events.push(`done ${n}`);
  };
  await expect(forEachLimit(endless(), 2, work)).rejects.toThrow("one");
  expect(events).toEqual(["done 0", "closed"]);
});
