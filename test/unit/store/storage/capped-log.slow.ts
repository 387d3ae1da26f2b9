/** A commit log that has no room for more segments must go on with the four that it has. */
import { expect, test } from "bun:test";
import { Errno } from "#base/sys/disk.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { CommitLog } from "#store/storage/log/commit-log.ts";
import { EndMark } from "#store/storage/log/end-mark.ts";
import { LogHealth } from "#store/storage/log/log-health.ts";
import { LogSegments } from "#store/storage/log/log-segments.ts";
import { MIB } from "#store/storage/space/space-rule.ts";
import {
  DELETE,
  keyOf,
  must,
  openDrive,
  put,
  ROOT,
  SMALL_LOG,
  simulatedDisk,
  tagAt,
  terms,
  write,
} from "../../../sim/one-drive.ts";
import type { SimulatedDisk } from "../../../sim/simulated-disk.ts";
import { SimulatedClock, timed } from "../../../support/seeded.ts";

const SIZE = { segmentBytes: 4096, totalBytes: 4 * 4096 };
/** Sixteen fill more than half of a segment, but too little to delay appends. */
const RECORD = { type: "remove", key: keyOf("k".repeat(110)) } as const;
const NOTHING = (): void => undefined;

async function cappedLog(clock: SimulatedClock): Promise<CommitLog> {
  const disk = simulatedDisk();
  const opened = await LogSegments.open(disk, ROOT, SIZE);
  if (opened.kind !== "opened") throw new Error(`the log cannot be opened: errno ${opened.errno}`);

  const { segments } = opened;
  await segments.allocate();
  segments.isCapped = true;

  const shared = { endpoint: ROOT, clock };
  const health = new LogHealth({ ...shared, retryMs: 1, warn: NOTHING });
  return new CommitLog({
    ...shared,
    disk,
    segments,
    health,
    endMark: new EndMark(disk, ROOT),
    guard: [],
    nextSequence: 1,
    salt: 1,
    expedite: NOTHING,
  });
}

test("a log of four segments goes on, at whichever step of an append a checkpoint ends", async () => {
  for (let steps = 0; steps < 12; steps++) {
    const clock = new SimulatedClock();
    const log = await cappedLog(clock);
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

async function cappedDrive(disk = simulatedDisk()) {
  const clock = new SimulatedClock();
  const drive = await openDrive(disk, { clock, warn: NOTHING });
  await drive.makeBucket("bucket");

  const { segments } = drive["log"]["at"];
  await segments.allocate();
  segments.isCapped = true;
  const run = async <T>(work: Promise<T>): Promise<T> => (await timed(clock, work, 50)).value;
  return { disk, drive, run };
}

test.each(["power cut", "stuck key"])(
  "a log of four segments that is full of doubts resolves them after a %s",
  async (event) => {
    const before = await cappedDrive();
    before.disk.refusePath(`${ROOT}/bucket/bad`, Errno.EACCES);
    if (event === "stuck key") await write(before.drive, "bad/key", 10n, "kept");

    let doubts = 0;
    for (; ; doubts++) {
      const answer = await before.run(before.drive.commit(keyOf(`${doubts}`), put(10n, "doubt", 1_300), terms(10n)));
      if (!answer.ok || !answer.value.accepted) break;
    }

    const { drive, run } = event === "power cut" ? await cappedDrive(before.disk.afterCrash(1, "any")) : before;

    // Relocations and smaller records take what they can.
    for (let i = 0; i < 80; i++) await run(drive["log"].apply.drain());
    while ((await run(drive["log"].log.append({ type: "settle", sequences: [] }))) === null);

    for (let i = 0; i < doubts; i++) {
      must(await run(drive.fence(keyOf(`${i}`), 20n)));
      expect(must(await run(drive.rollBack(keyOf(`${i}`), 20n, 10n)))).toBe(true);
    }
    await run(write(drive, "next", 30n, "written"));
  },
);

const KEYS = 80;
const OBSTACLES = {
  "a stuck key": (drive, disk) => {
    disk.refusePath(`${ROOT}/bucket/bad`, Errno.EACCES);
    return write(drive, "bad/key", 20n, "kept");
  },
  "a write in doubt": (drive) => drive.commit(keyOf("bad/key"), put(20n, "kept"), terms(20n)),
  nothing: (drive) => write(drive, "bad/key", 20n, "kept"),
} satisfies Record<string, (drive: Drive, disk: SimulatedDisk) => Promise<unknown>>;

/** Retries while the drive is busy, as a writer does. */
async function remove(drive: Drive, clock: SimulatedClock, path: string): Promise<void> {
  for (let stamp = 30n; ; stamp++) {
    const answer = await drive.commit(keyOf(path), DELETE, terms(stamp));
    if (must(answer).accepted) return must(await drive.settle(keyOf(path), stamp));
    await clock.sleep(500);
  }
}

for (const [name, obstruct] of Object.entries(OBSTACLES)) {
  test(`a full drive with four segments and ${name} in the way deletes durably`, async () => {
    const clock = new SimulatedClock();
    const disk = simulatedDisk();
    const drive = await openDrive(disk, { clock, warn: NOTHING, log: { ...SMALL_LOG, reservesSpace: true } });
    const { segments } = drive["log"]["at"];
    must(await drive.makeBucket("bucket"));
    await segments.allocate();

    for (let i = 0; i < KEYS; i++) {
      await write(drive, `good/${i}`, 10n, "other", 1_300);
      await drive["log"].apply.drain();
    }
    await obstruct(drive, disk);

    const files = disk.fileSystem(ROOT);
    files.totalBytes = 64 * MIB;
    files.occupy(files.freeBytes - MIB);
    await drive["log"].reserve?.spend();
    expect([segments.isCapped, segments.all.length]).toEqual([true, 4]);

    for (let i = 0; i < KEYS; i++) {
      await timed(clock, remove(drive, clock, `good/${i}`), 50);

      const again = await openDrive(disk.afterCrash(i, "any"), { warn: NOTHING });
      expect([await tagAt(again, "bad/key"), await tagAt(again, `good/${i}`)]).toEqual(["kept", null]);
    }
    expect(segments.all.length).toBe(4);
  });
}
