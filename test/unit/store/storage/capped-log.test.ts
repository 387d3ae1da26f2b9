/** A commit log that has no room for more segments must start its active one again. */
import { expect, test } from "bun:test";
import { CommitLog } from "#store/storage/log/commit-log.ts";
import { LogHealth } from "#store/storage/log/log-health.ts";
import { LogSegments } from "#store/storage/log/log-segments.ts";
import { keyOf, ROOT, simulatedDisk } from "../../../sim/one-drive.ts";
import { SimulatedClock, timed } from "../../../sim/seeded.ts";

const SIZE = { segmentBytes: 4096, totalBytes: 4 * 4096 };
/** Sixteen fill more than half of a segment, but too little to delay appends. */
const RECORD = { type: "remove", key: keyOf("k".repeat(110)) } as const;
const NOTHING = (): void => undefined;

async function cappedLog(clock: SimulatedClock, segmentCount: number): Promise<CommitLog> {
  const disk = simulatedDisk();
  const segments = (await LogSegments.open(disk, ROOT, SIZE, () => Promise.resolve(0))) as LogSegments;
  await segments.allocate(segmentCount);
  segments.isCapped = true;

  const shared = { endpoint: ROOT, clock };
  const health = new LogHealth({ ...shared, retryMs: 1, warn: NOTHING });
  return new CommitLog({ ...shared, disk, segments, health, guard: [], nextSequence: 1, salt: 1, expedite: NOTHING });
}

test.each([1, 2])("a log of %d segments goes on, at whichever step of an append a checkpoint ends", async (count) => {
  for (let steps = 0; steps < 12; steps++) {
    const clock = new SimulatedClock();
    const log = await cappedLog(clock, count);
    const appendMany = () => Promise.all(Array.from({ length: 16 }, () => log.append(RECORD)));
    await timed(clock, appendMany());
    const applied = log.durableSequence;
    expect(log.size.usedBytes / SIZE.segmentBytes).toBeWithin(0.51, 0.65);

    const appending = appendMany();
    for (let step = 0; step < steps; step++) await Promise.resolve();
    log.release(applied);

    const { value: failures } = await timed(clock, appending, 100);
    expect(new Set(failures)).toEqual(new Set([null]));
  }
});
