/**
 * The footer of a Parquet file: its schema, and where the columns of each row group are. It stays in memory as bytes,
 * and only the parts that a query needs are decoded, one at a time. Throws SelectError. Source: parquet.thrift.
 */
import { z } from "zod";
import { Cursor, damaged, tooLarge } from "./cursor.ts";
import { type Leaf, leavesOf } from "./schema.ts";
import type { Source } from "./source.ts";
import { decodeStruct, fieldsOf, listHeader, skip, TYPE } from "./thrift.ts";

/** The footer's length, and the magic. */
const TAIL_BYTES = 8;
const MAGIC_BYTES = 4;
const SCHEMA_BYTES_MAX = 1024 * 1024;
/** The memory of a decoded schema, for each byte of the encoded one. */
const SCHEMA_EXPANSION = 32;
const CHUNK_METADATA_BYTES_MAX = 1024 * 1024;

const FILE_FIELD = { schema: 2, rowGroups: 4 };
const GROUP_FIELD = { columns: 1, rows: 3 };

const SIZE = z.bigint().min(0n).max(BigInt(Number.MAX_SAFE_INTEGER)).transform(Number);
const BYTES = z.instanceof(Uint8Array);
const CHUNK = z
  .object({
    field_3: z.object({
      field_4: z.int(),
      field_5: SIZE,
      field_7: SIZE,
      field_9: SIZE,
      field_11: SIZE.optional(),
      field_12: z.object({ field_5: BYTES.optional(), field_6: BYTES.optional() }).optional(),
    }),
  })
  .transform(({ field_3: meta }) => ({
    codec: meta.field_4,
    values: meta.field_5,
    sizeBytes: meta.field_7,
    // Some writers give 0 as the offset of a dictionary that does not exist.
    offset: Math.min(meta.field_11 || meta.field_9, meta.field_9),
    max: meta.field_12?.field_5,
    min: meta.field_12?.field_6,
  }));

/** One column of one row group. `values` includes nulls; `min` and `max` are as the file stores them. */
export type Chunk = z.infer<typeof CHUNK>;

export interface RowGroup {
  readonly rows: number;
  /** Decodes the chunk of the leaf with this index. */
  chunk(index: number): Chunk;
}

export interface Footer {
  readonly leaves: readonly Leaf[];
  /** Yields the row groups in order. It can be iterated once. */
  readonly rowGroups: AsyncIterable<RowGroup>;
}

/** Reads the schema and the row groups from the footer. Throws SelectError if it is damaged, encrypted or too large. */
export async function readFooter(source: Source): Promise<Footer> {
  const cursor = new Cursor(await footerBytes(source));

  let leaves: readonly Leaf[] | null = null;
  for (const { id, type } of fieldsOf(cursor)) {
    if (id === FILE_FIELD.rowGroups && type === TYPE.list && leaves !== null) {
      return { leaves, rowGroups: rowGroupsOf(cursor, leaves.length, source) };
    }

    const value = skip(cursor, type);
    if (id === FILE_FIELD.schema && type === TYPE.list) {
      if (value.length > SCHEMA_BYTES_MAX) throw tooLarge("its schema is longer than 1 MiB");
      source.memory.take(value.length * SCHEMA_EXPANSION);
      leaves = leavesOf(value);
    }
    await source.pause();
  }
  throw damaged("its footer lacks the schema or the row groups");
}

async function footerBytes(source: Source): Promise<Uint8Array> {
  const end = source.sizeBytes - TAIL_BYTES;
  if (end < MAGIC_BYTES) throw damaged("it is too short");

  const tail = Buffer.alloc(TAIL_BYTES);
  await source.read(tail, end);
  const magic = tail.toString("latin1", 4);
  if (magic === "PARE") throw damaged("it uses Parquet's own encryption");
  if (magic !== "PAR1") throw damaged("it does not end with PAR1");

  const length = tail.readUInt32LE(0);
  if (length > end - MAGIC_BYTES) throw damaged("its footer is longer than the file");

  source.memory.take(length);
  const bytes = new Uint8Array(length);
  await source.read(bytes, end - length);
  source.processed(length + TAIL_BYTES);
  return bytes;
}

async function* rowGroupsOf(cursor: Cursor, columns: number, source: Source): AsyncGenerator<RowGroup> {
  const { length } = listHeader(cursor);
  for (let i = 0; i < length; i++) yield await rowGroupOf(cursor, columns, source);
}

async function rowGroupOf(cursor: Cursor, columns: number, source: Source): Promise<RowGroup> {
  let starts: readonly number[] | null = null;
  let rows = -1;
  for (const { id, type } of fieldsOf(cursor)) {
    if (id === GROUP_FIELD.columns && type === TYPE.list) starts = await chunkStarts(cursor, columns, source);
    else if (id === GROUP_FIELD.rows && type === TYPE.i64) rows = Number(cursor.zigzag());
    else skip(cursor, type);
    await source.pause();
  }
  if (starts === null || rows < 0) throw damaged("a row group is not valid");

  const chunk = (index: number): Chunk => {
    const found = decodeStruct(new Cursor(cursor.bytes, starts[index]), CHUNK, "the metadata of a column");
    if (found.offset + found.sizeBytes > source.sizeBytes) throw damaged("a column lies outside of the file");
    if (found.values < rows) throw damaged("a column has fewer values than its row group has rows");
    return found;
  };
  return { rows, chunk };
}

/** Moves past a list of chunks, and returns where each begins in the footer. */
async function chunkStarts(cursor: Cursor, columns: number, source: Source): Promise<number[]> {
  if (listHeader(cursor).length !== columns) throw damaged("a row group has other columns than the schema");

  const starts: number[] = [];
  while (starts.length < columns) {
    starts.push(cursor.at);
    if (skip(cursor, TYPE.struct).length > CHUNK_METADATA_BYTES_MAX) {
      throw tooLarge("the metadata of a column is longer than 1 MiB");
    }
    await source.pause();
  }
  return starts;
}
