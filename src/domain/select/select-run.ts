/**
 * SelectRun evaluates a statement over input that arrives in pieces. It yields to other requests after working for
 * SLICE_MS. Meanwhile it holds one piece of the input and one block of the output, and reports their size. Only one
 * run at a time has a parsed record. Throws SelectError.
 */

import { compileStatement, type Plan } from "./compile.ts";
import { truthOf } from "./compile-condition.ts";
import { type CsvInput, CsvReader } from "./formats/csv-reader.ts";
import { JsonReader } from "./formats/json-reader.ts";
import { type OutputFormat, type OutputRecord, recordWriter } from "./formats/output-format.ts";
import { SelectError } from "./values/errors.ts";
import { ANY_COLUMNS, type Columns, CsvColumns, InputRow, JsonColumns } from "./values/row.ts";
import type { SelectStatement } from "./values/statement.ts";
import { detached } from "./values/value.ts";

interface CsvSource {
  readonly kind: "csv";
  readonly header: "USE" | "IGNORE" | "NONE";
  readonly csv: CsvInput;
}

interface JsonSource {
  readonly kind: "json";
  readonly type: "LINES" | "DOCUMENT";
}

interface ParquetSource {
  readonly kind: "parquet";
}

export type InputFormat = CsvSource | JsonSource | ParquetSource;

export interface RecordReader {
  /** Puts the next record into `row`. Returns false if the piece of the input has no further one. */
  next(row: InputRow): boolean;
}

export interface SelectRunOptions {
  readonly statement: SelectStatement;
  readonly input: InputFormat;
  readonly output: OutputFormat;
  /** Column names if the header is not in the input, otherwise null. */
  readonly header: readonly string[] | null;
  readonly nowMs: number;
  readonly elapsedMs: () => number;
  /** Yields to other requests. Throws if the client has disconnected. */
  readonly yieldNow: () => Promise<void>;
  /** Takes a block of the output. */
  readonly emit: (text: string) => Promise<void>;
  /** Takes the change in the bytes that the run holds, before it waits. */
  readonly holdsMore?: (bytes: number) => void;
}

const PIECE_BYTES = 64 * 1024;
const BLOCK_CHARACTERS = 64 * 1024;
/** Bytes of memory for a character of input, one of output with its UTF-8, and a column of a header. */
const HELD = { input: 2, output: 4, column: 256 };
const SLICE_MS = 0.5;
/** If a slice takes longer, the clock is read after each record. */
const LONG_MS = 2;
const RECORDS_PER_CLOCK_READ = 16;
/** After a record with more steps, the clock is read at once. */
const STEPS_PER_CLOCK_READ = 8 * 1024;
/**
 * The work that all expressions may do together: STEPS_FREE, and STEPS_PER_CHARACTER for each character of the input. A
 * step is a character that an expression reads.
 */
const STEPS_FREE = 64 * 1024 * 1024;
const STEPS_PER_CHARACTER = 256;

export class SelectRun {
  /** Whether LIMIT is reached, so that no more input is needed. */
  finished = false;
  private readonly decoder = new TextDecoder("utf-8", { fatal: true });
  private readonly row = new InputRow();
  private readonly csv: CsvReader | null;
  private readonly json: JsonReader | null;
  private readonly write: (members: OutputRecord) => string;
  private plan: Plan | null = null;
  private columns: Columns | null = null;
  private headerDue: boolean;
  private answered = 0;
  private recordsPerClockRead = RECORDS_PER_CLOCK_READ;
  private block = "";
  /** The output since the run last waited. It consists of parts of the input. */
  private fresh = "";
  private headerBytes = 0;
  private heldBytes = 0;
  private sliceStarted = 0;
  private stepsLeft = STEPS_FREE;

  constructor(readonly options: SelectRunOptions) {
    const { input, statement } = options;
    this.csv = input.kind === "csv" ? new CsvReader(input.csv) : null;
    this.json = input.kind === "json" ? new JsonReader(statement.from) : null;
    this.write = recordWriter(options.output);

    this.headerDue = input.kind === "csv" && input.header !== "NONE" && options.header === null;
    if (statement.limit === 0) this.finished = true;
    if (!this.headerDue && input.kind !== "parquet") this.begin(options.header);
  }

  /** Compiles the statement for these columns. For Parquet, call it once before `pushRecords`. */
  useColumns(columns: Columns): Plan {
    this.plan = compileStatement(this.options.statement, columns, this.options.nowMs);
    this.columns = columns;
    return this.plan;
  }

  /** Takes a piece of an input that is not text. Its records have about PIECE_BYTES characters together. */
  async pushRecords(reader: RecordReader): Promise<void> {
    this.stepsLeft += STEPS_PER_CHARACTER * PIECE_BYTES;
    await this.takeAll(reader);
  }

  /** Processes the next bytes of the input. Throws SelectError if they cannot be parsed or the statement fails. */
  async push(bytes: Uint8Array): Promise<void> {
    this.sliceStarted = this.options.elapsedMs();
    for (let at = 0; at < bytes.length && !this.finished; at += PIECE_BYTES) {
      await this.read(this.decoded(bytes.subarray(at, at + PIECE_BYTES), true));
      await this.pause();
    }
  }

