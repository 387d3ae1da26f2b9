/** Compares what two nodes say of themselves. */
import type { NodeFacts, PoolFacts } from "./hello.ts";

/** Why a node with these facts cannot be used; null = it can. */
export function refusalOf(own: NodeFacts, other: NodeFacts): string | null {
  if (own.deployment !== "" && other.deployment !== "" && own.deployment !== other.deployment)
    return `its drives belong to deployment ${other.deployment}, those here to ${own.deployment}`;
  const [here, there] = [shapeOf(own.pools), shapeOf(other.pools)];
  return here === there ? null : `its arguments name ${there}, those here ${here}`;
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

/** A setting that only one of them knows counts as none: nodes of two versions talk to each other during an update. */
export function differences(own: NodeFacts, other: NodeFacts): readonly Difference[] {
  return [...own.settings].flatMap(([setting, value]) => {
    const there = other.settings.get(setting);
    return there === undefined || there === value ? [] : [{ setting, own: value, other: there }];
  });
}
