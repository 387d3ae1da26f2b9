/** In-process locks: one holder per name, granted in FIFO order; canceled waiters are skipped. */
import { expect, test } from "bun:test";
import { processLocks } from "#base/core/process-locks.ts";

test("a lock has one holder, and the next is the one who asked first", async () => {
  const locks = processLocks();
  const order: string[] = [];
  const first = await locks.acquire("a");
  const others = ["second", "third"].map(async (who) => {
    using _ = await locks.acquire("a");
    order.push(who);
  });
  expect({ taken: locks.take("a"), isHeld: locks.isHeld("a"), free: locks.isHeld("b") }).toEqual({
    taken: null,
    isHeld: true,
    free: false,
  });
  first[Symbol.dispose]();
  first[Symbol.dispose](); // a second release has no effect
  await Promise.all(others);
  expect({ order, held: locks.size, isLost: first.lost.aborted }).toEqual({
    order: ["second", "third"],
    held: 0,
    isLost: false,
  });
});

test("an aborted waiter gets an error, and the next one gets the lock", async () => {
  const locks = processLocks();
  const leaving = new AbortController();
  const first = await locks.acquire("a");
  const second = locks.acquire("a", leaving.signal);
  const third = locks.acquire("a", new AbortController().signal);
  leaving.abort(new Error("left"));
  first[Symbol.dispose]();
  await expect(second).rejects.toThrow("left");
  (await third)[Symbol.dispose]();
  await expect(locks.acquire("a", leaving.signal)).rejects.toThrow("left");
  expect(locks.size).toBe(0);
});
