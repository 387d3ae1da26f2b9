/** Semaphore: permits are shared fairly among users and their addresses, and no user gets all of them. */
import { expect, test } from "bun:test";
import type { Client } from "#base/core/client-queue.ts";
import { Semaphore } from "#base/core/semaphore.ts";

const client = (user: string, address = "a"): Client => ({ user, address });

/**
 * Requests one unit for each of them, and releases the server's units one at a time. Returns the order of the grants.
 */
async function order(asking: readonly Client[]): Promise<string[]> {
  const semaphore = new Semaphore(64);
  await semaphore.acquire(64);
  const served: string[] = [];
  const all = asking.map((one) => semaphore.acquire(1, one).then(() => served.push(`${one.user}${one.address}`)));
  for (const _ of asking) {
    semaphore.release(1);
    await Promise.resolve();
  }
  await Promise.all(all);
  return served;
}

test("permits are granted round-robin among users, and among the addresses of a user", async () => {
  const many = Array.from({ length: 4 }, () => client("m", "1"));
  expect(await order([...many, client("m", "2"), client("n", "3")])).toEqual(["m1", "n3", "m2", "m1", "m1", "m1"]);
});

test("one user gets at most seven eighths, so that another is served at once", async () => {
  const semaphore = new Semaphore(64);
  const waiting = Array.from({ length: 100 }, () => semaphore.acquire(1, client("greedy")));
  expect(semaphore.inUse).toBe(56);
  await semaphore.acquire(8, client("other"));
  expect(semaphore.inUse).toBe(64);
  for (let i = 0; i < 100; i++) {
    await waiting[i];
    semaphore.release(1, client("greedy"));
  }
  semaphore.release(8, client("other"));
  expect({ inUse: semaphore.inUse, isAwaited: semaphore.isAwaited }).toEqual({ inUse: 0, isAwaited: false });
});
