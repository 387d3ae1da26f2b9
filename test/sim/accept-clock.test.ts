import { expect, test } from "bun:test";
import { TimeKeeper } from "../../src/node/store/time-keeper.ts";
import { createLog } from "../../src/observe/log.ts";
import { Loops } from "../../src/observe/loops.ts";
import { realClock } from "../../src/sys/clock.ts";
import { codec } from "./managed-store.ts";
import { seededRng } from "./seeded.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { DRIVES, simulatedStore } from "./simulated-store.ts";

const [BEFORE_MS, AFTER_MS] = [Date.UTC(2025, 0), Date.UTC(2035, 0)];

test("a clock that jumped by years is trusted only after a start with --accept-clock", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const { sets } = await simulatedStore(codec, disk, { clock: realClock(), rng: seededRng(1) });
  const startAt = async (nowMs: number, acceptClock: boolean): Promise<readonly [number, boolean]> => {
    const clock = { ...realClock(), nowMs: () => nowMs, elapsedMs: () => 0 };
    const lines: string[] = [];
    const log = createLog({ json: true, quiet: false, clock, write: (line) => void lines.push(line) });
    const keeper = new TimeKeeper({ clock, log, loops: new Loops(clock, log), acceptClock });
    await keeper.load(sets);
    await keeper.start();
    await keeper.stop();
    return [keeper.time.nowMs(), lines.join().includes("sherd clock")];
  };
  expect(await startAt(BEFORE_MS, false)).toEqual([BEFORE_MS, false]);
  expect(await startAt(AFTER_MS, false)).toEqual([BEFORE_MS, true]);
  expect(await startAt(AFTER_MS, true)).toEqual([AFTER_MS, false]);
  expect(await startAt(AFTER_MS, false)).toEqual([AFTER_MS, false]);
});
