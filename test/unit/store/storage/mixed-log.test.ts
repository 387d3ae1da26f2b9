/** Two servers write the same commit log at the same time: every whole record is kept, however each of them stops. */
import { expect, test } from "bun:test";
import { step } from "#base/sys/disk.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { type RepairReport, repairLog } from "#store/storage/repair/repair-log.ts";
import { repairText } from "#store/storage/repair/repair-text.ts";
import { contentOf } from "../../../sim/file-faults.ts";
import {
  erase,
  LOG_FOLDER,
  must,
  openDrive,
  ROOT,
  SMALL_LOG,
  simulatedDisk,
  tagAt,
  write,
} from "../../../sim/one-drive.ts";
import type { SimulatedDisk } from "../../../sim/simulated-disk.ts";
import { SimulatedClock, seededRng } from "../../../support/seeded.ts";

const MS = 1_000_000n;
const START_NS = 1_700_000_000_000n * MS;
/** The stamps of two processes differ below a millisecond. */
const [FIRST, SECOND] = [100_000n, 600_000n];
const ENDS = ["stop/stop", "kill/stop", "stop/kill", "kill/kill"] as const;

function stampOf(process: bigint, time: number): bigint {
  return START_NS + BigInt(time) * MS + process;
}
function repair(disk: SimulatedDisk): Promise<RepairReport> {
  const clock = new SimulatedClock(1_800_000_000_000);
  return repairLog({ disk, clock, rng: seededRng(77), root: ROOT, size: SMALL_LOG, dryRun: false });
}

interface Pair {
  readonly disk: SimulatedDisk;
  readonly first: LocalDrive;
  readonly second: LocalDrive;
}
/** Two owners without a lock. With `isEmpty` each draws a salt of its own. */
async function two(isEmpty: boolean): Promise<Pair> {
  const disk = simulatedDisk();
  const warn = (): void => undefined;
  const before = await openDrive(disk);
  must(await before.makeBucket("bucket"));
  await write(before, "before", START_NS, "before"); // makes the segment that both take
  await before.close();
  await disk.run([step.writeFile(`${ROOT}/.minio.sys/format.json`, new TextEncoder().encode("{}"))]);
  const first = await openDrive(disk, { warn });
  if (!isEmpty) await write(first, "known", stampOf(FIRST, 1), "known");
  return { disk, first, second: await openDrive(disk, { warn }) };
}

test("the repair keeps the last record written at each place, if its salt is known", async () => {
  for (const isEmpty of [true, false])
    for (const end of ENDS) {
      const { disk, first, second } = await two(isEmpty);
      // The second writes over the first's, then the first behind all of it.
      for (let i = 0; i < 6; i++) await write(first, `a${i}`, stampOf(FIRST, 10 + i), `a${i}`);
      // A process that finds its records overwritten cannot stop cleanly.
      if (end.startsWith("stop")) await first.flush();
      for (let i = 0; i < 4; i++) await write(second, `b${i}`, stampOf(SECOND, 20 + i), `b${i}`, 700);
      for (let i = 6; i < 12; i++) await write(first, `a${i}`, stampOf(FIRST, 30 + i), `a${i}`, 900);
      const [one, other] = end.split("/");
      if (one === "stop") await first.close();
      if (other === "stop") await second.close();
      const after = disk.fork(3);
      const report = await repair(after);
      const again = await openDrive(after, { warn: () => undefined });
      const tags = await Promise.all(["a8", "a9", "a10", "a11"].map((key) => tagAt(again, key)));
      // After a kill neither the checkpoint nor the head of the segment tells the salt of that process.
      const isVouchedFor = !isEmpty || end !== "kill/stop";
      const expected = ["a8", "a9", "a10", "a11"].map((tag) => (isVouchedFor ? tag : null));
      expect({ isEmpty, end, tags }).toEqual({ isEmpty, end, tags: expected });
      expect({ end, writeFailure: again.writeFailure }).toEqual({ end, writeFailure: null });
      expect([end, await repair(after.fork(4))]).toMatchObject([end, { damage: null }]);
      if (report.damage !== null) expect(repairText(report)).toContain("drive");
    }
});

test("a start on another owner's records overwrites none, and names the command", async () => {
  const { disk, first, second } = await two(false);
  for (let i = 0; i < 4; i++) await write(first, `a${i}`, stampOf(FIRST, 10 + i), "a");
  await first.flush();
  for (let i = 0; i < 9; i++) await write(second, `b${i}`, stampOf(SECOND, 20 + i), `b${i}`);
  await first.close(); // "the log is empty"
  const after = disk.fork(3);
  const started = await openDrive(after, { warn: () => undefined });
  expect(started.hasDamagedLog).toBe(true);
  expect(started.writeFailure?.message).toContain("two servers wrote it at the same time");
  expect(started.writeFailure?.message).toContain("sherd drive repair");
  await started.close();
  expect(repairText(await repair(after))).toContain("one server overwrote the other's");
  const again = await openDrive(after, { warn: () => undefined });
  expect({ writeFailure: again.writeFailure, tag: await tagAt(again, "b8") }).toEqual({
    writeFailure: null,
    tag: "b8",
  });
});

