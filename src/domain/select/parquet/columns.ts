/** ParquetColumns resolves the paths of a statement in a Parquet schema, and notes which leaves they need. */
import { SelectError } from "../values/errors.ts";
import { type Columns, type Evaluate, type InputRow, POSITION, walk, withoutRowName } from "../values/row.ts";
import type { PathStep, SelectStatement } from "../values/statement.ts";
import type { StructValue, Value } from "../values/value.ts";
import type { Leaf } from "./schema.ts";

/** A tree of the names in all paths, in lower case. `isWhole` marks where a path ends. */
interface Wanted {
  isWhole: boolean;
  readonly members: Map<string, Wanted>;
}

export class ParquetColumns implements Columns {
  readonly untyped = false;
  private readonly wanted: Wanted;
  /** The names of the record's members, in order. */
  private readonly names: readonly string[];
  private readonly exact: ReadonlySet<string>;
  private readonly anyCase: ReadonlyMap<string, string>;
  /** The index of the leaf of each member that is not nested. */
  private readonly flat = new Map<string, number>();

  constructor(
    private readonly statement: SelectStatement,
    leaves: readonly Leaf[],
  ) {
    this.wanted = { isWhole: statement.items === null, members: new Map() };
    this.exact = new Set(leaves.map(memberOf));
    this.names = [...this.exact];
    this.anyCase = new Map(this.names.toReversed().map((name) => [name.toLowerCase(), name]));
    for (const leaf of leaves) if (leaf.steps.length === 1) this.flat.set(memberOf(leaf), leaf.index);
  }

  read(path: readonly PathStep[]): Evaluate {
    const steps = this.resolve(path);

    let wanted = this.wanted;
    for (const step of steps) {
      if (step.kind !== "name") continue;
      const name = step.name.toLowerCase();
      const inner = wanted.members.get(name) ?? { isWhole: false, members: new Map() };
      wanted.members.set(name, inner);
      wanted = inner;
    }
    wanted.isWhole = true;

    return (row) => walk(row, row.value, steps, 0);
  }

  all(row: InputRow): (readonly [string, Value])[] {
    return [...(row.value as StructValue)];
  }

  /** Whether a path that was read can reach this leaf. */
  needs(leaf: Leaf): boolean {
    let wanted: Wanted | undefined = this.wanted;
    for (const step of leaf.steps) {
      // The names inside of a map are its keys, which the schema does not know.
      if (wanted.isWhole || step.kind === "map") return true;
      if (step.kind === "member") wanted = wanted.members.get(step.name.toLowerCase());
      if (wanted === undefined) return false;
    }
    return true;
  }

  /** Returns the index of the leaf that a path names, unless that is nested. */
  flatLeafOf(path: readonly PathStep[]): number | undefined {
    const [first, ...rest] = this.resolve(path);
    return first?.kind === "name" && rest.length === 0 ? this.flat.get(first.name) : undefined;
  }

  /** Returns the steps from the record on, the first with the exact name of its column. */
  private resolve(path: readonly PathStep[]): readonly PathStep[] {
    const steps = withoutRowName(path, this.statement.alias);
    const [first, ...rest] = steps;
    if (first?.kind !== "name" || this.exact.has(first.name)) return steps;

    const similar = first.quoted ? undefined : this.anyCase.get(first.name.toLowerCase());
    const name = similar ?? this.nameAt(first.name) ?? first.name;
    return [{ kind: "name", name, quoted: true }, ...rest];
  }

  /** Returns the name of the column that a position such as `_1`, the first column, stands for. */
  private nameAt(name: string): string | undefined {
    const position = Number(POSITION.exec(name)?.[1]);
    if (position === 0) {
      throw new SelectError("InvalidColumnIndex", "The index of a column is not valid: the first is _1.");
    }
    return this.names[position - 1];
  }
}

function memberOf({ steps: [first] }: Leaf): string {
  return first?.kind === "member" ? first.name : "";
}
