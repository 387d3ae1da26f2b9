/** Store.stageLinks on simulated drives: damaged shards, refused links, concurrent changes and power cuts. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  deleteKey,
  getBytes,
  mounts,
  NO_SIGNAL,
  putBytes,
  putLinks,
  type SimulatedStore,
  type StoreShape,
  simulatedStore,
  tagOf,
} from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const codec = loadCodec();
const KEY = "key";
const SMALL = Buffer.alloc(9_000, "small ");
const TWO_BLOCKS = Buffer.alloc(1_100_000, "two blocks ");
const ONE_DRIVE = { pools: [mounts(1)], parity: 0, reducedParity: 0 };
const [EMLINK, ENOTSUP] = [31, 95];

interface Filled extends SimulatedStore {
  readonly disk: SimulatedDisk;
  /** The shard file of the object's second part on the first drive. */
  readonly shardPath: string;
  readonly content: Buffer;
}

function open(disk: SimulatedDisk, shape: StoreShape, start: number): Promise<SimulatedStore> {
  const clock = new SimulatedClock(1_700_000_000_000 + start * 60_000);
  return simulatedStore(codec, disk, { clock, rng: seededRng(start) }, { inlineBytesMax: 1024, ...shape });
}

/** Returns a store with an object of two parts. */
async function filled(shape: StoreShape = {}, secondPart = SMALL): Promise<Filled> {
  const disk = SimulatedDisk.create(codec, 1, shape.pools?.flat() ?? mounts(4));
  const store = await open(disk, shape, 1);
  const { pools } = store;
  await pools.makeBucket("bucket");

  const upload = { key: KEY, id: await beginUpload(pools, KEY) };
  await sendPart(pools, upload, 1, SMALL);
  await sendPart(pools, upload, 2, secondPart);
  await completeUpload(pools, upload);
  await store.background.idle();

  const { dataDir } = present(await pools.readVersion("bucket", KEY), "the object");
  const shardPath = `/d1/bucket/${KEY}/${dataDir}/part.2`;
  return { ...store, disk, shardPath, content: Buffer.concat([SMALL, secondPart]) };
}

/** Expects the content, and that a deep heal finds nothing to repair. */
async function expectIntact({ pools, set, content, background }: Filled): Promise<void> {
  await background.idle();
  expect(await getBytes(pools, KEY)).toEqual(content);

  const outcome = await healKey(set, { bucket: "bucket", path: KEY }, pools.locks, { deep: true });
  expect(outcome).toMatchObject({ healed: [], lacking: [] });
}

const OBSTACLES: Record<string, (at: Filled) => unknown> = {
  "a shard is missing": ({ disk, shardPath }) => disk.run([step.unlink(shardPath)]),
  "a shard is short": ({ disk, shardPath }) => disk.cut(shardPath, 100),
  "the first block of a shard is corrupt": ({ disk, shardPath }) => disk.damage(shardPath, 100),
  "the last block of a shard is corrupt": ({ disk, shardPath }) => disk.damage(shardPath, 550_000),
  "the second link fails": ({ disk }) => disk.fail({ prefix: "/d3", ops: [Op.link], effect: Errno.EIO, skip: 1 }),
};

test.each(Object.entries(OBSTACLES))("nothing is linked or left behind if %s", async (_, cause) => {
  const at = await filled({}, TWO_BLOCKS);
  await cause(at);

  expect(await putLinks(at.pools, KEY)).toBe(false);
  const staged = mounts(4).flatMap((drive) => at.disk.tree(`${drive}/.minio.sys/tmp`));
  expect(staged.filter((path) => path.includes("part."))).toEqual([]);
  expect(await getBytes(at.pools, KEY)).toEqual(at.content);
});

test("a short shard is not linked on one drive either, where no bytes are read", async () => {
  const { pools, disk, shardPath } = await filled(ONE_DRIVE);
  disk.cut(shardPath, 100);
  expect(await putLinks(pools, KEY)).toBe(false);
});

test.each([Errno.EPERM, Errno.EXDEV, EMLINK, ENOTSUP])("errno %d of a link is no fault of the drive", async (errno) => {
  const { pools, disk, states } = await filled(ONE_DRIVE);
  disk.fail({ prefix: "/d1", ops: [Op.link], effect: errno });

  const results = await Promise.all(Array.from({ length: 20 }, () => putLinks(pools, KEY)));
  expect(results).not.toContain(true);
  expect(states).toEqual([]);
});

