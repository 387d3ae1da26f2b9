/**
 * Finds out what a drive's directory is on: its mount, its file system, and the disk with its model and serial number
 * (ADR 0034). Reads /proc and /sys outside the JavaScript thread. What they do not show stays unknown.
 */
import { readProcFile } from "#base/observe/metrics/kernel-counters.ts";
import { type DriveDisk, step } from "#base/sys/disk.ts";
import type { DriveLocation } from "../drive/drive-space.ts";
import { driveOf } from "../drive/paths.ts";
import { mountKindOf, mountOf, namesIn } from "./drive-root.ts";

/** The largest attribute of sysfs is one page. */
const ATTRIBUTE_BYTES = 4096;
/** Such as encryption on a logical volume on a partition. */
const LAYERS_MAX = 8;
/** Precedes the serial number in the page 0x80 of SCSI's vital product data. */
const VPD_HEADER_BYTES = 4;
const TEXT_LENGTH_MAX = 100;

/** What is worth knowing about a drive when it no longer responds. Texts are "" if they are unknown. */
export interface DriveRecord {
  /** The absolute path of its directory. */
  readonly path: string;
  readonly mountPoint: string;
  readonly isOnRoot: boolean;
  /** Such as /dev/sda. For a partition or a volume, the disk that it is on. */
  readonly device: string;
  readonly model: string;
  readonly serial: string;
}

export interface DriveIdentity {
  readonly location: DriveLocation;
  readonly record: DriveRecord;
  /** False also if it is unknown. */
  readonly isSolidState: boolean;
}

/** A line of /proc/self/mountinfo. Source: proc_pid_mountinfo(5). */
export interface Mount {
  /** "MAJOR:MINOR" of the file system. Unlike `st_dev`, it is the same for all subvolumes of Btrfs. */
  readonly number: string;
  readonly mountPoint: string;
  readonly source: string;
  /** With project quotas each directory may have a size of its own, as the volumes of DirectPV do. */
  readonly hasProjectQuotas: boolean;
}

/** Where the kernel's files are. Tests pass others. */
export interface KernelFiles {
  readonly disk: DriveDisk;
  readonly sysfs: string;
}

/** Identifies the mount, the file system and the hardware that hold an existing directory. */
export async function identifyDrive(disk: DriveDisk, path: string): Promise<DriveIdentity> {
  const isOnRoot = (await mountKindOf(disk, path)) === "root";
  const mount = await mountAt(disk, path);
  const { isSolidState, ...hardware } = mount === null ? NO_HARDWARE : await hardwareOf({ disk, sysfs: "/sys" }, mount);
  const record = { path, mountPoint: mount?.mountPoint ?? "", isOnRoot, ...hardware };

  // Device numbers are unique within one kernel, across its processes and containers. The boot id names that kernel.
  const kernel = await readAttribute(disk, "/proc/sys/kernel/random/boot_id");
  if (mount === null || kernel === "") return { record, location: { isOnRoot }, isSolidState };

  // A directory with a quota has its space to itself, but for its second slot during a resize.
  const quota = mount.hasProjectQuotas ? ` ${await mountOf(disk, path)} ${driveOf(path)}` : "";
  const fileSystem = `${kernel} ${mount.number}${quota}`;
  const location = { fileSystem, disk: `${kernel} ${hardware.device || mount.number}`, isOnRoot };
  return { record, location, isSolidState };
}

/** The mount that contains an existing directory; null = unknown. */
export async function mountAt(disk: DriveDisk, path: string): Promise<Mount | null> {
  const id = await mountOf(disk, path);
  return id === "" ? null : findMount(await readProcFile(disk, "/proc/self/mountinfo"), id);
}

export function findMount(mountinfo: string, id: string): Mount | null {
  const line = new RegExp(`^${id} \\d+ (\\S+) \\S+ (\\S+) .*? - \\S+ (\\S*) (\\S+)$`, "m").exec(mountinfo);
  if (line === null) return null;

  const [, number = "", point = "", source = "", options = ""] = line;
  const mountPoint = unescapedPath(point);
  return { number, mountPoint, source, hasProjectQuotas: options.split(",").includes("prjquota") };
}

type Hardware = Pick<DriveRecord, "device" | "model" | "serial"> & Pick<DriveIdentity, "isSolidState">;
const NO_HARDWARE: Hardware = { device: "", model: "", serial: "", isSolidState: false };

/** Follows partitions and volumes down to their disk. Stops at a device that spans several, such as a RAID. */
export async function hardwareOf({ disk, sysfs }: KernelFiles, { number, source }: Mount): Promise<Hardware> {
  // Btrfs has a number that belongs to no block device, so only the source of the mount leads there.
  const isNamedBySource = number.startsWith("0:") && source.startsWith("/dev/");
  let folder = isNamedBySource
    ? `${sysfs}/class/block/${source.slice("/dev/".length)}`
    : `${sysfs}/dev/block/${number}`;

  for (let layer = 0; layer < LAYERS_MAX; layer++) {
    const event = await readAttribute(disk, `${folder}/uevent`);
    const name = /^DEVNAME=(.+)$/m.exec(event)?.[1];
    if (name === undefined) break;

    const below = (await namesIn(disk, `${folder}/slaves`)) ?? [];
    if (/^DEVTYPE=partition$/m.test(event)) {
      folder = `${folder}/..`;
    } else if (below.length === 1) {
      folder = `${sysfs}/class/block/${below[0]}`;
    } else {
      const model = printable(await readAttribute(disk, `${folder}/device/model`));
      const serial = printable(await serialOf(disk, folder));
      const isSolidState = (await readAttribute(disk, `${folder}/queue/rotational`)) === "0";
      return { device: `/dev/${name}`, model, serial, isSolidState };
    }
  }
  return NO_HARDWARE;
}

/** Reads a disk's serial number from sysfs. virtio, NVMe, and SCSI with SATA each keep it in another place. */
async function serialOf(disk: DriveDisk, folder: string): Promise<string> {
  return (
    (await readAttribute(disk, `${folder}/serial`)) ||
    (await readAttribute(disk, `${folder}/device/serial`)) ||
    (await readAttribute(disk, `${folder}/device/vpd_pg80`, VPD_HEADER_BYTES))
  );
}

/** Returns "" if the file cannot be read. */
async function readAttribute(disk: DriveDisk, path: string, skippedBytes = 0): Promise<string> {
  const buffer = new Uint8Array(new ArrayBuffer(ATTRIBUTE_BYTES));
  const { error, results } = await disk.run([step.readFile(path, buffer)]);
  return error === 0 ? Buffer.from(buffer.subarray(skippedBytes, results[0])).toString("latin1").trim() : "";
}

/** Reduces a text to printable ASCII of limited length. The firmware chooses these texts, and they reach terminals. */
function printable(text: string): string {
  return text
    .replace(/[^ -~]/g, "")
    .trim()
    .slice(0, TEXT_LENGTH_MAX);
}

/** Decodes a path of `mountinfo` or `fstab`, in which a space is `\040`. */
export function unescapedPath(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
