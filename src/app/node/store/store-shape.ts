/**
 * Determines the pools of this start from the arguments, `--resize-from` and the resize notes on the drives (ADR 0145).
 * During a resize, the store has both the old and the new pools. A node decides once, before the node knows which host
 * it is. This file writes nothing.
 */

import { EndpointsError, layoutPools, type PoolLayout } from "#app/config/endpoints.ts";
import { isUrl, nodeEndpoints } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { levelRefusal } from "#base/core/level.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { LEVELS, type VersionRange } from "#base/core/versions.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { DriveDisk, SharedDisk } from "#base/sys/disk.ts";
import { resizeCommand } from "#store/erasure/move/resize-changes.ts";
import { driveOf, innerSlotOf, risingSlotOf } from "#store/storage/drive/paths.ts";
import { whileResponsive } from "#store/storage/files/while-responsive.ts";
import { type LevelNote, readLevel } from "#store/storage/local/drive-level.ts";
import type { FoundNote } from "#store/storage/log/checkpoint-note.ts";
import { readCheckpoint, UNPUBLISHED_ADVICE } from "#store/storage/log/newer-log.ts";
import { inspectRoot } from "#store/storage/slot/drive-root.ts";
import { type DriveFormat, poolIdOf, positionOf } from "#store/storage/slot/format.ts";
import { isDerived } from "#store/storage/slot/joining-pool.ts";
import { StartError } from "#store/storage/slot/open-pool.ts";
import { type ResizeNote, readResizeNotes } from "#store/storage/slot/resize-note.ts";

/** How long to wait for the other drives once a formatted drive has responded. All drives have the same note. */
const OTHER_DRIVES_MS = 2_000;
/** Fallback set sizes. Every valid pool of several drives is divisible by one of these primes. */
const SMALLEST_SETS = [2, 3, 5, 7, 11, 13];

export interface StoreShape {
  /** In the order of their age. During a resize these are more than the arguments name. */
  readonly layouts: readonly PoolLayout[];
  /** The resize that runs, or else the last one; null = the drives know of none. */
  readonly note: ResizeNote | null;
}

export interface ShapeDeps {
  readonly options: Pick<ServerOptions, "resizeFrom" | "setDriveCount" | "address" | "node">;
  /** Makes a path argument absolute. */
  readonly absolute: (path: string) => string;
}

/**
 * Reads the drives that may belong to this node, and returns the pools of this start. Throws EndpointsError if the
 * arguments are invalid or contradict a resize, and StartError if the drives' format or feature level is unsupported.
 */
export async function findShape(
  endpoints: readonly string[],
  deps: ShapeDeps & { readonly disk: SharedDisk; readonly clock: Clock; readonly levels?: VersionRange | undefined },
): Promise<StoreShape> {
  const { resizeFrom, setDriveCount } = deps.options;
  const named = layoutPools(endpoints, setDriveCount);
  const asked = { from: [...resizeFrom], to: [...endpoints], isTurnedBack: false };
  const layouts = resizeFrom.length === 0 ? named : poolsDuring(asked, deps);

  const drives = await readDrives(localDrives(layouts, deps), deps);
  refuseUnpublished(drives);
  refuseLevel(drives, deps.levels ?? LEVELS);

  const notes = drives.flatMap((drive) => drive.notes);
  const [last = null] = notes.sort((a, b) => b.serial - a.serial);
  if (last !== null && !last.hasEnded) return shapeOf(endpoints, continued(last, asked), deps);

  const { serial = 0, drained = [], filled = [] } = last ?? {};
  const slots = drives.flatMap((drive) => drive.slots);
  const inUse = slots.filter(({ format }) => !drained.includes(poolIdOf(format)));
  if (last !== null && inUse.length === 0) refuseDrainedNode(named, last);

  const note = { ...asked, serial: serial + 1, hasEnded: false, drained, filled };
  if (revertsUnrecordedResize(layouts, last, inUse)) return shapeOf(endpoints, { ...note, isTurnedBack: true }, deps);
  if (!isResizeNeeded(layouts, last, inUse)) {
    if (last !== null && resizeFrom.length > 0) refuseOtherStore(named, last, inUse);
    return { layouts: named, note: last };
  }

  refuseOrder(layouts, named);
  return { layouts, note };
}