test.each([
  ["a drive is offline and the others have a spare shard", {}, { without: [3] }, true],
  ["a drive is offline and the others have no spare shard", { parity: 1 }, { parity: 1, without: [3] }, false],
  ["a drive has missed the source", { without: [3] }, {}, false],
  ["the configured parity has changed", { parity: 1 }, { parity: 2 }, false],
] as const)("links are only as redundant as a new write if %s", async (_, before, after, isLinked) => {
  const { disk, content, close } = await filled(before);
  await close();

  const { pools } = await open(disk, after, 2);
  expect(await putLinks(pools, KEY)).toBe(isLinked);
  expect(await getBytes(pools, KEY)).toEqual(content);
});

/** Returns a store in which the log of one drive takes `syncMs` for each sync. The last write is late on that drive. */
async function withLateDrive(drive: string, syncMs: number) {
  const at = await filled();
  const clock = at.set.clock as SimulatedClock;
  const effect = (): Promise<void> => clock.sleep(syncMs);
  at.disk.fail({ prefix: `${drive}/.minio.sys/sherd/log`, ops: [Op.fdatasync], effect });

  await timed(clock, putLinks(at.pools, KEY));
  return { ...at, clock };
}

const LATE_DRIVES = mounts(4).flatMap((drive) => [20, 100, 300].map((syncMs) => [drive, syncMs] as const));

test.each(LATE_DRIVES)("a copy right after a write is linked if %s takes %d ms for a sync", async (drive, syncMs) => {
  const { pools, clock, content } = await withLateDrive(drive, syncMs);

  expect((await timed(clock, putLinks(pools, KEY))).value).toBe(true);
  expect((await timed(clock, getBytes(pools, KEY))).value?.equals(content)).toBe(true);
});

test("a copy right after a write does not wait until a hung drive fails", async () => {
  const { pools, clock } = await withLateDrive("/d4", 10 * WAIT_MS.call);

  const { ms } = await timed(clock, putLinks(pools, KEY), 10);
  expect(ms).toBeLessThan(2 * WAIT_MS.transfer);
});

test("links stay in the source's pool, and are declined if new versions go to another pool", async () => {
  const { pools, sets } = await filled({ pools: [mounts(4), mounts(4, "e")] });
  expect(await putLinks(pools, KEY)).toBe(true);

  const { versions } = await pools.locate({ bucket: "bucket", path: KEY });
  const other = sets.find((set) => set !== versions[0]?.set);
  pools.chooser.choose = () => Promise.resolve(present(other, "another pool"));
  expect(await putLinks(pools, KEY)).toBe(false);
});

test("a version that was replaced after it was opened is not linked", async () => {
  const { pools } = await filled();
  await using reader = present(await pools.openVersion("bucket", KEY), "the object");
  await putBytes(pools, KEY, SMALL);

  const request = { bucket: "bucket", key: KEY, version: reader.version, verifies: true, signal: NO_SIGNAL };
  expect(await pools.stageLinks(request)).toBeNull();
});

const RIVALS: Record<string, (at: Filled) => Promise<unknown>> = {
  overwritten: ({ pools }) => putBytes(pools, KEY, SMALL),
  deleted: ({ pools }) => deleteKey(pools, KEY),
  "linked again": ({ pools }) => putLinks(pools, KEY),
  healed: async ({ disk, shardPath, set, pools }) => {
    await disk.run([step.unlink(shardPath)]);
    await healKey(set, { bucket: "bucket", path: KEY }, pools.locks, { deep: true });
  },
};

test.each(Object.entries(RIVALS))("the copy is intact if its source is %s before the commit", async (_, rival) => {
  const at = await filled();
  expect(await putLinks(at.pools, KEY, () => rival(at))).toBe(true);
  await expectIntact(at);
});

test.each([
  ["one drive", ONE_DRIVE],
  ["four drives", {}],
])("the content survives a power cut before every step of a copy on %s", async (_, shape) => {
  const { pools, disk, drives, background, content } = await filled(shape);
  const images: { readonly image: SimulatedDisk; readonly isAcknowledged: boolean }[] = [];
  let isAcknowledged = false;
  disk.beforeMutation = () => {
    for (const order of ["any", "ordered"] as const) {
      images.push({ image: disk.afterCrash(images.length, order), isAcknowledged });
    }
  };

  isAcknowledged = await putLinks(pools, KEY);
  await background.idle();
  for (const drive of drives) await drive?.flush();
  disk.beforeMutation = null;
  expect(new Set(images.map((cut) => cut.isAcknowledged))).toEqual(new Set([false, true]));

  for (const [i, cut] of images.entries()) {
    const restarted = await open(cut.image, shape, 2);
    expect(await getBytes(restarted.pools, KEY), `image ${i}`).toEqual(content);
    if (cut.isAcknowledged) expect(await tagOf(restarted.pools, KEY), `image ${i}`).toBe("linked");
  }
});
