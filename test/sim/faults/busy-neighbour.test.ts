/** Another program keeps the disk busy. A request waits only for its own data, and a slow drive is not offline. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import { SILENT_MS } from "#store/storage/files/while-responsive.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { deleteKey, getBytes, mounts, putBytes, simulatedStore } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const codec = loadCodec();
const LARGE = Buffer.alloc(300_000, "large");
const SMALL = Buffer.from("small");

async function storeOf(drives: number, segmentBytes = 65_536) {
  const disk = SimulatedDisk.create(codec, 1, mounts(drives));
  const clock = new SimulatedClock();
  const commitLog = { segmentBytes, totalBytes: 4 * segmentBytes };
  const shape = { pools: [mounts(drives)], parity: drives >> 1, reducedParity: 0, commitLog };
  const outside = { clock, rng: seededRng(1) };
  const start = () => simulatedStore(codec, disk, outside, shape);

  const store = await start();
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "first", LARGE);
  return { ...store, disk, clock, start };
}

test.each([1, 4])("on %d drives no request waits for syncfs, or for a checkpoint that does", async (drives) => {
  const { pools, disk, clock, set } = await storeOf(drives);
  disk.fail({ prefix: "/", effect: "hang", ops: [Op.syncfs] });
  await clock.advance(1_000);
  expect(disk.tree("/d1/bucket")).toContain("first/xl.meta");

  const requests = async (): Promise<void> => {
    await putBytes(pools, "first", LARGE);
    const upload = { key: "in/parts", id: await beginUpload(pools, "in/parts") };
    for (const number of [1, 2, 2]) await sendPart(pools, upload, number, LARGE);
    await completeUpload(pools, upload);
    await set.each((drive) => drive.maintenance.writeNote("note", SMALL, true));

    for (const key of ["first", upload.key]) await deleteKey(pools, key);
    await pools.removeBucket("bucket");
    await pools.makeBucket("bucket");
    await pools.background.idle();
  };
  expect((await timed(clock, requests(), 10)).ms).toBeLessThan(100);
});

test("a stop and a start wait for a long syncfs", async () => {
  const store = await storeOf(1);
  const { disk, clock } = store;
  disk.fail({ prefix: "/", effect: () => clock.sleep(2 * SILENT_MS), ops: [Op.syncfs], times: 1 });
  await timed(clock, store.close(), 500);

  disk.fail({ prefix: "/", effect: () => clock.sleep(2 * SILENT_MS), ops: [Op.syncfs] });
  const { value: again } = await timed(clock, store.start(), 500);
  expect([...store.warnings, ...again.warnings]).toEqual([]);
});

test("a log that fills up during a slow checkpoint makes writers wait", async () => {
  const { pools, disk, clock } = await storeOf(1, 16_384);
  const endsMs = clock.elapsedMs() + 25_000;
  disk.fail({ prefix: "/", effect: () => clock.sleep(Math.max(0, endsMs - clock.elapsedMs())), ops: [Op.syncfs] });

  const fill = async (): Promise<void> => {
    for (let i = 0; i < 60; i++) await putBytes(pools, `${i}`, Buffer.alloc(1_200));
  };
  expect((await timed(clock, fill(), 500)).ms).toBeGreaterThanOrEqual(25_000);
});

test.each([1, 4])("%d drives that miss a deadline together stay online, and serve reads", async (drives) => {
  const { pools, disk, clock, states, kept } = await storeOf(drives);
  await clock.advance(1_000);
  const lift = disk.fail({ prefix: "/", effect: "hang", ops: [Op.fdatasync] });
  const writing = Promise.allSettled([putBytes(pools, "slow", SMALL)]);
  await clock.advance(40_000);

  expect((await timed(clock, getBytes(pools, "first"), 100)).value).toEqual(LARGE);
  expect([states, kept.slots[0]?.guard.isOverdue]).toEqual([[], true]);

  lift();
  await timed(clock, writing, 100);
  await timed(clock, putBytes(pools, "after", SMALL), 100);
  expect(kept.slots[0]?.guard.isOverdue).toBe(false);
});

test.each([1, 4])("on %d drives a burst of 2,000 writes waits for one slow sync [slow]", async (drives) => {
  const { pools, disk, clock } = await storeOf(drives, 1024 * 1024);
  clock.after(10_000, disk.fail({ prefix: "/", effect: "hang", ops: [Op.fdatasync] }));

  const burst = Array.from({ length: 2_000 }, (_, i) => putBytes(pools, `${i}`, SMALL));
  const { value: outcomes } = await timed(clock, Promise.allSettled(burst), 500);
  expect(outcomes.find(({ status }) => status === "rejected")).toBeUndefined();
});

test.each([
  [Errno.EIO, "faulty"],
  [Errno.EMFILE, "ok"],
] as const)("an idle drive that fails to open files with errno %d is %s after a poll", async (errno, state) => {
  const { disk, kept } = await storeOf(1);
  disk.fail({ prefix: "/d1", effect: errno, ops: [Op.open, Op.readFile] });

  await kept.slots[0]?.poll();
  expect(kept.slots[0]?.guard.state).toBe(state);
});
