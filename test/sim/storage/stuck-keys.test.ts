/** One path of a drive fails for good, with each errno. Its keys can be read and deleted, and stop no other key. */

import { expect, test } from "bun:test";
import { Errno, step } from "#base/sys/disk.ts";
import { STUCK_RETRY_MS } from "#store/storage/commit/stuck-keys.ts";
import type { Change, Drive } from "#store/storage/drive/drive.ts";
import { errnoText } from "#store/storage/drive/errno-text.ts";
import { SimulatedClock } from "../../support/seeded.ts";
import { waitFor } from "../../support/wait-for.ts";
import { DELETE, erase, keyOf, must, openDrive, put, ROOT, simulatedDisk, tagAt, terms, write } from "../one-drive.ts";
import type { SimulatedDisk } from "../simulated-disk.ts";

const FOLDER = `${ROOT}/bucket/bad`;
const ERRNOS = Object.entries(Errno);
/** The second is too large for a record. */
const SIZES = [0, 3_000];

async function scene() {
  const clock = new SimulatedClock();
  const disk = simulatedDisk();
  const options = { clock, warn: () => undefined };
  const drive = await openDrive(disk, options);
  must(await drive.makeBucket("bucket"));

  /** Lets time pass until the work is done, since a log that fills up delays its commits. */
  const run = async (work: Promise<void>): Promise<void> => {
    while (Bun.peek.status(work) === "pending") await clock.advance(7);
    await work;
  };
  return { clock, disk, drive, options, run };
}

/** Like `erase`, where the cleanup after the delete fails too. */
async function eraseRefused(drive: Drive, path: string, stamp: bigint): Promise<void> {
  expect(must(await drive.commit(keyOf(path), DELETE, terms(stamp))).accepted).toBe(true);
  await drive.settle(keyOf(path), stamp);
}

test.each(ERRNOS)(
  "a key that fails with %s is kept, named and deleted, and the log goes on [slow]",
  async (_, errno) => {
    const { disk, drive, options, run } = await scene();
    disk.refusePath(FOLDER, errno);
    for (const bytes of SIZES) await write(drive, `bad/${bytes}`, 10n, "kept", bytes);

    expect(await drive.flush()).toBe(false);
    expect(drive.stuckText).toBe(
      `${ROOT} cannot write bucket/bad/0 and 1 other key to its folders: ${errnoText(errno)}`,
    );
    const refused = await drive.commit(keyOf("bad/more"), put(11n, "x"), terms(11n));
    expect(refused.ok ? "accepted" : refused.error.code).toBe("Denied");

    // Three times the size of the log.
    for (let i = 0; i < 120; i++) await run(write(drive, `good/${i}`, 20n, "other", 1_300));
    expect([drive.state, await tagAt(drive, "bad/0")]).toEqual(["ok", "kept"]);

    const crashed = disk.afterCrash(errno, "any");
    const lift = crashed.refusePath(FOLDER, errno);
    const again = await openDrive(crashed, options);
    expect(await Promise.all(["bad/0", "bad/3000", "good/7"].map((path) => tagAt(again, path)))).toEqual([
      "kept",
      "kept",
      "other",
    ]);

    await options.clock.advance(1_000);
    expect(again.stuckText).toContain(errnoText(errno));
    await run(eraseRefused(again, "bad/3000", 30n));
    expect(await tagAt(again, "bad/3000")).toBeNull();

    lift();
    await options.clock.advance(2 * STUCK_RETRY_MS);
    expect(again.stuckText).toBeNull();
    expect(crashed.tree(FOLDER)).toEqual(["0/", "0/xl.meta"]);
  },
);

test.each(["EACCES", "ENOTDIR", "EIO"] as const)(
  "a crash at any step of a large put that fails with %s stops no other key, and loses no data",
  async (name) => {
    const DATA = "00000000-0000-4000-8000-000000000001";
    const change = { ...put(20n, "new"), data: { kind: "staged", op: "op" } } as Change;
    const { disk, drive, options, run } = await scene();
    must(await drive.stageWhole("op", DATA, 1, new Uint8Array(100)));
    disk.refusePath(FOLDER, Errno[name]);

    const crashes: SimulatedDisk[] = [];
    disk.beforeMutation = () => crashes.push(disk.afterCrash(1, "ordered"));
    expect((await drive.commit(keyOf("bad/key"), change, terms(20n))).ok).toBe(false);
    disk.beforeMutation = null;

    let unplaced = 0;
    for (const crashed of crashes) {
      crashed.refusePath(FOLDER, Errno[name]);
      const first = await openDrive(crashed, options);
      const read = await first.read(keyOf("bad/key"));
      if (read.ok) {
        expect(read.value.meta).toBeNull();
        continue;
      }

      unplaced++;
      expect([read.error.code, first.stuckText]).toEqual(["Denied", expect.stringContaining("bucket/bad/key")]);
      for (let i = 0; i < 60; i++) await run(write(first, `good/${i}`, 30n, "other", 1_300));
      must(await first.sweep());

      const mended = await openDrive(crashed.fork(1), options);
      must(await mended.settle(keyOf("bad/key"), 20n));
      expect(must(await mended.shardSize({ ...keyOf("bad/key"), dataDir: DATA, part: 1 }))).toBe(100);
    }
    expect(unplaced).toBeGreaterThan(0);
  },
);

