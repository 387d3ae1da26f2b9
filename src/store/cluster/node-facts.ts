/** Compares the facts that two nodes report about themselves. */
import { counted } from "#base/core/formats/counted.ts";
import type { NodeFacts, PoolFacts } from "./hello.ts";

/**
 * Why a node with these facts cannot be used; null = it can. During a rolling restart the arguments of two nodes may
 * differ in pools that have not joined yet or are drained (ADR 0085). A node that lacks any other pool would miss its
 * keys, so it must not use the drives of a node that knows this.
 */
export function refusalOf(own: NodeFacts, other: NodeFacts): string | null {
  if (own.deployment !== "" && other.deployment !== "" && own.deployment !== other.deployment) {
    return `its drives belong to deployment ${other.deployment}, the local drives to ${own.deployment}`;
  }
  if (own.pools.length + other.pools.length === 0) return null;

  const matches = matchPools(own.pools, other.pools);
  const both = `it is configured with ${describe(other.pools)}, this node with ${describe(own.pools)}`;
  const differs = (pool: PoolFacts, i: number): boolean =>
    matches[i] !== -1 && !isSameShape(pool, other.pools[matches[i] as number]);
  if (matches.every((index) => index === -1) || own.pools.some(differs)) return both;

  const lacking = other.pools.find(({ need }, index) => need === "required" && !matches.includes(index));
  if (lacking?.setSize === 0) {
    return `it is being resized from ${lacking.argument}: start this node with the same --resize-from`;
  }
  if (lacking !== undefined) return `the pool ${lacking.argument} is in use and is missing here: ${both}`;

  // A node that is the only host takes no precautions against other writers.
  const isAlone = (pools: readonly PoolFacts[]): boolean => new Set(pools.flatMap(({ hosts }) => hosts)).size === 1;
  return isAlone(other.pools) && !isAlone(own.pools) ? `it runs without other nodes: ${both}` : null;
}

/**
 * Returns the index in `other` of each pool of `own`, or -1 if the other node does not name the pool. Pools are matched
 * by argument. Hosts and folders may be spelled differently on each node, so lists that are otherwise equal are matched
 * by position.
 */
export function matchPools(own: readonly PoolFacts[], other: readonly PoolFacts[]): number[] {
  const byArgument = own.map((pool) => other.findIndex(({ argument }) => argument === pool.argument));
  if (own.length !== other.length || byArgument.some((index, i) => index !== -1 && index !== i)) return byArgument;

  return own.map((pool, i) => {
    const isEquivalent = isSameShape(pool, other[i]) && pool.need !== "optional" && other[i]?.need !== "optional";
    return isEquivalent ? i : (byArgument[i] as number);
  });
}

/**
 * The index that the other node gives to the host with the index `host` here. Null: it names none of the host's pools.
 */
export function hostIndexAt(own: NodeFacts, other: NodeFacts, host: number): number | null {
  for (const [i, index] of matchPools(own.pools, other.pools).entries()) {
    const position = own.pools[i]?.hosts.indexOf(host) ?? -1;
    const there = other.pools[index]?.hosts[position];
    if (there !== undefined) return there;
  }
  return null;
}

function isSameShape(one: PoolFacts, other: PoolFacts | undefined): boolean {
  if (one.drives !== other?.drives) return false;
  return one.setSize === other.setSize || one.setSize === 0 || other.setSize === 0;
}

function describe(pools: readonly PoolFacts[]): string {
  const each = pools.map(({ drives, setSize, argument }) => {
    const shape = setSize === 0 ? counted(drives, "drive") : `${counted(drives, "drive")} in sets of ${setSize}`;
    return argument === "" ? shape : `${shape} (${argument})`;
  });
  return each.length === 0 ? "no drives" : each.join(" and ");
}

export interface SettingDifference {
  readonly setting: string;
  readonly own: string;
  readonly other: string;
}

/**
 * The settings that differ. One that only one node knows is ignored: two versions run side by side during an update.
 */
export function differences(own: NodeFacts, other: NodeFacts): readonly SettingDifference[] {
  return [...own.settings].flatMap(([setting, value]) => {
    const there = other.settings.get(setting);
    return there === undefined || there === value ? [] : [{ setting, own: value, other: there }];
  });
}
