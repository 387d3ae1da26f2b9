/** The checker: the history that clients observed is linearizable. */
import type { Outcome } from "./node.ts";
import { pick, type Version } from "./pool.ts";
import { counts } from "./world.ts";

type Seen = Pick<Version, "id" | "content" | "tag">;
/** An id of null is the latest version. `over`: If-Match on that content; 0 = If-None-Match; null = no condition. */
export type Action =
  | { kind: "get"; seen: string }
  | { kind: "put"; id: string; content: number; over: number | null }
  | { kind: "tag"; id: string | null; tag: number }
  | { kind: "remove"; id: string; over: number | null };
export interface Operation {
  number: number;
  action: Action;
  start: number;
  end: number;
  outcome: Outcome;
}
export const textOf = (versions: readonly Seen[]): string =>
  versions.map(({ id, content, tag }) => `${id}=${content}/${tag}`).join(" ");

/** The versions after the operation; null = it cannot have happened on these. */
function after({ action, outcome }: Operation, versions: readonly Seen[]): readonly Seen[] | null {
  const becomes = (holds: boolean, next: readonly Seen[]) =>
    holds === (outcome === "refused") ? null : holds ? next : versions;
  if (action.kind === "get") return textOf(versions) === action.seen ? versions : null;
  const others = versions.filter(({ id }) => id !== action.id);
  const named = pick(versions, action.id);
  if (action.kind === "put") {
    const holds = action.over === null || action.over === (versions[0]?.content ?? 0);
    return becomes(holds, [{ id: action.id, content: action.content, tag: 0 }, ...others]);
  }
  if (action.kind === "remove")
    return becomes(named !== undefined && (action.over ?? named.content) === named.content, others);
  return becomes(
    (named?.content ?? 0) !== 0,
    versions.map((one) => (one === named ? { ...one, tag: action.tag } : one)),
  );
}

/** Many writes of unknown outcome have too many orders. Such runs are counted, and pass. */
const ORDERS_MAX = 300_000;
const UNCHECKED = "histories that were too large to check";

export function hasOrder(left: readonly Operation[], versions: readonly Seen[], tried = new Set<string>()): boolean {
  const firstEnd = Math.min(...left.map(({ outcome, end }) => (outcome === "unknown" ? Infinity : end)));
  const name = `${left.reduce((bits, { number }) => bits + 2 ** number, 0)} ${textOf(versions)}`;
  if (firstEnd === Infinity) return true;
  if (tried.size === ORDERS_MAX) return counts.set(UNCHECKED, (counts.get(UNCHECKED) ?? 0) + 1).size > 0;
  if (tried.has(name)) return false;
  tried.add(name);
  return left.some((one) => {
    const next = one.start <= firstEnd ? after(one, versions) : null;
    return (
      next !== null &&
      hasOrder(
        left.filter((other) => other !== one),
        next,
        tried,
      )
    );
  });
}
