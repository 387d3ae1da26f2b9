/** The drives of an unpublished build are refused unchanged, and that refusal stops no other drives. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { step } from "#base/sys/disk.ts";
import { crc32c } from "#store/storage/log/log-record.ts";
import { readCheckpoint } from "#store/storage/log/newer-log.ts";
import { SimulatedTime } from "./cluster/simulated-time.ts";
import { rejectionOf } from "./rejection-of.ts";
import { type Machine, newMachine, type ResizingNode, startNode } from "./resizing-node.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";

const codec = loadCodec();
const DRIVES = ["/d1", "/d2", "/d3", "/d4"];
const FOUR = "/d{1...4}";
const CHECKPOINT = ".minio.sys/sherd/log/checkpoint";
const SLOT_OFFSETS = [0, 4096];
const VERSION_OFFSET = 34;
const REFUSAL = "written by an unpublished build of sherd";

type DriveChange = (disk: SimulatedDisk, drive: string) => unknown;

function removing(path: string): DriveChange {
  return (disk, drive) => disk.discard(`${drive}/${path}`);
}

const CHANGES = {
  "no change": () => undefined,
  "no files": (disk, drive) => disk.wipe(drive),
  "no format.json": removing(".minio.sys/format.json"),
  "only the files that MinIO knows": removing(".minio.sys/sherd"),
  "a tmp folder that MinIO has cleared": removing(".minio.sys/tmp"),
  "no checkpoint": removing(CHECKPOINT),
  "an empty checkpoint": (disk, drive) => disk.cut(`${drive}/${CHECKPOINT}`, 0),
  "damage that lowers the checkpoint's version": (disk, drive) => editSlots(disk, drive, lowerVersion),
} satisfies Record<string, DriveChange>;

function lowerVersion(slot: Buffer): void {
  slot.writeUInt16LE(1, VERSION_OFFSET);
}

function makeUnpublished(disk: SimulatedDisk, drive: string): Promise<void> {
  return editSlots(disk, drive, (slot) => {
    lowerVersion(slot);
    slot.writeUInt32LE(crc32c(slot.subarray(8)), 4);
  });
}

async function editSlots(disk: SimulatedDisk, drive: string, edit: (slot: Buffer) => void): Promise<void> {
  const path = `${drive}/${CHECKPOINT}`;
  const file = await bytesOf(disk, path);
  for (const offset of SLOT_OFFSETS) edit(file.subarray(offset, offset + 64));
  await disk.run([step.writeFile(path, file)]);
}

async function bytesOf(disk: SimulatedDisk, path: string): Promise<Buffer> {
  const bytes = Buffer.alloc(262_144);
  const { results } = await disk.run([step.readFile(path, bytes)]);
  return bytes.subarray(0, results[0]);
}

/** Returns every path on the drives, with the hash of each file. */
async function contentsOf(disk: SimulatedDisk, drives: readonly string[]): Promise<string[]> {
  const paths = drives.flatMap((drive) => disk.tree(drive).map((name) => `${drive}/${name}`));

  const contents: string[] = [];
  for (const path of paths) contents.push(path.endsWith("/") ? path : `${path} ${Bun.hash(await bytesOf(disk, path))}`);
  return contents;
}

function start(machine: Machine, drives = FOUR): Promise<ResizingNode> {
  return machine.time.finish(startNode(machine, drives));
}

async function stoppedStore(drives = FOUR): Promise<Machine> {
  const machine = newMachine(codec, 1, DRIVES);
  const node = await start(machine, drives);
  await machine.time.finish(node.close());
  return machine;
}

test.each(Object.entries(CHANGES))("an unpublished store is refused unchanged if a drive has %s", async (_, change) => {
  const machine = await stoppedStore();
  const { disk } = machine;
  await change(disk, "/d4");
  for (const drive of DRIVES) {
    if ((await readCheckpoint(disk, drive)).kind === "intact") await makeUnpublished(disk, drive);
  }
  const before = await contentsOf(disk, DRIVES);

  expect(String(await rejectionOf(start(machine)))).toContain(REFUSAL);
  expect(await contentsOf(disk, DRIVES)).toEqual(before);
});

test.each(["no change", "no format.json"] as const)("one unpublished drive with %s is refused alone", async (name) => {
  const machine = await stoppedStore();
  const { disk } = machine;
  await makeUnpublished(disk, "/d4");
  CHANGES[name](disk, "/d4");
  const before = await contentsOf(disk, ["/d4"]);

  const { store } = await start(machine);
  expect(store.drives()).toHaveLength(3);
  expect((await store.localSlots[3]?.fault())?.reason).toContain(REFUSAL);
  expect(await contentsOf(disk, ["/d4"])).toEqual(before);
});

test.each(Object.entries(CHANGES))("a drive of this release with %s is opened", async (_, change) => {
  const machine = await stoppedStore();
  await change(machine.disk, "/d4");
  expect((await start(machine)).store.drives()).toHaveLength(4);
});

// Another safeguard refuses a store that has data and no format.json at all.
const WITH_FORMAT = Object.entries(CHANGES).filter(([name]) => name !== "no format.json");

test.each(WITH_FORMAT)("the only drive of a store is opened with %s", async (_, change) => {
  const machine = await stoppedStore("/d1");
  await change(machine.disk, "/d1");
  expect((await start(machine, "/d1")).store.drives()).toHaveLength(1);
});

test("a store starts after a power cut at any step of its first start [slow]", async () => {
  for (let steps = 0, hasStarted = false; !hasStarted; steps++) {
    const { disk, time } = newMachine(codec, 1, DRIVES);
    disk.crashAt(steps);
    const started = startNode({ codec, disk, time }, "/d1").then(() => true);
    hasStarted = await time.finish(Promise.race([started, disk.crashed.then(() => false)]));

    const restarted = { codec, disk: disk.afterCrash(steps, "ordered"), time: new SimulatedTime() };
    await restarted.time.pass(1_000); // a start seeds its temporary names with the time
    expect((await start(restarted, "/d1")).store.drives()).toHaveLength(1);
  }
});
