/**
 * A log record is released only after a sync that is known to cover its files. Each way of releasing records runs on
 * each layout in which syncfs misses some files, and then the power fails.
 */
import { describe, expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { isFulfilled } from "#base/core/fan-out.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET, uploadPath } from "#store/storage/drive/paths.ts";
import { DriveSync } from "#store/storage/files/drive-sync.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { repairLog } from "#store/storage/repair/repair-log.ts";
import { SimulatedClock, seededRng } from "../../support/seeded.ts";
import {
  DELETE,
  keyOf,
  LOG_FOLDER,
  must,
  openDrive,
  put,
  ROOT,
  SMALL_LOG,
  tagAt,
  tagOf,
  terms,
  write,
} from "../one-drive.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import type { SyncMode } from "../simulated-files.ts";
import { getBytes, mounts, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const CUTS = 6;
/** A stamp above the floor that a restart sets. */
const LATER = 10n ** 12n;
const QUIET = { warn: () => undefined };

interface Layout {
  readonly name: string;
  readonly mode: SyncMode;
  /** A second file system inside the drive, as a mount point or a symbolic link gives it. */
  readonly inner?: { readonly path: string; readonly mode: SyncMode };
}

const LAYOUTS: readonly Layout[] = [
  { name: "a network file system", mode: "remote" },
  { name: "FUSE", mode: "fuse" },
  ...["bucket", "bucket/dir", ".minio.sys/sherd", ".minio.sys/sherd/log"].flatMap((path) =>
    (["local", "fuse"] as const).map((mode) => ({
      name: `a drive with another ${mode} file system at ${path}`,
      mode: "local" as const,
      inner: { path: `${ROOT}/${path}`, mode },
    })),
  ),
];

async function diskOf({ mode, inner }: Layout): Promise<SimulatedDisk> {
  const disk = SimulatedDisk.create(codec, 1, inner === undefined ? [ROOT] : [ROOT, inner.path]);
  disk.setSyncMode(mode);
  if (inner !== undefined) disk.fileSystem(inner.path).syncMode = inner.mode;

  await disk.run([step.mkdirPath(`${ROOT}/bucket`, ROOT), step.mkdirPath(`${ROOT}/.minio.sys`, ROOT)]);
  await disk.run([step.mkdirPath(`${ROOT}/.minio.sys/sherd`, ROOT)]);
  await disk.run([step.writeFile(`${ROOT}/.minio.sys/format.json`, Buffer.from("{}"))]);
  return disk.fork(1);
}

/** Returns a disk with two keys that are durable in the directory tree. */
async function filled(layout: Layout): Promise<SimulatedDisk> {
  const disk = await diskOf(layout);
  const drive = await openDrive(disk);
  await write(drive, "dir/deleted", 1n, "old");
  await write(drive, "dir/replaced", 2n, "old");
  await drive.close();
  return disk.fork(2);
}

async function erase(drive: LocalDrive, path: string): Promise<void> {
  must(await drive.commit(keyOf(path), DELETE, terms(LATER)));
  await drive.settle(keyOf(path), LATER); // takes effect although its cleanup cannot reach another file system
}

/** Each change is tried alone, because the sync of one file can make another change durable by chance. */
const CHANGES: Record<string, { key: string; tag: string | null; run(drive: LocalDrive): Promise<void> }> = {
  "a new key": { key: "dir/a/new", tag: "new", run: (drive) => write(drive, "dir/a/new", LATER, "new") },
  "a large xl.meta": { key: "dir/large", tag: "new", run: (drive) => write(drive, "dir/large", LATER, "new", 5_000) },
  "an overwrite": { key: "dir/replaced", tag: "new", run: (drive) => write(drive, "dir/replaced", LATER, "new") },
  "a delete": { key: "dir/deleted", tag: null, run: (drive) => erase(drive, "dir/deleted") },
};

const RELEASES: Record<string, (drive: LocalDrive, disk: SimulatedDisk) => Promise<unknown>> = {
  "a checkpoint": (drive) => drive.flush(),
  "a clean stop": (drive) => drive.close(),
  "a checkpoint after a killed process has applied it": async (drive, disk) => {
    await drive.applyAcknowledged();
    await drive.abandon();
    return await (await openDrive(disk, QUIET)).flush();
  },
  "a repair of the log": async (drive, disk) => {
    await write(drive, "last", LATER + 1n, "makes the settle durable");
    await drive.abandon();
    const options = { disk, clock: new SimulatedClock(), rng: seededRng(7), root: ROOT, size: SMALL_LOG };
    return await repairLog({ ...options, knownDamage: "a test", dryRun: false });
  },
};

describe.each(LAYOUTS.map((layout) => [layout.name, layout] as const))("on %s", (_, layout) => {
  // A repair moves the old log aside, and refuses to do so across file systems.
  const releases = Object.keys(RELEASES).filter((name) => layout.inner?.path !== LOG_FOLDER || !/repair/.test(name));

  test.each(releases)("every change survives %s and a power cut", async (release) => {
    const before = await filled(layout);

    for (const [change, { key, tag, run }] of Object.entries(CHANGES)) {
      const disk = before.fork(3);
      const drive = await openDrive(disk, QUIET);
      await run(drive);
      await RELEASES[release]?.(drive, disk);

      for (let seed = 0; seed < CUTS; seed++) {
        const after = await openDrive(disk.afterCrash(seed, "any"), QUIET);
        expect([change, seed, after.writeFailure, await tagAt(after, key)]).toEqual([change, seed, null, tag]);
      }
    }
  });
});

const UPLOAD_LAYOUTS: readonly Layout[] = [
  { name: "a network file system", mode: "remote" },
  { name: "FUSE", mode: "fuse" },
  { name: "a mounted uploads folder", mode: "local", inner: { path: `${ROOT}/.minio.sys/multipart`, mode: "remote" } },
];

test.each([...UPLOAD_LAYOUTS])("on $name, a multipart upload survives a checkpoint and a power cut", async (layout) => {
  const key = { bucket: SYSTEM_BUCKET, path: uploadPath("bucket", "key", "upload") };
  const disk = await diskOf(layout);
  const drive = await openDrive(disk, QUIET);
  must(await drive.commit(key, put(LATER, "begun"), terms(LATER)));
  must(await drive.settle(key, LATER));
  await drive.flush();

  for (let seed = 0; seed < CUTS; seed++) {
    const after = await openDrive(disk.afterCrash(seed, "any"), QUIET);
    expect([seed, tagOf(must(await after.read(key)).meta)]).toEqual([seed, "begun"]);
  }
});

describe.each([
  ["remote", 1],
  ["remote", 4],
  ["fuse", 1],
] as const)("on a %s file system with %d drives", (mode, count) => {
  const shape = { pools: [mounts(count)], parity: Math.floor(count / 2), reducedParity: 0 };
  const open = (disk: SimulatedDisk, seed: number) =>
    simulatedStore(codec, disk, { clock: new SimulatedClock(seed * 60_000), rng: seededRng(seed) }, shape);

  test("a large object survives a killed process, a start and a power cut", async () => {
    const disk = SimulatedDisk.create(codec, 1, mounts(count));
    disk.setSyncMode(mode);
    const bytes = Buffer.alloc(300_000, "large ");
    const killed = await open(disk, 1);
    await killed.pools.makeBucket("bucket");
    await putBytes(killed.pools, "key", bytes);
    for (const drive of killed.drives) await drive?.abandon();
    await open(disk, 2);

    for (let seed = 0; seed < CUTS; seed++) {
      const { pools } = await open(disk.afterCrash(seed, "any"), 3);
      expect([seed, (await getBytes(pools, "key"))?.equals(bytes)]).toEqual([seed, true]);
    }
  });
});

test("on a network file system, the folders that a start has created above the drive survive a power cut", async () => {
  const disk = SimulatedDisk.create(codec, 1, [ROOT]);
  disk.setSyncMode("remote");
  const root = `${ROOT}/new/data`;
  await disk.run([step.mkdirPath(root, ROOT)]);
  expect(await (await DriveSync.open({ disk, clock: new SimulatedClock(), root })).run()).toBe(0);

  for (let seed = 0; seed < CUTS; seed++) expect(disk.afterCrash(seed, "any").tree(ROOT)).toContain("new/data/");
});

describe("on FUSE", () => {
  const FUSE: Layout = { name: "FUSE", mode: "fuse" };

  test("a new bucket survives a power cut", async () => {
    const disk = await diskOf(FUSE);
    must(await (await openDrive(disk)).makeBucket("photos"));

    for (let seed = 0; seed < CUTS; seed++) expect(disk.afterCrash(seed, "any").tree(ROOT)).toContain("photos/");
  });

  test("an urgent state file survives a power cut, although the fsync of its folder does nothing", async () => {
    const disk = await diskOf(FUSE);
    const drive = await openDrive(disk);
    must(await drive.maintenance.writeNote("urgent", Buffer.from("text"), true));

    for (let seed = 0; seed < CUTS; seed++) {
      expect(disk.afterCrash(seed, "any").tree(ROOT)).toContain(".minio.sys/sherd/urgent");
    }
  });

  test("a folder that only root can use does not stop the checkpoints", async () => {
    const disk = await filled(FUSE);
    const drive = await openDrive(disk, QUIET);
    await write(drive, "private/key", LATER, "stuck");
    await write(drive, "public/key", LATER + 1n, "applied");
    disk.fail({ prefix: `${ROOT}/bucket/private`, effect: Errno.EACCES });
    await drive.flush();

    expect([drive.writeFailure, drive.logStats().waiting]).toEqual([null, 1]);
  });

  test("a failed fsync releases no record", async () => {
    const disk = await filled(FUSE);
    const drive = await openDrive(disk, QUIET);
    await write(drive, "key", LATER, "new");
    disk.fail({ prefix: `${ROOT}/bucket/key`, ops: [Op.fsync], effect: Errno.EIO });

    expect(await drive.flush()).toBe(false);
    expect(drive.writeFailure?.message).toContain("sync");
  });

  test("another file system that hangs delays a sync, but does not stop it", async () => {
    const disk = await diskOf(FUSE);
    const run = disk.run.bind(disk);
    disk.run = (steps) => (steps[0]?.op === Op.syncMachine ? new Promise(() => undefined) : run(steps));
    const clock = new SimulatedClock();
    const driveSync = await DriveSync.open({ disk, clock, root: ROOT });

    const syncing = driveSync.run();
    for (let second = 0; second < 40; second++) await clock.advance(1_000);
    expect(isFulfilled(syncing)).toBe(false);

    for (let second = 0; second < 20; second++) await clock.advance(1_000);
    expect(await syncing).toBe(0);
  });
});

test("on a local file system, a checkpoint syncs no file of a key", async () => {
  const disk = await filled({ name: "ext4", mode: "local" });
  const drive = await openDrive(disk);
  for (const { run } of Object.values(CHANGES)) await run(drive);
  disk.fail({ prefix: `${ROOT}/bucket`, ops: [Op.fsync, Op.fdatasync], effect: Errno.EIO });

  expect([await drive.flush(), disk.machineSyncs]).toEqual([true, 0]);
});
