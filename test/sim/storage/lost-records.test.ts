/** Directed cases of commit logs that lose synced records. `disk-faults.slow.ts` generates such cases. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { endMarkPath } from "#store/storage/log/end-mark.ts";
import { repairLog } from "#store/storage/repair/repair-log.ts";
import { reserveDirectory } from "#store/storage/space/ballast.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { put as putWithData, shardFile, stage } from "../../unit/drive-contract/changes.ts";
import { contentOf, injectFault } from "../file-faults.ts";
import {
  commitAtOnce,
  keyOf,
  LOG_FOLDER,
  must,
  openDrive,
  put,
  ROOT,
  simulatedDisk,
  tagAt,
  tagOf,
  terms,
  write,
} from "../one-drive.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, getBytes, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const SEGMENT = `${LOG_FOLDER}/segment-0`;
const QUIET = { warn: (): void => undefined };

async function driveWithKey() {
  const disk = simulatedDisk();
  const drive = await openDrive(disk, QUIET);
  must(await drive.makeBucket("bucket"));
  await write(drive, "key", 10n, "old");
  return { disk, drive };
}

test.each([
  ["an overwrite whose old data are removed", "existing", 0],
  ["a new key after 200 ms", "new", 200],
])("one drive of a bare quorum loses a record without a trace: %s", async (_, key, waitMs) => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const outside = { clock: new SimulatedClock(), rng: seededRng(1) };
  const commitLog = { segmentBytes: 65_536, totalBytes: 262_144, applyAfterMs: 60_000 };
  const { pools } = await simulatedStore(codec, disk, outside, { commitLog });
  await pools.makeBucket("bucket");
  await putBytes(pools, "existing", Buffer.alloc(300_000, "old"));
  await pools.background.idle();
  const earlier = disk.fork(1);

  const content = Buffer.alloc(300_000, "new");
  disk.fail({ prefix: "/d4", effect: Errno.EROFS });
  await putBytes(pools, key, content);
  await pools.background.idle();
  await outside.clock.advance(waitMs);

  const crashed = disk.fork(2);
  await injectFault(crashed, "/d1/.minio.sys/sherd/log/segment-0", "stale", { earlier, rng: outside.rng });
  crashed.discard(endMarkPath("/d1"));

  const again = await simulatedStore(codec, crashed, outside);
  expect((await getBytes(again.pools, key))?.equals(content)).toBe(true);
});

test.each([
  ["a truncated segment", 0],
  ["a damaged image file", 5_000],
])("%s of a running drive never replaces a good xl.meta", async (_, bytes) => {
  const { disk, drive } = await driveWithKey();
  await drive.flush();
  await write(drive, "key", 20n, "new", bytes);

  const image = disk.tree(LOG_FOLDER).find((name) => name.startsWith("image-"));
  if (image === undefined) disk.cut(SEGMENT, 0);
  else disk.damage(`${LOG_FOLDER}/${image}`, 4_000);
  await write(drive, "other", 30n, "extends the segment again");

  // A put on top of the damaged image would drop the key's other versions.
  await expect(commitAtOnce(drive, "key", 40n, "next")).rejects.toThrow("declined");
  expect(await drive.commit(keyOf("key"), put(40n, "next"), terms(40n))).toMatchObject({ error: { code: "Corrupt" } });

  await drive.close();
  expect(tagOf(await contentOf(disk, `${ROOT}/bucket/key/xl.meta`))).toBe("old");
  expect((await openDrive(disk, QUIET)).hasDamagedLog).toBe(true);
});

test("a shard whose writeback has failed is not committed by a retry", async () => {
  const { disk, drive } = await driveWithKey();
  const dataDir = "d1111111-1111-4111-8111-111111111111";
  await stage(drive, { op: "op", dataDir }, shardFile(1, 1));
  disk.fail({ prefix: `${ROOT}/.minio.sys/tmp`, effect: Errno.EIO, ops: [Op.fdatasync], times: 1 });

  for (const stamp of [20n, 30n]) {
    const change = putWithData(stamp, "new", { dataDir, data: { kind: "staged", op: "op" } });
    expect((await drive.commit(keyOf("large"), change, terms(stamp))).ok).toBe(false);
  }
  expect(disk.tree(`${ROOT}/bucket`)).toEqual([]);
});

test("a log that was removed is a loss after a crash, but not after a clean stop", async () => {
  const { disk, drive } = await driveWithKey();
  const crashed = disk.fork(1);
  crashed.discard(LOG_FOLDER);
  expect((await openDrive(crashed)).lostEnd).toBe("its folder was removed");

  await drive.close();
  disk.discard(LOG_FOLDER);
  await openDrive(disk);
  const again = await openDrive(disk.fork(1));
  expect([again.hasDamagedLog, await tagAt(again, "key")]).toEqual([false, "old"]);
});

// On every new XFS file system, the first folder gets the same inode number.
test("a backup without the log is no loss, even if the restored system folder has its old inode", async () => {
  const { disk, drive } = await driveWithKey();
  await drive.flush();

  const restored = disk.fork(1);
  restored.discard(LOG_FOLDER);
  const tmp = `${ROOT}/.minio.sys/tmp`;
  for (const name of restored.tree(tmp).filter((path) => !path.endsWith("/"))) {
    await restored.run([step.unlink(`${tmp}/${name}`), step.writeFile(`${tmp}/${name}`, new Uint8Array(0))]);
  }

  const again = await openDrive(restored);
  expect([again.lostEnd, await tagAt(again, "key")]).toEqual([null, "old"]);
});

test.each([20, 4096 + 20])("a flipped bit at %d of the checkpoint file needs no repair", async (offset) => {
  const { disk, drive } = await driveWithKey();
  await drive.flush();
  await write(drive, "key", 20n, "new");

  const crashed = disk.fork(1);
  crashed.damage(`${LOG_FOLDER}/checkpoint`, offset);
  expect(await tagAt(await openDrive(crashed), "key")).toBe("new");
});

/** A single drive whose log has lost the last of 40 keys, on a file system with only `freeBytes` left. */
async function fullWithShortLog(freeBytes: number, reservedBytes = 0) {
  const first = SimulatedDisk.create(codec, 1, ["/d1"]);
  const size = { segmentBytes: 65_536, totalBytes: 524_288, applyAfterMs: 60_000 };
  const shape = { pools: [["/d1"]], parity: 0, reducedParity: 0, commitLog: size };
  const rng = seededRng(1);
  const { pools } = await simulatedStore(codec, first, { clock: new SimulatedClock(), rng }, shape);
  await pools.makeBucket("bucket");
  for (let i = 0; i < 40; i++) await putBytes(pools, `${i}`, Buffer.alloc(2_000, `object ${i}.`));

  const reserve = reserveDirectory("/d1");
  await first.run([step.mkdir(reserve), step.writeFile(`${reserve}/ballast-0`, new Uint8Array(reservedBytes))]);

  const disk = first.fork(1);
  const segment = "/d1/.minio.sys/sherd/log/segment-1";
  disk.cut(segment, Buffer.from((await contentOf(disk, segment)) ?? []).indexOf("object 39."));

  const files = disk.fileSystem("/d1");
  files.totalBytes = 2 ** 30;
  files.occupy(files.freeBytes - freeBytes);

  const clock = new SimulatedClock();
  const { value: store } = await timed(clock, simulatedStore(codec, disk, { clock, rng }, shape), 100);
  const repair = () => repairLog({ disk, clock, rng, root: "/d1", size, dryRun: false });
  return { ...store, files, clock, repair };
}

test("a full single drive spends its reserve on the repair of a short log", async () => {
  const { pools } = await fullWithShortLog(8_192, 1024 * 1024);
  expect(await getBytes(pools, "38")).toEqual(Buffer.alloc(2_000, "object 38."));
});

test.each([0, 32_768, 100_000])("a repair that fails with %d free bytes succeeds with more space", async (bytes) => {
  const { pools, kept, warnings, files, clock, repair } = await fullWithShortLog(bytes);
  expect(warnings.join()).toMatch(/ENOSPC.*Free .*sherd drive repair/);

  files.vacate();
  await clock.advance(3_000);
  await repair();
  for (const _ of ["detach", "attach"]) await kept.slots[0]?.poll();

  for (const key of ["0", "38"]) expect(await getBytes(pools, key)).toEqual(Buffer.alloc(2_000, `object ${key}.`));
  await putBytes(pools, "after", Buffer.from("new"));
  expect(kept.withLostWrites).toHaveLength(1);
});