/** The shape for a note that `findShape` has returned. */
export function shapeOf(endpoints: readonly string[], note: ResizeNote | null, deps: ShapeDeps): StoreShape {
  if (note === null || note.hasEnded) return { layouts: layoutPools(endpoints, deps.options.setDriveCount), note };
  return { layouts: poolsDuring(note, deps), note };
}

/** The pools that the arguments name. */
export function wantedPools(layouts: readonly PoolLayout[]): readonly PoolLayout[] {
  return layouts.filter(({ resize }) => resize?.isSource !== true);
}

/**
 * Refuses a store of an unpublished build as a whole, so that its empty or damaged drives stay unchanged too. Among
 * drives of this release, a drive of such a build is refused alone, when the drive is opened.
 */
function refuseUnpublished(drives: readonly SeenDrive[]): void {
  const kinds = drives.flatMap((drive) => drive.checkpoints).map(({ kind }) => kind);
  if (!kinds.includes("older") || kinds.includes("intact")) return;

  const reason = "these drives were written by an unpublished build of sherd, in an unsupported format";
  throw new StartError("BadFormat", `${reason}. ${UNPUBLISHED_ADVICE}`);
}

/**
 * Checks the feature level on the drives. Throws StartError if the highest feature level on any drive is unsupported.
 * One drive is enough evidence, because the other drives may have missed the update.
 */
function refuseLevel(drives: readonly SeenDrive[], levels: VersionRange): void {
  const [highest] = drives.flatMap((drive) => drive.levels).sort((a, b) => b.level - a.level);
  const refusal = highest === undefined ? null : levelRefusal(highest.level, levels, highest.release);
  if (refusal !== null) throw new StartError("WrongLevel", `the store ${refusal}. Nothing was written`);
}

type Direction = Pick<ResizeNote, "from" | "to" | "isTurnedBack">;

/** Returns the note that continues or reverts an unfinished resize. Throws EndpointsError for other arguments. */
function continued(note: ResizeNote, { from, to }: Direction): ResizeNote {
  const isSame = (one: readonly string[], other: readonly string[]): boolean => one.join(" ") === other.join(" ");
  if (isSame(to, note.to) && (from.length === 0 || isSame(from, note.from))) return note;
  if (isSame(to, note.from) && isSame(from, note.to)) {
    return { ...note, serial: note.serial + 1, from, to, isTurnedBack: !note.isTurnedBack };
  }

  const old = note.from.join(" ");
  const wanted = note.to.join(" ");
  throw new EndpointsError(
    "BadEndpoints",
    `these drives are being resized from ${old} to ${wanted}, and that resize must finish first. Nothing was written.\n` +
      `To continue: ${resizeCommand(note.from, note.to)}\n` +
      `To revert:   ${resizeCommand(note.to, note.from)}`,
  );
}

/**
 * True if this start reverts a resize that has left no note.
 *
 * Crash: (1) the first start of a resize formats the new pool; (2) the process dies before writing the note; (3) the
 * operator swaps the arguments to revert the resize. Without this check, the original pool, which is at the roots of
 * the drives, would be treated as new and assigned the inner slots.
 */
function revertsUnrecordedResize(
  layouts: readonly PoolLayout[],
  last: ResizeNote | null,
  slots: readonly SeenSlot[],
): boolean {
  const sources = layouts.filter(({ resize }) => resize?.isSource === true);
  const withSource = slots.filter((slot) => sources.some((source) => fits(slot, source)));
  const withTarget = olderTargets(layouts, last, slots);
  return withTarget.length > 0 && withSource.length > 0 && !withTarget.some((slot) => withSource.includes(slot));
}

/**
 * Returns whether a resize has anything to do. False if `--resize-from` names nothing to move, such as a flag that was
 * left in place.
 */
