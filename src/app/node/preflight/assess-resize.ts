/**
 * Decides from this node's drives whether a resize may begin, for `sherd plan` and for the first start of the resize.
 * Writes nothing.
 */
import type { PoolLayout } from "#app/config/endpoints.ts";
import { storageClassesOf } from "#app/config/storage-class.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import type { SharedSpace } from "#base/core/shared-space.ts";
import { driveFiles, inspectDrive } from "#base/sys/drive-facts.ts";
import { bytesToDelete, type MeasuredPool, type Room, roomFor, startBytesOn } from "#store/move/resize-room.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { OF_FILE_SYSTEMS, type Root } from "#store/storage/slot/drive-root.ts";
import { type DriveFormat, poolIdOf, positionOf } from "#store/storage/slot/format.ts";
import { nestedPaths } from "#store/storage/slot/nested-drives.ts";
import { ballastShareOf, reserveDirectory } from "#store/storage/space/ballast.ts";
import { ballastBytesFor } from "#store/storage/space/space-rule.ts";
import { type StoreShape, wantedPools } from "../store/store-shape.ts";
import { lastNoteOn, type NodeView, type OwnDrive, ownDriveAt } from "./own-drives.ts";
import { type SizedDrive, type StoredSize, storedSizeOf } from "./stored-size.ts";

/** The endpoints of its pools are those of drives, not of their slots. */
export interface AskedResize {
  /** The pools of `--resize-from`, and those of the arguments. Some may be in both. */
  readonly before: readonly PoolLayout[];
  readonly after: readonly PoolLayout[];
  readonly view: NodeView;
}

interface OwnPool extends MeasuredPool {
  readonly sets: readonly (readonly SizedDrive[])[];
}

export interface Assessment {
  /** Empty if the resize may begin. */
  readonly obstacles: readonly string[];
  /** Null: the old drives are wrong, or this node has none of a pool whose objects move. */
  readonly moved: readonly (OwnPool & { readonly holding: StoredSize })[] | null;
  readonly room: Room | null;
  /** The objects that must be deleted before the move can begin. Null if that is unknown or does not help. */
  readonly deleteBytes: number | null;
}

/** Returns the pools before and after a resize. The set size of a source is taken from its drives. */
export function askedResizeOf({ layouts }: StoreShape, view: NodeView): AskedResize {
  const pools = layouts.map((layout) => {
    const endpoints = layout.endpoints.map(driveOf);
    const [first] = layout.resize?.isSource === true ? formattedOf(layout, view) : [];
    const sets = first?.format.sets.flat().length === endpoints.length ? first.format.sets : null;
    const setCount = sets?.length ?? layout.setCount;
    return { ...layout, endpoints, setCount, setSize: endpoints.length / setCount };
  });
  return { before: pools.filter(({ resize }) => resize?.isAdded !== true), after: wantedPools(pools), view };
}

/**
 * Returns whether this node has been started for the resize before. Nothing may keep it down then, for the other nodes
 * and the objects that have moved depend on it.
 */
export function hasBegun({ layouts, note }: StoreShape, view: NodeView): boolean {
  const own = layouts.flatMap(({ endpoints }) => endpoints).flatMap((endpoint) => ownDriveAt(endpoint, view) ?? []);
  const older = layouts.filter(({ resize }) => resize?.isAdded !== true);
  const deploymentId = older.flatMap((pool) => formattedOf(pool, view))[0]?.format.deploymentId;
  const isOfStore = (format: DriveFormat | null): boolean =>
    deploymentId === undefined || format === null || format.deploymentId === deploymentId;

  const last = lastNoteOn(own.filter(({ format }) => isOfStore(format)));
  if (last !== null && (!last.hasEnded || last.serial >= (note?.serial ?? 0))) return true;

  // The flag was left in place, and every drive with a note has been replaced since.
  const added = layouts.filter(({ resize }) => resize?.isAdded === true);
  const isThere = (pool: PoolLayout, drive: Formatted): boolean =>
    driveOf(drive.endpoint) === drive.endpoint && isOfStore(drive.format) && isInPlace(pool, drive);
  return added.every((pool) => formattedOf(pool, view).some((drive) => isThere(pool, drive)));
}

/**
 * Finds the obstacles to a resize, and estimates the data to move and the room for it. New drives that are not there
 * yet are taken to be like the others, so that a plan has figures before a purchase. Throws StorageClassError for a
 * malformed storage class.
 */
