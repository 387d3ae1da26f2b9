import { expect, test } from "bun:test";
import { TimeKeeper } from "#app/node/store/time-keeper.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { realClock } from "#base/sys/clock.ts";
import { Errno } from "#base/sys/disk.ts";
import { seededRng, seedsToRun } from "../support/seeded.ts";
import { codec } from "./managed-store.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { DRIVES, simulatedStore } from "./simulated-store.ts";

const [BEFORE_MS, AFTER_MS] = [Date.UTC(2025, 0), Date.UTC(2035, 0)];
const DAY_MS = 86_400_000;

/** `startAt` returns the time that a start believes, and whether it doubts the clock. */
async function scene() {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await simulatedStore(codec, disk, { clock: realClock(), rng: seededRng(1) });
  const startAt = async (nowMs: number, acceptClock = false): Promise<readonly [number, boolean]> => {
    const clock = { ...realClock(), nowMs: () => nowMs, elapsedMs: () => 0 };
    const log = createLog({ json: true, quiet: false, clock, write: () => undefined });
    const keeper = new TimeKeeper({ clock, log, loops: new Loops(clock, log), acceptClock });
    await keeper.load(store.sets);
    await keeper.start();
    await keeper.stop();
    return [keeper.time.facts().believedMs, !keeper.time.facts().isBelieved];
  };
  return { disk, store, startAt };
}

test("a clock that jumped by years is trusted at once after a start with --accept-clock", async () => {
  const { startAt } = await scene();
  expect(await startAt(BEFORE_MS)).toEqual([BEFORE_MS, false]);
  expect(await startAt(AFTER_MS)).toEqual([BEFORE_MS, true]);
  expect(await startAt(AFTER_MS, true)).toEqual([AFTER_MS, false]);
  expect(await startAt(AFTER_MS)).toEqual([AFTER_MS, false]);
});

test.each([false, true])(
  "a drive that has missed an acceptance does not undo it; it is the second: %p",
  async (was) => {
    const { disk, startAt } = await scene();
    await startAt(AFTER_MS, was);

    const lift = disk.refusePath(DRIVES[0] as string, Errno.EACCES);
    await startAt(BEFORE_MS, true);
    lift();
    expect(await startAt(BEFORE_MS)).toEqual([BEFORE_MS, false]);
  },
);

test("a heartbeat of MinIO from the future does not undo an acceptance", async () => {
  const { store, startAt } = await scene();
  const pastMs = Date.UTC(2021, 0);
  await store.pools.writeDocument("buckets/.bloomcycle.bin", Uint8Array.of(1));
  expect((await startAt(pastMs))[1]).toBe(true);

  await startAt(pastMs, true);
  expect(await startAt(pastMs)).toEqual([pastMs, false]);
});

test("a start with a slow clock delays expiry by as much, until the clock is accepted", async () => {
  const { startAt } = await scene();
  await startAt(BEFORE_MS);
  await startAt(BEFORE_MS - DAY_MS);
  expect(await startAt(BEFORE_MS)).toEqual([BEFORE_MS - DAY_MS, true]);

  await startAt(BEFORE_MS, true);
  expect(await startAt(BEFORE_MS)).toEqual([BEFORE_MS, false]);
});

test.each(seedsToRun(3))("with a correct clock, the lag is bounded on any schedule and ends: seed %i", async (seed) => {
  const { startAt } = await scene();
  const rng = seededRng(seed);
  let nowMs = BEFORE_MS;
  let lastLong = { downMs: 0, endMs: 0 };
  await startAt(nowMs);

  for (let start = 0; start < 40; start++) {
    const downMs = Math.floor(rng.next() * (rng.next() < 0.3 ? 30 : 2) * DAY_MS);
    nowMs += downMs;
    if (downMs > 3 * DAY_MS) lastLong = { downMs, endMs: nowMs };

    const [believedMs, isDoubted] = await startAt(nowMs);
    expect(isDoubted).toBe(nowMs < lastLong.endMs + 3 * DAY_MS);
    expect(nowMs - believedMs).toBeLessThanOrEqual(isDoubted ? 3 * DAY_MS + lastLong.downMs : 0);
  }
});

test("a wrong clock that was corrected does not shorten the doubt about the next one", async () => {
  const { startAt } = await scene();
  for (const nowMs of [BEFORE_MS, AFTER_MS, BEFORE_MS]) await startAt(nowMs);
  expect(await startAt(AFTER_MS + 5 * DAY_MS)).toEqual([BEFORE_MS, true]);
});
