/** Formats what `sherd plan` says about a resize: the store before and after, and what moves. Sizes are in bytes. */
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { nodesOffline } from "./cluster-plan-text.ts";
import type { PoolLayout } from "./endpoints.ts";
import type { NodeEndpoints } from "./node-endpoints.ts";
import { spareForWrites } from "./plan-text.ts";

const NAMED_DRIVES_MAX = 4;

export interface PlannedShape {
  readonly layout: PoolLayout;
  readonly parity: number;
  /** Null = unknown. */
  readonly usableBytes: number | null;
}

/** Where the drives of both shapes are. Two endpoints with the same host and path are one drive. */
export type DriveLocator = Pick<NodeEndpoints, "pathOf"> & { readonly hostOf: (endpoint: string) => { name: string } };

/** A table of the two shapes, and the drives that are kept, added and freed. */
export function shapeLines(
  before: readonly PlannedShape[],
  after: readonly PlannedShape[],
  places: DriveLocator,
): string[] {
  const endpointsOf = (pools: readonly PlannedShape[]): string[] => pools.flatMap(({ layout }) => layout.endpoints);
  const hostsOf = (endpoints: readonly string[]): number => new Set(endpoints.map((e) => places.hostOf(e).name)).size;
  const isCluster = hostsOf(endpointsOf([...before, ...after])) > 1;

  const row = (label: string, cell: (pool: PlannedShape) => string): string[] => [
    label,
    before.map(cell).join(" + "),
    after.map(cell).join(" + "),
  ];
  const mayFail = ({ layout, parity }: PlannedShape, count: (drives: number) => number): string =>
    `${count(parity)} for reads, ${count(spareForWrites(layout.setSize, parity))} for writes`;

  const nodes = row("nodes", ({ layout }) => String(hostsOf(layout.endpoints)));
  const nodeFailures = row("nodes that may be offline", (pool) =>
    mayFail(pool, (drives) => nodesOffline(pool.layout, drives, places.hostOf)),
  );
  const table = aligned([
    ["", "before", "after"],
    ...(isCluster ? [nodes] : []),
    row("drives", ({ layout }) => String(layout.endpoints.length)),
    row("erasure sets", ({ layout }) => `${layout.setCount} of ${layout.setSize}`),
    row("parity", ({ parity }) => `EC:${parity}`),
    row("usable capacity", ({ usableBytes }) => (usableBytes === null ? "unknown" : bytesText(usableBytes))),
    row("drives of a set that may fail", (pool) => mayFail(pool, (drives) => drives)),
    ...(isCluster ? [nodeFailures] : []),
  ]);
  return [...table, "", ...driveLines(endpointsOf(before), endpointsOf(after), places)];
}

function driveLines(before: readonly string[], after: readonly string[], { hostOf, pathOf }: DriveLocator): string[] {
  const driveOf = (endpoint: string): string => hostOf(endpoint).name + pathOf(endpoint);
  const old = new Set(before.map(driveOf));
  const wanted = new Set(after.map(driveOf));

  const kept = after.filter((endpoint) => old.has(driveOf(endpoint)));
  const added = after.filter((endpoint) => !old.has(driveOf(endpoint)));
  const freed = before.filter((endpoint) => !wanted.has(driveOf(endpoint)));
  return [`kept     ${listText(kept)}`, `added    ${listText(added)}`, `freed    ${listText(freed)}`];
}

function listText(drives: readonly string[]): string {
  if (drives.length === 0) return "no drive";
  const named = drives.length > NAMED_DRIVES_MAX ? [drives[0], "…", drives.at(-1)] : drives;
  return `${counted(drives.length, "drive")}: ${named.join(" ")}`;
}

function aligned(rows: readonly (readonly string[])[]): string[] {
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  const padded = (cell: string, column: number): string => cell.padEnd(widthOf(column));
  return rows.map((row) => row.map(padded).join("   ").trimEnd());
}
