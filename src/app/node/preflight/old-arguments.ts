/**
 * Finds the arguments with which this node's drives were last served. pool.bin and the note of a resize have them
 * verbatim. But a store of one pool need have neither, and one node of a cluster has too few shards of pool.bin. Then
 * they are inferred from the positions in format.json. Writes nothing.
 */

import { variantsOf } from "#app/config/argument-variants.ts";
import { EndpointsError, hasEllipses, layoutPools, type PoolLayout } from "#app/config/endpoints.ts";
import { isUrl, nodeEndpoints } from "#app/config/node-endpoints.ts";
import type { Codec } from "#base/codec/native.ts";
import { FormatError } from "#base/core/format-error.ts";
import { LAYOUT_DOCUMENT } from "#store/erasure/layout/layout.ts";
import { decodePoolMeta, layoutInPoolMeta, POOL_META_PATH } from "#store/erasure/layout/pool-meta.ts";
import type { Reports } from "#store/erasure/layout/pool-report.ts";
import { peekDocument, type ReadOnlyFiles } from "#store/erasure/read/peek-document.ts";
import { readingAt } from "#store/erasure/read/peek-formats.ts";
import { peekRecord } from "#store/heal/drives/drive-records.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { type DriveFormat, poolIdOf, positionOf } from "#store/storage/slot/format.ts";

export interface OldArguments {
  /** As on a command line. */
  readonly words: readonly string[];
  /** They name drives that this node cannot see, and nothing records their spelling. */
  readonly isGuess: boolean;
}

/** A drive of the arguments that is on this node, and has a format. */
export interface FormattedDrive {
  readonly layout: PoolLayout;
  readonly path: string;
  /** The folder that has the pool. */
  readonly slot: string;
  readonly format: DriveFormat;
}

export interface Inference {
  readonly codec: Codec;
  readonly files: ReadOnlyFiles;
  readonly absolute: (path: string) => string;
  /** The port of hosts that name none. */
  readonly port: number;
  /** Whether `HOST:PORT` may be this node. */
  readonly isOwnHost: (host: string) => boolean;
  /** The host that has the drives of an old argument without URLs; "" on a single node. */
  readonly firstHost: string;
  /** The arguments that the last resize has led to. */
  readonly noted: readonly string[];
}

/**
 * A drive from an argument that has no drive at its position; null = there is none. One stray drive among the right
 * ones is no change of the argument. Nor are misplaced drives of one node of a cluster, whose host may be swapped.
 */
export function firstChanged(drives: readonly FormattedDrive[], by: Inference): FormattedDrive | null {
  const fitting = drives.filter((drive) => hasItsSize(drive) && isPlacedBy(drive.layout, drive, by));
  const unchanged = new Set(fitting.map(({ layout }) => layout));
  const isTelling = (drive: FormattedDrive): boolean => !hasItsSize(drive) || !drive.layout.endpoints.some(isUrl);
  return drives.find((drive) => isTelling(drive) && !unchanged.has(drive.layout)) ?? null;
}

/** Reconstructs the arguments that put these drives at their positions, or returns null if none are found. */
export function oldArgumentsOf(drives: readonly FormattedDrive[], by: Inference): OldArguments | null {
  const pools = poolsOf(drives);
  if (pools.length === 0) return null;

  const coversAll = (recorded: readonly string[]): boolean =>
    pools.every((pool) => recorded.some((argument) => layoutFor(pool, argument, by) !== null));

  // The note comes first: the last change of pool.bin may still be in the commit log.
  const plain = by.noted.filter((word) => !hasEllipses(word)).join(" ");
  if (coversAll([...by.noted.filter(hasEllipses), plain])) return { words: by.noted, isGuess: false };

  const slots = pools[0]?.map(({ slot }) => slot) ?? [];
  const listed = peekReport(slots, by)?.pools.filter(({ decommission }) => decommission?.isComplete !== true) ?? [];
  const reported = listed.map(({ argument }) => argument);
  if (coversAll(reported)) return { words: reported.flatMap(wordsOf), isGuess: false };

  const inferred = pools.flatMap((pool) => infer(pool, by) ?? []);
  if (inferred.length < pools.length) return null;
  return { words: inferred.flatMap(({ words }) => words), isGuess: inferred.some(({ isGuess }) => isGuess) };
}

