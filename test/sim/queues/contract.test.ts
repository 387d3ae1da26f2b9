/** What every queue promises (ADR 0060), in simulated time. `make test SUITE=sim-long` runs it with 100,000 items. */
import { afterEach, describe, expect, mock, test } from "bun:test";
import { isStuck } from "#base/core/queue-state.ts";
import type { TargetQueue } from "#features/events/target-queue.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { NodeClock } from "../cluster/simulated-time.ts";
import { DELIVERIES, EVENTS_IN_BATCHES, EVENTS_SINGLY, LOG_IN_MEMORY, LOG_WITH_SPOOL } from "./deliveries.ts";
import { KEY_QUEUES } from "./key-queues.ts";
import { OUTBOX } from "./outbox.ts";
import { bytesBehind, type Queue, SLOW_MS, type Subject, World } from "./subject.ts";

const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;
const MANY = IS_LONG ? 100_000 : 400;
/** For an item that nothing holds up. Lifecycle waits a second for further writes. */
const SOON_MS = 2_000;

class Run {
  readonly world = new World();
  readonly time = this.world.time;
  queue: Queue;
  private readonly start: () => Queue;

  constructor(subject: Subject, bytesMax = 256 * MIB) {
    const open = subject.install(this.world, bytesMax);
    this.start = () => open(new NodeClock(this.time));
    this.queue = this.start();
  }

  /** A few at a time, like clients. */
  async add(items: readonly string[]): Promise<void> {
    for (let at = 0; at < items.length; at += 16)
      await this.time.finish(Promise.all(items.slice(at, at + 16).map((item) => this.queue.add(item))));
  }

  /** Waits until the items are done, and returns how many are not after `limitMs`. */
  async missing(items: readonly string[], limitMs: number): Promise<number> {
    const { done } = this.world;
    let next = 0;
    const isOver = (): boolean => {
      while (next < items.length && done.has(items[next] as string)) next++;
      return next === items.length;
    };

    await this.time.run(isOver, limitMs);
    return items.filter((item) => !done.has(item)).length;
  }

  /** Stops the queue, which must then be quiet, and starts it again. */
  async restart(): Promise<void> {
    await this.time.finish(this.queue.stop(), SLOW_MS + SOON_MS);
    const { attempts } = this.world;
    await this.time.pass(MINUTE_MS);
    expect(this.world.attempts).toBe(attempts);

    this.queue = this.start();
  }
}

