/** A commit log of a later release: neither a start nor a repair changes anything on its drive. */
import { describe, expect, test } from "bun:test";
import { step } from "#base/sys/disk.ts";
import { GroupSyncs } from "#store/storage/files/group-syncs.ts";
import { NoteFile } from "#store/storage/log/checkpoint-note.ts";
import { crc32c, paddedLength } from "#store/storage/log/log-record.ts";
import { repairLog } from "#store/storage/repair/repair-log.ts";
import { type OpenedSlot, openPool } from "#store/storage/slot/open-pool.ts";
import { LOG_FOLDER, must, ROOT, SMALL_LOG, simulatedDisk, tagAt, write } from "../../../sim/one-drive.ts";
import type { SimulatedDisk } from "../../../sim/simulated-disk.ts";
import { SimulatedClock, seededRng } from "../../../support/seeded.ts";

const SEGMENT = `${LOG_FOLDER}/segment-0`;
const CHECKPOINT = `${LOG_FOLDER}/checkpoint`;
let starts = 0;

async function start(disk: SimulatedDisk): Promise<OpenedSlot> {
  const { places } = await openPool({
    endpoints: [ROOT],
    paths: [ROOT],
    setSize: 1,
    deploymentId: null,
    allowRootDrive: true,
    acceptLoss: false,
    disk,
    rng: seededRng(++starts),
    clock: new SimulatedClock(),
    syncs: new GroupSyncs(disk),
    owners: null,
    commitLog: SMALL_LOG,
    warn: () => undefined,
  });
  return places[0] as OpenedSlot;
}

function repair(disk: SimulatedDisk): Promise<unknown> {
  const clock = new SimulatedClock();
  return repairLog({ disk, clock, rng: seededRng(++starts), root: ROOT, size: SMALL_LOG, dryRun: false });
}

/** A drive that was killed with the keys a, b and c in its log, and with a staged file. */
async function killed(): Promise<SimulatedDisk> {
  const disk = simulatedDisk();
  const { drive } = await start(disk);
  if (drive === null) throw new Error("a new drive was refused");

  must(await drive.makeBucket("bucket"));
  for (const key of ["a", "b", "c"]) await write(drive, key, 10n, `tag-${key}`);
  await disk.run([step.writeFile(`${ROOT}/.minio.sys/tmp/staged`, new Uint8Array(8))]);
  return disk.fork(2);
}

async function bytesOf(disk: SimulatedDisk, path: string): Promise<Buffer> {
  const bytes = Buffer.alloc(SMALL_LOG.totalBytes);
  const { results } = await disk.run([step.readFile(path, bytes)]);
  return bytes.subarray(0, results[0]);
}

/** Every name on the drive, with the hash of its content. */
async function treeOf(disk: SimulatedDisk): Promise<string[]> {
  const tree: string[] = [];
  for (const name of disk.tree(ROOT)) {
    tree.push(name.endsWith("/") ? name : `${name} ${Bun.hash(await bytesOf(disk, `${ROOT}/${name}`))}`);
  }
  return tree;
}

/** Records and slots have their checksum at the same place. */
function seal(bytes: Buffer): void {
  bytes.writeUInt32LE(crc32c(bytes.subarray(8)), 4);
}

async function editCommit(disk: SimulatedDisk, key: string, edit: (record: Buffer) => void): Promise<void> {
  const segment = await bytesOf(disk, SEGMENT);
  const tag = segment.indexOf(`tag-${key}`);

  let at = 0;
  while (at + segment.readUInt32LE(at) < tag) at += paddedLength(segment.readUInt32LE(at));
  edit(segment.subarray(at, at + segment.readUInt32LE(at)));
  await disk.run([step.writeFile(SEGMENT, segment)]);
}

function setInCommit(key: string, offset: number, bits: number): (disk: SimulatedDisk) => Promise<void> {
  return (disk) =>
    editCommit(disk, key, (record) => {
      record.writeUInt8(record.readUInt8(offset) | bits, offset);
      seal(record);
    });
}

/** The other slot is intact, and known. */
function setInSlot(offset: number, value: number): (disk: SimulatedDisk) => Promise<void> {
  return async (disk) => {
    const known = (await bytesOf(disk, CHECKPOINT)).subarray(4096);
    const slot = Buffer.from(known);
    slot.writeUInt8(value, offset);
    seal(slot);
    await disk.run([step.openAppend(CHECKPOINT), step.pwrite(slot, 0)]);
  };
}

describe.each([
  ["an unknown type in the first record", setInCommit("a", 20, 8), "record 1 of its commit log has the type 9"],
  ["an unknown type in the last commit", setInCommit("c", 20, 254), "has the type 255"],
  ["an unknown flag", setInCommit("b", 40, 128), "has the type 1, in a form"],
  ["an unknown flag in the last byte", setInCommit("c", 43, 128), "has the type 1, in a form"],
  ["a longer body of a known type", setInCommit("c", 20, 2), "has the type 3, in a form"],
  ["a checkpoint of the next version", setInSlot(34, 3), "has version 3, and this release reads up to 2"],
  ["a checkpoint with an unknown flag", setInSlot(32, 2), "has the flags 2"],
])("%s", (_, makeNewer, words) => {
  test("refuses the drive to a start and to a repair, which change nothing", async () => {
    const disk = await killed();
    await makeNewer(disk);
    const before = await treeOf(disk);

    const { drive, fault } = await start(disk);
    expect({ drive, fault }).toMatchObject({ drive: null, fault: { isNewer: true } });
    expect(fault?.reason).toContain(words);

    await expect(repair(disk)).rejects.toThrow(words);
    expect(await treeOf(disk)).toEqual(before);
  });
});

test.each([0, 1])("a start and a repair refuse checkpoint version %d, and change nothing", async (version) => {
  const disk = await killed();
  await setInSlot(34, version)(disk);
  const before = await treeOf(disk);

  const { drive, fault } = await start(disk);
  expect([drive, fault?.reason]).toEqual([null, expect.stringContaining("an unpublished build")]);
  await expect(repair(disk)).rejects.toThrow("an unpublished build");
  expect(await treeOf(disk)).toEqual(before);
});

test("a repair that finds neither checkpoint nor record gives the log a salt", async () => {
  const disk = await killed();
  await disk.run([step.unlink(CHECKPOINT), step.writeFile(SEGMENT, new Uint8Array(SMALL_LOG.segmentBytes))]);

  await repair(disk);
  const found = await new NoteFile(disk, CHECKPOINT).read();
  expect(found.kind === "intact" ? found.note.salt : 0).not.toBe(0);
});

test("a repair does not drop an unknown record that lies behind damage", async () => {
  const disk = await killed();
  await editCommit(disk, "a", (record) => record.fill(7, 30, 40));
  await setInCommit("c", 20, 8)(disk);
  const before = await treeOf(disk);

  await expect(repair(disk)).rejects.toThrow("has the type 9");
  expect(await treeOf(disk)).toEqual(before);
});

test("an unknown type with a wrong checksum is a torn end", async () => {
  const disk = await killed();
  await editCommit(disk, "c", (record) => record.writeUInt8(9, 20));

  const { drive } = await start(disk);
  if (drive === null) throw new Error("the drive was refused");
  expect(drive.writeFailure).toBeNull();
  expect([await tagAt(drive, "b"), await tagAt(drive, "c")]).toEqual(["tag-b", null]);
});
