/** Compares the facts that two nodes report about themselves. */
import type { NodeFacts, PoolFacts } from "./hello.ts";

/** Why a node with these facts cannot be used; null = it can. */
export function refusalOf(own: NodeFacts, other: NodeFacts): string | null {
  if (own.deployment !== "" && other.deployment !== "" && own.deployment !== other.deployment)
    return `its drives belong to deployment ${other.deployment}, the local drives to ${own.deployment}`;
  const [here, there] = [shapeOf(own.pools), shapeOf(other.pools)];
  return here === there ? null : `it is configured with ${there}, this node with ${here}`;
}

function shapeOf(pools: readonly PoolFacts[]): string {
  const each = pools.map(({ drives, setSize }) => `${drives} drives in sets of ${setSize}`);
  return each.length === 0 ? "no drives" : each.join(" and ");
}

export interface Difference {
  readonly setting: string;
  readonly own: string;
  readonly other: string;
}

/**
 * The settings that differ. One that only one node knows is ignored: two versions run side by side during an update.
 */
export function differences(own: NodeFacts, other: NodeFacts): readonly Difference[] {
  return [...own.settings].flatMap(([setting, value]) => {
    const there = other.settings.get(setting);
    return there === undefined || there === value ? [] : [{ setting, own: value, other: there }];
  });
}
