/**
 * Decompresses a page of a Parquet file into a buffer of the size that its header gives, and stops where the data would
 * exceed it. Throws SelectError. Source: the Parquet format, "Compression"; Snappy's format description.
 */
import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createZstdDecompress } from "node:zlib";
import { CompressionCodecs } from "hyparquet/src/constants.js";
import { decodeLz4Block } from "../../codec/lz4.ts";
import { throughTransform } from "../../object/coding/transform-source.ts";
import { SelectError } from "../values/errors.ts";
import { Cursor, damaged, tooLarge } from "./cursor.ts";
import type { Pause } from "./source.ts";

/** The bytes that are produced between two pauses. */
const PIECE_BYTES = 64 * 1024;
/** An LZ4 block is decoded without a pause. */
const LZ4_BYTES_MAX = 8 * 1024 * 1024;
export const UNCOMPRESSED = 0;

/** Fills `out`. `codec` is the number in the column's metadata. */
export async function decompress(codec: number, packed: Uint8Array, out: Uint8Array, pause: Pause): Promise<void> {
  if (out.length === 0) return;

  const options = { chunkSize: PIECE_BYTES };
  const name: string = CompressionCodecs[codec] ?? `number ${codec}`;
  switch (name) {
    case "UNCOMPRESSED":
      if (packed.length !== out.length) throw wrongSize();
      return out.set(packed);
    case "SNAPPY":
      return await snappy(new Cursor(packed), out, pause);
    case "GZIP":
      return await inThreads(createGunzip(options), packed, out, pause);
    case "ZSTD":
      return await inThreads(createZstdDecompress(options), packed, out, pause);
    case "BROTLI":
      return await inThreads(createBrotliDecompress(options), packed, out, pause);
    case "LZ4_RAW":
      if (Math.max(packed.length, out.length) > LZ4_BYTES_MAX) throw tooLarge("an LZ4 page is longer than 8 MiB");
      if (decodeLz4Block(packed, out, 0, 0) !== out.length) throw wrongSize();
      return;
    default:
      throw new SelectError("ParquetUnsupportedCompressionCodec", `The compression ${name} is not supported.`);
  }
}

async function inThreads(transform: Transform, packed: Uint8Array, out: Uint8Array, pause: Pause): Promise<void> {
  const input = new Cursor(packed);
  const next = () => Promise.resolve(input.left === 0 ? null : input.take(Math.min(input.left, PIECE_BYTES)));
  await using pieces = throughTransform({ next }, transform, (cause) => damaged("a page is damaged", cause));

  let filled = 0;
  for (let piece = await pieces.next(); piece !== null; piece = await pieces.next()) {
    if (piece.length > out.length - filled) throw wrongSize();
    out.set(piece, filled);
    filled += piece.length;
    await pause();
  }
  if (filled !== out.length) throw wrongSize();
}

/** hyparquet's decoder cannot pause, and the codec's needs a checksum, which Parquet's blocks lack. */
async function snappy(input: Cursor, out: Uint8Array, pause: Pause): Promise<void> {
  if (input.count() !== out.length) throw wrongSize();

  let filled = 0;
  while (filled < out.length) {
    const pauseAt = Math.min(out.length, filled + PIECE_BYTES);
    while (filled < pauseAt) filled += snappyElement(input, out, filled);
    await pause();
  }
}

/** Decodes a literal or a copy to `out` at `at`. Returns its length. */
function snappyElement(input: Cursor, out: Uint8Array, at: number): number {
  const tag = input.byte();
  const kind = tag & 3;
  const upper = tag >>> 2;

  if (kind === 0) {
    const length = 1 + (upper < 60 ? upper : littleEndian(input, upper - 59));
    if (length > out.length - at) throw wrongSize();
    out.set(input.take(length), at);
    return length;
  }

  const length = kind === 1 ? 4 + (upper & 7) : 1 + upper;
  const distance = kind === 1 ? 256 * (upper >>> 3) + input.byte() : littleEndian(input, kind === 2 ? 2 : 4);
  if (distance === 0 || distance > at) throw damaged("a page is damaged");
  if (length > out.length - at) throw wrongSize();
  for (let i = at; i < at + length; i++) out[i] = out[i - distance] as number;
  return length;
}

function littleEndian(input: Cursor, bytes: number): number {
  let value = 0;
  for (let i = 0; i < bytes; i++) value |= input.byte() << (8 * i);
  return value >>> 0;
}

function wrongSize(): SelectError {
  return damaged("a page has another size than its header says");
}
