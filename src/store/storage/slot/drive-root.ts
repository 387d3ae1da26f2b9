/**
 * Determines what is at a drive's path: a formatted drive, an empty one, an unmounted mount point, or nothing.
 * Read-only.
 *
 * An unformatted directory on the root file system is probably an unmounted drive. So is a missing directory whose
 * parent is one (`/mnt/disk1/data`). Mounts are compared by mount id as well as by device, because a bind mount, such
 * as a container volume, may share the root file system's device.
 */
import { FormatError } from "#base/core/format-error.ts";
import { type DriveDisk, Errno, step } from "#base/sys/disk.ts";
import { readdir, stat } from "#base/sys/disk-queries.ts";
import type { Drive } from "../drive/drive.ts";
import { errnoRemedy, errnoText } from "../drive/errno-text.ts";
import { driveOf, SYSTEM_BUCKET } from "../drive/paths.ts";
import { hasRebuildFlag } from "../repair/rebuild-flag.ts";
import { isUuidText } from "../xl-meta/uuid.ts";
import { type DriveFormat, type FormatReading, OldModeError, parseFormat, poolIdOf } from "./format.ts";

/** Enough for the format.json of a few hundred drives. A larger one is read again. */
const FORMAT_BYTES = 32 * 1024;
const FORMAT_BYTES_MAX = 1024 * 1024;
const NAMES_BYTES_MAX = 64 * 1024;
/** Names that file systems create in their own top folder. */
export const OF_FILE_SYSTEMS: ReadonlySet<string> = new Set(["lost+found"]);

export interface SlotFolder {
  /** The endpoint as the operator wrote it. */
  readonly endpoint: string;
  /** The absolute path. */
  readonly path: string;
  readonly disk: DriveDisk;
  /** Set for a remote drive; absent for a local one. */
  readonly remote?: RemoteSlot | null;
}

/** A remote drive. Its own node opens, formats and monitors it. */
export interface RemoteSlot {
  /** The name of its node. */
  readonly host?: string;
  /** Returns the drive, given the id that the pool's format assigns to this position. */
  drive(id: string): Drive;
  /** Reads the drive's current format from its node. */
  readFormat(): Promise<FormatReading>;
  /** Has the node write the initial format to a temporary file. Returns the reason for a failure, or null. */
  prepareFormat(format: DriveFormat): Promise<string | null>;
}

/** Where an unformatted drive's directory is located. */
type MountKind =
  /** The folder is on a file system that is mounted at it or above. */
  | "mounted"
  /** The folder is on the root file system. */
  | "root"
  /** The folder does not exist, and its parent is the empty top of a mounted file system: a new drive. */
  | "below new mount"
  /** The folder does not exist, and its parent is an empty folder on the root file system: perhaps a mount point. */
  | "below empty folder"
  /** The folder does not exist, and may be created. */
  | "to be made";

/** Whether a drive's directory exists. */
type Directory =
  | { readonly kind: "present"; readonly device: number; readonly inode: number }
  /** `ancestor` is the absolute path of the nearest directory above that exists. */
  | { readonly kind: "missing"; readonly ancestor: string }
  /** The drive is on another node, or cannot be read. */
  | { readonly kind: "unknown" };

/** What an inspection has found at a drive's path. */
export interface Root extends SlotFolder {
  readonly directory: Directory;
  /** Where an unformatted drive is located. Null if the drive is formatted, remote or unreadable. */
  readonly mount: MountKind | null;
  /** The drive is unresponsive. */
  readonly isUnresponsive: boolean;
  /** Why the drive cannot be read, and what to do. */
  readonly problem: string | null;
  readonly reading: FormatReading;
  /** For an unformatted inner slot: the format at the root of its drive, if that has one. */
  readonly outer?: DriveFormat;
}

/** Returns the Root of a drive that counts as offline. */
export function unreadable(place: SlotFolder, { isUnresponsive = false, problem = null as string | null }): Root {
  const directory: Directory = { kind: "unknown" };
  return { ...place, directory, mount: null, isUnresponsive, problem, reading: { kind: "offline" } };
}

