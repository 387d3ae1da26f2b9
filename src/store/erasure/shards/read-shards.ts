/**
 * Streams a range of a version's data to a sink, from local and remote drives alike. Flows move it (flow-range.ts).
 * They decide nothing, so at any fault the plain reader takes the next block (read-block.ts): it finds the shard that
 * is missing, corrupt or slow, reports it, and the next flow is planned without it. The plain reader also serves short
 * ranges. Source: docs/internals/format.md §3, §4, §8.2.
 */
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { FLOW_BLOCK_BYTES_MAX } from "#store/storage/drive/flows.ts";
import { isOnThisNode } from "../set/erasure-set.ts";
import { flowRange } from "./flow-range.ts";
import { type PartRange, type RangeReadState, sendBlock } from "./read-block.ts";
import type { ShardLayout } from "./shard-layout.ts";

const FLOW = {
  bytesMin: 256 * 1024,
  /** A flow reads whole blocks, and the plain reader only the shards that a range touches. */
  wantedShareMin: 3 / 4,
  /** Keeps a request far below the number of bytes for which the keys of a link are good. */
  blocksMax: 1024,
  /** A flow opens its local files in turn. On cold disks more than these would delay the first byte. */
  coldFilesMax: 4,
};
/** Each flow that fails doubles the number of blocks until the next one, up to this. */
const BACKOFF_BLOCKS_MAX = 64;

/** Writes the stored bytes [offset, offset + length) of the concatenated parts. Throws QuorumError. */
export async function streamShards(
  state: RangeReadState,
  offset: number,
  length: number,
  sink: ByteSink,
): Promise<void> {
  const { layout } = state;
  let plainBlocks = localFilesOf(state) > FLOW.coldFilesMax ? 1 : 0;
  let backoffBlocks = 1;

  for (const { part, from, to } of partRanges(layout, offset, length)) {
    for (let at = from; at < to; ) {
      const flow = plainBlocks > 0 ? null : nextFlow(state, { part, from: at, to });
      if (flow === null) {
        at += await sendBlock(state, { part, from: at, to }, sink);
        plainBlocks = Math.max(0, plainBlocks - 1);
        continue;
      }

      at += await flowRange(state, flow, sink);
      const hasFailed = at < flow.to;
      plainBlocks = hasFailed ? backoffBlocks : 0;
      backoffBlocks = hasFailed ? Math.min(2 * backoffBlocks, BACKOFF_BLOCKS_MAX) : 1;
    }
  }
}

function* partRanges({ parts }: ShardLayout, offset: number, length: number): Generator<PartRange> {
  let start = 0;
  for (const part of parts) {
    const from = Math.max(0, offset - start);
    const to = Math.min(part.sizeBytes, offset + length - start);
    if (from < to) yield { part, from, to };
    start += part.sizeBytes;
  }
}

function localFilesOf({ set, layout }: RangeReadState): number {
  const dataPlaces = layout.places.slice(0, layout.k);
  return dataPlaces.filter((place) => place !== null && isOnThisNode(set.drives[place.position])).length;
}

/** The beginning of the range that one flow is to move. Null: the plain reader is better for its first block. */
function nextFlow({ set, layout }: RangeReadState, { part, from, to }: PartRange): PartRange | null {
  const { blockBytes } = layout;
  if (blockBytes > FLOW_BLOCK_BYTES_MAX) return null;

  // Under pressure a response may be preempted at any block, and a flow that is cut off loses its links.
  const blocks = set.resources.readBlocks.isUnderPressure ? 1 : FLOW.blocksMax;
  const readFrom = from - (from % blockBytes);
  const end = Math.min(to, readFrom + blocks * blockBytes);
  const readTo = Math.min(part.sizeBytes, Math.ceil(end / blockBytes) * blockBytes);

  const isWorth = end - from >= Math.max(FLOW.bytesMin, FLOW.wantedShareMin * (readTo - readFrom));
  return isWorth ? { part, from, to: end } : null;
}