function named(prefix: string, count: number, length = 0): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}-${i}-`.padEnd(length, "x"));
}

afterEach(() => mock.restore());

describe.each([...KEY_QUEUES, ...DELIVERIES, OUTBOX])("$name", (subject) => {
  const poisoned = IS_LONG || subject === EVENTS_SINGLY ? [24, 2_000] : [40];

  test.each(poisoned)(
    "%i poisoned items hold up no healthy one, and are retried at a bounded rate [slow]",
    async (count) => {
      const run = new Run(subject);
      const bad = named("bad", count);
      await run.add(bad);
      await run.time.pass(30_000);

      await run.add(["good"]);
      expect(await run.missing(["good"], SOON_MS)).toBe(0);

      await run.time.pass(35_000);
      const state = run.queue.state?.();
      expect(run.world.attempts).toBeLessThan(25 * count);
      if (state !== undefined) expect([isStuck(state), state.length]).toEqual([true, count]);
      if (!subject.retries) return;

      run.world.isCured = true;
      expect(await run.missing(bad, 5 * MINUTE_MS)).toBe(0);
      expect(run.queue.state?.().length ?? 0).toBe(0);
    },
  );

  // A broker gets one request at a time, which keeps the order of its events.
  const slowItem = subject === EVENTS_IN_BATCHES ? "delays others only until it ends" : "holds up no other";
  test(`a slow item ${slowItem}, and is sent once`, async () => {
    const run = new Run(subject);
    await run.add(["slow"]);
    await run.time.pass(SOON_MS);

    await run.add(["good"]);
    expect(await run.missing(["good"], subject === EVENTS_IN_BATCHES ? SLOW_MS : SOON_MS)).toBe(0);
    expect(await run.missing(["slow"], SLOW_MS)).toBe(0);

    await run.time.pass(SOON_MS);
    expect(run.world.attempts).toBe(2);
  });

  test(`a restart ${subject.isDurable ? "loses no item" : "ends all work, and the items can be added again"}`, async () => {
    const run = new Run(subject);
    const items = [...named("bad", 3), "slow", ...named("good", 3)];
    await run.add(items);
    await run.time.pass(SOON_MS);

    run.world.isCured = true;
    await run.restart();
    if (!subject.isDurable) await run.add(items);

    expect(await run.missing(items, MINUTE_MS)).toBe(0);
  });

  test(`${MANY} items are done once each, and leave no memory behind`, async () => {
    const run = new Run(subject, 256 * MIB);
    const items = named("good", MANY);
    await run.add(items);

    expect(await run.missing(items, 10 * MINUTE_MS)).toBe(0);
    await run.time.pass(MINUTE_MS);
    await run.add(["last"]);
    expect(await run.missing(["last"], SOON_MS)).toBe(0);
    expect(run.world.attempts).toBe(MANY + 1);
    expect(bytesBehind(run.queue.root)).toBeLessThan(8_192);
  });

  test(`${MANY} large items that fail stay within the memory limit [slow]`, async () => {
    const bytesMax = IS_LONG ? 8 * MIB : MIB / 8;
    const run = new Run(subject, bytesMax);
    await run.add(named("bad", MANY, 1_000));
    await run.time.pass(IS_LONG ? 5 * MINUTE_MS : 15_000);

    expect(bytesBehind(run.queue.root)).toBeLessThan(bytesMax + (subject.fixedBytes ?? 0));
  });
});

test.each([EVENTS_SINGLY, EVENTS_IN_BATCHES])(
  "$name: the events of a failing key keep their order",
  async (subject) => {
    const run = new Run(subject);
    const sent: string[] = [];
    const { journal } = run.queue.root as TargetQueue;
    const remove = journal.remove.bind(journal);
    journal.remove = (entry) => {
      if (entry.event.key.startsWith("bad")) sent.push(`${entry.event.timeMs}`);
      remove(entry);
    };

    // More segments than stay in memory.
    for (let i = 0; i < 20; i++) {
      await run.add(["bad", ...named(`good${i}`, 4, 10_000)]);
      await run.time.pass(100);
    }
    run.world.isCured = true;
    await run.time.pass(MINUTE_MS);

    expect(sent).toHaveLength(20);
    expect(sent).toEqual([...new Set(sent)].sort());
  },
);

test("more versions fail than have a backoff: a healthy one is sent, and later all of them", async () => {
  const run = new Run(OUTBOX);
  const bad = named("bad", 4_400);
  await run.add([...bad, "good"]);
  expect(await run.missing(["good"], MINUTE_MS)).toBe(0);

  run.world.isCured = true;
  expect(await run.missing(bad, 2 * MINUTE_MS)).toBe(0);
});

test.each([LOG_IN_MEMORY, LOG_WITH_SPOOL])("$name: rejected ones cannot fill the memory for good", async (subject) => {
  const run = new Run(subject, MIB / 8);
  const bad = named("bad", 200, 1_000);
  for (let at = 0; at < bad.length; at += 10) {
    await run.add(bad.slice(at, at + 10));
    await run.time.pass(500);
  }

  const good = named("good", 1, 1_000);
  await run.add(good);
  expect(await run.missing(good, MINUTE_MS)).toBe(0);
  if (!subject.isDurable) return;

  await run.restart();
  run.world.isCured = true;
  expect(await run.missing(bad, MINUTE_MS)).toBe(0);
});
