/** `sherd plan` for a resize: one that the arguments ask for, one that runs, or one that has just ended. */

import { EndpointsError, type PoolLayout } from "#app/config/endpoints.ts";
import { isUrl } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { type PlannedShape, shapeLines } from "#app/config/resize-plan-text.ts";
import { checkStorageClasses } from "#app/config/storage-class.ts";
import { givenClassesOf } from "#app/config/stored-options.ts";
import {
  type AskedResize,
  type Assessment,
  askedResizeOf,
  assessResize,
  hasBegun,
  measure,
  parityOf,
} from "#app/node/preflight/assess-resize.ts";
import {
  changedDrive,
  correction,
  findOldArguments,
  GUESS_NOTE,
  mismatchText,
  resizeLines,
} from "#app/node/preflight/check-arguments.ts";
import { holdUpsOn } from "#app/node/preflight/hold-ups.ts";
import { peekReport } from "#app/node/preflight/old-arguments.ts";
import { drivePlacesOf, lastNoteOn, type NodeView, ownDriveAt, surveyDrives } from "#app/node/preflight/own-drives.ts";
import type { Runtime } from "#app/node/runtime/runtime.ts";
import { findShape, type StoreShape, wantedPools } from "#app/node/store/store-shape.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { shellWord } from "#base/core/formats/shell-word.ts";
import { durationText } from "#base/observe/progress.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import { driveFiles } from "#base/sys/drive-facts.ts";
import { resizeCommand } from "#store/erasure/move/resize-changes.ts";
import { capacitiesOf } from "#store/move/resize-room.ts";
import { driveOf, SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { positionOf } from "#store/storage/slot/format.ts";
import type { ResizeNote } from "#store/storage/slot/resize-note.ts";
import { STAT_THREADS_MAX } from "./command.ts";

export interface ResizePlan {
  readonly lines: readonly string[];
  /** "plain": no resize is asked for or unfinished, so the ordinary plan applies. */
  readonly verdict: "possible" | "refused" | "plain";
}

interface Planned {
  readonly shape: StoreShape;
  readonly view: NodeView;
}

/**
 * Describes the resize that the arguments imply, without changing the drives. Throws EndpointsError and
 * StorageClassError, as a start would.
 */
export async function planResize(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Pick<Runtime, "absolute" | "clock" | "cores">,
): Promise<ResizePlan> {
  const disk = new NativePool(loadCodec(), { threads: runtime.cores, threadsMax: STAT_THREADS_MAX });
  const given = await readNode(options, endpoints, runtime, disk);
  const { shape, view } = given;
  const { note } = shape;
  if (note !== null && !note.hasEnded) {
    return hasBegun(shape, view) ? begunPlan(note, view) : newPlan(endpoints, given, []);
  }

  const changed = changedDrive(shape, view);
  if (changed === null) return note === null ? { lines: [], verdict: "plain" } : endedPlan(note, view);

  const old = findOldArguments(shape, view);
  if (old === null) {
    const advice = "To plan a resize, pass the old arguments with --resize-from";
    return { lines: [mismatchText(changed), advice], verdict: "refused" };
  }

  const found = await readNode({ ...options, resizeFrom: old.words }, endpoints, runtime, disk);
  return newPlan(endpoints, found, old.isGuess ? [GUESS_NOTE] : []);
}

/** Returns the paths of the formatted drives on this machine, including the old drives of a resize. */
export async function formattedDrivesOf(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Pick<Runtime, "absolute" | "clock" | "cores">,
): Promise<readonly string[]> {
  const disk = new NativePool(loadCodec(), { threads: runtime.cores, threadsMax: STAT_THREADS_MAX });
  const { view } = await readNode(options, endpoints, runtime, disk);
  return formattedSlots(view);
}

/** Finds the shape of the store and surveys this node's drives. Without `--node`, any host may be this node. */
async function readNode(
  options: ServerOptions,
  endpoints: readonly string[],
  { absolute, clock }: Pick<Runtime, "absolute" | "clock">,
  disk: SharedDisk,
): Promise<Planned> {
  const shape = await findShape(endpoints, { options, absolute, disk, clock });
  const places = drivePlacesOf(shape.layouts, options.address.port, absolute);
  const isOwnHost = (name: string): boolean => name === "" || options.node === null || name === options.node;

  const own = shape.layouts.flatMap((pool) => pool.endpoints).filter((one) => isOwnHost(places.hostOf(one).name));
  const paths = own.map((endpoint) => driveOf(places.pathOf(endpoint)));
  const drives = await surveyDrives(paths, shape.note, { disk, clock });
  return { shape, view: { options, absolute, codec: loadCodec(), places, isOwnHost, drives } };
}

/** The host at whose position a local drive is, or else one that the resize adds. Throws EndpointsError. */
function ownHostOf({ shape, view }: Planned): string {
  const { options, places } = view;
  const hostsOf = (pools: readonly PoolLayout[]): string[] =>
    pools.flatMap(({ endpoints }) => endpoints).map((endpoint) => places.hostOf(endpoint).name);
  const all = hostsOf(shape.layouts);
  if (all[0] === "") return "";

  if (options.node !== null) {
    if (all.includes(options.node)) return options.node;
    throw new EndpointsError("BadEndpoints", `--node is none of the hosts ${[...new Set(all)].join(", ")}`);
  }

  const old = shape.layouts.filter(({ resize }) => resize?.isAdded !== true);
  const isHere = (endpoint: string, position: number): boolean => {
    const format = ownDriveAt(endpoint, view)?.format ?? null;
    return format !== null && positionOf(format, format.driveId) === position;
  };
  const [placed] = old.flatMap(({ endpoints }) => endpoints.filter(isHere));
  if (placed !== undefined) return places.hostOf(placed).name;

  const oldHosts = new Set(hostsOf(old));
  return all.find((name) => !oldHosts.has(name)) ?? (all[0] as string);
}

// ---- a resize that has not begun

function newPlan(endpoints: readonly string[], planned: Planned, notes: readonly string[]): ResizePlan {
  const { shape } = planned;
  const { options } = planned.view;
  checkStorageClasses(wantedPools(shape.layouts), givenClassesOf(options));

  // The command is for every node.
  const givenFlags = new Map([...options.givenFlags].filter(([name]) => name !== "node"));
  const host = ownHostOf(planned);
  const view = { ...planned.view, isOwnHost: (name: string) => name === host };

  const resize = askedResizeOf(shape, view);
  const assessment = assessResize(resize);
  const old = shape.note?.from ?? [];
  const paragraphs = [
    [`resize from ${old.join(" ")}`, `         to ${endpoints.join(" ")}`],
    shapeLines(shapesOf(resize.before, resize), shapesOf(resize.after, resize), view.places),
    estimateLines(assessment, bandwidthOf(view)),
    waitLines(assessment, options.staleUploadMs),
    [...(host === "" ? [] : [nodeNote(host, options)]), ...takeoverNote(old, view), ...notes],
  ];

  const { obstacles } = assessment;
  const corrected = correction(endpoints, shape, { ...planned.view, options: { ...options, givenFlags } });
  const start = `To start the resize, ${host === "" ? "restart the server" : "start or restart each node in turn"} with:`;
  const last =
    obstacles.length === 0
      ? [start, ...resizeLines(givenFlags, endpoints, old)]
      : ["the resize would be refused:", ...obstacles.map((obstacle) => `  ${obstacle}`), ...corrected];

  const lines = paragraphs.flatMap((paragraph) => (paragraph.length === 0 ? [] : [...paragraph, ""]));
  return { lines: [...lines, ...last], verdict: obstacles.length === 0 ? "possible" : "refused" };
}

function shapesOf(pools: readonly PoolLayout[], resize: AskedResize): PlannedShape[] {
  const capacities = capacitiesOf(pools.map((pool) => measure(pool, resize)));
  return pools.map((layout, i) => ({ layout, parity: parityOf(layout, resize), usableBytes: capacities[i] ?? null }));
}

function nodeNote(host: string, { node }: ServerOptions): string {
  const which = node === null ? `taken to be ${host} (see --node)` : host;
  return `Only the drives of this node, ${which}, were checked. The sizes assume that the other nodes have similar drives`;
}

function takeoverNote(old: readonly string[], view: NodeView): string[] {
  const slots = formattedSlots(view);
  const isOfSherd = (slot: string): boolean =>
    driveFiles.names(`${slot}/${SYSTEM_BUCKET}`).includes(SYSTEM_PATHS.sherd);
  if (slots.length === 0 || slots.some(isOfSherd)) return [];
  return [`sherd has not served these drives yet. Check the takeover too: sherd plan ${old.map(shellWord).join(" ")}`];
}

/** Formats the estimates of a resize. `bandwidth` is in bytes per second for each set, and 0 means no limit. */
function estimateLines({ obstacles, moved, room }: Assessment, bandwidth: number): string[] {
  if (moved === null) return obstacles.length > 0 ? [] : ["For estimates, run this on a node that has old drives"];

  const isCounted = moved.every(({ holding }) => holding.versions !== null);
  const bytes = moved.reduce((sum, { holding }) => sum + holding.dataBytes, 0);
  const versions = moved.reduce((sum, { holding }) => sum + (holding.versions ?? 0), 0);
  const size = isCounted
    ? `about ${bytesText(bytes)} in ${counted(versions, "version")}`
    : `at most ${bytesText(bytes)}, estimated from the used space of the file systems`;

  // All sets move at the same time.
  const setBytes = Math.max(...moved.map(({ holding, sets }) => holding.dataBytes / sets.length));
  const time =
    bandwidth === 0
      ? "as fast as the drives allow: there is no bandwidth limit"
      : `about ${durationText(setBytes / bandwidth)} at the bandwidth limit of ${bytesText(bandwidth)}/s for each set; ` +
        "longer with small objects or busy drives";

  const lines = [`to move  ${size}`, `time     ${time}`];
  if (room === null) return lines;

  const { neededBytes, roomBytes } = room.fullest;
  const figures = `the fullest drive needs about ${bytesText(neededBytes)} and has ${bytesText(roomBytes)}`;
  return [...lines, `room     ${figures}, including space that the resize frees, minus a safety margin`];
}

/** What the resize would wait for, and only the operator can end. */
function waitLines({ obstacles, moved, deleteBytes }: Assessment, staleUploadMs: number): string[] {
  const { uploads, quarantined } = holdUpsOn((moved ?? []).flatMap(({ sets }) => sets));
  const isFull = obstacles.length === 0 && deleteBytes !== null && deleteBytes > 0;
  const waits = [
    isFull && `room: the resize begins once you have deleted about ${bytesText(deleteBytes)} of objects`,
    uploads > 0 &&
      `${counted(uploads, "open upload")}: an idle upload expires after ${durationText(staleUploadMs / 1000)} ` +
        "(SHERD_API_STALE_UPLOADS_EXPIRY). `mc ls --recursive --incomplete ALIAS` lists uploads, except those begun " +
        "on MinIO, and `mc rm --incomplete ALIAS/BUCKET/KEY` aborts an upload",
    quarantined.length > 0 &&
      `${counted(quarantined.length, "version")} in quarantine, such as ${quarantined[0]}: ` +
        "restore or drop them with `sherd quarantine`",
  ].filter((wait) => wait !== false);
  return waits.length === 0 ? [] : ["The resize would wait for:", ...waits.map((wait) => `  ${wait}`)];
}

/**
 * Returns the mover's limit in bytes per second. `sherd pool limit` takes precedence over the setting. One node of a
 * cluster can rarely read what it has stored.
 */
function bandwidthOf(view: NodeView): number {
  const report = peekReport(formattedSlots(view), { codec: view.codec, files: driveFiles });
  return report?.layout?.bandwidth ?? view.options.moveBytesPerSecond;
}

function formattedSlots({ drives }: NodeView): string[] {
  return [...drives.values()].filter(({ format }) => format !== null).map(({ slot }) => slot);
}

// ---- a resize that has begun

function begunPlan(note: ResizeNote, { drives }: NodeView): ResizePlan {
  const last = lastNoteOn([...drives.values()]);
  if (last === null || last.hasEnded) return { lines: [], verdict: "plain" };

  const { from, to } = last;
  const lines = [
    `a resize from ${from.join(" ")} to ${to.join(" ")} has begun, and \`sherd status\` shows its progress`,
    "a return to MinIO is not possible until the resize has ended",
    note.serial > last.serial ? "these arguments revert the resize:" : "To revert the resize:",
    `  ${resizeCommand(to, from)}`,
  ];
  return { lines, verdict: "possible" };
}

function endedPlan({ from, to }: ResizeNote, { drives }: NodeView): ResizePlan {
  const ended = `the resize from ${from.join(" ")} to ${to.join(" ")} has ended`;
  const isCluster = to.some(isUrl);
  const isPlain = [...drives.values()].every(({ root, slot, hasDrainedPool }) => slot === root.path && !hasDrainedPool);

  if (isPlain) {
    const others = isCluster ? ", and MinIO can take this node's drives; each node needs one restart for that" : "";
    return { lines: [`${ended}${others}`, ""], verdict: "plain" };
  }

  const stop = `a return to MinIO is possible after the next clean stop of ${isCluster ? "each node" : "the server"}`;
  return { lines: [ended, stop], verdict: "possible" };
}
