/** A directory on the root file system is rebuilt there when it is lost. A drive that was mounted never is. */
import { expect, test } from "bun:test";
import { step } from "#base/sys/disk.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import type { DriveDeps } from "#store/storage/slot/use-drive.ts";
import { SimulatedClock, seededRng } from "../../support/seeded.ts";
import { codec } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, simulatedStore } from "../simulated-store.ts";

let starts = 0;

/** Starts without --allow-root-drive. `mounted`: the drives that are on disks; null = a build that keeps no records. */
async function start(disk: SimulatedDisk, mounted: readonly string[] | null) {
  const identify: DriveDeps["identify"] = (_, path) => {
    const isOnRoot = mounted?.includes(path) !== true;
    const record = { path, mountPoint: isOnRoot ? "/" : path, isOnRoot, device: "", model: "", serial: `S${path}` };
    return Promise.resolve({ record, location: { isOnRoot }, isSolidState: false });
  };
  const drives = { allowRootDrive: false, ...(mounted === null ? {} : { identify }) };
  const store = await simulatedStore(
    codec,
    disk,
    { clock: new SimulatedClock(), rng: seededRng(++starts) },
    { drives },
  );
  store.kept.records.save();
  await store.background.idle();

  const slot = store.kept.slots[2] as DriveSlot;
  const settle = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) await slot.poll();
  };
  return { ...store, slot, settle };
}

const lose = (disk: SimulatedDisk) => disk.run([step.rename("/d3", "/gone")]);
const create = (disk: SimulatedDisk) => disk.run([step.mkdir("/d3")]);

test("a lost directory gives one warning, and is rebuilt when it is created again", async () => {
  const disk = SimulatedDisk.create(codec, 1, []);
  const { slot, settle, warnings } = await start(disk, []);
  const before = warnings.length;

  await lose(disk);
  await slot.guard.space(); // a request notices it before the poll does
  expect(await slot.fault()).toMatchObject({ reason: "the directory /d3 does not exist" });
  await settle();
  await create(disk);
  await settle();

  expect({ isReplaced: slot.isReplaced, state: slot.guard.state }).toEqual({ isReplaced: true, state: "ok" });
  expect(warnings.slice(before)).toEqual([expect.stringContaining("/d3 is not used: the directory /d3 does not")]);
});

test.each([
  ["is then removed", true, "the directory /d3 does not exist"],
  ["stays", false, "it was emptied or replaced"],
])("an emptied directory that %s gives one warning", async (_, isRemoved, reason) => {
  const disk = SimulatedDisk.create(codec, 1, []);
  const { slot, settle, warnings } = await start(disk, []);
  const before = warnings.length;

  await disk.run([step.rename("/d3/.minio.sys", "/emptied")]);
  await slot.poll();
  if (isRemoved) await lose(disk);
  await settle();

  expect(slot.isReplaced).toBe(!isRemoved);
  expect(warnings.slice(before)).toEqual([expect.stringContaining(`/d3 is not used: ${reason}`)]);
});

test.each([
  ["a directory", [], [], true, "S/d3"],
  ["a mounted drive among directories", ["/d3"], [], false, "S/d3"],
  ["a directory whose set was copied to disks meanwhile", [], DRIVES, false, "S/d3"],
  ["a drive that only MinIO has seen", null, [], false, undefined],
] as const)("after a restart: %s", async (_, mountedBefore, mountedNow, isRebuilt, serial) => {
  const disk = SimulatedDisk.create(codec, 1, []);
  await (await start(disk, mountedBefore)).close();
  await lose(disk);
  await create(disk);

  const { slot, settle } = await start(disk, mountedNow);
  await settle();
  expect({ isRebuilt: slot.isReplaced, serial: slot.record?.serial }).toEqual({ isRebuilt, serial });
  expect(disk.tree("/d3").length > 0).toBe(isRebuilt);
});

test("the directory beneath a disk is not used when the disk is unmounted", async () => {
  const disk = SimulatedDisk.create(codec, 1, []);
  const mounted: string[] = [];
  const { slot, settle } = await start(disk, mounted);
  await lose(disk);
  await create(disk);
  mounted.push("/d3");
  await settle();
  expect(slot.record).toMatchObject({ isOnRoot: false });

  await disk.run([step.rename("/d3", "/disk"), step.rename("/gone", "/d3")]);
  mounted.pop();
  await settle();

  expect(slot.drive === null).toBe(true);
  expect(await slot.fault()).toMatchObject({ advice: expect.stringContaining("Mount its disk at /d3 again") });
});

test("one record of a mount outweighs older ones of a directory", async () => {
  const disk = SimulatedDisk.create(codec, 1, []);
  const { kept, set, slot } = await start(disk, []);
  const mounted = Buffer.from(JSON.stringify({ version: 1, ...slot.record, mountPoint: "/d3", isOnRoot: false }));
  await set.drives[3]?.maintenance.writeNote("drives/2", mounted, true);

  expect(await kept.recall(slot)).toMatchObject({ isOnRoot: false });
});
