/**
 * PageReader reads the pages of one column of one row group. It holds the column's dictionary, one page, and a window
 * of the bytes that follow. Throws SelectError or Shortage. Source: parquet.thrift.
 */
import { z } from "zod";
import { copyInPieces, decompress, UNCOMPRESSED } from "./codecs.ts";
import { Cursor, damaged } from "./cursor.ts";
import { type Decoder, type Dictionary, dictionaryOf, runs, valueDecoder } from "./encodings.ts";
import type { Chunk } from "./footer.ts";
import type { Leaf } from "./schema.ts";
import type { Source } from "./source.ts";
import { decodeStruct } from "./thrift.ts";

export const PAGE_HEADER_BYTES_MAX = 32 * 1024;
const RLE = 3;
const NO_BYTES = new Uint8Array(0);

const COUNT = z.int().min(0);
const DATA_V1 = z.object({ field_1: COUNT, field_2: COUNT, field_3: COUNT, field_4: COUNT }).transform((header) => ({
  entries: header.field_1,
  encoding: header.field_2,
  definitionEncoding: header.field_3,
  repetitionEncoding: header.field_4,
}));
const DATA_V2 = z
  .object({ field_1: COUNT, field_4: COUNT, field_5: COUNT, field_6: COUNT, field_7: z.boolean().default(true) })
  .transform((header) => ({
    entries: header.field_1,
    encoding: header.field_4,
    definitionBytes: header.field_5,
    repetitionBytes: header.field_6,
    isCompressed: header.field_7,
  }));
const HEADER = z
  .object({
    field_2: COUNT,
    field_3: COUNT,
    field_5: DATA_V1.optional(),
    field_7: z.object({ field_1: COUNT }).optional(),
    field_8: DATA_V2.optional(),
  })
  .transform((header) => ({
    plainBytes: header.field_2,
    packedBytes: header.field_3,
    v1: header.field_5,
    dictionaryEntries: header.field_7?.field_1,
    v2: header.field_8,
  }));

/** Each entry has two levels, and a value if its definition level is the highest. */
export interface Page {
  readonly entries: number;
  readonly repetition: Decoder<number>;
  readonly definition: Decoder<number>;
  readonly value: Decoder;
}

export class PageReader {
  private window = new Cursor(NO_BYTES);
  /** The bytes of the chunk that have been read from the file. */
  private readBytes = 0;
  private dictionary: Dictionary | null = null;
  /** What is taken from the query's memory for the window, and for the current data page. */
  private windowBytes = 0;
  private pageBytes = 0;

  constructor(
    private readonly source: Source,
    readonly leaf: Leaf,
    readonly chunk: Chunk,
    private readonly readAheadBytes: number,
  ) {}

  /** Provides all bytes of the chunk. The caller accounts for their memory. */
  preload(bytes: Uint8Array): void {
    this.window = new Cursor(bytes);
    this.readBytes = bytes.length;
  }

  /** Returns the next data page. The caller must have dropped the one before. */
  async next(): Promise<Page> {
    this.source.memory.give(this.pageBytes);
    this.pageBytes = 0;

    for (;;) {
      await this.source.pause();
      const { v1, v2, dictionaryEntries, plainBytes, packedBytes } = await this.header();
      await this.fill(packedBytes);
      const packed = new Cursor(this.window.take(packedBytes));

      let page: Page | null = null;
      if (v1 !== undefined) page = await this.pageV1(v1, packed, plainBytes);
      else if (v2 !== undefined) page = await this.pageV2(v2, packed, plainBytes);
      else if (dictionaryEntries !== undefined) await this.readDictionary(dictionaryEntries, packed, plainBytes);

      if (this.window.left === 0) this.dropWindow();
      if (page !== null) return page;
    }
  }

  private async header(): Promise<z.infer<typeof HEADER>> {
    const left = this.window.left + this.chunk.sizeBytes - this.readBytes;
    if (left === 0) throw damaged("a column has fewer values than its metadata says");

    const length = Math.min(left, PAGE_HEADER_BYTES_MAX);
    await this.fill(length);
    const { bytes, at } = this.window;
    const cursor = new Cursor(bytes.subarray(at, at + length));
    const header = decodeStruct(cursor, HEADER, "the header of a page");

    this.window.advance(cursor.at);
    this.source.processed(cursor.at);
    return header;
  }