/** Reads what is at a drive's path. Failures are reported in `problem` and `reading`, not thrown. */
export async function inspectRoot(place: SlotFolder): Promise<Root> {
  const { path, remote = null } = place;
  if (remote !== null) {
    const reading = await remote.readFormat();
    const problem = reading.kind === "offline" ? "its node is not responding" : null;
    return { ...unreadable(place, { problem }), reading };
  }

  const root = await inspectFolder(place);
  const drive = driveOf(path);
  if (drive === path || root.reading.kind !== "unformatted") return root;

  // Whether an empty inner slot may be used depends on its drive.
  const { reading, directory, mount, problem } = await inspectFolder({ ...place, path: drive });
  if (reading.kind === "format") return { ...root, mount: "mounted", outer: reading.format };
  if (reading.kind === "unformatted") return directory.kind === "missing" ? root : { ...root, mount };
  return unreadable(place, { problem: reading.kind === "corrupt" ? reading.reason : problem });
}

/** Reads the format of a local drive for another process or node, which cannot see the drive's rebuild flag. */
export async function readFormatForPeer(place: SlotFolder): Promise<FormatReading> {
  // A replacement gets its flag before its format. Reading them in the opposite order never shows it as intact.
  const { reading } = await inspectRoot(place);
  if (reading.kind !== "format") return reading;

  return (await hasRebuildFlag(place.disk, place.path)) ? { ...reading, isRebuilding: true } : reading;
}

/**
 * Checks that an inner slot, the subdirectory for the new pool of a resize, may get this format. Returns the reason for
 * a refusal, or null. Other slots are never refused.
 */
export function outerRefusal({ outer }: Root, format: DriveFormat): string | null {
  if (outer === undefined) return null;
  if (outer.deploymentId !== format.deploymentId) {
    return `its drive belongs to another deployment, ${outer.deploymentId}`;
  }
  return poolIdOf(outer) === poolIdOf(format) ? "the root of its drive has this pool: restart the node" : null;
}

async function inspectFolder(place: SlotFolder): Promise<Root> {
  const { path, disk } = place;
  const folder = await stat(disk, path);
  if (folder.error === Errno.ENOENT) return await inspectMissing(place);
  // Stat through the directory, not just the directory itself, to trigger an automounter.
  const inside = folder.error === 0 ? await stat(disk, `${path}/.`) : folder;
  if (inside.error !== 0) return unreadable(place, { problem: await explainErrno(place, inside.error) });

  const { error, bytes } = await readFormat(disk, `${path}/${SYSTEM_BUCKET}/format.json`);
  const directory: Directory = { kind: "present", device: Number(inside.device), inode: Number(inside.inode) };
  const found = { ...place, directory, isUnresponsive: false, problem: null };
  if (error === Errno.ENOENT) {
    return { ...found, mount: await mountKindOf(disk, path), reading: { kind: "unformatted" } };
  }
  if (error !== 0) return unreadable(place, { problem: await explainErrno(place, error) });
  return { ...found, mount: null, reading: readingOf(bytes) };
}

/** Reads the file at `path`, whose content may be larger than the first buffer. */
async function readFormat(
  disk: DriveDisk,
  path: string,
  capacity = FORMAT_BYTES,
): Promise<{ readonly error: number; readonly bytes: Uint8Array }> {
  const buffer = new Uint8Array(new ArrayBuffer(capacity));
  const { error, results } = await disk.run([step.readFile(path, buffer)]);
  if (error === Errno.E2BIG && capacity < FORMAT_BYTES_MAX) return await readFormat(disk, path, FORMAT_BYTES_MAX);
  return { error, bytes: buffer.subarray(0, Math.max(0, results[0] ?? 0)) };
}

/** Temporary format files that an interrupted start wrote but did not rename, by path. */
export async function preparedFormats({ disk, path }: SlotFolder): Promise<ReadonlyMap<string, FormatReading>> {
  const found = new Map<string, FormatReading>();
  for (const name of (await namesIn(disk, `${path}/${SYSTEM_BUCKET}`)) ?? []) {
    if (!isUuidText(name)) continue;
    const file = `${path}/${SYSTEM_BUCKET}/${name}`;
    const { error, bytes } = await readFormat(disk, file);
    if (error === 0) found.set(file, readingOf(bytes));
  }
  return found;
}

function readingOf(bytes: Uint8Array): FormatReading {
  try {
    return { kind: "format", format: parseFormat(bytes).format };
  } catch (cause) {
    if (cause instanceof OldModeError) return { kind: "corrupt", reason: cause.message };
    if (!(cause instanceof FormatError)) throw cause;
    const reason = `${cause.message}: restore its format.json, or remove only that file, which keeps the objects on the drive`;
    return { kind: "corrupt", reason };
  }
}

