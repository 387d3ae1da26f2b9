/**
 * GroupReader reads the records of one row group, from the columns that a query needs. Throws SelectError or Shortage.
 */
import type { InputRow } from "../values/row.ts";
import type { Chunk } from "./footer.ts";
import { PAGE_HEADER_BYTES_MAX, PageReader } from "./pages.ts";
import { ColumnReader, PartialRecord } from "./records.ts";
import type { Leaf } from "./schema.ts";
import type { Source } from "./source.ts";

/** The store reads and verifies whole blocks, so shorter reads cost nearly as much. */
const READ_BYTES = 1024 * 1024;
/** The characters of records that are assembled between two pauses. */
const PIECE_CHARACTERS = 64 * 1024;
/** The memory of the objects that read one column, and that of a record for each of its characters. */
const COLUMN_BYTES = 2048;
const RECORD_EXPANSION = 8;

export interface GroupColumn {
  readonly leaf: Leaf;
  readonly chunk: Chunk;
}

export class GroupReader implements Disposable {
  /** The records that have been read, including those that were skipped. */
  rowsRead = 0;
  private readonly usedBefore: number;
  private readonly columns: ColumnReader[] = [];
  private record = new PartialRecord();
  /** How many columns have added their part to the record. */
  private filled = 0;
  private needsPage = false;
  private pieceCharacters = 0;

  /** Creates a reader for one row group. The first `skipped` of the `rows` are read and dropped. */
  constructor(
    private readonly source: Source,
    private readonly rows: number,
    private readonly skipped: number,
  ) {
    this.usedBefore = source.memory.usedBytes;
  }

  get isDone(): boolean {
    return this.rowsRead >= this.rows;
  }

  async open(columns: readonly GroupColumn[]): Promise<void> {
    const { source } = this;
    source.memory.take(columns.length * COLUMN_BYTES);

    const share = Math.floor(source.memory.limitBytes / 4 / columns.length);
    const readAheadBytes = Math.max(2 * PAGE_HEADER_BYTES_MAX, Math.min(share, READ_BYTES));
    const readers = columns.map(({ leaf, chunk }) => new PageReader(source, leaf, chunk, readAheadBytes));
    for (const reader of readers) this.columns.push(new ColumnReader(reader));

    const small = readers.filter(({ chunk }) => chunk.sizeBytes <= readAheadBytes);
    for (const neighbours of neighboursOf(small)) await preload(source, neighbours);
  }

  /** Puts the next record into `row`. If it returns false and the group is not done, call `advance`. */
  next(row: InputRow): boolean {
    while (!this.isDone && this.pieceCharacters < PIECE_CHARACTERS) {
      const { record, columns } = this;
      for (; this.filled < columns.length; this.filled++) {
        this.needsPage = !(columns[this.filled] as ColumnReader).fill(record);
        if (this.needsPage) return false;
      }

      this.record = new PartialRecord();
      this.filled = 0;
      this.pieceCharacters += 1 + record.characters;
      this.rowsRead++;
      if (this.rowsRead <= this.skipped) continue;

      row.value = record.finish();
      return true;
    }
    return false;
  }

  /** Pauses, and reads the page that the next record needs. */
  async advance(): Promise<void> {
    const { memory, pause } = this.source;
    const recordBytes = this.record.characters * RECORD_EXPANSION;
    memory.take(recordBytes);

    this.pieceCharacters = 0;
    await pause();
    if (this.needsPage) await this.columns[this.filled]?.nextPage();

    memory.give(recordBytes);
  }

  [Symbol.dispose](): void {
    const { memory } = this.source;
    memory.give(memory.usedBytes - this.usedBefore);
  }
}

/** Groups the chunks that follow each other in the file, so that one read gets them all. */
function neighboursOf(readers: readonly PageReader[]): PageReader[][] {
  const groups: PageReader[][] = [];
  let start = 0;
  let end = -1;
  for (const reader of readers) {
    const { offset, sizeBytes } = reader.chunk;
    if (offset !== end || offset + sizeBytes - start > READ_BYTES) {
      groups.push([]);
      start = offset;
    }
    groups.at(-1)?.push(reader);
    end = offset + sizeBytes;
  }
  return groups;
}

async function preload(source: Source, neighbours: readonly PageReader[]): Promise<void> {
  const start = (neighbours[0] as PageReader).chunk.offset;
  const length = neighbours.reduce((sum, { chunk }) => sum + chunk.sizeBytes, 0);
  source.memory.take(length);

  const bytes = new Uint8Array(length);
  await source.read(bytes, start);
  for (const reader of neighbours) {
    const from = reader.chunk.offset - start;
    reader.preload(bytes.subarray(from, from + reader.chunk.sizeBytes));
  }
  await source.pause();
}
