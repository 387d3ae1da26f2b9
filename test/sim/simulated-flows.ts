/**
 * SimulatedFlows: downloads on `Drive.readFrames`, so that planning, hedging and abandoning run under simulation. Like
 * a thread of the codec, it awaits one read at a time, cannot be interrupted in it, and says nothing about why it
 * failed.
 */
import { HASH_BYTES } from "#base/codec/bitrot.ts";
import type { Codec } from "#base/codec/native.ts";
import { assert } from "#base/core/assert.ts";
import type { SentOnLoan, SocketLoan } from "#base/core/streams/byte-stream.ts";
import { whenBuffersFreed } from "#store/storage/drive/drive.ts";
import {
  type AwaitedRead,
  type Download,
  type DownloadPlan,
  type Flows,
  NOTHING_SENT,
  type SliceResult,
  sliceBytesOf,
} from "#store/storage/drive/flows.ts";

export class SimulatedFlows implements Flows {
  /** Downloads so far, and those that were not closed. */
  started = 0;
  open = 0;

  constructor(private readonly codec: Codec) {}

  download(plan: DownloadPlan): Download {
    this.started++;
    this.open++;
    return new SimulatedDownload(this.codec, plan, () => this.open--);
  }
}

class SimulatedDownload implements Download {
  awaited: AwaitedRead | null = null;
  private at: number;
  private tickets = 0;
  private isOver = false;

  constructor(
    private readonly codec: Codec,
    private readonly plan: DownloadPlan,
    readonly close: () => void,
  ) {
    this.at = plan.from;
  }

  async slice(memory: Uint8Array, blocks: number, loan: SocketLoan | null): Promise<SliceResult> {
    const { blockBytes, to } = this.plan;
    assert(loan === null && !this.isOver && this.at < to, "a simulated download has no socket, and bytes left");
    assert(memory.length >= sliceBytesOf(this.plan, blocks), "the memory holds the slice");

    const from = this.at % blockBytes;
    let bytes = 0;
    for (let count = 0; count < blocks && this.at < to && !this.isOver; count++) {
      const index = Math.floor(this.at / blockBytes);
      if (!(await this.readBlock(index, memory.subarray(count * blockBytes)))) break;

      const end = Math.min(to, (index + 1) * blockBytes);
      bytes += end - this.at;
      this.at = end;
    }

    return { sent: NOTHING_SENT, unsent: memory.subarray(from, from + bytes), hasFailed: this.isOver };
  }

  private async readBlock(index: number, into: Uint8Array): Promise<boolean> {
    const { k, m, blockBytes, partBytes, sources } = this.plan;
    const shardBytes = Math.ceil(Math.min(blockBytes, partBytes - index * blockBytes) / k);
    const stride = HASH_BYTES + shardBytes;
    const slots = new Uint8Array(new ArrayBuffer(Math.max(1024, (k + m) * stride)));
    const slotOf = (shard: number): Uint8Array => slots.subarray(shard * stride, (shard + 1) * stride);

    const offset = index * (HASH_BYTES + Math.ceil(blockBytes / k));
    const reads = sources.map(({ shard, drive, file }) => ({
      shard,
      response: drive.readFrames(file, [{ slot: slotOf(shard), offset }]),
    }));

    for (const { shard, response } of reads) {
      this.awaited = { ticket: ++this.tickets, shard };
      const outcome = await response;
      await whenBuffersFreed(outcome);
      this.awaited = null;

      if (this.isOver) into.fill(0xff, 0, k * shardBytes); // an abandoned thread may still write to its memory
      if (!outcome.ok) this.isOver = true;
      if (this.isOver) return false;
    }

    const have = sources.reduce((mask, { shard }) => mask | (1 << shard), 0);
    const want = (2 ** k - 1) & ~have;
    if (want !== 0) assert(this.codec.rebuildSlots({ k, m }, slots, { stride, shardBytes, have, want }), "k shards do");

    for (let shard = 0; shard < k; shard++) into.set(slotOf(shard).subarray(HASH_BYTES), shard * shardBytes);
    return true;
  }

  abandon({ ticket }: AwaitedRead): SentOnLoan | null {
    if (this.isOver || this.awaited?.ticket !== ticket) return null;
    this.isOver = true;
    return NOTHING_SENT;
  }
}
