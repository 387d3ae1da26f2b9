/**
 * InputRow is a record as expressions see it. Columns converts paths of the statement to functions that read a row.
 */
import { SelectError } from "./errors.ts";
import type { PathStep } from "./statement.ts";
import { isStruct, type Value } from "./value.ts";

/** Limit of the steps for one record. Other requests cannot run until all of its expressions are evaluated. */
const STEPS_MAX = 4 * 1024 * 1024;

/** The current record. The reader fills it again for each one: `fields` for CSV, `value` for JSON and Parquet. */
export class InputRow {
  /** Steps of the current record. */
  spent = 0;
  /** Characters that aggregates keep of this and earlier records. */
  keptCharacters = 0;

  /** For CSV: the record's fields, up to the last one that is needed. */
  fields: string[] = [];
  /** For JSON and Parquet: the record. */
  value: Value = undefined;

  /** Charges for characters that an expression will read. Throws if the record has taken too many steps. */
  spend(steps: number): void {
    this.spent += steps;
    if (this.spent > STEPS_MAX) {
      throw new SelectError(
        "EvaluatorInvalidArguments",
        "The SQL expression takes too many steps for a record this long.",
      );
    }
  }

  /** Lets go of the record, which may take many times the memory of its text. */
  clear(): void {
    this.fields = [];
    this.value = undefined;
  }

  /** Resets the budget. Call it before the next record is evaluated. */
  renew(): void {
    this.spent = 0;
  }
}

export type Evaluate = (row: InputRow) => Value;

export interface Columns {
  /** Whether strings are compared and calculated as the numbers that their text means. */
  readonly untyped: boolean;
  /** Returns a function that reads a path. Throws if the column cannot exist. */
  read(steps: readonly PathStep[]): Evaluate;
  /** Returns all names and values in order, for `*`. */
  all(row: InputRow): (readonly [name: string, value: Value])[];
}

/** Accepts all columns. It serves to check a statement before there is data. */
export const ANY_COLUMNS: Columns = { untyped: true, read: () => () => undefined, all: () => [] };

/** Removes the first step if it means the row: its alias or S3Object. */
export function withoutRowName(steps: readonly PathStep[], alias: string | null): readonly PathStep[] {
  const first = steps[0] as PathStep & { kind: "name" };
  const name = first.quoted ? first.name : first.name.toLowerCase();
  if (alias !== null && (name === alias || (!first.quoted && name === alias.toLowerCase()))) return steps.slice(1);
  return !first.quoted && name === "s3object" ? steps.slice(1) : steps;
}

// ---- CSV

export const POSITION = /^_(\d{1,9})$/;

export class CsvColumns implements Columns {
  readonly untyped = true;
  /** How many fields the statement needs, counted from the first. */
  fieldsNeeded = 0;
  private readonly exact: ColumnIndexes;
  private readonly anyCase: ColumnIndexes;

  constructor(
    private readonly alias: string | null,
    private readonly header: readonly string[] | null,
  ) {
    this.exact = placesOf(header ?? []);
    this.anyCase = placesOf((header ?? []).map((name) => name.toLowerCase()));
  }

  /** Compiles a reference to a CSV column. Throws SelectError unless the path names exactly one column. */
  read(path: readonly PathStep[]): Evaluate {
    const steps = withoutRowName(path, this.alias);
    const [first] = steps;
    if (steps.length !== 1 || first?.kind !== "name") {
      throw new SelectError("InvalidKeyPath", "A path into a CSV record is the name of a column.");
    }

    const index = this.indexOf(first.name, first.quoted);
    this.fieldsNeeded = Math.max(this.fieldsNeeded, index + 1);
    return (row) => row.fields[index];
  }

  all(row: InputRow): (readonly [string, Value])[] {
    return row.fields.map((field, index) => [this.header?.[index] || `_${index + 1}`, field] as const);
  }

  private indexOf(name: string, quoted: boolean): number {
    const exact = this.exact.get(name);
    const same = quoted ? exact : this.anyCase.get(name.toLowerCase());
    if (same !== undefined) {
      if (same.isRepeated) throw new SelectError("AmbiguousFieldName", "A column name matches several columns.");
      return (exact ?? same).first;
    }

    const position = POSITION.exec(name)?.[1];
    if (position === undefined) {
      throw new SelectError("MissingHeaders", "A column of the SQL expression is not in the file.");
    }
    if (Number(position) === 0) {
      throw new SelectError("InvalidColumnIndex", "The index of a column is not valid: the first is _1.");
    }
    return Number(position) - 1;
  }
}

type ColumnIndexes = ReadonlyMap<string, { readonly first: number; readonly isRepeated: boolean }>;

function placesOf(names: readonly string[]): ColumnIndexes {
  const places = new Map<string, { first: number; isRepeated: boolean }>();
  for (const [at, name] of names.entries()) {
    const known = places.get(name);
    if (known === undefined) places.set(name, { first: at, isRepeated: false });
    else known.isRepeated = true;
  }
  return places;
}

// ---- JSON

export class JsonColumns implements Columns {
  readonly untyped = false;

  /**
   * Creates the resolver for paths into a record. `rowName` is the last name of the path in FROM. It also means the row
   * if there is no alias.
   */
  constructor(
    private readonly alias: string | null,
    private readonly rowName: string | null,
  ) {}

  read(path: readonly PathStep[]): Evaluate {
    const steps = withoutRowName(path, this.alias);
    if (steps.length < path.length) return (row) => walk(row, row.value, steps, 0);

    const first = path[0] as PathStep & { kind: "name" };
    const isRow = first.name === "_1" || (this.alias === null && first.name === this.rowName);
    if (!isRow) return (row) => walk(row, row.value, path, 0);

    // A member of this name takes precedence.
    return (row) => {
      const found = member(row.value, first.name, first.quoted);
      return walk(row, found === undefined ? row.value : found, path, 1);
    };
  }

  all(row: InputRow): (readonly [string, Value])[] {
    return isStruct(row.value) ? [...row.value] : [["_1", row.value]];
  }
}

/** Follows the steps from the one at `from` on. Returns undefined where they lead nowhere. */
export function walk(row: InputRow, value: Value, steps: readonly PathStep[], from: number): Value {
  let at = value;
  for (let i = from; i < steps.length; i++) {
    const step = steps[i] as PathStep;
    if (step.kind === "name") {
      if (!step.quoted && isStruct(at) && !at.has(step.name)) row.spend(at.size); // the search reads all names
      at = member(at, step.name, step.quoted);
    } else if (step.kind === "index") {
      at = Array.isArray(at) ? (at[step.index] as Value) : undefined;
    } else {
      return undefined;
    }
    if (at === undefined) return undefined;
  }
  return at;
}

/** Returns a member by its name. The case of unquoted names is ignored if there is no exact match. */
function member(value: Value, name: string, quoted: boolean): Value {
  if (!isStruct(value)) return undefined;

  const exact = value.get(name);
  if (exact !== undefined || quoted) return exact;

  const lower = name.toLowerCase();
  for (const [key, found] of value) {
    if (key.length === name.length && key.toLowerCase() === lower) return found;
  }
  return undefined;
}
