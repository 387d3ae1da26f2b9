/**
 * Aggregate computes COUNT, SUM, AVG, MIN or MAX over the selected records. null and MISSING are skipped. Without any
 * value, COUNT is 0 and the others are null.
 */
import { calculate, floatOf, type Numeric, numericOf } from "./values/arithmetic.ts";
import { SelectError } from "./values/errors.ts";
import type { Evaluate, InputRow } from "./values/row.ts";
import type { AggregateName } from "./values/statement.ts";
import { compareValues, Float, parseNumber, type Value } from "./values/value.ts";

export class Aggregate {
  private count = 0;
  private total: Numeric = 0;
  private extreme: Value = null;

  /** If `argument` is null, all records count, as for COUNT(*). `untyped`: see compile-condition.ts. */
  constructor(
    private readonly name: AggregateName,
    private readonly argument: Evaluate | null,
    private readonly untyped: boolean,
  ) {}

  add(row: InputRow): void {
    if (this.argument === null) {
      this.count++;
      return;
    }

    const value = this.argument(row);
    if (value === null || value === undefined) return;

    this.count++;
    if (this.name === "sum" || this.name === "avg") {
      this.total = calculate("+", this.total, numericOf(value, this.untyped));
    } else if (this.name !== "count") {
      this.compare(value);
    }
  }

  private compare(given: Value): void {
    const value = this.untyped && typeof given === "string" ? (parseNumber(given) ?? given) : given;
    if (value instanceof Float && Number.isNaN(value.value)) return; // it has no order

    if (this.extreme === null) {
      this.extreme = value;
      return;
    }

    const order = compareValues(value, this.extreme);
    if (order === null) {
      throw new SelectError("IncorrectSqlFunctionArgumentType", "MIN and MAX need values of one kind.");
    }
    if (this.name === "min" ? order < 0 : order > 0) this.extreme = value;
  }

  result(): Value {
    switch (this.name) {
      case "count":
        return this.count;
      case "sum":
        return this.count === 0 ? null : this.total;
      case "avg":
        return this.count === 0 ? null : new Float(floatOf(this.total) / this.count);
      case "min":
      case "max":
        return this.extreme;
    }
  }
}
