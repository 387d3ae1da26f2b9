/**
 * Decompresses a page of a Parquet file into a buffer of the size that its header gives, and stops where the data would
 * exceed it. Throws SelectError. Source: the Parquet format, "Compression"; Snappy's format description.
 */
import { CompressionCodecs } from "hyparquet/src/constants.js";
import { decodeLz4Block } from "#base/codec/lz4.ts";
import { decoded, type Format } from "#domain/object/coding/decoders.ts";
import { SelectError } from "../values/errors.ts";
import { Cursor, damaged, tooLarge } from "./cursor.ts";
import type { Pause, Source } from "./source.ts";

/** The bytes that are produced between two pauses. */
const PIECE_BYTES = 64 * 1024;
/** An LZ4 block is decoded without a pause. */
const LZ4_BYTES_MAX = 8 * 1024 * 1024;
export const UNCOMPRESSED = 0;

/**
 * Decompresses a page into `out`. `codec` is the number in the column's metadata. Throws SelectError if the codec is
 * unsupported or the page has the wrong size.
 */
export async function decompress(codec: number, packed: Uint8Array, out: Uint8Array, source: Source): Promise<void> {
  if (out.length === 0) return;

  const { pause } = source;
  const name: string = CompressionCodecs[codec] ?? `number ${codec}`;
  switch (name) {
    case "UNCOMPRESSED":
      if (packed.length !== out.length) throw wrongSize();
      return await copyInPieces(packed, out, pause);
    case "SNAPPY":
      return await snappy(new Cursor(packed), out, pause);
    case "GZIP":
      return await inThreads("gzip", packed, out, source);
    case "ZSTD":
      return await inThreads("zstd", packed, out, source);
    case "BROTLI":
      return await inThreads("brotli", packed, out, source);
    case "LZ4_RAW":
      if (Math.max(packed.length, out.length) > LZ4_BYTES_MAX) throw tooLarge("an LZ4 page is longer than 8 MiB");
      if (decodeLz4Block(packed, out, 0, 0) !== out.length) throw wrongSize();
      return;
    default:
      throw new SelectError("ParquetUnsupportedCompressionCodec", `The compression ${name} is not supported.`);
  }
}

async function inThreads(
  format: Format,
  packed: Uint8Array,
  out: Uint8Array,
  { pause, decoders }: Source,
): Promise<void> {
  const input = new Cursor(packed);
  const next = () => Promise.resolve(input.left === 0 ? null : input.take(Math.min(input.left, PIECE_BYTES)));
  await using pieces = await decoded(format, { next }, (cause) => damaged("a page is damaged", cause), decoders);

  let filled = 0;
  for (let piece = await pieces.next(); piece !== null; piece = await pieces.next()) {
    if (piece.length > out.length - filled) throw wrongSize();
    out.set(piece, filled);
    filled += piece.length;
    await pause();
  }
  if (filled !== out.length) throw wrongSize();
}

/**
 * Decompresses a Snappy block. hyparquet's decoder cannot pause, and the codec's needs a checksum, which Parquet's
 * blocks lack.
 */
async function snappy(input: Cursor, out: Uint8Array, pause: Pause): Promise<void> {
  if (input.count() !== out.length) throw wrongSize();

  let filled = 0;
  let pausedAt = 0;
  while (filled < out.length) {
    const tag = input.byte();
    if ((tag & 3) !== 0) {
      filled += snappyCopy(tag, input, out, filled);
    } else {
      const literal = snappyLiteral(tag, input);
      if (literal.length > out.length - filled) throw wrongSize();
      if (literal.length > PIECE_BYTES) await copyInPieces(literal, out.subarray(filled), pause);
      else out.set(literal, filled);
      filled += literal.length;
    }

    if (filled - pausedAt >= PIECE_BYTES) {
      pausedAt = filled;
      await pause();
    }
  }
}

function snappyLiteral(tag: number, input: Cursor): Uint8Array {
  const upper = tag >>> 2;
  return input.take(1 + (upper < 60 ? upper : littleEndian(input, upper - 59)));
}

/** Repeats earlier bytes of `out` at `at`. Returns how many. */
function snappyCopy(tag: number, input: Cursor, out: Uint8Array, at: number): number {
  const kind = tag & 3;
  const upper = tag >>> 2;
  const length = kind === 1 ? 4 + (upper & 7) : 1 + upper;
  const distance = kind === 1 ? 256 * (upper >>> 3) + input.byte() : littleEndian(input, kind === 2 ? 2 : 4);
  if (distance === 0 || distance > at) throw damaged("a page is damaged");
  if (length > out.length - at) throw wrongSize();

  for (let i = at; i < at + length; i++) out[i] = out[i - distance] as number;
  return length;
}

/** Copies to the start of `out`. One copy of the largest page would hold the thread for a tenth of a second. */
export async function copyInPieces(bytes: Uint8Array, out: Uint8Array, pause: Pause): Promise<void> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    if (at > 0) await pause();
    out.set(bytes.subarray(at, at + PIECE_BYTES), at);
  }
}

function littleEndian(input: Cursor, bytes: number): number {
  let value = 0;
  for (let i = 0; i < bytes; i++) value |= input.byte() << (8 * i);
  return value >>> 0;
}

function wrongSize(): SelectError {
  return damaged("a page has another size than its header says");
}
