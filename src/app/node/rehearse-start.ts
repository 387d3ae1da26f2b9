/**
 * Rehearses a start for `sherd plan`. It runs the code of the real start on disks that refuse every write, so that the
 * two cannot disagree. It takes no lock and binds no port, and therefore works beside a running server.
 */
import type { ServerOptions } from "#app/config/options.ts";
import { OperatingError } from "#base/core/errors.ts";
import { Stops } from "#base/core/stops.ts";
import { createLog } from "#base/observe/log.ts";
import { stat } from "#base/sys/disk-queries.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { GroupSyncs } from "#store/storage/files/group-syncs.ts";
import { DriveOwners } from "#store/storage/slot/drive-owners.ts";
import { namesIn, nearestExistingPath, parentOf, type Root } from "#store/storage/slot/drive-root.ts";
import { CASE_REFUSAL } from "#store/storage/slot/file-system.ts";
import { formatRefusal } from "#store/storage/slot/fresh-pool.ts";
import { MountNotes } from "#store/storage/slot/mount-notes.ts";
import type { DriveDeps } from "#store/storage/slot/use-drive.ts";
import { buildNode } from "./assembly/build-node.ts";
import { type Facilities, openFacilities } from "./facilities/facilities.ts";
import { openFeatures } from "./features/features.ts";
import { hasBegun } from "./preflight/assess-resize.ts";
import { changedDrive, whyFreed } from "./preflight/check-arguments.ts";
import { withoutUsedOverrides } from "./preflight/overrides.ts";
import { drivePlacesOf, type NodeView, ownDriveAt, surveyDrives } from "./preflight/own-drives.ts";
import type { Runtime } from "./runtime/runtime.ts";
import { isOfCluster, openLocked, shapeOfNode } from "./store/open-store.ts";
import { inspectPools } from "./store/seen-pools.ts";
import type { StoreShape } from "./store/store-shape.ts";
import { applyStoredSettings } from "./takeover/stored-settings.ts";

export interface Rehearsal {
  /** The message with which a start would be refused, or null if the rehearsal finds no reason. */
  readonly refusal: string | null;
  /** The paths of the drives that were opened and have a damaged commit log, which does not prevent a start. */
  readonly damagedLogs: readonly string[];
}

/** Returns what a start with these arguments would find. */
export async function rehearseStart(
  given: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
): Promise<Rehearsal> {
  const options = { ...given, readOnly: true };
  const log = createLog({ json: true, quiet: true, clock: runtime.clock, write: () => undefined });
  const stops = new Stops();
  const damagedLogs: string[] = [];

  try {
    const facilities = await openFacilities(options, { ...runtime, log, isRehearsal: true }, stops);
    const refusal = await rehearse(options, endpoints, facilities, damagedLogs);
    return { refusal, damagedLogs };
  } catch (error) {
    if (error instanceof OperatingError) return { refusal: error.message, damagedLogs };
    throw error;
  } finally {
    await stops.run("shutdown");
  }
}

/** Returns the refusal or null, and adds to `damagedLogs`. */
async function rehearse(
  options: ServerOptions,
  endpoints: readonly string[],
  facilities: Facilities,
  damagedLogs: string[],
): Promise<string | null> {
  const { runtime, threads } = facilities;
  const shape = await shapeOfNode(options, endpoints, runtime, threads.disk);
  const view = await viewOf(options, shape, facilities);
  const roots = [...view.drives.values()].map(({ root }) => root);

  const driveCount = shape.layouts.flatMap((layout) => layout.endpoints).length;
  for (const root of driveCount > 1 ? roots : []) {
    if (await seemsToIgnoreCase(root)) return `${root.path}: ${CASE_REFUSAL}`;
  }

  if (lacksOldPool(shape, view)) await openFormatted(options, shape, facilities, damagedLogs);

  // The plan of a resize has its own checks, which the start shares.
  if (shape.note?.hasEnded === false || changedDrive(shape, view) !== null) return null;
  const freed = whyFreed(view);
  if (freed !== null) return freed.join("\n");

  // After a resize, the pools are not at their paths until the next start has renamed them.
  if ([...view.drives.values()].some(({ root, slot }) => slot !== root.path)) return null;

  const deps = driveDepsOf(options, facilities);
  if (isOfCluster(shape)) {
    const isNew = roots.every(({ reading }) => reading.kind === "unformatted");
    const refusal = isNew ? await formatRefusal(deps, roots, driveCount) : null;
    return refusal?.message ?? null;
  }

  const seen = await inspectPools(shape.layouts, {
    native: threads.disk,
    deps,
    absolute: runtime.absolute,
    refusesNew: false,
  });
  const layouts = seen.filter(({ pool }) => pool.verdict.kind === "ready").map(({ layout }) => layout);
  if (layouts.length > 0) await openFormatted(options, { ...shape, layouts }, facilities, damagedLogs);
  return null;
}

