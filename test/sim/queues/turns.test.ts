/** How the slots and the memory of a KeyQueue are shared: between buckets, and between new keys and retries. */
import { describe, expect, test } from "bun:test";
import { KeyQueue } from "#base/core/key-queue.ts";
import { NodeClock } from "../cluster/simulated-time.ts";
import { startTiers } from "./key-queues.ts";
import { SLOW_MS, World } from "./subject.ts";

describe.each(["transitions", "restores", "deletes"])("%s", (kind) => {
  function start(queueBytes: number) {
    const world = new World();
    const { tiers } = startTiers(world, new NodeClock(world.time), new Map(), queueBytes);
    const add = async (bucket: string, key: string): Promise<void> => {
      if (kind === "transitions") tiers.queueTransitions({ bucket, key });
      else if (kind === "restores") (await tiers.journalRestore({ bucket, key }, "null"))();
      else (await tiers.release({ bucket, key }, []))();
    };
    return { world, add };
  }

  test("a bucket that has filled the queue leaves another its turn", async () => {
    const { world, add } = start(64 * 1024);
    for (let i = 0; i < 300; i++) await add("busy", `slow${i}`);

    await add("quiet", "good");
    await world.time.pass(2 * SLOW_MS);

    expect(world.done).toContain("good");
  });

  test("transfers of one bucket that take hours leave slots to another", async () => {
    const { world, add } = start(1024 * 1024);
    world.slowMs = 3_600_000;
    for (let i = 0; i < 20; i++) await add("busy", `slow${i}`);
    await world.time.pass(60_000);

    await add("quiet", "good");
    await world.time.pass(1_000);

    expect(world.done).toContain("good");
  });
});

function queueOf(world: World, work: (key: string) => Promise<void>): KeyQueue {
  const clock = new NodeClock(world.time);
  const retry = { firstMs: 1_000, maxMs: 1_000, attemptsMax: Number.POSITIVE_INFINITY };
  const queue = new KeyQueue({ clock, slots: 4, bytesMax: 1024 * 1024, retry, work, onFailure() {} });
  queue.start();
  return queue;
}

test("a retry does not wait for a long backlog of new keys", async () => {
  const world = new World();
  const queue = queueOf(world, world.take);
  queue.add("bad");
  for (let i = 0; i < 100; i++) queue.add(`slow${i}`);
  await world.time.pass(500);

  world.isCured = true;
  await world.time.pass(SLOW_MS);

  expect(world.done).toContain("bad");
});

test("retries that hang leave slots to new keys", async () => {
  const world = new World();
  const queue = queueOf(world, (key) => (world.isCured && key !== "good" ? world.take("slow") : world.take(key)));
  for (let i = 0; i < 100; i++) queue.add(`bad${i}`);
  await world.time.pass(500);
  world.isCured = true;
  await world.time.pass(1_000);

  queue.add("good");
  await world.time.pass(1);

  expect(world.done).toContain("good");
});
