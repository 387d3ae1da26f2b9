/** A commit log that has no room for more segments must go on with the one or two that it has. */
import { expect, test } from "bun:test";
import { Errno } from "#base/sys/disk.ts";
import { CommitLog } from "#store/storage/log/commit-log.ts";
import { LogHealth } from "#store/storage/log/log-health.ts";
import { LogSegments } from "#store/storage/log/log-segments.ts";
import { keyOf, must, openDrive, put, ROOT, simulatedDisk, tagAt, terms, write } from "../../../sim/one-drive.ts";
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

async function cappedDrive(segmentCount: number) {
  const clock = new SimulatedClock();
  const disk = simulatedDisk();
  const drive = await openDrive(disk, { clock, warn: NOTHING });
  must(await drive.makeBucket("bucket"));

  const { segments } = drive["log"]["at"];
  await segments.allocate(segmentCount);
  segments.isCapped = true;
  return { clock, disk, drive };
}

test.each([1, 2, 3])("a log of %d segments that is full of doubts has room to resolve them", async (count) => {
  const { clock, drive } = await cappedDrive(count);
  const run = async <T>(work: Promise<T>): Promise<T> => (await timed(clock, work, 50)).value;

  let doubts = 0;
  for (; ; doubts++) {
    const answer = await run(drive.commit(keyOf(`${doubts}`), put(10n, "doubt", 1_300), terms(10n)));
    if (!answer.ok || !answer.value.accepted) break;
  }
  // Smaller records take what is left.
  while ((await run(drive["log"].log.append({ type: "settle", sequences: [] }))) === null);

  for (let i = 0; i < doubts; i++) {
    must(await run(drive.fence(keyOf(`${i}`), 20n)));
    expect(must(await run(drive.rollBack(keyOf(`${i}`), 20n, 10n)))).toBe(true);
  }
  await run(write(drive, "next", 30n, "written"));
});

test.each([2, 3])("a stuck key does not stop a log of %d segments", async (count) => {
  const { clock, disk, drive } = await cappedDrive(count);
  disk.refusePath(`${ROOT}/bucket/bad`, Errno.EACCES);
  await write(drive, "bad/key", 10n, "kept");

  for (let i = 0; i < 60; i++) await timed(clock, write(drive, `good/${i}`, 20n, "other", 1_300), 7);

  const again = await openDrive(disk.afterCrash(1, "any"), { warn: NOTHING });
  expect([await tagAt(again, "bad/key"), await tagAt(again, "good/59")]).toEqual(["kept", "other"]);
});
