/** A drive is attached while another drive of its set is hung, so every query of the set takes a long time. */
import { describe, expect, test } from "bun:test";
import { isFulfilled } from "#base/core/fan-out.ts";
import { Errno, step } from "#base/sys/disk.ts";
import { innerSlotOf } from "#store/storage/drive/paths.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { codec } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, getBytes, putBytes, simulatedStore } from "../simulated-store.ts";

const FOREIGN_DRIVES = ["/f1", "/f2", "/f3", "/f4"];
const CONTENT = Buffer.from("content");

/** Starts a store, and moves its first `count` drives from `/dN` to `/old-dN`. */
async function startAndRemove(disk: SimulatedDisk, count: number) {
  const clock = new SimulatedClock();
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, { drives: { acceptLaterLoss: false } });
  await store.pools.makeBucket("bucket");
  await store.background.idle();

  const removed = store.kept.slots.slice(0, count);
  for (const slot of removed) {
    await disk.run([step.rename(slot.path, oldPathOf(slot))]);
    await slot.poll();
    expect(slot.drive?.endpoint).toBeUndefined();
  }
  return { ...store, clock, removed };
}

function oldPathOf({ path }: DriveSlot): string {
  return `/old-${path.slice(1)}`;
}

/** Returns a disk with the drives of another store, and the directory `/empty`. */
async function diskWithOtherDrives(): Promise<SimulatedDisk> {
  const disk = SimulatedDisk.create(codec, 1, []);
  const outside = { clock: new SimulatedClock(), rng: seededRng(2) };
  const foreign = await simulatedStore(codec, disk, outside, { pools: [FOREIGN_DRIVES] });
  await foreign.close();

  await disk.run([step.mkdir("/empty")]);
  return disk;
}

/** Calls `change` while `work` waits for the hung `/d4`, and returns the result of `work`. */
async function changeDuring<T>(
  disk: SimulatedDisk,
  clock: SimulatedClock,
  change: () => Promise<unknown>,
  work: () => Promise<T>,
): Promise<T> {
  const resume = disk.fail({ prefix: "/d4", effect: "hang" });
  const working = work();
  await clock.advance(WAIT_MS.transfer);
  expect(isFulfilled(working)).toBe(false);

  await change();
  resume();
  return await working;
}

describe.each([
  ["another store's drive is refused", "/f1", { state: "faulty", isReplaced: false }],
  ["a drive from another position is refused", "/old-d2", { state: "faulty", isReplaced: false }],
  ["the original drive needs no rebuild", "/old-d1", { state: "ok", isReplaced: false }],
  ["another empty drive is rebuilt", "/empty", { state: "ok", isReplaced: true }],
] as const)("mounted after the inspection of its path, %s", (_, mounted, expected) => {
  function mountDuring<T>(disk: SimulatedDisk, clock: SimulatedClock, work: () => Promise<T>): Promise<T> {
    const mount = () => disk.run([step.rename("/d1", "/hidden"), step.rename(mounted, "/d1")]);
    return changeDuring(disk, clock, mount, work);
  }

  test("by a running server", async () => {
    const disk = await diskWithOtherDrives();
    const { clock, removed } = await startAndRemove(disk, 2);
    const slot = removed[0] as DriveSlot;
    await disk.run([step.mkdir("/d1")]);
    await slot.poll();

    await mountDuring(disk, clock, () => slot.poll());
    await slot.poll();

    expect({ state: slot.guard.state, isReplaced: slot.isReplaced }).toEqual(expected);
  });

  test("at startup", async () => {
    const disk = await diskWithOtherDrives();
    const { clock, close } = await startAndRemove(disk, 2);
    await close();
    await disk.run([step.mkdir("/d1")]);

    const store = await mountDuring(disk, clock, () => simulatedStore(codec, disk, { clock, rng: seededRng(3) }));
    const slot = store.kept.slots[0] as DriveSlot;
    await slot.poll();

    expect({ state: slot.guard.state, isReplaced: slot.isReplaced }).toEqual(expected);
  });
});

