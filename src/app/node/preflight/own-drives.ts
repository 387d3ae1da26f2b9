/** Reads what this node's drives say about themselves, before a store is opened on them. Writes nothing. */

import type { PoolLayout } from "#app/config/endpoints.ts";
import { nodeEndpoints } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import type { DriveLocator } from "#app/config/resize-plan-text.ts";
import type { Codec } from "#base/codec/native.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type SharedDisk, step } from "#base/sys/disk.ts";
import { driveOf, freedFlagOf, innerSlotOf, risingSlotOf } from "#store/storage/drive/paths.ts";
import { whileResponsive } from "#store/storage/files/while-responsive.ts";
import type { DriveOwners } from "#store/storage/slot/drive-owners.ts";
import { inspectRoot, type Root, type SlotFolder, unreadable } from "#store/storage/slot/drive-root.ts";
import { type DriveFormat, poolIdOf } from "#store/storage/slot/format.ts";
import { type ResizeNote, readResizeNotes } from "#store/storage/slot/resize-note.ts";

export interface OwnDrive {
  readonly root: Root;
  /** Of the pool that is at its root, or will be when the last resize has been cleaned up; null = there is none. */
  readonly format: DriveFormat | null;
  /** The folder that has this pool now. */
  readonly slot: string;
  /** Its root still has a pool that a resize has drained. */
  readonly hasDrainedPool: boolean;
  /** A resize has moved its objects away, and has left it empty. */
  readonly isFreed: boolean;
  readonly notes: readonly ResizeNote[];
}

/** This node's drives, and what is needed to relate endpoints to them. */
export interface NodeView {
  readonly options: ServerOptions;
  readonly absolute: (path: string) => string;
  readonly codec: Codec;
  readonly places: DriveLocator;
  /** True if the host is this node, or may be. */
  readonly isOwnHost: (name: string) => boolean;
  /** By absolute path. */
  readonly drives: ReadonlyMap<string, OwnDrive>;
}

export interface SurveyDeps {
  readonly disk: SharedDisk;
  readonly clock: Clock;
  /** Knows drives that need not be waited for again. */
  readonly owners?: Pick<DriveOwners, "isUnresponsive">;
}

/**
 * Returns the functions that give an endpoint's host and path. On a single node the name of the host is "". Throws
 * EndpointsError if the endpoints' URLs are invalid.
 */
export function drivePlacesOf(
  layouts: readonly PoolLayout[],
  port: number,
  absolute: (path: string) => string,
): DriveLocator {
  const endpoints = layouts.flatMap((layout) => layout.endpoints);
  return nodeEndpoints(endpoints, port) ?? { hostOf: () => ({ name: "" }), pathOf: absolute };
}

/** The drive that an endpoint of the view's pools is on; undefined = it is on another node. */
export function ownDriveAt(endpoint: string, { places, isOwnHost, drives }: NodeView): OwnDrive | undefined {
  return isOwnHost(places.hostOf(endpoint).name) ? drives.get(driveOf(places.pathOf(endpoint))) : undefined;
}

export function lastNoteOn(drives: readonly OwnDrive[]): ResizeNote | null {
  return drives.flatMap(({ notes }) => notes).sort((a, b) => b.serial - a.serial)[0] ?? null;
}

/** Returns the drives by their absolute paths. `note`: that of the StoreShape. */
export async function surveyDrives(
  paths: readonly string[],
  note: ResizeNote | null,
  { disk, clock, owners }: SurveyDeps,
): Promise<ReadonlyMap<string, OwnDrive>> {
  const survey = async (path: string): Promise<[string, OwnDrive]> => {
    const place = { endpoint: path, path, disk: disk.lane() };
    const isSkipped = owners?.isUnresponsive(path) === true;
    const drive = isSkipped ? null : await whileResponsive(place.disk, clock, readDrive(place, note?.drained ?? []));

    const root = unreadable(place, { isUnresponsive: true });
    return [path, drive ?? { root, format: null, slot: path, hasDrainedPool: false, isFreed: false, notes: [] }];
  };
  return new Map(await Promise.all([...new Set(paths)].map(survey)));
}

/** Reads the slots in the order in which a pool moves through them, since another process may be doing the renames. */
async function readDrive(place: SlotFolder, drained: readonly string[]): Promise<OwnDrive> {
  const { disk, path } = place;
  const inner: Root[] = [];
  for (const slot of drained.length === 0 ? [] : [innerSlotOf(path), risingSlotOf(path)]) {
    inner.push(await inspectRoot({ endpoint: slot, path: slot, disk }));
  }
  const root = await inspectRoot(place);

  const pools = [root, ...inner].flatMap(({ reading, path: slot }) =>
    reading.kind === "format" && !drained.includes(poolIdOf(reading.format)) ? [{ format: reading.format, slot }] : [],
  );
  const { format = null, slot = path } = pools[0] ?? {};
  const hasDrainedPool = root.reading.kind === "format" && drained.includes(poolIdOf(root.reading.format));
  const { error } = await disk.run([step.stat(freedFlagOf(path))]);
  return { root, format, slot, hasDrainedPool, isFreed: error === 0, notes: await readResizeNotes(disk, path) };
}