function isResizeNeeded(layouts: readonly PoolLayout[], last: ResizeNote | null, slots: readonly SeenSlot[]): boolean {
  const sources = layouts.filter(({ resize }) => resize?.isSource === true);
  const before = last === null ? [] : formerPools(last.from, 0);
  const after = last === null ? [] : formerPools(last.to, 0);
  if (sources.every((source) => isAmong(source, before) && !isAmong(source, after))) return false;

  // Without a note the drives are new, or this node has missed a resize that is turned back before it began.
  const isAtRoot = (layout: PoolLayout): boolean => slots.some((slot) => slot.isRoot && fits(slot, layout));
  return olderTargets(layouts, last, slots).length === 0 || sources.some(isAtRoot);
}

/** The slots that show that a wanted pool was there before this resize, which would have put it into inner slots. */
function olderTargets(layouts: readonly PoolLayout[], last: ResizeNote | null, slots: readonly SeenSlot[]): SeenSlot[] {
  const sources = layouts.filter(({ resize }) => resize?.isSource === true);
  const targets = layouts.filter(({ resize }) => resize?.isSource === false);
  const shared = new Set(sources.flatMap(({ endpoints }) => endpoints));

  const isOlder = (slot: SeenSlot, target: PoolLayout): boolean => {
    const { format, endpoints } = slot;
    if (shared.has(driveIn(target, format))) return true;

    // A new node has the paths that both shapes use on the other hosts, and formats them before it writes the note.
    const mayBeNew = isDerived(format) && last?.filled.includes(poolIdOf(format)) !== true;
    return !mayBeNew && endpoints.some((one) => shared.has(one));
  };
  return slots.filter((slot) => slot.isRoot && targets.some((target) => fits(slot, target) && isOlder(slot, target)));
}

function fits({ endpoints, format }: SeenSlot, layout: PoolLayout): boolean {
  return format.sets.flat().length === layout.endpoints.length && endpoints.includes(driveIn(layout, format));
}

/** The drive of the pool at the position of this format. */
function driveIn(layout: PoolLayout, format: DriveFormat): string {
  return driveOf(layout.endpoints[positionOf(format, format.driveId)] as string);
}

/**
 * Refuses to start on drained drives. Throws EndpointsError for a single node whose drives have all been drained. After
 * a cluster has shrunk to one node, a removed node may be started with the same arguments, and would format a second,
 * empty store.
 */
function refuseDrainedNode(named: readonly PoolLayout[], last: ResizeNote): void {
  if (named.some(({ endpoints }) => endpoints.some(isUrl))) return;

  throw new EndpointsError(
    "BadEndpoints",
    `a resize has moved all objects from these drives to ${last.to.join(" ")}, and no drive here has them. ` +
      "Nothing was written. Mount those drives. If those drives are in another node, shut this node down",
  );
}

/**
 * Checks the arguments after a finished resize. Throws EndpointsError if `--resize-from` names a finished resize, and
 * the arguments name none of the store's pools. Such a start would format a second, empty store.
 */
function refuseOtherStore(named: readonly PoolLayout[], last: ResizeNote, slots: readonly SeenSlot[]): void {
  const after = formerPools(last.to, 0);
  const isKnown = (layout: PoolLayout): boolean => isAmong(layout, after) || slots.some((one) => fits(one, layout));
  if (named.some(isKnown)) return;

  const wanted = named.map(({ argument }) => argument);
  throw new EndpointsError(
    "BadEndpoints",
    `the resize from ${last.from.join(" ")} has ended, and the objects are on ${last.to.join(" ")}. ` +
      `Nothing was written.\nTo resize again: ${resizeCommand(last.to, wanted)}`,
  );
}

/**
 * Checks the order of the pools in a resize. Throws EndpointsError unless the resize adds a pool, and the added pools
 * are the last arguments.
 */
