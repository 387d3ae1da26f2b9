/**
 * Assembles records from the columns of a Parquet file, one record at a time. Each column adds its values to the record
 * at the places that their levels name. Throws SelectError or Shortage. Source: Melnik et al., "Dremel" (2010).
 */
import { recordTooLong } from "../values/errors.ts";
import { csvText, RECORD_CHARACTERS_MAX, type StructValue, type Value } from "../values/value.ts";
import { damaged } from "./cursor.ts";
import { type Convert, converterOf } from "./logical-types.ts";
import type { Page, PageReader } from "./pages.ts";
import type { NestingStep } from "./schema.ts";

/** What each step to a value adds to the length of a record, besides its name. */
const STEP_CHARACTERS = 8;

type Container = Map<string, Value> | Value[];
/** A name in a struct, or an index in a list. */
type Slot = string | number;

export class PartialRecord {
  readonly members = new Map<string, Value>();
  /** About the length of the record as JSON. It bounds its memory, and the time to assemble it. */
  characters = 0;
  /** Where the maps are. They are lists of entries until both keys and values are there. */
  readonly maps: { readonly parent: Container; readonly slot: Slot }[] = [];

  grow(characters: number): void {
    this.characters += characters;
    if (this.characters > RECORD_CHARACTERS_MAX) throw recordTooLong();
  }

  finish(): StructValue {
    // A map is noted after the one that contains it, and must be converted before it.
    for (let map = this.maps.pop(); map !== undefined; map = this.maps.pop()) {
      const entries = valueAt(map.parent, map.slot) as readonly StructValue[];
      const struct = new Map(entries.map((entry) => [csvText(entry.get("key")), entry.get("value")]));
      put(map.parent, map.slot, struct);
    }
    return this.members;
  }
}

export class ColumnReader {
  private readonly convert: Convert;
  private readonly entryCharacters: number;
  private page: Page | null = null;
  private leftInPage = 0;
  private leftInChunk: number;
  /** The repetition level of the next entry, once it is read. Only that shows where a record ends. */
  private repetition: number | null = null;
  private isInRecord = false;
  /** For each step into a list, the index of the current element. */
  private readonly indexes: number[];

  constructor(private readonly pages: PageReader) {
    const { element, steps } = pages.leaf;
    const names = steps.map((step) => (step.kind === "member" ? step.name.length : 0));

    this.convert = converterOf(element);
    this.entryCharacters = names.reduce((sum, length) => sum + length + STEP_CHARACTERS, 0);
    this.leftInChunk = pages.chunk.values;
    this.indexes = steps.map(() => 0);
  }

  /** Adds the column's part of a record. If it returns false, call `nextPage`, and then this with the same record. */
  fill(record: PartialRecord): boolean {
    while (this.page !== null && this.leftInPage > 0) {
      this.repetition ??= this.page.repetition();
      if (this.repetition === 0 && this.isInRecord) return this.endRecord();
      if (this.repetition > 0 && !this.isInRecord) throw damaged("a record begins inside of a list");

      this.insert(record, this.page, this.repetition);
      this.repetition = null;
      this.leftInPage--;
      if (this.pages.leaf.repeats === 0) return true;
      this.isInRecord = true;
    }

    if (this.leftInChunk > 0) return false;
    if (!this.isInRecord) throw damaged("a column has fewer records than its row group");
    return this.endRecord();
  }

  async nextPage(): Promise<void> {
    this.page = null;
    this.page = await this.pages.next();
    if (this.page.entries > this.leftInChunk) throw damaged("a page has more values than its column");

    this.leftInPage = this.page.entries;
    this.leftInChunk -= this.page.entries;
  }

  private endRecord(): true {
    this.isInRecord = false;
    return true;
  }

  /** Follows the steps as far as the entry is defined, and creates the structs and lists on the way. */
  private insert(record: PartialRecord, page: Page, repetition: number): void {
    const { steps } = this.pages.leaf;
    const definition = page.definition();
    record.grow(this.entryCharacters);

    let container: Container = record.members;
    for (let depth = 0; depth < steps.length; depth++) {
      const step = steps[depth] as NestingStep;
      if (step.kind !== "member" && definition < step.exists) return;

      const slot = step.kind === "member" ? step.name : this.indexAt(depth, repetition - step.repeats);
      const inner = steps[depth + 1];
      if (definition < step.defined) {
        if (valueAt(container, slot) === undefined) put(container, slot, null);
        return;
      }

      if (inner === undefined) put(container, slot, this.value(record, page));
      else container = containerAt(record, container, slot, inner);
    }
  }

  /**
   * Advances and returns the index in the list at this depth. `beyond` is negative if the entry begins this list, 0 if
   * it adds an element, and positive inside an element.
   */
  private indexAt(depth: number, beyond: number): number {
    const index = beyond < 0 ? 0 : (this.indexes[depth] as number) + Number(beyond === 0);
    this.indexes[depth] = index;
    return index;
  }

  private value(record: PartialRecord, page: Page): Value {
    const stored = page.value();
    if (stored instanceof Uint8Array) record.grow(stored.length);
    return this.convert(stored);
  }
}

/** Returns the struct or list in a slot. The first column that reaches it creates it. */
function containerAt(record: PartialRecord, parent: Container, slot: Slot, inner: NestingStep): Container {
  const found = valueAt(parent, slot);
  if (found === null) throw damaged("its columns disagree about a null");
  if (found !== undefined) return found as Container;

  const created: Container = inner.kind === "member" ? new Map() : [];
  put(parent, slot, created);
  if (inner.kind === "map") record.maps.push({ parent, slot });
  return created;
}

function valueAt(container: Container, slot: Slot): Value {
  return Array.isArray(container) ? container[slot as number] : container.get(slot as string);
}

function put(container: Container, slot: Slot, value: Value): void {
  if (!Array.isArray(container)) container.set(slot as string, value);
  else if ((slot as number) <= container.length) container[slot as number] = value;
  else throw damaged("a list continues that has not begun");
}
