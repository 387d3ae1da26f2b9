/** Parts of an upload that reach a slow drive at the same time, and the removal of the upload under them. */

import { expect, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { Pace } from "#base/core/pace.ts";
import { Op } from "#base/sys/disk.ts";
import type { PutChange } from "#store/storage/drive/drive.ts";
import type { DriveFiles } from "#store/storage/files/drive-files.ts";
import type { DriveStaging } from "#store/storage/local/drive-staging.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { readParts } from "#store/storage/local/upload-parts.ts";
import { decodePartMeta, encodePartMeta } from "#store/storage/xl-meta/part-meta.ts";
import { must, openDrive, put, ROOT, simulatedDisk, terms } from "../../../sim/one-drive.ts";
import { SimulatedClock, timed } from "../../../support/seeded.ts";

const UPLOAD = "multipart/parent/upload";
const DATA_DIR = "00000000-0000-4000-8000-0000000000aa";
const KEY = { bucket: ".minio.sys", path: UPLOAD };

async function withUpload(seed: number) {
  const clock = new SimulatedClock();
  const disk = simulatedDisk(seed);
  const drive = await openDrive(disk, { clock });
  expect(must(await drive.commit(KEY, put(5n, "upload"), terms(5n))).accepted).toBe(true);
  must(await drive.settle(KEY, 5n));
  return { clock, disk, drive };
}

/** The n-th attempt of part 1, of n bytes. */
function send(drive: LocalDrive, n: number) {
  const meta = encodePartMeta({
    etag: `${n}`,
    number: 1,
    sizeBytes: n,
    actualBytes: n,
    modTime: BigInt(n),
    index: null,
    checksums: new Map(),
  });
  return drive.putPart({ op: `op-${n}`, uploadPath: UPLOAD, dataDir: DATA_DIR, part: 1, meta });
}

async function stagedAll(drive: LocalDrive, count: number): Promise<void> {
  for (let n = 1; n <= count; n++) must(await drive.stageWhole(`op-${n}`, DATA_DIR, 1, new Uint8Array(n)));
}

test("parts come into an upload in the order in which they were sent, however slow the drive is", async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const { clock, disk, drive } = await withUpload(seed);
    await stagedAll(drive, 4);
    let steps = 0;
    // Each step takes as long as it likes, the first ones longest.
    disk.fail({
      prefix: `${ROOT}/.minio.sys`,
      effect: () => clock.sleep((seed * 7919 * ++steps) % 50),
      ops: [Op.rename, Op.unlink],
    });
    const sent = [1, 2, 3, 4].map((n) => send(drive, n));
    for (const { ok } of (await timed(clock, Promise.all(sent))).value) expect(ok).toBe(true);
    const [record] = must((await timed(clock, drive.readParts(UPLOAD, DATA_DIR))).value).values();
    const file = { ...KEY, dataDir: DATA_DIR, part: 1 };
    const { etag } = decodePartMeta(record?.inPlace as Uint8Array);
    expect([seed, etag, must((await timed(clock, drive.shardSize(file))).value)]).toEqual([seed, "4", 4]);
  }
});

test("an upload is removed after the parts in flight, together with their staged data", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const { clock, disk, drive } = await withUpload(seed);
    await stagedAll(drive, 2);
    const lift = disk.fail({ prefix: `${ROOT}/.minio.sys`, effect: "hang", ops: [Op.rename] });
    const sent = [send(drive, 1), send(drive, 2)];
    await clock.advance(10);
    const rest = [drive.unstage("op-1"), drive.removeUpload(UPLOAD), drive.unstage("op-2")];
    lift();
    for (const { ok } of (await timed(clock, Promise.all([...sent, ...rest]))).value) expect(ok).toBe(true);
    const left = ["multipart", "tmp"].flatMap((folder) => disk.tree(`${ROOT}/.minio.sys/${folder}`));
    expect([seed, left.filter((name) => !name.startsWith("."))]).toEqual([seed, []]);
  }
});

test("a part that comes while a Complete is in doubt costs no part when that is rolled back", async () => {
  const { clock, drive } = await withUpload(1);
  await stagedAll(drive, 2);
  must(await drive.makeBucket("bucket"));
  must((await timed(clock, send(drive, 1))).value);
  const object = { bucket: "bucket", path: "k" };
  const data = { kind: "upload", path: UPLOAD, keepParts: [1] } as const;
  const complete = { ...(put(20n, "object") as PutChange), dataDir: DATA_DIR, data };
  expect(must((await timed(clock, drive.commit(object, complete, terms(20n)))).value).accepted).toBe(true);
  expect((await timed(clock, send(drive, 2))).value.ok).toBe(false);
  expect(must((await timed(clock, drive.rollBack(object, 20n, 20n))).value)).toBe(true);
  const [record] = must((await timed(clock, drive.readParts(UPLOAD, DATA_DIR))).value).values();
  expect(decodePartMeta(record?.inPlace as Uint8Array).etag).toBe("1");
});

test("staged data that nobody commits or unstages are swept and forgotten after a week", async () => {
  const clock = new SimulatedClock();
  let elapsedMs = 0;
  const drive = await openDrive(simulatedDisk(1), { clock: Object.assign(clock, { elapsedMs: () => elapsedMs }) });
  must(await drive.stageWhole(DATA_DIR, DATA_DIR, 1, new Uint8Array(1)));
  const sweep = async (): Promise<number> => must(await drive.maintenance.sweepStaging(2n ** 62n));
  const isKnown = (): boolean => (Reflect.get(drive, "staging") as DriveStaging).has(DATA_DIR);
  expect([await sweep(), isKnown()]).toEqual([0, true]);
  elapsedMs = 8 * 86_400_000;
  expect([await sweep(), isKnown()]).toEqual([1, false]);
});

test("many records that are in the page cache are read in turns", async () => {
  const entries = Array.from({ length: 300 }, (_, i) => [{ name: `part.${i + 1}` }, { name: `part.${i + 1}.meta` }]);
  let reads = 0;
  const files = {
    readDirectory: () => Promise.resolve(good(entries.flat())),
    readSmall: () => Promise.resolve(good(Uint8Array.of(++reads))),
  } as unknown as DriveFiles;

  const yieldsAt: number[] = [];
  const pace = new Pace({ elapsedMs: () => reads, yieldNow: async () => void yieldsAt.push(reads) });
  expect(must(await readParts({ files, pace }, "upload", { first: 1, last: 200 })).size).toBe(200);
  expect(yieldsAt).toEqual([64, 128, 192]);
});
