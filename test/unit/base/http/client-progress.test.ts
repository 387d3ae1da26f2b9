/** Which clients count as making progress, and whose connection is closed first when memory runs out. */
import { expect, test } from "bun:test";
import { ClientProgress } from "#base/http/client-progress.ts";
import { MemoryShares } from "#base/http/memory-shares.ts";

/** Returns the second in which the client counts as stopped, or null if it does not within ten minutes. */
function stopsAt(bytesUntil: (second: number) => number): number | null {
  let second = 0;
  const progress = new ClientProgress(() => bytesUntil(second));
  for (second = 1; second <= 600; second++) {
    progress.waited(1_000);
    if (progress.hasStopped) return second;
  }
  return null;
}

test.each([1, 5, 25])("a client that averages 4 kB a second in bursts every %d s makes progress", (period) => {
  expect(stopsAt((second) => Math.ceil(second / period) * period * 4_000)).toBeNull();
});

test("a client that trickles has stopped after seconds, and no burst earns more than 30 s", () => {
  expect(stopsAt((second) => 10 * second)).toBe(4);
  expect(stopsAt(() => 1e9)).toBe(31);
});

test.each([
  ["the expendable request of the largest client", ["a", "a", "a"], 2],
  ["an expendable request of any client, if each has one request", ["a", "b", "c"], 2],
  ["the oldest request of a hoarder, not another client's expendable one", ["a", "a", "b"], 0],
])("full memory drops %s", (_, clients, expected) => {
  const shares = new MemoryShares(30);
  const dropped: number[] = [];
  for (const [i, client] of [...clients, "newcomer"].entries()) {
    shares.set(client, { isExpendable: i === 2, drop: () => dropped.push(i) }, 10);
  }
  expect(dropped).toEqual([expected]);
});