export function assessResize(resize: AskedResize): Assessment {
  const { before, after, view } = resize;
  const ofOld = before.flatMap((pool) => oldPoolObstacles(pool, view));
  const ofNew = after.filter((pool) => !before.includes(pool)).flatMap((pool) => newPoolObstacles(pool, resize));
  const obstacles = [...sameDirectories(resize), ...ofOld, ...ofNew];
  if (ofOld.length > 0) return { obstacles, moved: null, room: null, deleteBytes: null };

  const isFormatted = ({ format }: OwnDrive): boolean => format !== null;
  const sources = before.filter((pool) => !after.includes(pool)).map((pool) => measure(pool, resize, isFormatted));
  if (sources.some(({ sets }) => sets.flat().length === 0))
    return { obstacles, moved: null, room: null, deleteBytes: null };

  const moved = sources.map(({ sets, dataShards }) => ({ sets, dataShards, holding: storedSizeOf(sets, dataShards) }));
  const targets = after.map((pool) => measure(pool, resize));
  const room = roomFor(moved, targets);
  const isCounted = moved.every(({ holding }) => holding.versions !== null);
  const ballasts = new Map(sources.flatMap(({ sets }) => sets.flat()).map((one) => [one.fileSystem, ballastOn(one)]));
  const freeOf = (drive: SharedSpace): number =>
    drive.freeBytes + (ballasts.get(drive.fileSystem) ?? 0) - startBytesOn(drive);
  const deleteBytes = bytesToDelete(moved, targets, freeOf);
  const ofRoom = roomObstacles(room, deleteBytes, isCounted);
  return { obstacles: obstacles.length > 0 ? obstacles : ofRoom, moved, room, deleteBytes };
}

/** Returns the size of a drive's ballast in bytes. */
function ballastOn({ path, totalBytes }: SizedDrive): number {
  return ballastShareOf(driveFiles.names(reserveDirectory(path))) * ballastBytesFor(totalBytes);
}

/** Returns the pool's standard parity. Throws StorageClassError for a malformed storage class. */
export function parityOf({ setSize }: PoolLayout, { view: { options } }: AskedResize): number {
  return storageClassesOf(setSize, { standard: options.standardClass, reduced: options.reducedClass }).standardParity;
}

/** Measures the pool's drives on this node. By default those that exist and respond. Throws like `parityOf`. */
export function measure(
  pool: PoolLayout,
  resize: AskedResize,
  isMeasured = ({ root }: OwnDrive): boolean => root.directory.kind === "present",
): OwnPool {
  const { endpoints, setSize, setCount } = pool;
  const sizeOf = ({ slot }: OwnDrive): SizedDrive => {
    const { device, totalBytes, freeBytes } = inspectDrive(slot);
    return { path: slot, fileSystem: String(device), totalBytes, freeBytes };
  };

  const sets = Array.from({ length: setCount }, (_, set) => {
    const own = endpoints
      .slice(set * setSize, (set + 1) * setSize)
      .flatMap((endpoint) => ownDriveAt(endpoint, resize.view) ?? []);
    return own.filter(isMeasured).map(sizeOf);
  });
  return { dataShards: setSize - parityOf(pool, resize), sets };
}

function sameDirectories({ before, after, view }: AskedResize): string[] {
  const endpoints = [...before, ...after].flatMap((pool) => pool.endpoints);
  const roots = endpoints.flatMap((endpoint) => ownDriveAt(endpoint, view)?.root ?? []);
  const existing = roots.flatMap(({ path, directory }) =>
    directory.kind === "present" ? [{ ...directory, path }] : [],
  );
  const byDirectory = Map.groupBy(existing, ({ device, inode }) => `${device}:${inode}`);
  const names = [...byDirectory.values()].map((same) => [...new Set(same.map(({ path }) => path))]);
  const twice = names.filter((paths) => paths.length > 1);

  const nested = nestedPaths(roots.map(({ path }) => path));
  return [
    ...twice.map((paths) => `${paths.join(" and ")} are the same directory: give each drive one name`),
    ...(nested === null ? [] : [`${nested[1]} is inside ${nested[0]}: a drive must not contain another`]),
  ];
}

// ---- the old drives

interface Formatted {
  readonly endpoint: string;
  readonly position: number;
  readonly format: DriveFormat;
}

function formattedOf({ endpoints }: PoolLayout, view: NodeView): Formatted[] {
  return endpoints.flatMap((endpoint, position) => {
    const format = ownDriveAt(endpoint, view)?.format ?? null;
    return format === null ? [] : [{ endpoint, position, format }];
  });
}

function isInPlace({ endpoints }: PoolLayout, { position, format }: Formatted): boolean {
  return format.sets.flat().length === endpoints.length && positionOf(format, format.driveId) === position;
}

