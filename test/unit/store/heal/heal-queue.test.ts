/** The queue of repairs: no report is lost, in bounded memory. */
import { expect, test } from "bun:test";
import { createLog } from "#base/observe/log.ts";
import type { DamageReport } from "#store/erasure/set/damage.ts";
import { HealQueue } from "#store/heal/heal-queue.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const REST_MS = 30_000;

function queueOf(heal: (damage: DamageReport) => Promise<number> = () => Promise.resolve(1), bytesMax?: number) {
  const clock = new SimulatedClock();
  const lines: string[] = [];
  const log = createLog({ json: true, quiet: true, clock, write: (line) => void lines.push(line) });
  const healed: string[] = [];
  const overflows = { count: 0 };
  const queue = new HealQueue(clock, log, bytesMax);
  queue.start((damage) => {
    healed.push(`${damage.path} ${damage.why}`);
    return heal(damage);
  });
  queue.overflows.listen(() => overflows.count++);
  const report = (path: string, why: DamageReport["why"] = "differs"): void => queue.report({ bucket: "b", path, why });
  return { clock, queue, healed, report, overflows, lines };
}

test("a key that is damaged again right after its heal is healed again after a cooldown", async () => {
  const { clock, queue, healed, report } = queueOf();
  report("k");
  await clock.advance(100);
  report("k", "shard");
  await clock.advance(1_000);
  expect({ healed, queueLength: queue.length }).toEqual({ healed: ["k differs"], queueLength: 1 });
  await clock.advance(REST_MS);
  expect({ healed, queueLength: queue.length }).toEqual({ healed: ["k differs", "k shard"], queueLength: 0 });
});

test("damage reported while its key is being healed starts another heal", async () => {
  const { promise, resolve } = Promise.withResolvers<number>();
  const { clock, healed, report } = queueOf(() => (healed.length === 1 ? promise : Promise.resolve(0)));
  report("k");
  await clock.advance(100);
  report("k");
  resolve(1);
  await clock.advance(2 * REST_MS);
  expect(healed).toEqual(["k differs", "k differs"]);
});

test("of several reports for a key the deepest heal counts", async () => {
  const { clock, healed, report } = queueOf();
  report("k");
  report("k", "shard");
  report("k", "missed-write");
  await clock.advance(100);
  expect(healed).toEqual(["k shard"]);
});

test("a heal that fails is repeated at growing intervals, and then set aside for a later retry", async () => {
  const { clock, queue, healed, report } = queueOf(() => Promise.reject(new Error("too few drives")));
  report("k", "shard");
  await clock.advance(100);
  expect({ healedLength: healed.length, queueLength: queue.length }).toEqual({ healedLength: 1, queueLength: 1 });
  await clock.advance(REST_MS);
  expect(healed.length).toBe(2);
  await clock.advance(REST_MS);
  expect(healed.length).toBe(2);
  await clock.advance(24 * 60 * 60_000);
  expect({ healedLength: healed.length, queueLength: queue.length, failed: queue.failed }).toEqual({
    healedLength: 7,
    queueLength: 0,
    failed: 7,
  });

  queue.retryGivenUp();
  await clock.advance(100);
  expect(healed.slice(7)).toEqual(["k shard"]);
});

test("one cause for many keys is logged once, and again after a while", async () => {
  const { clock, report, lines, queue } = queueOf(() => Promise.reject(new Error("the drive takes no writes")));
  for (let i = 0; i < 100; i++) report(`k${i}`);
  await clock.advance(REST_MS - 1_000);
  expect({ failed: queue.failed, linesLength: lines.length }).toEqual({ failed: 100, linesLength: 5 });
  await clock.advance(60 * 60_000);
  expect(lines.length).toBeGreaterThan(5);
  expect(lines.length).toBeLessThan(40);
});

test("a short cooldown does not wait for a long one", async () => {
  const { clock, healed, report } = queueOf((damage) =>
    damage.path === "bad" ? Promise.reject(new Error("no")) : Promise.resolve(1),
  );
  report("bad");
  await clock.advance(10 * REST_MS);
  const tries = healed.length;
  report("k");
  await clock.advance(100);
  report("k");
  await clock.advance(REST_MS);
  expect(healed.slice(tries).filter((line) => line.startsWith("k "))).toHaveLength(2);
});

test("reports beyond the queue's memory limit are counted, and a rescan is requested", async () => {
  const { clock, queue, healed, report, overflows } = queueOf(() => Promise.resolve(1), 2_000);
  for (let i = 0; i < 100; i++) report(`key-${i}`);
  expect([queue.length + queue.dropped, overflows.count]).toEqual([100, queue.dropped]);
  expect(queue.dropped).toBeGreaterThan(80);
  await clock.advance(100);
  expect({ healedLength: healed.length, queueLength: queue.length }).toEqual({
    healedLength: 100 - queue.dropped,
    queueLength: 0,
  });
  report("later");
  await clock.advance(100);
  expect(healed.at(-1)).toBe("later differs");
});

test("damage reported before the start of the queue is healed after it", async () => {
  const clock = new SimulatedClock();
  const queue = new HealQueue(clock, createLog({ json: true, quiet: true, clock, write: () => undefined }));
  const healed: string[] = [];
  queue.report({ bucket: "b", path: "early", why: "differs" });
  await clock.advance(REST_MS);
  queue.start(({ path }) => Promise.resolve(healed.push(path)));
  await clock.advance(100);
  expect(healed).toEqual(["early"]);
});