function refuseOrder(layouts: readonly PoolLayout[], named: readonly PoolLayout[]): void {
  const added = layouts.filter(({ resize }) => resize?.isAdded === true);
  if (added.length === 0) {
    const message = "the arguments name no new pool. To remove a pool, name all of them and use `sherd pool drain`";
    throw new EndpointsError("BadEndpoints", message);
  }

  // Buckets are listed from the first pool, and a new one gets them only gradually.
  const kept = named.filter((layout) => !isAmong(layout, added));
  if (kept.every((layout, i) => named[i] === layout)) return;
  const order = [...kept, ...added].map(({ argument }) => argument).join(" ");
  throw new EndpointsError("BadEndpoints", `a resized pool counts as new, so name it last: ${order}`);
}

// ---- the pools of both shapes

/**
 * Returns the old and new pools of a resize. On a shared drive, the older pool is at the root, and the newer pool is in
 * a subdirectory, the inner slot.
 */
function poolsDuring({ from, to, isTurnedBack }: Direction, deps: ShapeDeps): PoolLayout[] {
  const { setDriveCount, address } = deps.options;
  const named = layoutPools(to, setDriveCount);
  const before = formerPools(from, setDriveCount);
  const wanted = onHostOf(before, named, deps);
  const former = onHostOf(named, before, deps);

  const older = isTurnedBack ? wanted : former;
  const added = (isTurnedBack ? former : wanted).filter((layout) => !isAmong(layout, older));
  const keyOf = (endpoint: string): string => {
    const nodes = nodeEndpoints([endpoint], address.port);
    return nodes === null ? deps.absolute(endpoint) : `${nodes.hostOf(endpoint).name}${nodes.pathOf(endpoint)}`;
  };

  const roots = new Map(older.flatMap(({ endpoints }) => endpoints).map((endpoint) => [keyOf(endpoint), endpoint]));
  const slotOf = (endpoint: string): string => {
    const root = roots.get(keyOf(endpoint));
    return root === undefined ? endpoint : innerSlotOf(root);
  };

  const asOlder = (layout: PoolLayout): PoolLayout => {
    const kept = isAmong(layout, former) ? wanted.find(({ argument }) => argument === layout.argument) : undefined;
    return kept ?? { ...layout, resize: { isSource: !isTurnedBack, isAdded: false } };
  };
  const asAdded = (layout: PoolLayout): PoolLayout => ({
    ...layout,
    endpoints: layout.endpoints.map(slotOf),
    resize: { isSource: isTurnedBack, isAdded: true },
  });
  return [...older.map(asOlder), ...added.map(asAdded)];
}

/** Parses the old arguments with any set size that fits. The drives' formats supply the real set size later. */
function formerPools(words: readonly string[], setDriveCount: number): PoolLayout[] {
  for (const size of [setDriveCount, 0, ...SMALLEST_SETS]) {
    try {
      return layoutPools(words, size);
    } catch (error) {
      if (!(error instanceof EndpointsError)) throw error;
    }
  }
  return layoutPools(words);
}

/**
 * Converts the paths of a single node to URLs of a cluster. If `pools` are a single node and `cluster` is not, gives
 * their drives to the first host that has all their paths.
 */
function onHostOf(cluster: readonly PoolLayout[], pools: PoolLayout[], { options, absolute }: ShapeDeps): PoolLayout[] {
  const urls = cluster.flatMap(({ endpoints }) => endpoints);
  const nodes = nodeEndpoints(urls, options.address.port);
  const paths = pools.flatMap(({ endpoints }) => endpoints);
  if (nodes === null || paths.some(isUrl)) return pools;

  const drives = new Set(urls.map((url) => `${nodes.hostOf(url).name}${nodes.pathOf(url)}`));
  const host = nodes.hosts.find(({ name }) => paths.every((path) => drives.has(`${name}${absolute(path)}`)));
  const origin = `${nodes.isTls ? "https" : "http"}://${(host ?? nodes.hosts[0])?.name}`;

  const urlOf = (path: string): string => `${origin}${absolute(path).replace(/[%?#@]/g, encodeURIComponent)}`;
  return pools.map((pool) => ({ ...pool, endpoints: pool.endpoints.map(urlOf) }));
}