/**
 * Describes how an old pool's drives contradict its argument. A dead or empty drive is no obstacle: it may be the
 * reason for the resize.
 */
function oldPoolObstacles(pool: PoolLayout, view: NodeView): string[] {
  const { argument, endpoints } = pool;
  const formatted = formattedOf(pool, view);
  const byPool = [...Map.groupBy(formatted, ({ format }) => poolIdOf(format)).values()];
  const [members = []] = byPool.sort((a, b) => b.length - a.length);

  const [first] = members;
  const size = first?.format.sets.flat().length ?? endpoints.length;
  if (size !== endpoints.length) {
    return [
      `${argument} names ${counted(endpoints.length, "drive")}, but ${first?.endpoint} belongs to a pool of ${size}`,
    ];
  }

  // The drives of one node of a cluster may all have been replaced.
  const isSingleNode = view.places.hostOf(endpoints[0] as string).name === "";
  if (isSingleNode && members.length < Math.max(1, Math.floor(endpoints.length / 2))) {
    const count = `${members.length} of ${counted(endpoints.length, "drive")}`;
    return [`${argument} is not a pool: ${count} there have its format. Is the path right, and are they mounted?`];
  }

  return formatted.flatMap((drive) => {
    if (!members.includes(drive)) return [`${drive.endpoint} belongs to another pool than the rest of ${argument}`];
    const position = positionOf(drive.format, drive.format.driveId);
    if (position === drive.position) return [];
    return [`${drive.endpoint} is drive ${position + 1} of its pool, but drive ${drive.position + 1} of ${argument}`];
  });
}

// ---- the new drives

function newPoolObstacles(pool: PoolLayout, { before, view }: AskedResize): string[] {
  const old = before.flatMap((one) => formattedOf(one, view));
  const shared = new Set(old.map(({ endpoint }) => ownDriveAt(endpoint, view)));

  return pool.endpoints.flatMap((endpoint, position) => {
    const drive = ownDriveAt(endpoint, view);
    if (drive === undefined || shared.has(drive)) return [];

    const { root, format, hasDrainedPool } = drive;
    if (format === null && hasDrainedPool) return [];
    const why =
      format === null
        ? whyNotFormatted(root, view.options.allowRootDrive)
        : whyNotTaken(pool, { endpoint, position, format }, old[0]?.format.deploymentId ?? null);
    return why === null ? [] : [`${endpoint} ${why}`];
  });
}

/**
 * Returns why a formatted drive cannot join the pool, or null if it can. `deploymentId` is null if this node has none
 * of the old drives.
 */
function whyNotTaken(pool: PoolLayout, drive: Formatted, deploymentId: string | null): string | null {
  const { format } = drive;
  if (deploymentId !== null && format.deploymentId !== deploymentId) {
    return `belongs to another store, ${format.deploymentId}; this one is ${deploymentId}`;
  }

  if (isInPlace(pool, drive)) return null;
  return `belongs to a pool of ${counted(format.sets.flat().length, "drive")}, and --resize-from does not name it`;
}

function whyNotFormatted(root: Root, allowRootDrive: boolean): string | null {
  const { reading, problem, directory, mount, path } = root;
  if (reading.kind === "corrupt") return `cannot be used: ${reading.reason}`;
  if (reading.kind === "offline") return `cannot be used: ${problem ?? "it is not responding"}`;
  if (directory.kind !== "present") return "does not exist: mount the drive, or create the directory";

  // Hidden names are no buckets. A file system may have its snapshots there.
  const foreign = driveFiles.names(path).filter((name) => !name.startsWith(".") && !OF_FILE_SYSTEMS.has(name));
  if (foreign.length > 0) {
    return `is not empty: it has ${counted(foreign.length, "entry", "entries")}, such as ${JSON.stringify(foreign[0])}`;
  }

  if (mount !== "root" || allowRootDrive) return null;
  return "is empty and on the root file system: mount the drive, or pass --allow-root-drive to store data there";
}

function roomObstacles(room: Room | null, deleteBytes: number | null, isCounted: boolean): string[] {
  if (room === null || room.neededBytes <= room.roomBytes) return [];

  const figures =
    `too little room: the objects need about ${bytesText(room.neededBytes)}, and the new drives have room for ` +
    `${bytesText(room.roomBytes)}: the fullest drive decides, and a margin is kept. ` +
    `Add drives, or delete ${deleteBytes === null ? "" : `about ${bytesText(deleteBytes)} of `}objects first`;
  const uncounted =
    "this estimate counts all used space on the file systems as objects. " +
    "If other files are there, serve the old arguments until sherd has counted the objects";
  return isCounted ? [figures] : [figures, uncounted];
}