test("a removal that is stuck hides its key, and keeps the bucket from being removed", async () => {
  const { disk, drive, options, run } = await scene();
  await write(drive, "bad/old", 10n, "old");
  await drive.flush();
  disk.refusePath(FOLDER, Errno.EACCES);
  await eraseRefused(drive, "bad/old", 11n);

  expect((await drive.removeBucket("bucket")).ok).toBe(false);
  expect((await drive.readDirectory("bucket", "")).ok).toBe(true);
  for (let i = 0; i < 120; i++) await run(write(drive, `good/${i}`, 20n, "other", 1_300));

  const again = await openDrive(disk.afterCrash(1, "any"), options);
  expect(await tagAt(again, "bad/old")).toBeNull();
});

test("a plain file in the way loses no key, and the key's delete empties the log", async () => {
  const { disk, drive } = await scene();
  await disk.run([step.writeFile(FOLDER, new Uint8Array(1))]);
  await write(drive, "bad/key", 10n, "kept");

  expect([await drive.flush(), await tagAt(drive, "bad/key")]).toEqual([false, "kept"]);
  await erase(drive, "bad/key", 11n);
  expect([await drive.flush(), drive.stuckText]).toEqual([true, null]);
});

test("a plain file is no bucket", async () => {
  const { disk, drive } = await scene();
  await disk.run([step.writeFile(`${ROOT}/photos`, new Uint8Array(1))]);

  const refused = await drive.commit({ bucket: "photos", path: "key" }, put(10n, "x"), terms(10n));
  expect(refused.ok ? "accepted" : refused.error.code).toBe("NotFound");
});

test("a record outlasts the folder for temporary files, and that of its bucket", async () => {
  const { disk, drive } = await scene();
  await write(drive, "key", 10n, "first");
  await drive.flush();
  await write(drive, "key", 11n, "second");
  disk.discard(`${ROOT}/.minio.sys/tmp`);
  expect([await drive.flush(), await tagAt(drive, "key")]).toEqual([true, "second"]);

  await write(drive, "other", 12n, "x");
  disk.discard(`${ROOT}/bucket`);
  expect(await drive.flush()).toBe(false);
  const refused = await drive.commit(keyOf("later"), put(13n, "x"), terms(13n));
  expect(refused.ok ? "accepted" : refused.error.code).toBe("NotFound");

  must(await drive.makeBucket("bucket"));
  expect([await drive.flush(), await tagAt(drive, "other")]).toEqual([true, "x"]);
});

test("stuck keys that filled half of the log leave it room", async () => {
  const { disk, drive, run } = await scene();
  disk.refusePath(FOLDER, Errno.EACCES);
  for (let i = 0; i < 20; i++) await write(drive, `bad/${i}`, 10n, "kept", 1_200);
  for (let i = 0; i < 200; i++) await run(write(drive, `good/${i}`, 20n, "other", 1_300));

  expect(drive.logStats()).toMatchObject({ stuck: 20, isWritable: true });
  expect(drive.logStats().records).toBeLessThan(1_000);
  expect(await tagAt(drive, "bad/19")).toBe("kept");
});

test("a flush waits for a write to be settled, but not for a stuck key", async () => {
  const { disk, drive } = await scene();
  disk.refusePath(FOLDER, Errno.EACCES);
  await write(drive, "bad/key", 10n, "kept");
  must(await drive.commit(keyOf("late"), put(11n, "x"), terms(11n)));

  const flush = drive.applyAcknowledged();
  await waitFor("the first pass", () => drive.stuckText !== null);
  must(await drive.settle(keyOf("late"), 11n));
  expect([must(await flush), disk.tree(`${ROOT}/bucket/late`)]).toEqual([1, ["xl.meta"]]);
});

test("a flush reports an error of the whole drive", async () => {
  const { disk, drive } = await scene();
  await write(drive, "key", 10n, "x");
  disk.refusePath(ROOT, Errno.EIO);

  expect(await drive.applyAcknowledged()).toMatchObject({ error: { detail: { errno: Errno.EIO } } });
  expect(drive.writeFailure).not.toBeNull();
});

test("a key whose folder cannot be read is named until it has been read", async () => {
  const { disk, drive } = await scene();
  await write(drive, "bad/key", 10n, "kept");
  await drive.flush();

  const lift = disk.fail({ prefix: FOLDER, effect: Errno.EACCES });
  expect((await drive.read(keyOf("bad/key"))).ok).toBe(false);
  expect(drive.unreadableText).toBe(`${ROOT} cannot read bucket/bad/key: ${errnoText(Errno.EACCES)}`);

  lift();
  expect([await tagAt(drive, "bad/key"), drive.unreadableText]).toEqual(["kept", null]);
});
