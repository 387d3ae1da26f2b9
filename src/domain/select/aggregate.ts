/**
 * Aggregate computes COUNT, SUM, AVG, MIN or MAX over the selected records. null and MISSING are skipped. Without any
 * value, COUNT is 0 and the others are null.
 */
import { calculate, floatOf, type Numeric, numericOf } from "./values/arithmetic.ts";
import { resultTooLong, SelectError } from "./values/errors.ts";
import type { Evaluate, InputRow } from "./values/row.ts";
import type { AggregateName } from "./values/statement.ts";
import { compareValues, detached, Float, parseNumber, RECORD_CHARACTERS_MAX, type Value } from "./values/value.ts";

export class Aggregate {
  private count = 0;
  private total: Numeric = 0;
  private extreme: Value = null;

  /**
   * Creates an aggregate. If `argument` is null, all records count, as for COUNT(*). See compile-condition.ts for
   * `untyped`.
   */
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
      this.compare(value, row);
    }
  }

  private compare(given: Value, row: InputRow): void {
    const value = this.untyped && typeof given === "string" ? (parseNumber(given) ?? given) : given;
    if (value instanceof Float && Number.isNaN(value.value)) return; // it has no order

    // The first value is compared with itself, so that no list or object is ever kept.
    const order = compareValues(value, this.extreme ?? value);
    if (order === null) {
      throw new SelectError("IncorrectSqlFunctionArgumentType", "MIN and MAX need values of one kind.");
    }

    const isBeyond = this.name === "min" ? order < 0 : order > 0;
    if (isBeyond || this.extreme === null) this.extreme = typeof value === "string" ? this.kept(value, row) : value;
  }

  /** Returns the text that replaces the extreme. Those of all aggregates must fit into one record. */
  private kept(text: string, row: InputRow): string {
    row.keptCharacters += text.length - (typeof this.extreme === "string" ? this.extreme.length : 0);
    if (row.keptCharacters > RECORD_CHARACTERS_MAX) throw resultTooLong();
    return detached(text);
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
