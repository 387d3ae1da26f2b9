/** Copies of xl.meta that are not in memory: from the commit log and from the tree, on disks that hang or fail. */
import { describe, expect, test } from "bun:test";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { MetaCopier } from "#store/storage/local/meta-copier.ts";
import { SimulatedClock, seededRng } from "../../../support/seeded.ts";
import { put } from "../../drive-contract/changes.ts";
import { must, simulatedDriveDisk, stillClock } from "../../drive-contract/drive-makers.ts";

const KEY = { bucket: "bucket", path: "key" };
const READS = [Op.pread, Op.readFile];

async function write(drive: Drive, stamp: bigint, bytes: Uint8Array): Promise<void> {
  const change = put(stamp, "tag", { data: { kind: "inline", bytes } });
  expect(must(await drive.commit(KEY, change, { stamp, prior: null, settles: [] })).accepted).toBe(true);
  must(await drive.settle(KEY, stamp));
}

/** A drive that has the key, and nothing of it in memory. */
async function coldDrive(place: string, shard: Uint8Array) {
  const disk = simulatedDriveDisk(1);
  const lane = disk.lane();
  const clock = stillClock();
  const parts = {
    disk: lane,
    clock,
    rng: seededRng(1),
    warn: () => undefined,
  };
  const log = { segmentBytes: 1024 * 1024, totalBytes: 4 * 1024 * 1024 };
  const local = must(await LocalDrive.open({ id: "id", root: "/drive", endpoint: "drive", log, ...parts }));
  must(await local.makeBucket("bucket"));
  await write(local, 10n, shard);
  if (place === "tree") await local.flush();
  const meta = must(await local.read(KEY)).meta as Uint8Array;
  disk.hasCache = false;
  return { disk, local, meta, guard: new GuardedDrive(local, { clock, onState: () => undefined }) };
}

async function scene(place: string, secondBytes = 90_000) {
  const first = await coldDrive(place, new Uint8Array(90_000).fill(1));
  const second = await coldDrive(place, new Uint8Array(secondBytes).fill(2));
  const clock = new SimulatedClock();
  const copier = new MetaCopier(new SpareBuffers(), clock);
  const copy = (fileBytes = 0, key = KEY) => copier.copy([first.guard, second.guard], key, fileBytes);
  return { first, second, clock, copy, both: new Uint8Array(Buffer.concat([first.meta, second.meta])) };
}

describe.each(["log", "tree"])("files in the %s", (place) => {
  test("are read from the disks, whether their size is known or not", async () => {
    const { first, copy, both } = await scene(place);
    expect([await copy(), await copy(first.meta.length)]).toEqual([both, both]);
    expect([await copy(first.meta.length - 1), await copy(first.meta.length + 1)]).toEqual([null, null]);
    expect(await copy(0, { ...KEY, path: "absent" })).toBeNull();
  });

  test("are copied at once from the cache, also if their size is not known", async () => {
    const { first, second, copy, both } = await scene(place);
    for (const { disk } of [first, second]) disk.hasCache = true;
    expect(copy()).toEqual(both);
  });

  test("that differ in size are declined", async () => {
    expect(await (await scene(place, 90_001)).copy()).toBeNull();
  });

  test("that change while the disk is read are declined", async () => {
    const { second, copy } = await scene(place);
    const [reached, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const effect = (): Promise<void> => {
      reached.resolve();
      return goOn.promise;
    };
    second.disk.fail({ prefix: "/drive", ops: READS, effect, times: 1 });
    const copying = copy();
    await reached.promise;
    await write(second.local, 20n, new Uint8Array(90_000).fill(3));
    await second.local.flush();
    goOn.resolve();
    expect(await copying).toBeNull();
  });

  test("on a disk that hangs are declined after a moment, and then at once", async () => {
    const { second, clock, copy, both } = await scene(place);
    const lift = second.disk.fail({ prefix: "/drive", ops: READS, effect: "hang" });
    const copies = Array.from({ length: 100 }, () => copy());
    expect(copies.filter((one) => one !== null)).toHaveLength(32);
    await clock.advance(WAIT_MS.copy);
    expect(new Set(await Promise.all(copies))).toEqual(new Set([null]));
    expect(copy()).toBeNull();
    lift();
    while (!second.guard.isIdle) await clock.advance(0);
    expect(await copy()).toEqual(both);
  });

  test("on a disk that fails count against the drive", async () => {
    const { second, copy } = await scene(place);
    second.disk.fail({ prefix: "/drive", ops: READS, effect: Errno.EIO });
    for (let i = 0; i < 3; i++) expect(await copy()).toBeNull();
    expect(second.guard.state).toBe("suspect");
  });
});

test("a log that was cut short is an error, and is not answered with what the memory held before", async () => {
  const { disk, guard, meta } = await coldDrive("log", new Uint8Array(90_000).fill(1));
  for (const name of disk.tree("/drive")) if (/segment-\d+$/.test(name)) disk.cut(`/drive/${name}`, 0);
  const used = new Uint8Array(meta.length + 1).fill(7);
  expect(await guard.copy(KEY, used)).toMatchObject({ ok: false, error: { code: "Corrupt" } });
});
