/** A decoder takes its largest window from a pool before it starts, and refuses input that asks for more. */
import { expect, test } from "bun:test";
import { brotliCompressSync, deflateRawSync, gzipSync, zstdCompressSync } from "node:zlib";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import { type ByteSource, sourceOf } from "#base/core/streams/byte-stream.ts";
import { decoded, type Format } from "#domain/object/coding/decoders.ts";

const MIB = 1024 * 1024;
const broken = (): Error => new Error("broken");

async function textOf(source: ByteSource): Promise<string> {
  let text = "";
  for (let piece = await source.next(); piece !== null; piece = await source.next()) text += Buffer.from(piece);
  return text;
}

const FORMATS: Record<Format, readonly [pack: (text: string) => Uint8Array, windowBytes: number]> = {
  deflate: [deflateRawSync, 32 * 1024],
  gzip: [gzipSync, 32 * 1024],
  brotli: [brotliCompressSync, 16 * MIB],
  zstd: [zstdCompressSync, 8 * MIB],
};

test.each(Object.keys(FORMATS) as Format[])("%s waits for its window, and gives it back", async (format) => {
  const [pack, windowBytes] = FORMATS[format];
  const pool = new BlockPool(32 * MIB);
  const others = await pool.reserve(32 * MIB);

  const opening = decoded(format, sourceOf(pack("text")), broken, { pool, client: undefined });
  expect(pool.isWantedFrom("")).toBe(true);
  others[Symbol.dispose]();
  {
    await using output = await opening;
    expect(pool.lentBytes).toBeGreaterThan(windowBytes);
    expect(await textOf(output)).toBe("text");
  }
  expect(pool.lentBytes).toBe(0);
});

/** A frame of zstd with this window, and one raw block of one byte. */
function frameOf(windowLog: number): Uint8Array {
  return Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, 9, 0, 0, 0x61);
}

test.each([10, 20, 23, 24, 27, 31])("a window of 2 ** %d bytes is decoded only if it fits", async (windowLog) => {
  await using output = await decoded("zstd", sourceOf(frameOf(windowLog)), broken, undefined);
  expect(await textOf(output).catch(String)).toBe(windowLog <= 23 ? "a" : "Error: broken");
});
