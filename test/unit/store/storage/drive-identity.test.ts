/** The mount, file system and disk of a drive, from the kernel's files. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { findMount, hardwareOf, identifyDrive } from "#store/storage/slot/drive-identity.ts";

const sysfs = mkdtempSync(join(tmpdir(), "sherd-sysfs-"));
afterAll(() => rmSync(sysfs, { recursive: true, force: true }));
const disk = new NativePool(loadCodec(), { threads: 1, threadsMax: 2 }).lane();

function write(path: string, text: string): void {
  mkdirSync(dirname(join(sysfs, path)), { recursive: true });
  writeFileSync(join(sysfs, path), text);
}

/** Adds a block device as the kernel does: a folder, and links to it by number and by name. */
function addDevice(folder: string, number: string, type: string, files: Record<string, string> = {}): void {
  const name = folder.split("/").at(-1);
  write(`devices/${folder}/uevent`, `MAJOR=1\nDEVNAME=${name}\nDEVTYPE=${type}\n`);
  for (const [file, text] of Object.entries(files)) write(`devices/${folder}/${file}`, text);

  for (const link of [`dev/block/${number}`, `class/block/${name}`]) {
    mkdirSync(dirname(join(sysfs, link)), { recursive: true });
    symlinkSync(join(sysfs, "devices", folder), join(sysfs, link));
  }
}

test("partitions and volumes lead to their disk, and a RAID is a device of its own", async () => {
  addDevice("sda", "8:0", "disk", { "device/model": "ST16000NM001G  \n", "device/vpd_pg80": "\0P\0\n  ZL2\x1bK9" });
  addDevice("sda/sda2", "8:2", "partition");
  addDevice("dm-0", "253:0", "disk", { "slaves/sda2": "" });
  addDevice("nvme0n1", "259:0", "disk", { "device/model": "PM9A3\n", "device/serial": "S64H \n" });
  write("devices/sda/queue/rotational", "1\n");
  write("devices/nvme0n1/queue/rotational", "0\n");
  addDevice("md0", "9:0", "disk", { "slaves/sda2": "", "slaves/nvme0n1": "" });
  const of = (number: string, source = "") =>
    hardwareOf({ disk, sysfs }, { number, source, mountPoint: "/", hasProjectQuotas: false });

  const sda = { device: "/dev/sda", model: "ST16000NM001G", serial: "ZL2K9", isSolidState: false };
  expect([await of("8:2"), await of("253:0"), await of("0:35", "/dev/sda2")]).toEqual([sda, sda, sda]);
  expect(await of("259:0")).toEqual({ device: "/dev/nvme0n1", model: "PM9A3", serial: "S64H", isSolidState: true });
  expect(await of("9:0")).toEqual({ device: "/dev/md0", model: "", serial: "", isSolidState: false });
  expect(await of("0:40", "tmpfs")).toEqual({ device: "", model: "", serial: "", isSolidState: false });
});

test("a mount is found by its id", () => {
  const mountinfo = [
    "312 2 8:1 / / rw,relatime - ext4 /dev/sda1 rw",
    "31 312 8:16 /volume /mnt/my\\040disk rw shared:5 master:1 - xfs /dev/sdb rw,attr2,prjquota",
  ].join("\n");

  expect(findMount(mountinfo, "31")).toEqual({
    number: "8:16",
    mountPoint: "/mnt/my disk",
    source: "/dev/sdb",
    hasProjectQuotas: true,
  });
  expect(findMount(mountinfo, "3")).toBeNull();
});

test("two directories of one file system are in the same place, and another file system is not", async () => {
  const locationOf = async (path: string) => (await identifyDrive(disk, path)).location;
  const own = await locationOf(sysfs);

  expect(own.disk).toBeString();
  expect(await locationOf(tmpdir())).toEqual(own);
  expect((await locationOf("/proc")).disk).not.toBe(own.disk);
});
