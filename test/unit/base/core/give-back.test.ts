/** Whoever holds the most gives back when somebody waits, and nobody else is ever cut off. */
import { expect, test } from "bun:test";
import { type Client, ClientQueue } from "#base/core/client-queue.ts";
import { Semaphore } from "#base/core/semaphore.ts";

const LOOK_MS = 100;
const PACES = {
  stalled: { waitedMs: 10_000, stalledMs: 10_000, hasStopped: true },
  /** A steady reader, while the kernel's buffer feeds it. */
  bursty: { waitedMs: 10_000, stalledMs: 10_000, hasStopped: false },
  slow: { waitedMs: 10_000, stalledMs: 0, hasStopped: false },
  busy: { waitedMs: 0, stalledMs: 0, hasStopped: false },
};
type Pace = keyof typeof PACES;

class Pool {
  /** The callers that have had to give a unit back, in order. */
  readonly gave: string[] = [];

  constructor(readonly semaphore = new Semaphore(64)) {}

  /** Asks for one unit as `user/key`, and keeps it. Returns whether it has it so far. */
  ask(caller: string, pace: Pace, isPreemptible = false): () => boolean {
    const [user = "", key = ""] = caller.split("/");
    const giveBack = (): void => {
      this.gave.push(caller);
      this.semaphore.release(1, client);
    };
    const request = { ...PACES[pace], borrowsFrom: () => undefined, cutOff: giveBack };
    const client: Client = { user, key, address: "", request, preempt: isPreemptible ? giveBack : undefined };

    const acquiring = this.semaphore.acquire(1, client);
    return () => Bun.peek.status(acquiring) === "fulfilled";
  }

  async look(times: number): Promise<void> {
    for (let i = 0; i < times; i++) {
      this.semaphore.reclaim(LOOK_MS);
      await Promise.resolve();
    }
  }
}

const HOSTILE = [["a/"], ["a/", "b/", "c/"], ["honest/link"], ["honest/1", "honest/2", "b/"]];
const CASES = HOSTILE.flatMap((callers) =>
  (["stalled", "slow"] as const).flatMap((pace) => [false, true].map((can) => [callers, pace, can] as const)),
);

test.each(CASES)("%p, %s, preemptible: %p, keep nobody out", async (callers, pace, isPreemptible) => {
  const pool = new Pool();
  pool.ask("modest/", pace, false);
  for (let i = 0; i < 500; i++) for (const caller of callers) pool.ask(caller, pace, isPreemptible);

  const isServed = pool.ask("honest/own", "busy");
  await pool.look(isPreemptible ? 2 : 12);
  expect(isServed()).toBe(true);
  expect(pool.gave).not.toContain("modest/");
});

test("in a pool for long work, busy requests make way for another user after a while, and not for their own key", async () => {
  const pool = new Pool(new Semaphore(64, true));
  for (let i = 0; i < 100; i++) for (const caller of ["a/", "b/"]) pool.ask(caller, "busy");
  await pool.look(100);

  const isServed = pool.ask("honest/", "busy");
  await pool.look(20);
  expect(pool.gave).toEqual([]);
  await pool.look(15);
  expect(isServed()).toBe(true);
});

const CROWDS = [1, 2, 8].flatMap((size) => ["user-N/", "honest/key-N"].map((name) => [size, name] as const));

test.each(CROWDS)("%d places for long work, each held by a %s, are shared in turns", async (size, name) => {
  const pool = new Pool(new Semaphore(size, true));
  for (let i = 0; i < size; i++) pool.ask(name.replace("N", `${i}`), "busy");
  const isServed = pool.ask("honest/own", "busy");
  pool.ask("next/", "busy");

  await pool.look(25);
  expect(pool.gave).toEqual([]);
  for (let looks = 0; looks < 500 && !isServed(); looks++) await pool.look(1);
  expect(isServed()).toBe(true);

  // The newcomer has a whole turn, although the next one has long been waiting.
  await pool.look(190);
  expect(pool.gave).not.toContain("honest/own");
});

test("in a crowd with one long request each, the oldest are left to finish", async () => {
  const pool = new Pool(new Semaphore(4, true));
  for (let i = 0; i < 20; i++) pool.ask(`user-${i}/`, "busy");

  await pool.look(650);
  expect(pool.gave).toEqual(["user-3/", "user-4/", "user-5/"]);
});

test("stalled uploads make way for their own key", async () => {
  const pool = new Pool();
  for (let i = 0; i < 500; i++) pool.ask("a/", "stalled", true);

  const isServed = pool.ask("a/", "busy");
  await pool.look(10);
  expect(isServed()).toBe(true);
});

test.each<[string, Pace, (i: number) => string]>([
  ["requests that wait for the server", "busy", (i) => `user-${i % 3}/`],
  ["slow requests of one key", "slow", () => "a/"],
  ["slow requests of a crowd", "slow", (i) => `user-${i}/`],
  ["bursty requests of one key", "bursty", () => "a/"],
  ["bursty requests of a crowd", "bursty", (i) => `user-${i}/`],
  ["slow requests of a crowd with two each", "slow", (i) => `user-${Math.floor(i / 2)}/`],
  ["slow requests of two users with unequal parts", "slow", (i) => (i < 40 ? "a/" : "b/")],
])("%s wait for each other, and none is cut off", async (_, pace, callerOf) => {
  const pool = new Pool();
  for (let i = 0; i < 500; i++) pool.ask(callerOf(i), pace);

  await pool.look(50);
  expect(pool.gave).toEqual([]);
});

test("one waiter costs a hoarder only one request that is making progress", async () => {
  const pool = new Pool();
  for (let i = 0; i < 56; i++) pool.ask("a/hoarder", "slow");
  const isServed = pool.ask("a/other", "busy");

  await pool.look(50);
  expect([pool.gave, isServed()]).toEqual([["a/hoarder"], true]);
});

test("nothing is taken back while nobody waits", async () => {
  const pool = new Pool();
  for (let i = 0; i < 56; i++) pool.ask("a/", "stalled", true);

  await pool.look(50);
  expect(pool.gave).toEqual([]);
});

test("a key with many addresses has one turn among the keys of its user", () => {
  const queue = new ClientQueue<string>();
  for (const address of ["1", "2", "3"]) queue.add("link", { user: "a", key: "link", address });
  queue.add("own", { user: "a", key: "own", address: "4" });

  expect([0, 1, 2].map(() => queue.take(() => "now"))).toEqual(["link", "own", "link"]);
});

test.each(["other/", "hostile/other"])("when a turn is over, %s comes before the holder's next", async (caller) => {
  const pool = new Pool(new Semaphore(1, true));
  for (let i = 0; i < 3; i++) pool.ask("hostile/", "busy");
  const isServed = pool.ask(caller, "busy");

  await pool.look(210);
  expect([pool.gave, isServed()]).toEqual([["hostile/"], true]);
});