/** Whether a single node is in the middle of a resize, and no drive of an old pool has a format. */
function lacksOldPool(shape: StoreShape, view: NodeView): boolean {
  if (isOfCluster(shape) || shape.note?.hasEnded !== false || !hasBegun(shape, view)) return false;

  const old = shape.layouts.filter(({ resize }) => resize?.isAdded === false);
  return old.some(({ endpoints }) => endpoints.every((endpoint) => ownDriveAt(endpoint, view)?.format == null));
}

/** Opens the store and its features, whose background work never begins. Throws as a start does. */
async function openFormatted(
  given: ServerOptions,
  shape: StoreShape,
  facilities: Facilities,
  damagedLogs: string[],
): Promise<void> {
  const { runtime, threads, clock, rng, stops } = facilities;
  const owners = new DriveOwners({ disk: threads.disk, clock, rng, identity: runtime.owner });
  const ownCount = shape.layouts.flatMap(({ endpoints }) => endpoints).length;
  const drives = { ...shape, roots: [], ownCount, owners, threads, peerNodes: null };

  // The storage classes may suit only a new pool, which is left out here. The plan checks them against all pools.
  const options = { ...(await withoutUsedOverrides(given, drives, runtime)), standardClass: "", reducedClass: "" };
  const store = await openLocked(options, drives, runtime);
  stops.add("store", () => store.close());
  for (const { drive, path } of store.localSlots) if (drive?.hasDamagedLog === true) damagedLogs.push(path);

  const settings = await applyStoredSettings(options, facilities, store);

  // Accepting the loss of a key needs writes.
  if (options.acceptKeyLoss) return;
  await openFeatures(buildNode(settings.options, facilities, { store, peerNodes: null, scheme: "http", port: 0 }));
  if (settings.refusal !== null) throw settings.refusal;
}

/** Surveys this node's drives. In a cluster, the view has drives only if `--node` names this node. */
async function viewOf(
  options: ServerOptions,
  { layouts, note }: StoreShape,
  { runtime, threads }: Facilities,
): Promise<NodeView> {
  const { absolute, clock } = runtime;
  const places = drivePlacesOf(layouts, options.address.port, absolute);
  const isOwnHost = (name: string): boolean => name === "" || name === options.node;

  const own = layouts.flatMap(({ endpoints }) => endpoints).filter((one) => isOwnHost(places.hostOf(one).name));
  const paths = own.map((endpoint) => driveOf(places.pathOf(endpoint)));
  const drives = await surveyDrives(paths, note, { disk: threads.disk, clock });
  return { options, absolute, codec: threads.codec, places, isOwnHost, drives };
}

function driveDepsOf({ allowRootDrive }: ServerOptions, { runtime, threads }: Facilities): DriveDeps {
  const { clock, rng, homeFolder } = runtime;
  const mountNotes = homeFolder === undefined ? undefined : new MountNotes(homeFolder);
  const syncs = new GroupSyncs(threads.disk);
  return { allowRootDrive, mountNotes, clock, rng, syncs, owners: null, warn: () => undefined };
}

/** A new drive has no system folder to test, so this tries another spelling of any name in or beside the drive. */
async function seemsToIgnoreCase(root: Root): Promise<boolean> {
  const { disk, reading } = root;
  if (reading.kind === "offline") return false;

  const nearest = nearestExistingPath(root);
  const { device } = await stat(disk, nearest);
  for (const folder of [nearest, parentOf(nearest)]) {
    if ((await stat(disk, folder)).device !== device) break;

    const names = (await namesIn(disk, folder)) ?? [];
    const unlisted = names.map((name) => name.toUpperCase()).find((name) => !names.includes(name));
    if (unlisted !== undefined) return (await stat(disk, `${folder}/${unlisted}`)).error === 0;
  }
  return false;
}