test.each(["/f1", "/d2", "/empty"])("%s is not opened if it displaces a formatted drive at startup", async (other) => {
  const disk = await diskWithOtherDrives();
  const { clock, close } = await startAndRemove(disk, 0);
  await close();

  const mount = () => disk.run([step.rename("/d1", "/hidden"), step.rename(other, "/d1")]);
  const store = await changeDuring(disk, clock, mount, () => simulatedStore(codec, disk, { clock, rng: seededRng(3) }));

  expect(store.drives[0]?.endpoint).toBeUndefined();
  expect(store.drives[2]?.endpoint).toBe("/d3");
});

test.each([
  ["is created on an empty drive", "/empty", 0],
  ["is not created on another store's drive", "/f1", Errno.ENOENT],
])("the folder of a resize %s that is mounted during startup", async (_, mounted, expectedError) => {
  const disk = await diskWithOtherDrives();
  const clock = new SimulatedClock();
  const shape = { pools: [DRIVES.map(innerSlotOf)] };
  await disk.run(DRIVES.map((path) => step.mkdir(path)));
  const first = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, shape);
  await first.close();
  await disk.run([step.rename("/d1", "/old-d1"), step.mkdir("/d1")]);

  const mount = () => disk.run([step.rmdir("/d1"), step.rename(mounted, "/d1")]);
  await changeDuring(disk, clock, mount, () => simulatedStore(codec, disk, { clock, rng: seededRng(3) }, shape));

  const { error } = await disk.run([step.openRead(innerSlotOf("/d1"))]);
  expect(error).toBe(expectedError);
});

describe.each([
  ["at its mount point", DRIVES],
  ["in a subdirectory", DRIVES.map((mountPoint) => `${mountPoint}/data`)],
  ["in two subdirectories", DRIVES.flatMap((mountPoint) => [`${mountPoint}/a`, `${mountPoint}/b`])],
])("an empty disk with drives %s", (_, paths) => {
  test.each([
    ["is formatted if it stays mounted", false],
    ["leaves no drive on the root file system if it is unmounted during startup", true],
  ])("%s", async (_, isUnmounted) => {
    const disk = SimulatedDisk.create(codec, 1, DRIVES);
    const clock = new SimulatedClock();
    const first = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, { pools: [paths] });
    await first.close();
    disk.wipe("/d1");

    const change = async (): Promise<void> => {
      if (!isUnmounted) return;
      disk.unmount("/d1");
      await disk.run([step.mkdir("/d1")]);
    };
    const shape = { pools: [paths], drives: { allowRootDrive: false } };
    await changeDuring(disk, clock, change, () => simulatedStore(codec, disk, { clock, rng: seededRng(3) }, shape));

    for (const path of paths.filter((path) => path.startsWith("/d1"))) {
      const { error } = await disk.run([step.openRead(`${path}/.minio.sys`)]);
      expect(error).toBe(isUnmounted ? Errno.ENOENT : 0);
    }
  });
});

test("startup does not format an empty directory whose device has changed since the inspection", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const { clock, close } = await startAndRemove(disk, 0);
  await close();
  disk.wipe("/d1");

  const unmount = async (): Promise<void> => {
    disk.unmount("/d1");
    await disk.run([step.mkdir("/d1")]);
  };
  // Drives are allowed on the root file system, so only the device number reveals the unmount.
  const shape = { drives: { allowRootDrive: true } };
  await changeDuring(disk, clock, unmount, () => simulatedStore(codec, disk, { clock, rng: seededRng(3) }, shape));

  expect(disk.tree("/d1")).toEqual([]);
});

test.each([1, 2])("%d returning drives restore the write quorum after one timeout of the hung drive", async (count) => {
  const disk = SimulatedDisk.create(codec, 1, []);
  const { pools, clock, removed } = await startAndRemove(disk, count);

  disk.fail({ prefix: "/d4", effect: "hang" });
  await disk.run(removed.map((slot) => step.rename(oldPathOf(slot), slot.path)));
  const { ms } = await timed(clock, Promise.all(removed.map((slot) => slot.poll())), 1_000);
  expect(ms).toBeLessThan(2 * WAIT_MS.call);

  await timed(clock, putBytes(pools, "key", CONTENT), 100);
  expect(await getBytes(pools, "key")).toEqual(CONTENT);
});