test("a key deleted before a clean stop does not come back when only the record of the delete is lost", async () => {
  const { disk, first, second } = await two(false);
  await write(second, "written", stampOf(SECOND, 10), "s", 50);
  await write(first, "deleted", stampOf(FIRST, 11), "x", 10); // over the one before
  await erase(first, "deleted", stampOf(FIRST, 12));
  await write(second, "over", stampOf(SECOND, 13), "s", 500); // over the delete
  await first.close();
  await write(second, "behind", stampOf(SECOND, 14), "b");
  const after = disk.fork(3);
  await repair(after);
  const again = await openDrive(after, { warn: () => undefined });
  expect({ deleted: await tagAt(again, "deleted"), behind: await tagAt(again, "behind") }).toEqual({
    deleted: null,
    behind: "b",
  });
});

test("of a key that both wrote the newer version stays, wherever it is in the log", async () => {
  const { disk, first, second } = await two(false);
  await write(second, "filler", stampOf(SECOND, 10), "s", 2_000);
  await write(second, "k", stampOf(SECOND, 11), "old");
  await write(first, "k", stampOf(FIRST, 20), "new"); // over the filler
  const after = disk.fork(3);
  expect((await repair(after)).isMixed).toBe(true);
  expect(await tagAt(await openDrive(after, { warn: () => undefined }), "k")).toBe("new");
});

test("a repair killed before any step and run again has the same result", async () => {
  const { disk, first, second } = await two(false);
  for (let i = 0; i < 4; i++) await write(first, `a${i}`, stampOf(FIRST, 10 + i), "a");
  await first.flush();
  for (let i = 0; i < 9; i++) await write(second, `b${i}`, stampOf(SECOND, 20 + i), `b${i}`);
  await first.close();
  const hurt = disk.fork(3);
  for (let n = 0; ; n++) {
    const dying = hurt.fork(n + 1);
    dying.crashAt(n);
    const outcome = await Promise.race([repair(dying).then(() => "done"), dying.crashed.then(() => "crashed")]);
    if (outcome === "done") {
      expect(n).toBeGreaterThan(10);
      return;
    }
    const after = dying.afterCrash(n + 50, "ordered");
    const started = await openDrive(after.fork(1), { warn: () => undefined });
    if (started.writeFailure === null) expect({ n, tag: await tagAt(started, "b8") }).toEqual({ n, tag: "b8" });
    await repair(after);
    const again = await openDrive(after, { warn: () => undefined });
    expect({ n, writeFailure: again.writeFailure, tag: await tagAt(again, "b8") }).toEqual({
      n,
      writeFailure: null,
      tag: "b8",
    });
  }
});

test("a repair after a stale checkpoint file undoes no sequence of puts and deletes", async () => {
  const histories = Array.from({ length: 16 }, (_, n) => n.toString(2).padStart(4, "0"));
  const checkpoint = `${LOG_FOLDER}/checkpoint`;
  const disk = simulatedDisk();
  await disk.run([step.mkdirPath(`${ROOT}/.minio.sys`, ROOT)]);
  await disk.run([step.writeFile(`${ROOT}/.minio.sys/format.json`, new TextEncoder().encode("{}"))]);

  const before = await openDrive(disk);
  must(await before.makeBucket("bucket"));
  await write(before, "before", START_NS, "before");
  await before.close();
  const stale = await contentOf(disk, checkpoint);

  // Each key is named after its history, in which "1" is a put and "0" is a delete.
  const drive = await openDrive(disk);
  let time = 0;
  for (const key of histories) {
    for (const [i, change] of [...key].entries()) {
      if (change === "1") await write(drive, key, stampOf(SECOND, ++time), `put ${i}`);
      else if (key[i - 1] === "1") await erase(drive, key, stampOf(SECOND, ++time));
    }
  }
  await drive.close();

  await disk.run([step.writeFile(checkpoint, stale)]);
  expect((await repair(disk)).damage).not.toBeNull();

  const again = await openDrive(disk, { warn: () => undefined });
  for (const key of histories)
    expect([key, await tagAt(again, key)]).toEqual([key, key.endsWith("1") ? "put 3" : null]);
});
