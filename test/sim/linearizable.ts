/**
 * Checks whether the history of one key is linearizable. The key is a register with put, put-if-absent, delete and get.
 * An operation with an unknown outcome may take effect once, at any time after its start, or never. A failed one never
 * does. The algorithm is Wing and Gong's search with memoization.
 */

/** 0 = absent. */
export type Value = number;
export interface Operation {
  readonly kind: "put" | "create" | "delete" | "get";
  /** Written, or seen by a get. */
  value: Value;
  readonly start: number;
  /** Infinity while it has not ended, or ended unknown. */
  end: number;
  outcome: "ok" | "unknown" | "failed" | "exists";
}

/** The state after `op`, or null if it cannot have happened in `state`. */
function after(op: Operation, state: Value): Value | null {
  if (op.outcome === "exists") return state === 0 ? null : state;
  switch (op.kind) {
    case "get":
      return op.value === state ? state : null;
    case "put":
      return op.value;
    case "delete":
      return 0;
    case "create":
      return state === 0 ? op.value : null;
  }
}

/** What the search needs to know about an operation. */
export interface Spanned {
  readonly start: number;
  /** Infinity: unknown whether and when it takes effect. */
  readonly end: number;
}

/**
 * Is there an order of the operations, each within its span, in which every one does what it did? `after` gives the
 * state after an operation, or null if it cannot have happened in that state. Two states are the same if their texts
 * are.
 */
export function hasOrder<O extends Spanned, S>(
  ops: readonly O[],
  first: S,
  after: (op: O, state: S) => S | null,
): boolean {
  const seen = new Set<string>();
  const done = new Uint8Array(ops.length);
  const search = (name: bigint, state: S): boolean => {
    let firstEnd = Number.POSITIVE_INFINITY;
    for (let i = 0; i < ops.length; i++) if (done[i] === 0) firstEnd = Math.min(firstEnd, (ops[i] as O).end);
    if (firstEnd === Number.POSITIVE_INFINITY) return true;
    const { size } = seen;
    if (seen.add(`${name} ${String(state)}`).size === size) return false;
    for (let i = 0; i < ops.length; i++) {
      const op = ops[i] as O;
      const next = done[i] === 1 || op.start > firstEnd ? null : after(op, state);
      if (next === null) continue;
      done[i] = 1;
      if (search(name | (1n << BigInt(i)), next)) return true;
      done[i] = 0;
    }
    return false;
  };
  return search(0n, first);
}

export function isLinearizable(history: readonly Operation[]): boolean {
  const ops = history.filter((op) => op.outcome !== "failed" && !(op.kind === "get" && op.outcome === "unknown"));
  return hasOrder<Operation, Value>(ops, 0, after);
}

export function describeHistory(history: readonly Operation[]): string {
  return [...history]
    .sort((a, b) => a.start - b.start)
    .map(
      (op) =>
        `[${op.start}, ${op.end === Number.POSITIVE_INFINITY ? "-" : op.end}] ${op.kind} ${op.value} ${op.outcome}`,
    )
    .join("\n");
}