/** The pool.bin in these slots; null = they have none, too few of its shards, or a damaged one. */
export function peekReport(
  slots: readonly string[],
  { codec, files }: Pick<Inference, "codec" | "files">,
): Pick<Reports, "pools" | "layout"> | null {
  const folders = slots.map((slot) => `${slot}/${SYSTEM_BUCKET}/${POOL_META_PATH}`);
  try {
    const bytes = peekDocument(codec, files, folders);
    return bytes && { pools: decodePoolMeta(bytes), layout: LAYOUT_DOCUMENT.decode(layoutInPoolMeta(bytes)) };
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

/** This node's drives of one pool; at least one. */
type FoundPool = readonly [FormattedDrive, ...FormattedDrive[]];

function hasItsSize({ layout, format }: FormattedDrive): boolean {
  return format.sets.flat().length === layout.endpoints.length;
}

/** The pools of the store that has the most of these drives. */
function poolsOf(drives: readonly FormattedDrive[]): FoundPool[] {
  const stores = [...Map.groupBy(drives, ({ format }) => format.deploymentId).values()];
  const [largest = []] = stores.sort((a, b) => b.length - a.length);
  return [...Map.groupBy(largest, ({ format }) => poolIdOf(format)).values()] as unknown as FoundPool[];
}

/** Of the arguments that fit, takes the one that expects the fewest drives on this node that are not there. */
function infer(pool: FoundPool, by: Inference): OldArguments | null {
  const [{ layout, format }] = pool;
  const candidates = [...variantsOf(layout, format.sets.flat().length), ...listOfRecords(pool, by)];
  const fitting = candidates.flatMap((argument) => layoutFor(pool, argument, by) ?? []);

  const ranked = fitting.map((old) => ({ old, missing: missingDrives(pool, old, by) }));
  const [best] = ranked.sort((a, b) => a.missing - b.missing);
  if (best === undefined) return null;

  const { argument, endpoints } = best.old;
  const hosts = new Set(endpoints.map((endpoint) => placeOf(endpoint, by).host));
  const isOnFirstHost = hosts.size === 1 && hosts.has(by.firstHost);
  return {
    words: wordsOf(argument).map((word) => (isOnFirstHost ? word.slice(originOf(word).length) : word)),
    isGuess: hosts.size > 1 || best.missing > 0,
  };
}

/** The paths that the drives remember of each other, as one argument. Empty unless all are known. */
function listOfRecords(pool: FoundPool, by: Inference): string[] {
  const [{ layout, format }] = pool;
  const paths = format.sets.flatMap((ids) => {
    const ofSet = pool.filter((drive) => ids.includes(drive.format.driveId));
    return ids.map((id, position) => {
      const found = ofSet.find((drive) => drive.format.driveId === id);
      return found?.path ?? ofSet.flatMap(({ slot }) => peekRecord(by.files, slot, position)?.path ?? [])[0];
    });
  });
  if (paths.includes(undefined)) return [];

  const own = layout.endpoints.find((endpoint) => isOwn(endpoint, by)) ?? "";
  return [paths.map((path) => originOf(own) + path).join(" ")];
}

/** The layout of an argument if it puts each of the pool's drives at its position, else null. */
function layoutFor(pool: FoundPool, argument: string, by: Inference): PoolLayout | null {
  const { sets } = pool[0].format;
  try {
    const [layout] = layoutPools(wordsOf(argument), sets[0]?.length);
    if (layout?.setCount !== sets.length) return null;
    return pool.every((drive) => isPlacedBy(layout, drive, by)) ? layout : null;
  } catch (error) {
    if (error instanceof EndpointsError) return null;
    throw error;
  }
}

function isPlacedBy({ endpoints }: PoolLayout, { path, format }: FormattedDrive, by: Inference): boolean {
  const endpoint = endpoints[positionOf(format, format.driveId)];
  return endpoint !== undefined && isOwn(endpoint, by) && placeOf(endpoint, by).path === path;
}

/** How many drives `old` has beside the pool's first one, on the same host, that are not there. */
function missingDrives([{ format }]: FoundPool, { endpoints }: PoolLayout, by: Inference): number {
  const ids = format.sets.flat();
  const { host } = placeOf(endpoints[ids.indexOf(format.driveId)] as string, by);

  const isMissing = (endpoint: string, position: number): boolean => {
    const place = placeOf(endpoint, by);
    if (place.host !== host) return false;
    const reading = readingAt(by.files, place.path);
    return reading.kind !== "format" || reading.format.driveId !== ids[position];
  };
  return endpoints.filter(isMissing).length;
}

function isOwn(endpoint: string, by: Inference): boolean {
  return by.isOwnHost(placeOf(endpoint, by).host);
}

function placeOf(endpoint: string, by: Inference): { readonly host: string; readonly path: string } {
  const nodes = nodeEndpoints([endpoint], by.port);
  if (nodes === null) return { host: by.firstHost, path: by.absolute(endpoint) };
  return { host: nodes.hostOf(endpoint).name, path: nodes.pathOf(endpoint) };
}

/** What precedes the path of a URL; "" for a path. */
function originOf(endpoint: string): string {
  return isUrl(endpoint) ? endpoint.split("/", 3).join("/") : "";
}

function wordsOf(argument: string): string[] {
  return argument.split(" ");
}