/** Classifies a missing directory by the nearest ancestor that exists. */
async function inspectMissing(place: SlotFolder): Promise<Root> {
  const { disk, path } = place;
  const parent = parentOf(path);
  let above = parent;
  while (above !== "/" && (await stat(disk, above)).error === Errno.ENOENT) above = parentOf(above);

  const names = above === "/" ? null : await namesIn(disk, above);
  const isEmpty = names?.every((name) => OF_FILE_SYSTEMS.has(name)) === true;
  const isMounted = (await mountKindOf(disk, above)) === "mounted";
  const isNewMount = isEmpty && isMounted && (await isTopOfMount(disk, above));

  let mount: MountKind = "to be made";
  if (isNewMount) mount = "below new mount";
  else if (isEmpty && !isMounted) mount = "below empty folder";

  const directory: Directory = { kind: "missing", ancestor: above };
  const found = { ...place, directory, isUnresponsive: false, problem: null };
  return { ...found, mount, reading: { kind: "unformatted" } };
}

/** Returns the drive's path or, if the drive's directory is missing, the nearest ancestor that exists. */
export function nearestExistingPath({ directory, path }: Root): string {
  return directory.kind === "missing" ? directory.ancestor : path;
}

export function parentOf(path: string): string {
  const at = path.lastIndexOf("/");
  return at <= 0 ? "/" : path.slice(0, at);
}

/** The names in a folder; null = it cannot be read, or `capacity` bytes are too few. */
export async function namesIn(
  disk: DriveDisk,
  path: string,
  capacity = NAMES_BYTES_MAX,
): Promise<readonly string[] | null> {
  const { error, names } = await readdir(disk, path, capacity);
  return error === 0 ? names : null;
}

/** Whether an existing directory is on the root file system or on another mount. */
export async function mountKindOf(disk: DriveDisk, path: string): Promise<"mounted" | "root"> {
  const own = await stat(disk, path);
  const root = await stat(disk, "/");
  if (own.device !== root.device) return "mounted";
  return (await mountOf(disk, path)) === (await mountOf(disk, "/")) ? "root" : "mounted";
}

/** Whether a file system is mounted at this existing directory. */
export async function isTopOfMount(disk: DriveDisk, path: string): Promise<boolean> {
  const own = await stat(disk, path);
  const above = await stat(disk, parentOf(path));
  return own.device !== above.device || (await mountOf(disk, path)) !== (await mountOf(disk, parentOf(path)));
}

/** The kernel's id of the mount that contains a directory; "" = unknown. */
export async function mountOf(disk: DriveDisk, path: string): Promise<string> {
  const opened = await disk.run([step.openRead(path), step.keep()]);
  if (opened.error !== 0) return "";

  const descriptor = opened.results[1] as number;
  const buffer = new Uint8Array(new ArrayBuffer(4096));
  const read = await disk.run([
    step.use(descriptor, true),
    step.readFile(`/proc/self/fdinfo/${descriptor}`, buffer, 0),
  ]);
  if (read.error !== 0) return "";

  const info = Buffer.from(buffer.buffer, 0, read.results[1]).toString("latin1");
  return /^mnt_id:\s*(\d+)/m.exec(info)?.[1] ?? "";
}

/** Explains an errno and its remedy. For permission errors, names the file's owner and this process's user. */
export async function explainErrno({ disk, path }: Pick<SlotFolder, "disk" | "path">, errno: number): Promise<string> {
  if (errno !== Errno.EACCES && errno !== Errno.EPERM) return `${errnoText(errno)}: ${errnoRemedy(errno)}`;

  const own = (await stat(disk, "/proc/self")).owner;
  for (const part of [path, `${path}/${SYSTEM_BUCKET}`, `${path}/${SYSTEM_BUCKET}/format.json`]) {
    const { error, owner } = await stat(disk, part);
    if (error !== 0 || owner === own) continue;
    const who = `${part} belongs to user ${userName(owner)}, sherd runs as user ${userName(own)}`;
    return `${errnoText(errno)}: ${who}: chown -R ${own} ${path}`;
  }
  const advice = `check the permissions of ${path}, of the files in it, and of its parent directories`;
  return `${errnoText(errno)}: sherd runs as user ${userName(own)}: ${advice}`;
}

function userName(id: number): string {
  return id === 0 ? "0 (root)" : String(id);
}