function isAmong(pool: PoolLayout, pools: readonly PoolLayout[]): boolean {
  return pools.some(({ argument }) => argument === pool.argument);
}

// ---- the drives

interface SeenSlot {
  /** Those with the path of its drive, which may be on several hosts. */
  readonly endpoints: readonly string[];
  readonly format: DriveFormat;
  readonly isRoot: boolean;
}

interface SeenDrive {
  /** At its root. */
  readonly format: DriveFormat | null;
  /** Those that have a format. */
  readonly slots: readonly SeenSlot[];
  readonly notes: readonly ResizeNote[];
  readonly levels: readonly LevelNote[];
  readonly checkpoints: readonly FoundNote[];
}

/** By path, the endpoints of the drives of this node. Those of all hosts if the options do not say which it is. */
function localDrives(layouts: readonly PoolLayout[], { options, absolute }: ShapeDeps): Map<string, string[]> {
  const { address, node } = options;
  const all = [...new Set(layouts.flatMap(({ endpoints }) => endpoints).map(driveOf))];
  const nodes = nodeEndpoints(all, address.port);
  if (nodes === null) return Map.groupBy(all, absolute);

  const own = all.filter((endpoint) => nodes.hostOf(endpoint).name === (node ?? `${address.host}:${address.port}`));
  return Map.groupBy(own.length > 0 ? own : all, nodes.pathOf);
}

/** Reads the formats and notes of the drives. Omits unresponsive drives, and drives of a minority deployment. */
async function readDrives(
  paths: ReadonlyMap<string, readonly string[]>,
  { disk, clock }: { readonly disk: SharedDisk; readonly clock: Clock },
): Promise<SeenDrive[]> {
  const seen: SeenDrive[] = [];
  const first = Promise.withResolvers<void>();
  const read = async ([path, endpoints]: readonly [string, readonly string[]]): Promise<void> => {
    const lane = disk.lane();
    const reads = Promise.all([
      readSlots(lane, path, endpoints),
      readResizeNotes(lane, path),
      readLevels(lane, path),
      readCheckpoints(lane, path),
    ]);
    const found = await whileResponsive(lane, clock, reads);
    if (found === null) return;

    const [slots, notes, levels, checkpoints] = found;
    const format = slots.find(({ isRoot }) => isRoot)?.format ?? null;
    seen.push({ format, slots, notes, levels, checkpoints });
    if (format !== null) first.resolve();
  };

  const all = Promise.all([...paths].map(read));
  await Promise.race([all, first.promise.then(() => withTimeout(clock, OTHER_DRIVES_MS, all))]);

  const formats = seen.flatMap(({ format }) => format ?? []);
  const [most = []] = [...Map.groupBy(formats, ({ deploymentId }) => deploymentId).values()].sort(
    (a, b) => b.length - a.length,
  );
  return seen.filter(({ format }) => format === null || most.includes(format));
}

/** Reads the feature levels of a drive's slots. An unreadable level is reported later, when the drive is opened. */
async function readLevels(disk: DriveDisk, root: string): Promise<LevelNote[]> {
  const found = await Promise.all([root, innerSlotOf(root), risingSlotOf(root)].map((slot) => readLevel(disk, slot)));
  return found.flatMap((one) => (one.kind === "noted" ? [one.note] : []));
}

function readCheckpoints(disk: DriveDisk, root: string): Promise<FoundNote[]> {
  return Promise.all([root, innerSlotOf(root), risingSlotOf(root)].map((slot) => readCheckpoint(disk, slot)));
}

async function readSlots(disk: DriveDisk, root: string, endpoints: readonly string[]): Promise<SeenSlot[]> {
  const slots: SeenSlot[] = [];
  for (const path of [root, innerSlotOf(root), risingSlotOf(root)]) {
    const { reading } = await inspectRoot({ endpoint: path, path, disk });
    if (reading.kind === "format") slots.push({ endpoints, format: reading.format, isRoot: path === root });
  }
  return slots;
}
