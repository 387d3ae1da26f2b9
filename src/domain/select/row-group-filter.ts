/**
 * Decides from the least and greatest values of its columns whether a row group of a Parquet file can have a record
 * that WHERE selects. It knows comparisons of a column with constants, joined by AND and OR. All else may match.
 */
import { compileExpression } from "./compile-expression.ts";
import type { ParquetColumns } from "./parquet/columns.ts";
import type { Bounds } from "./parquet/logical-types.ts";
import { SelectError } from "./values/errors.ts";
import { ANY_COLUMNS, InputRow } from "./values/row.ts";
import type { ComparisonOperator, Expression } from "./values/statement.ts";
import { compareValues, type Value } from "./values/value.ts";

/** Takes the bounds of each leaf by its index. */
type MayMatch = (bounds: ReadonlyMap<number, Bounds | null>) => boolean;

const ALWAYS: MayMatch = () => true;
const MIRRORED: Readonly<Record<ComparisonOperator, ComparisonOperator>> = {
  "=": "=",
  "<>": "<>",
  "<": ">",
  "<=": ">=",
  ">": "<",
  ">=": "<=",
};
/** Each takes how the least and the greatest value compare with the constant. */
const IS_POSSIBLE: Readonly<Record<ComparisonOperator, (least: number, greatest: number) => boolean>> = {
  "=": (least, greatest) => least <= 0 && greatest >= 0,
  "<>": () => true, // NaN differs from everything, and is not within the bounds
  "<": (least) => least < 0,
  "<=": (least) => least <= 0,
  ">": (_, greatest) => greatest > 0,
  ">=": (_, greatest) => greatest >= 0,
};

export class RowGroupFilter {
  /** The indexes of the leaves whose bounds `mayMatch` needs. */
  readonly leaves = new Set<number>();
  readonly mayMatch: MayMatch;
  /** All constants together may take the steps of one record. */
  private readonly row = new InputRow();

  constructor(
    where: Expression | null,
    private readonly columns: ParquetColumns,
    private readonly nowMs: number,
  ) {
    this.mayMatch = where === null ? ALWAYS : this.compile(where);
  }

  private compile(condition: Expression): MayMatch {
    if (condition.kind === "and") return all([this.compile(condition.left), this.compile(condition.right)]);
    if (condition.kind === "or") return any([this.compile(condition.left), this.compile(condition.right)]);

    if (condition.kind === "compare") {
      const { left, operator, right } = condition;
      if (left.kind === "path") return this.comparison(left, operator, right);
      return this.comparison(right, MIRRORED[operator], left);
    }
    if (condition.kind === "between" && !condition.negated) {
      const { operand, low, high } = condition;
      return all([this.comparison(operand, ">=", low), this.comparison(operand, "<=", high)]);
    }
    if (condition.kind === "in" && !condition.negated) {
      return any(condition.list.map((item) => this.comparison(condition.operand, "=", item)));
    }

    return ALWAYS;
  }

  private comparison(column: Expression, operator: ComparisonOperator, other: Expression): MayMatch {
    const leaf = column.kind === "path" ? this.columns.flatLeafOf(column.steps) : undefined;
    const constant = leaf === undefined ? undefined : this.constantOf(other);
    if (leaf === undefined || constant === undefined) return ALWAYS;

    this.leaves.add(leaf);
    return (known) => {
      const bounds = known.get(leaf);
      const least = compareValues(bounds?.min, constant);
      const greatest = compareValues(bounds?.max, constant);
      return least === null || greatest === null || IS_POSSIBLE[operator](least, greatest);
    };
  }

  /**
   * Evaluates a constant expression. Returns undefined if the expression reads a column, or fails. A record that
   * reaches it reports that failure.
   */
  private constantOf(expression: Expression): Value {
    const columns = { ...ANY_COLUMNS, untyped: false };
    try {
      const evaluate = compileExpression(expression, { columns, nowMs: this.nowMs, aggregate: null, mayRead: false });
      return evaluate(this.row);
    } catch (error) {
      if (error instanceof SelectError) return undefined;
      throw error;
    }
  }
}

function all(parts: readonly MayMatch[]): MayMatch {
  return (bounds) => parts.every((part) => part(bounds));
}

function any(parts: readonly MayMatch[]): MayMatch {
  return (bounds) => parts.some((part) => part(bounds));
}
