/** The difference between two texts by lines, from their longest common subsequence. */

const CONTEXT_LINES = 2;
/** Larger texts are shown as wholly replaced. A policy has 20 KiB at most, so only a paste by mistake gets there. */
const CELLS_MAX = 4_000_000;

export interface DiffLine {
  readonly kind: "same" | "removed" | "added" | "skipped";
  readonly text: string;
}

/** Returns the changed lines with their context. A run of other lines becomes one line of the kind "skipped". */
export function diffLines(before: string, after: string): DiffLine[] {
  const lines = aligned(before.split("\n"), after.split("\n"));
  const isShown = (i: number): boolean =>
    lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(({ kind }) => kind !== "same");

  return lines.flatMap((line, i): DiffLine[] => {
    if (isShown(i)) return [line];
    return i === 0 || isShown(i - 1) ? [{ kind: "skipped", text: "…" }] : [];
  });
}

/** Returns a function that gives the length of the longest common subsequence of the lines from `i` and `j` on. */
function commonLengths(old: readonly string[], next: readonly string[]): (i: number, j: number) => number {
  const width = next.length + 1;
  if ((old.length + 1) * width > CELLS_MAX) return () => 0;

  const table = new Uint16Array((old.length + 1) * width);
  const common = (i: number, j: number): number => table[i * width + j] ?? 0;

  for (let i = old.length - 1; i >= 0; i--) {
    for (let j = next.length - 1; j >= 0; j--) {
      const isSame = old[i] === next[j];
      table[i * width + j] = isSame ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }

  return common;
}

function aligned(old: readonly string[], next: readonly string[]): DiffLine[] {
  const common = commonLengths(old, next);

  const kindAt = (i: number, j: number): DiffLine["kind"] => {
    if (old[i] === next[j]) return "same";
    const isRemoved = j === next.length || (i < old.length && common(i + 1, j) >= common(i, j + 1));
    return isRemoved ? "removed" : "added";
  };

  const lines: DiffLine[] = [];
  for (let i = 0, j = 0; i < old.length || j < next.length; ) {
    const kind = kindAt(i, j);
    lines.push({ kind, text: (kind === "added" ? next[j] : old[i]) ?? "" });
    if (kind !== "added") i++;
    if (kind !== "removed") j++;
  }

  return lines;
}
