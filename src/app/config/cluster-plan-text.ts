/** Formats the output of `sherd plan` for a cluster: sets, parity, and how many nodes may be offline. */
import { counted } from "#base/core/formats/counted.ts";
import type { PoolLayout } from "./endpoints.ts";
import type { NodeEndpoints } from "./node-endpoints.ts";
import { type PlanClasses, type PlanClassesOf, protectionLines, spareForWrites } from "./plan-text.ts";

/** Returns the plan as text. `stateOf` returns the state of a local drive, or null if it is not known to be local. */
export function clusterPlanText(
  layouts: readonly PoolLayout[],
  classesOf: PlanClassesOf,
  nodes: NodeEndpoints,
  stateOf: (endpoint: string) => string | null,
): string {
  const lines = layouts.flatMap((layout, i) => poolLines(i, layout, classesOf(layout), nodes, stateOf));
  return lines.join("\n");
}

function poolLines(
  index: number,
  layout: PoolLayout,
  classes: PlanClasses,
  { hostOf }: NodeEndpoints,
  stateOf: (endpoint: string) => string | null,
): readonly string[] {
  const { endpoints, setSize, setCount } = layout;
  const sets = Array.from({ length: setCount }, (_, s) => endpoints.slice(s * setSize, (s + 1) * setSize));
  const drives = counted(endpoints.length, "drive");
  const nodes = new Set(endpoints.map((endpoint) => hostOf(endpoint).name)).size;

  const parity = classes.standardParity;
  const spare = spareForWrites(setSize, parity);
  const offlineMax = (count: number): number => nodesOffline(layout, count, hostOf);

  const largest = Math.max(...sets.flatMap((set) => drivesByNode(set, hostOf)));
  const isRaised = classes.reducedCoversNode === true && largest <= parity;
  const reducedParity = isRaised ? Math.max(classes.reducedParity, largest) : classes.reducedParity;

  const named = (endpoint: string): string => {
    const state = stateOf(endpoint);
    return state === null ? endpoint : `${endpoint} (${state})`;
  };
  return [
    `pool ${index + 1}: ${layout.argument}`,
    `  ${drives} on ${counted(nodes, "node")}, ${counted(setCount, "erasure set")} of ${setSize}`,
    ...protectionLines(layout, { ...classes, reducedParity }),
    `  any ${counted(offlineMax(parity), "node")} may be offline for reads, ${offlineMax(spare)} for writes`,
    ...sets.map((set, s) => `  set ${s + 1}: ${set.map(named).join(" ")}`),
    "",
  ];
}

type HostOf = (endpoint: string) => { readonly name: string };

/** The most nodes that may be offline, in the worst case, without any set losing more than `drives` drives. */
export function nodesOffline({ endpoints, setSize, setCount }: PoolLayout, drives: number, hostOf: HostOf): number {
  const sets = Array.from({ length: setCount }, (_, s) => endpoints.slice(s * setSize, (s + 1) * setSize));
  return Math.min(...sets.map((set) => nodesWithin(drives, set, hostOf)));
}

function drivesByNode(set: readonly string[], hostOf: HostOf): number[] {
  return [...Map.groupBy(set, (endpoint) => hostOf(endpoint).name).values()].map((own) => own.length);
}

function nodesWithin(drives: number, set: readonly string[], hostOf: HostOf): number {
  let left = drives;
  let count = 0;
  for (const own of drivesByNode(set, hostOf).sort((a, b) => b - a)) {
    left -= own;
    if (left < 0) break;
    count++;
  }
  return count;
}
