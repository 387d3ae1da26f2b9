/**
 * Translates a stretch of a walk into ranges of the key index. The two orders differ: a walk takes all of the folder
 * `a/` before `a-b`, while the index has `a-b` first, as for every character below the slash. Pure.
 */
import { compareKeys } from "#base/core/key-order.ts";

const HIGHEST = "\u{10ffff}";

export interface KeyRange {
  readonly after: string;
  /** Included; null = to the end of the bucket. */
  readonly last: string | null;
}

/**
 * The keys that a walk passes after the path `from`, up to and including `to` (null = the end). The ranges of
 * consecutive stretches cover each key once.
 */
export function rangesOfStretch(from: string, to: string | null): KeyRange[] {
  const bounds = [...new Set(["", ...boundsOf(from), ...boundsOf(to ?? "")])].sort(compareKeys);
  const isInside = (key: string | null): boolean =>
    key === null ? to === null : comesBefore(from, key) && (to === null || !comesBefore(to, key));

  // The keys between two bounds are all inside or all outside, so the last one decides.
  const ranges: KeyRange[] = [];
  for (const [i, bound] of bounds.entries()) {
    const last = bounds[i + 1] ?? null;
    if (!isInside(last)) continue;

    const adjacent = ranges.at(-1)?.last === bound ? ranges.pop() : undefined;
    ranges.push({ after: adjacent?.after ?? bound, last });
  }
  return ranges;
}

/** The places in the index at which keys change between coming before the path in a walk, and after it. */
function boundsOf(path: string): string[] {
  const bounds = [path];
  for (let at = 0; at < path.length; at++) {
    if (path.charAt(at) > "/") continue;
    const stem = path.slice(0, at);
    bounds.push(stem, `${stem}.${HIGHEST}`, `${stem}/${HIGHEST}`);
  }
  return bounds;
}

function comesBefore(a: string, b: string): boolean {
  return compareKeys(a.replaceAll("/", "\0"), b.replaceAll("/", "\0")) < 0;
}
