/** Ranges of a compressed object without an index: only the first one reads the whole part. */
import { expect, test } from "bun:test";
import { S2_STREAM_START } from "#base/codec/s2.ts";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { contentOf } from "#domain/object/coding/content.ts";
import { copyContent } from "#domain/object/coding/pressure-aware-content.ts";
import { COMPRESSION_KEY } from "#domain/object/context/version-info.ts";

const MIB = 1024 * 1024;

/** An uncompressed block of 1 MiB. Its checksum is not checked here. */
function block(fill: number): Buffer {
  return Buffer.concat([Buffer.of(1, 4, 0, 0x10, 0, 0, 0, 0), Buffer.alloc(MIB, fill)]);
}

test("after one range, further ones read only their blocks", async () => {
  const stored = Buffer.concat([S2_STREAM_START, ...[0, 1, 2, 3].map(block)]);
  const lengths: number[] = [];
  const reader = {
    inline: null,
    version: {
      versionId: null,
      modTimeNs: 0n,
      sizeBytes: stored.length,
      parts: [{ number: 1, sizeBytes: stored.length, actualBytes: 4 * MIB }],
      metaUsr: new Map(),
      metaSys: new Map([
        [COMPRESSION_KEY, Buffer.from("klauspost/compress/s2")],
        ["X-Minio-Internal-actual-size", Buffer.from(String(4 * MIB))],
      ]),
    },
    async stream(sink: ByteSink, offset: number, length: number) {
      lengths.push(length);
      // Pieces of this length end inside the headers of blocks.
      for (let at = offset; at < offset + length; at += MIB + 9)
        await sink.write(stored.subarray(at, Math.min(at + MIB + 9, offset + length)));
    },
  };
  const transforms = { readBlocks: new BlockPool(8 * MIB), jobs: { run: async () => ({ error: 0 }) } };
  const content = await contentOf({ transforms } as never, { bucket: "b", key: "k" }, reader as never, undefined);

  const twoBytesAt = async (offset: number) => {
    const bytes = new Uint8Array(2);
    await copyContent(content, bytes, offset, undefined);
    return [...bytes];
  };
  expect(await twoBytesAt(0)).toEqual([0, 0]);
  expect(await twoBytesAt(2 * MIB - 2)).toEqual([1, 1]);
  expect(await twoBytesAt(3 * MIB - 1)).toEqual([2, 3]);
  expect(lengths).toEqual([stored.length, MIB + 8, 2 * (MIB + 8)]);
});