  /** Processes the rest of the input, and writes the aggregates. Throws like `push`. */
  async end(): Promise<void> {
    if (!this.finished && this.options.input.kind !== "parquet") {
      const rest = this.decoded(new Uint8Array(0), false);
      this.csv?.end();
      this.json?.end();
      await this.read(rest);
    }

    // An input without records has no header, so that columns cannot be missing.
    const plan = this.plan ?? compileStatement(this.options.statement, ANY_COLUMNS, this.options.nowMs);
    if (plan.isAggregated && plan.limit > 0) {
      const members = (plan.columns ?? []).map(({ name, evaluate }) => [name, evaluate(this.row)] as const);
      this.fresh += this.write(members);
      this.settle();
    }
    await this.flush();
  }

  private decoded(bytes: Uint8Array, stream: boolean): string {
    try {
      return this.decoder.decode(bytes, { stream });
    } catch (cause) {
      throw new SelectError(
        "InvalidTextEncoding",
        "The encoding is not valid: only UTF-8 is supported.",
        {},
        { cause },
      );
    }
  }

  private begin(header: readonly string[] | null): void {
    const { statement, input } = this.options;
    this.headerDue = false;
    this.headerBytes = (header ?? []).reduce((sum, name) => sum + HELD.column + 2 * HELD.input * name.length, 0);

    const columns = input.kind === "csv" ? new CsvColumns(statement.alias, header) : jsonColumns(statement);
    const plan = this.useColumns(columns);
    if (this.csv !== null && columns instanceof CsvColumns) {
      this.csv.fieldsNeeded = plan.columns === null ? Number.POSITIVE_INFINITY : Math.max(1, columns.fieldsNeeded);
    }
  }

  private async read(text: string): Promise<void> {
    const reader = this.csv ?? (this.json as JsonReader);
    if (text !== "") reader.push(text);
    this.stepsLeft += STEPS_PER_CHARACTER * text.length;
    await this.takeAll(reader);
  }

  private async takeAll(reader: RecordReader): Promise<void> {
    for (let rowsRead = 1; !this.finished && reader.next(this.row); rowsRead++) {
      if (this.headerDue) this.begin((this.options.input as CsvSource).header === "USE" ? [...this.row.fields] : null);
      else this.take();

      if (this.block.length + this.fresh.length >= BLOCK_CHARACTERS) {
        this.settle();
        await this.flush();
      }

      const isDue = rowsRead % this.recordsPerClockRead === 0 || this.row.spent > STEPS_PER_CLOCK_READ;
      if (isDue && this.isSliceOver()) {
        this.settle();
        await this.pause();
      }
    }
    this.settle();
  }

  /** Lets go of the last record, and reports what the run still holds. Call it before the run waits. */
  private settle(): void {
    this.row.clear();
    this.block += detached(this.fresh);
    this.fresh = "";

    const input = ((this.csv ?? this.json)?.heldCharacters ?? 0) + this.row.keptCharacters;
    const bytes = this.headerBytes + input * HELD.input + this.block.length * HELD.output;
    this.options.holdsMore?.(bytes - this.heldBytes);
    this.heldBytes = bytes;
  }

  /** Whether the slice is over. Adapts how often the clock is read to how long records take. */
  private isSliceOver(): boolean {
    const tookMs = this.options.elapsedMs() - this.sliceStarted;
    if (tookMs <= SLICE_MS) return false;
    this.recordsPerClockRead = tookMs > LONG_MS ? 1 : Math.min(2 * this.recordsPerClockRead, RECORDS_PER_CLOCK_READ);
    return true;
  }

  /** Yields to other requests if the slice is over. */
  async pause(): Promise<void> {
    if (this.options.elapsedMs() - this.sliceStarted <= SLICE_MS) return;
    await this.options.yieldNow();
    this.sliceStarted = this.options.elapsedMs();
  }

  /** Evaluates the statement for one record. */
  private take(): void {
    const { row } = this;
    const plan = this.plan as Plan;
    this.stepsLeft -= row.spent; // steps of the record before
    if (this.stepsLeft < 0) {
      throw new SelectError("EvaluatorInvalidArguments", "The SQL expression takes too many steps for its input.");
    }

    row.renew();
    if (plan.where !== null && truthOf(plan.where(row)) !== true) return;
    if (plan.isAggregated) {
      for (const aggregate of plan.aggregates) aggregate.add(row);
      return;
    }

    this.fresh += this.write(
      plan.columns === null
        ? (this.columns as Columns).all(row)
        : plan.columns.map(({ name, evaluate }) => [name, evaluate(row)] as const),
    );
    this.answered++;
    if (this.answered >= plan.limit) this.finished = true;
  }

  private async flush(): Promise<void> {
    if (this.block === "") return;

    const { block } = this;
    this.block = "";
    await this.options.emit(block);
    this.sliceStarted = this.options.elapsedMs();
  }
}

function jsonColumns(statement: SelectStatement): JsonColumns {
  const last = statement.from.at(-1);
  return new JsonColumns(statement.alias, last?.kind === "name" ? last.name : null);
}

/** Returns the column names in the first record. null if more bytes are needed. */
export function headerOf(bytes: Uint8Array, format: CsvInput, isWhole: boolean): readonly string[] | null {
  const reader = new CsvReader(format);
  const row = new InputRow();
  reader.push(new TextDecoder("utf-8").decode(bytes, { stream: true }));
  if (isWhole) reader.end();

  if (reader.next(row)) return row.fields;
  return isWhole ? [] : null;
}
