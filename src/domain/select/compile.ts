/**
 * Compiles a statement to a Plan, whose closures compute values for each row. Conditions have three truth values: a
 * comparison with null or MISSING is null. WHERE selects a record only if its condition is true.
 */
import { Aggregate } from "./aggregate.ts";
import { compileExpression, type ExpressionScope } from "./compile-expression.ts";
import { SelectError } from "./values/errors.ts";
import type { Columns, Evaluate } from "./values/row.ts";
import type { Expression, SelectStatement } from "./values/statement.ts";

interface OutputColumn {
  readonly name: string;
  readonly evaluate: Evaluate;
}

export interface Plan {
  readonly where: Evaluate | null;
  /** null for `*`. */
  readonly columns: readonly OutputColumn[] | null;
  /** Aggregates to update for each record. If `isAggregated`, the output is one record, at the end of the input. */
  readonly aggregates: readonly Aggregate[];
  readonly isAggregated: boolean;
  /** The most records in the output. */
  readonly limit: number;
}

/**
 * Compiles a parsed statement for these columns. `nowMs` is the value of UTCNOW. Throws SelectError for an unknown
 * column or function, or an invalid expression.
 */
export function compileStatement(statement: SelectStatement, columns: Columns, nowMs: number): Plan {
  const scope: ExpressionScope = { columns, nowMs, aggregate: null, mayRead: true };
  const isAggregated = statement.items?.some(({ expression }) => hasAggregate(expression)) ?? false;
  const where = statement.where === null ? null : compileExpression(statement.where, scope);

  const aggregates: Aggregate[] = [];
  const inList: ExpressionScope = {
    ...scope,
    mayRead: !isAggregated,
    aggregate(name, argument) {
      const evaluate = argument === null ? null : compileExpression(argument, scope);
      const aggregate = new Aggregate(name, evaluate, columns.untyped);
      aggregates.push(aggregate);
      return () => aggregate.result();
    },
  };
  const list = statement.items?.map(({ expression, alias }, index) => ({
    name: alias ?? nameOf(expression) ?? `_${index + 1}`,
    evaluate: compileExpression(expression, inList),
  }));

  return {
    where,
    columns: list ?? null,
    aggregates,
    isAggregated,
    limit: statement.limit ?? Number.POSITIVE_INFINITY,
  };
}

function nameOf(expression: Expression): string | null {
  if (expression.kind !== "path") return null;
  const last = expression.steps.at(-1);
  return last?.kind === "name" ? last.name : null;
}

/**
 * Whether an expression contains an aggregate. It does not look for nested aggregates, which are refused when they are
 * compiled.
 */
function hasAggregate(expression: Expression): boolean {
  if (expression.kind === "aggregate") return true;
  return childrenOf(expression).some(hasAggregate);
}

function childrenOf(expression: Expression): readonly Expression[] {
  switch (expression.kind) {
    case "literal":
    case "path":
      return [];
    case "not":
    case "negate":
    case "plus":
    case "is":
    case "cast":
    case "extract":
      return [expression.operand];
    case "and":
    case "or":
    case "concat":
    case "compare":
    case "arithmetic":
      return [expression.left, expression.right];
    case "like":
      return [expression.operand, expression.pattern, ...present(expression.escape)];
    case "between":
      return [expression.operand, expression.low, expression.high];
    case "in":
      return [expression.operand, ...expression.list];
    case "case":
      return [
        ...present(expression.subject),
        ...expression.branches.flatMap(({ when, result }) => [when, result]),
        ...present(expression.otherwise),
      ];
    case "trim":
      return [expression.operand, ...present(expression.characters)];
    case "date-add":
      return [expression.quantity, expression.operand];
    case "date-diff":
      return [expression.from, expression.to];
    case "call":
      return expression.args;
    case "aggregate":
      throw new SelectError("UnsupportedSqlOperation", "An aggregate function is not allowed here.");
  }
}

function present(expression: Expression | null): readonly Expression[] {
  return expression === null ? [] : [expression];
}
