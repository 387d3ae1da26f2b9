/**
 * Runs a statement over a Parquet file. It reads the footer, and then only the columns and row groups that the
 * statement needs. This file and `parquet/` are loaded on first use. Throws SelectError. Source: ADR 0014.
 */
import { ParquetColumns } from "./parquet/columns.ts";
import { type RowGroup, readFooter } from "./parquet/footer.ts";
import { type GroupColumn, GroupReader } from "./parquet/group-reader.ts";
import { boundsOf } from "./parquet/logical-types.ts";
import { Shortage } from "./parquet/query-memory.ts";
import type { Leaf } from "./parquet/schema.ts";
import type { Source } from "./parquet/source.ts";
import { RowGroupFilter } from "./row-group-filter.ts";
import type { SelectRun } from "./select-run.ts";

export interface ParquetQuery {
  readonly run: SelectRun;
  /** Selects the row groups that begin between these offsets, both included. null selects all. */
  readonly range: { readonly start: number; readonly end: number } | null;
}

/** Passes the file's records to `query.run`. The caller ends the run, and disposes `source.memory`. */
export async function selectParquet(source: Source, query: ParquetQuery): Promise<void> {
  const scan = new Scan(source, query);
  for (;;) {
    await source.memory.reserve();
    try {
      return await scan.resume();
    } catch (error) {
      if (!(error instanceof Shortage)) throw error;
    }
  }
}

/** Keeps only its position between two calls of `resume`, so that all memory is free after a Shortage. */
class Scan {
  private plan: { readonly columns: ParquetColumns; readonly filter: RowGroupFilter } | null = null;
  private groupsDone = 0;
  /** The records of the next row group that the run has already. */
  private rowsDone = 0;

  constructor(
    private readonly source: Source,
    private readonly query: ParquetQuery,
  ) {}

  async resume(): Promise<void> {
    const { leaves, rowGroups } = await readFooter(this.source);
    this.plan ??= this.compile(leaves);
    const { columns, filter } = this.plan;
    const needed = leaves.filter((leaf) => columns.needs(leaf));

    let groupsSeen = 0;
    for await (const group of rowGroups) {
      groupsSeen++;
      if (groupsSeen <= this.groupsDone) continue;

      if (group.rows > 0 && this.isInRange(group)) {
        const chunks = await this.chunksOf(group, needed);
        if (mayMatch(filter, chunks)) await this.read(group, chunks);
      }
      if (this.query.run.finished) return;

      this.groupsDone++;
      this.rowsDone = 0;
    }
  }

  private compile(leaves: readonly Leaf[]): NonNullable<Scan["plan"]> {
    const { run } = this.query;
    const { statement, nowMs } = run.options;
    const columns = new ParquetColumns(statement, leaves);
    run.useColumns(columns);
    return { columns, filter: new RowGroupFilter(statement.where, columns, nowMs) };
  }

  /**
   * Returns whether a row group begins within the scan range. It also checks the number of rows against the first
   * column, which COUNT(*) would not read otherwise.
   */
  private isInRange(group: RowGroup): boolean {
    const { range } = this.query;
    const { offset } = group.chunk(0);
    return range === null || (offset >= range.start && offset <= range.end);
  }

  private async chunksOf(group: RowGroup, leaves: readonly Leaf[]): Promise<GroupColumn[]> {
    const chunks: GroupColumn[] = [];
    for (const leaf of leaves) {
      chunks.push({ leaf, chunk: group.chunk(leaf.index) });
      await this.source.pause();
    }
    return chunks;
  }

  private async read(group: RowGroup, chunks: readonly GroupColumn[]): Promise<void> {
    const { run } = this.query;
    using reader = new GroupReader(this.source, group.rows, this.rowsDone);
    await reader.open(chunks);

    while (!reader.isDone && !run.finished) {
      await reader.advance();
      await run.pushRecords(reader);
      this.rowsDone = Math.max(this.rowsDone, reader.rowsRead);
    }
  }
}

function mayMatch(filter: RowGroupFilter, chunks: readonly GroupColumn[]): boolean {
  const compared = chunks.filter(({ leaf }) => filter.leaves.has(leaf.index));
  return filter.mayMatch(new Map(compared.map(({ leaf, chunk }) => [leaf.index, boundsOf(chunk, leaf.element)])));
}
