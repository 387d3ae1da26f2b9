/**
 * Formats the output of `sherd plan` for each pool: sets, parity, usable capacity, and how many drives may fail.
 * Information about the drives is passed in, so nothing here can write. Sizes are in bytes.
 */

import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { addSpace, countSharers, type SharedSpace, type Space, shareOf, usableSpace } from "#base/core/shared-space.ts";
import type { PoolLayout } from "./endpoints.ts";

/** The result of inspecting a drive's path. */
export interface PlannedDrive {
  /** Such as "formatted" or "empty". */
  readonly state: string;
  /** Device number of the file system that contains the directory, or would contain it if it were created. */
  readonly device: number;
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** Number of keys whose names MinIO's layout cannot hold. Counting stops at ESCAPED_COUNTED_MAX. */
  readonly escapedKeys?: number;
  /** Number of tombstones of replication that no target waits for. MinIO would never remove them. */
  readonly tombstones?: number;
}

export const ESCAPED_COUNTED_MAX = 10_000;

export interface PlanClasses {
  readonly standardParity: number;
  readonly reducedParity: number;
  /** In a cluster, `reducedParity` is raised to the drives of a node (ADR 0057). */
  readonly reducedCoversNode?: boolean;
}

export type PlanClassesOf = (pool: PoolLayout) => PlanClasses;

/** Returns the plan for a single node as text. `factsOf` is called once per drive. */
export function planText(
  layouts: readonly PoolLayout[],
  classesOf: PlanClassesOf,
  factsOf: (endpoint: string) => PlannedDrive,
): string {
  const facts = new Map(layouts.flatMap((l) => l.endpoints).map((endpoint) => [endpoint, factsOf(endpoint)]));
  const spaceOf = (endpoint: string): SharedSpace => {
    const { device, totalBytes, freeBytes } = facts.get(endpoint) as PlannedDrive;
    return { fileSystem: String(device), totalBytes, freeBytes };
  };
  const sharers = countSharers([[...facts.keys()].map(spaceOf)]);

  const share = (endpoint: string): Space => shareOf(spaceOf(endpoint), sharers);
  const states = (endpoints: readonly string[]): string =>
    endpoints.map((endpoint) => `${endpoint} (${facts.get(endpoint)?.state})`).join(" ");
  const count: Deps["count"] = (set, what) => Math.max(...set.map((e) => facts.get(e)?.[what] ?? 0));

  const lines: string[] = [];
  for (const [i, layout] of layouts.entries()) {
    lines.push(...poolLines(i, layout, classesOf(layout), { share, states, count }), "");
  }
  if ([...sharers.values()].some((drives) => drives > 1)) {
    lines.push("note: some drives share a file system: they fail together, and share its space", "");
  }
  return lines.join("\n");
}

interface Deps {
  /** Returns the drive's part of its file system, which other drives may share. */
  readonly share: (endpoint: string) => Space;
  readonly states: (endpoints: readonly string[]) => string;
  /** Returns the number of escaped keys or tombstones in a set. */
  readonly count: (set: readonly string[], what: "escapedKeys" | "tombstones") => number;
}

function poolLines(index: number, layout: PoolLayout, classes: PlanClasses, { share, states, count }: Deps): string[] {
  const { setSize, setCount } = layout;
  const data = setSize - classes.standardParity;
  const sets = Array.from({ length: setCount }, (_, s) => layout.endpoints.slice(s * setSize, (s + 1) * setSize));
  const usable = addSpace(sets.map((set) => usableSpace(set.map(share), data)));
  const raw = addSpace(layout.endpoints.map(share)).totalBytes;

  return [
    `pool ${index + 1}: ${layout.argument}`,
    `  ${counted(layout.endpoints.length, "drive")}, ${counted(setCount, "erasure set")} of ${setSize}`,
    ...protectionLines(layout, classes),
    `  ${bytesText(usable.totalBytes)} usable of ${bytesText(raw)}, ${bytesText(usable.freeBytes)} of it free`,
    ...sets.map((set, s) => `  set ${s + 1}: ${states(set)}`),
    ...escapedLines(sets.reduce((sum, set) => sum + count(set, "escapedKeys"), 0)),
    ...tombstoneLines(sets.reduce((sum, set) => sum + count(set, "tombstones"), 0)),
  ];
}

/** Returns the lines that describe the parity and the failures that it tolerates. */
export function protectionLines({ setSize }: Pick<PoolLayout, "setSize">, classes: PlanClasses): readonly string[] {
  const parity = classes.standardParity;
  const data = setSize - parity;
  const percent = ((100 * data) / setSize).toFixed(0);
  return [
    `  EC:${parity}: ${data} data + ${parity} parity shards, ${percent} % of the bytes usable` +
      ` (REDUCED_REDUNDANCY EC:${classes.reducedParity})`,
    `  in each set, ${counted(parity, "drive")} may fail for reads, ${spareForWrites(setSize, parity)} for writes`,
  ];
}

function tombstoneLines(count: number): readonly string[] {
  if (count === 0) return [];
  const what = `${counted(count, "tombstone")} of replicated deletes`;
  return [`  ${what}, which can hide keys from MinIO: sherd removes each an hour after its delete`];
}

function escapedLines(keys: number): readonly string[] {
  if (keys === 0) return [];
  const count = `${keys}${keys >= ESCAPED_COUNTED_MAX ? " or more" : ""} key${keys === 1 ? "" : "s"}`;
  return [`  ${count} that MinIO would not show: its layout cannot hold such names`];
}

/**
 * How many drives of a set may be offline while it still accepts writes. A write needs a majority and a spare shard.
 * The formula repeats `spareMajorityOf` in store/erasure/set/quorum.ts, which this layer cannot import.
 */
export function spareForWrites(setSize: number, parity: number): number {
  const spareMajority = setSize >= 4 ? Math.ceil(setSize / 2) + 1 : Math.floor(setSize / 2) + 1;
  return Math.min(parity, setSize - spareMajority);
}