  private async readDictionary(entries: number, packed: Cursor, plainBytes: number): Promise<void> {
    if (this.dictionary !== null) throw damaged("a column has two dictionaries");

    const bytes = this.allocate(plainBytes);
    await decompress(this.chunk.codec, packed.bytes, bytes, this.source);
    this.dictionary = await dictionaryOf(bytes, entries, this.leaf.element, this.source);
  }

  /** Decodes a data page of version 1. The levels are compressed with the values, and each has its length before it. */
  private async pageV1(header: z.infer<typeof DATA_V1>, packed: Cursor, plainBytes: number): Promise<Page> {
    const page = new Cursor(this.allocate(plainBytes));
    await decompress(this.chunk.codec, packed.bytes, page.bytes, this.source);

    const levels = (highest: number, encoding: number): Uint8Array => {
      if (highest === 0) return NO_BYTES;
      if (encoding !== RLE) throw damaged("its levels have an obsolete encoding");
      return page.take(page.uint32());
    };
    const repetition = levels(this.leaf.repeats, header.repetitionEncoding);
    const definition = levels(this.leaf.defined, header.definitionEncoding);
    return await this.pageOf(header, repetition, definition, page);
  }

  /** Decodes a data page of version 2. The levels are never compressed. */
  private async pageV2(header: z.infer<typeof DATA_V2>, packed: Cursor, plainBytes: number): Promise<Page> {
    const page = new Cursor(this.allocate(plainBytes));
    const repetition = page.take(header.repetitionBytes);
    const definition = page.take(header.definitionBytes);
    await copyInPieces(packed.take(page.at), page.bytes, this.source.pause);

    const codec = header.isCompressed ? this.chunk.codec : UNCOMPRESSED;
    await decompress(codec, packed.take(packed.left), page.bytes.subarray(page.at), this.source);
    return await this.pageOf(header, repetition, definition, page);
  }

  private async pageOf(
    { entries, encoding }: { readonly entries: number; readonly encoding: number },
    repetition: Uint8Array,
    definition: Uint8Array,
    values: Cursor,
  ): Promise<Page> {
    const { element, repeats, defined } = this.leaf;
    this.pageBytes = values.bytes.length;
    return {
      entries,
      repetition: levelDecoder(repetition, repeats),
      definition: levelDecoder(definition, defined),
      value: await valueDecoder(values, { encoding, element, dictionary: this.dictionary }, this.source.pause),
    };
  }

  private allocate(plainBytes: number): Uint8Array {
    this.source.memory.take(plainBytes);
    this.source.processed(plainBytes);
    return new Uint8Array(plainBytes);
  }

  /** Reads until the window has at least `length` bytes. */
  private async fill(length: number): Promise<void> {
    const kept = this.window.bytes.subarray(this.window.at);
    if (length <= kept.length) return;

    const available = kept.length + this.chunk.sizeBytes - this.readBytes;
    if (length > available) throw damaged("a page is longer than its column");

    const windowBytes = Math.min(available, Math.max(length, this.readAheadBytes));
    this.dropWindow();
    this.source.memory.take(windowBytes);
    this.windowBytes = windowBytes;

    const bytes = new Uint8Array(windowBytes);
    bytes.set(kept);
    await this.source.read(bytes.subarray(kept.length), this.chunk.offset + this.readBytes);
    this.readBytes += windowBytes - kept.length;
    this.window = new Cursor(bytes);
  }

  private dropWindow(): void {
    this.source.memory.give(this.windowBytes);
    this.windowBytes = 0;
    this.window = new Cursor(NO_BYTES);
  }
}

function levelDecoder(bytes: Uint8Array, highest: number): Decoder<number> {
  if (highest === 0) return () => 0;

  const levels = runs(new Cursor(bytes), 32 - Math.clz32(highest));
  return () => {
    const level = levels();
    if (level > highest) throw damaged("a level is higher than the schema allows");
    return level;
  };
}
