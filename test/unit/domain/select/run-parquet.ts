/** Runs a statement over a Parquet file in memory, and writes files that no real writer would. */
import { readFileSync } from "node:fs";
import { Semaphore } from "#base/core/semaphore.ts";
import type { OutputFormat } from "#domain/select/formats/output-format.ts";
import { QueryMemory } from "#domain/select/parquet/query-memory.ts";
import { type ParquetQuery, selectParquet } from "#domain/select/select-parquet.ts";
import { SelectRun } from "#domain/select/select-run.ts";
import { parseSelect } from "#domain/select/syntax/parser.ts";
import { fixturePath } from "../../../support/fixtures.ts";
import { JSON_OUT, NOW_MS } from "./run-select.ts";

export const MIB = 1024 * 1024;

export function parquetFixture(name: string): Uint8Array {
  return new Uint8Array(readFileSync(fixturePath(`parquet/${name}.parquet`)));
}

/** The query has paused as often as the test allows. */
export class Disconnected extends Error {}

export interface ParquetOptions {
  readonly output?: OutputFormat;
  readonly range?: ParquetQuery["range"];
  readonly budget?: Semaphore;
  readonly pausesMax?: number;
  /** Called for each read of the file. */
  readonly onRead?: (offset: number, length: number) => void;
}

export async function runParquet(sql: string, file: Uint8Array, options: ParquetOptions = {}): Promise<string> {
  let out = "";
  const run = new SelectRun({
    statement: parseSelect(sql),
    input: { kind: "parquet" },
    output: options.output ?? JSON_OUT,
    header: null,
    nowMs: NOW_MS,
    elapsedMs: () => 0,
    yieldNow: () => Promise.resolve(),
    async emit(text) {
      out += text;
    },
  });

  let pausesLeft = options.pausesMax ?? Number.POSITIVE_INFINITY;
  using memory = new QueryMemory(options.budget ?? new Semaphore(32 * MIB), undefined);
  const source = {
    sizeBytes: file.length,
    memory,
    async read(into: Uint8Array, offset: number) {
      if (offset < 0 || offset + into.length > file.length) throw new Error("a read outside of the file");
      options.onRead?.(offset, into.length);
      into.set(file.subarray(offset, offset + into.length));
    },
    processed() {},
    async pause() {
      if (--pausesLeft < 0) throw new Disconnected();
    },
  };

  await selectParquet(source, { run, range: options.range ?? null });
  await run.end();
  return out;
}

/** The query and the body of a SelectObjectContent request whose records are CSV. */
export function parquetRequest(sql: string): { query: string; body: string } {
  const formats =
    "<InputSerialization><Parquet/></InputSerialization><OutputSerialization><CSV/></OutputSerialization>";
  const expression = `<Expression>${sql}</Expression><ExpressionType>SQL</ExpressionType>`;
  return {
    query: "select=&select-type=2",
    body: `<SelectObjectContentRequest>${expression}${formats}</SelectObjectContentRequest>`,
  };
}

// ---- writing

/** A number is an i32, a bigint an i64, and an object a struct whose keys are the ids of its fields. */
type Thrift = number | bigint | string | readonly Struct[] | Struct;
export interface Struct {
  readonly [id: number]: Thrift;
}

export function varint(value: number | bigint): Buffer {
  const bytes: number[] = [];
  let rest = BigInt(value);
  for (; rest >= 128n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return Buffer.from([...bytes, Number(rest)]);
}

function encoded(value: Thrift): { type: number; bytes: Buffer } {
  if (typeof value === "number") return { type: 5, bytes: varint(2 * value) };
  if (typeof value === "bigint") return { type: 6, bytes: varint(2n * value) };
  if (typeof value === "string") return { type: 8, bytes: Buffer.concat([varint(value.length), Buffer.from(value)]) };
  if (Array.isArray(value))
    return { type: 9, bytes: Buffer.concat([Buffer.of(0xfc), varint(value.length), ...value.map(struct)]) };
  return { type: 12, bytes: struct(value as Struct) };
}

function struct(fields: Struct): Buffer {
  const parts = Object.entries(fields).flatMap(([id, value]) => {
    const { type, bytes } = encoded(value);
    return [Buffer.of(type), varint(2 * Number(id)), bytes];
  });
  return Buffer.concat([...parts, Buffer.of(0)]);
}

export function withFooter(footer: Uint8Array, data: Uint8Array = Buffer.of()): Buffer {
  return Buffer.concat([Buffer.from("PAR1"), data, footer, uint32(footer.length), Buffer.from("PAR1")]);
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

export const ENCODING = { plain: 0, rle: 3, delta: 5, deltaLengths: 6, dictionary: 8 };
export const CODEC = { snappy: 1, gzip: 2, lzo: 3, brotli: 4, zstd: 6, lz4: 7 };

export function dataPage(entries: number, body: Uint8Array, { encoding = 0, plainBytes = body.length } = {}): Buffer {
  const header = { 1: 0, 2: plainBytes, 3: body.length, 5: { 1: entries, 2: encoding, 3: 3, 4: 3 } };
  return Buffer.concat([struct(header), body]);
}

export function dictionaryPage(entries: number, body: Uint8Array): Buffer {
  return Buffer.concat([struct({ 1: 2, 2: body.length, 3: body.length, 7: { 1: entries, 2: 0 } }), body]);
}

export interface Crafted {
  /** The elements below the root, of which one is a leaf. Default: a required INT32 named "a". */
  readonly schema?: readonly Struct[];
  readonly pages?: readonly Uint8Array[];
  readonly rows?: number;
  readonly values?: number;
  readonly codec?: number;
  /** Replaces fields of the column's metadata. */
  readonly meta?: Struct;
}

/** A file with one row group and one column. */
export function craft({ schema, pages = [], rows = 1, values = rows, codec = 0, meta }: Crafted): Buffer {
  const data = Buffer.concat(pages);
  const chunk = { 3: { 4: codec, 5: BigInt(values), 7: BigInt(data.length), 9: 4n, ...meta } };
  const elements = [{ 4: "root", 5: 1 }, ...(schema ?? [{ 1: 1, 3: 0, 4: "a" }])];
  return withFooter(struct({ 2: elements, 4: [{ 1: [chunk], 3: BigInt(rows) }] }), data);
}
