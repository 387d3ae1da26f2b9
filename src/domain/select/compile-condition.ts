/**
 * Compiles comparisons, BETWEEN, IN and LIKE to closures. With `untyped`, which CSV needs, a string is compared with a
 * number by the number that its text means.
 */
import { SelectError } from "./values/errors.ts";
import { likeMatcher } from "./values/like.ts";
import type { Evaluate } from "./values/row.ts";
import type { ComparisonOperator, Expression } from "./values/statement.ts";
import { compareValues, equalValues, isAbsent, isNumeric, parseNumber, type Value } from "./values/value.ts";

type Of<K extends Expression["kind"]> = Extract<Expression, { readonly kind: K }>;
type Compile = (expression: Expression) => Evaluate;

/** Returns the truth value of a condition. null means unknown. */
export function truthOf(value: Value): boolean | null {
  if (value === true || value === false) return value;
  if (value === null || value === undefined) return null;
  throw new SelectError("InvalidDataType", "The SQL expression has a condition that is neither true nor false.");
}

const HOLDS: Readonly<Record<ComparisonOperator, (order: number) => boolean>> = {
  "=": (order) => order === 0,
  "<>": (order) => order !== 0,
  "<": (order) => order < 0,
  "<=": (order) => order <= 0,
  ">": (order) => order > 0,
  ">=": (order) => order >= 0,
};

/** The result for values that are not comparable. For the other operators it is unknown. */
const ON_MISMATCH: Readonly<Partial<Record<ComparisonOperator, boolean>>> = { "=": false, "<>": true };

export function compileCompare(
  operator: ComparisonOperator,
  left: Evaluate,
  right: Evaluate,
  untyped: boolean,
): Evaluate {
  const holds = HOLDS[operator];
  const onMismatch = ON_MISMATCH[operator] ?? null;
  return (row) => {
    const a = left(row);
    if (a === null || a === undefined) return null;
    const b = right(row);
    if (b === null || b === undefined) return null;

    if (typeof a === "object" && typeof b === "object" && onMismatch !== null && compareValues(a, b) === null) {
      return equalValues(a, b) !== onMismatch;
    }
    const order = orderOf(a, b, untyped);
    return order === null ? onMismatch : holds(order);
  };
}

/** Compares two values. Returns null if they are not comparable. */
function orderOf(a: Value, b: Value, untyped: boolean): number | null {
  if (untyped) {
    if (typeof a === "string" && isNumeric(b)) {
      const number = parseNumber(a);
      return number === null ? null : compareValues(number, b);
    }
    if (typeof b === "string" && isNumeric(a)) {
      const number = parseNumber(b);
      return number === null ? null : compareValues(a, number);
    }
  }
  return compareValues(a, b);
}

export function compileBetween(expression: Of<"between">, compiled: Compile, untyped: boolean): Evaluate {
  const operand = compiled(expression.operand);
  const low = compiled(expression.low);
  const high = compiled(expression.high);
  const { negated } = expression;

  return (row) => {
    const value = operand(row);
    const from = low(row);
    const to = high(row);
    if (isAbsent(value) || isAbsent(from) || isAbsent(to)) return null;

    const above = orderOf(value, from, untyped);
    const below = orderOf(value, to, untyped);
    if (above === null || below === null) return null;
    return (above >= 0 && below <= 0) !== negated;
  };
}

export function compileIn(expression: Of<"in">, compiled: Compile, untyped: boolean): Evaluate {
  const { negated, list } = expression;
  const operand = compiled(expression.operand);
  const members = list.map(compiled);
  const strings = list.every((e) => e.kind === "literal" && typeof e.value === "string")
    ? new Set(list.map((e) => (e as Of<"literal">).value))
    : null;

  return (row) => {
    const value = operand(row);
    if (value === null || value === undefined) return null;
    if (strings !== null && typeof value === "string") return strings.has(value) !== negated;

    let unknown = false;
    for (const member of members) {
      const candidate = member(row);
      if (candidate === null || candidate === undefined) unknown = true;
      else if (orderOf(value, candidate, untyped) === 0 || equalValues(value, candidate)) return !negated;
    }
    return unknown ? null : negated;
  };
}

/** Limit for matching one value with one pattern. */
const LIKE_STEPS_MAX = 8 * 1024 * 1024;

export function compileLike(expression: Of<"like">, compiled: Compile): Evaluate {
  const operand = compiled(expression.operand);
  const pattern = compiled(expression.pattern);
  const escapeBy = expression.escape === null ? null : compiled(expression.escape);
  const { negated } = expression;

  // The matcher of the last pattern is kept, because most patterns are constant.
  let lastPattern: string | null = null;
  let lastEscape: string | null = null;
  let matches = likeMatcher("", null);

  return (row) => {
    const value = operand(row);
    const wanted = pattern(row);
    const escapedBy = escapeBy === null ? "" : escapeBy(row);
    if (isAbsent(value) || isAbsent(wanted) || isAbsent(escapedBy)) return null;
    if (typeof value !== "string" || typeof wanted !== "string" || typeof escapedBy !== "string") {
      throw new SelectError("LikeInvalidInputs", "LIKE needs strings.");
    }

    if (wanted !== lastPattern || escapedBy !== lastEscape) {
      matches = likeMatcher(wanted, escapeBy === null ? null : escapedBy);
      lastPattern = wanted;
      lastEscape = escapedBy;
    }

    const steps = value.length * matches.stepsPerCharacter;
    if (steps > LIKE_STEPS_MAX) {
      throw new SelectError("LikeInvalidInputs", "Matching a LIKE pattern with a long value takes too many steps.");
    }
    row.spend(steps);
    return matches.test(value) !== negated;
  };
}
