/** Data written past the page cache lies in whole pages of memory (ADR 0002). */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import { PAGE_BYTES } from "#base/sys/disk.ts";
import { appendStrideOf } from "#store/erasure/shards/block-slots.ts";

test("the slots of a block begin at pages, whatever the size of a shard", async () => {
  const codec = loadCodec();
  const pool = new BlockPool(64 * 1024 * 1024, (bytes) => codec.diskMemory(bytes));
  for (const shardBytes of [1, 65_537, 87_382, 131_072, 524_288, 1_048_576]) {
    const stride = appendStrideOf(shardBytes);
    using block = await pool.acquire(4 * stride);
    for (let slot = 0; slot < 4; slot++) expect(codec.ptr(block.bytes.subarray(slot * stride)) % PAGE_BYTES).toBe(0);
  }
});
