/** Encodes and decodes the shards of a small object in memory, in the framing of `bitrot.ts`. */

import { assert } from "#base/core/assert.ts";
import { framedFileBytes, frameOffset, HASH_BYTES, shardBytesOf } from "./bitrot.ts";
import type { Codec } from "./native.ts";

export interface InlineCoding {
  readonly k: number;
  readonly m: number;
  readonly blockBytes: number;
}

/**
 * Encodes a small object. Returns the frames of each shard: data shards first, then parity. `memory` allocates
 * uninitialized, non-moving memory; the frames may be views of it.
 */
export function encodeInline(
  codec: Codec,
  content: Uint8Array,
  coding: InlineCoding,
  memory = (bytes: number): Uint8Array => new Uint8Array(new ArrayBuffer(bytes)),
): Uint8Array[] {
  const { k, m, blockBytes } = coding;
  const n = k + m;
  const total = framedFileBytes(content.length, blockBytes, k);
  const stride = Math.ceil((HASH_BYTES + shardBytesOf(Math.min(content.length, blockBytes), k)) / 64) * 64;
  const slots = memory(Math.max(1024, stride * n));

  // With a single block, the coded slots are the frames already.
  const isOneBlock = content.length <= blockBytes;
  const streams: Uint8Array[] = [];
  for (let shard = 0; shard < n; shard++) {
    streams.push(isOneBlock ? slots.subarray(shard * stride, shard * stride + total) : new Uint8Array(total));
  }

  for (let block = 0; block * blockBytes < content.length; block++) {
    const bytes = isOneBlock ? content : content.subarray(block * blockBytes, (block + 1) * blockBytes);
    const shardBytes = shardBytesOf(bytes.length, k);
    for (let shard = 0; shard < k; shard++) {
      const piece = bytes.subarray(shard * shardBytes, (shard + 1) * shardBytes);
      const at = shard * stride + HASH_BYTES;
      slots.set(piece, at);
      slots.fill(0, at + piece.length, at + shardBytes);
    }

    codec.encode(coding, slots, stride, shardBytes);
    if (isOneBlock) break;

    const offset = frameOffset(block, blockBytes, k);
    for (let shard = 0; shard < n; shard++) {
      const frame = slots.subarray(shard * stride, shard * stride + HASH_BYTES + shardBytes);
      (streams[shard] as Uint8Array).set(frame, offset);
    }
  }
  return streams;
}

export interface DecodedInline {
  /** Null: fewer than k shards are good. */
  readonly data: Uint8Array | null;
  /** Indices of the supplied shards that are corrupt. */
  readonly bad: readonly number[];
}

/**
 * Decodes a small object. `streams` has the frames of each shard, or undefined for a shard that is missing. Verifies
 * them, and rebuilds what is missing or damaged.
 */
export function decodeInline(
  codec: Codec,
  streams: readonly (Uint8Array | undefined)[],
  object: InlineCoding & { readonly sizeBytes: number },
): DecodedInline {
  const { k, m, blockBytes, sizeBytes } = object;
  const n = k + m;
  assert(streams.length === n, "one stream, or none, for each shard");

  const usual = decodeGoodBlock(codec, streams, object);
  if (usual !== null) return { data: usual, bad: [] };

  const data = new Uint8Array(sizeBytes);
  const bad = new Set<number>();
  const total = framedFileBytes(sizeBytes, blockBytes, k);
  const stride = Math.ceil((HASH_BYTES + shardBytesOf(Math.min(sizeBytes, blockBytes), k)) / 64) * 64;
  const slots = new Uint8Array(new ArrayBuffer(Math.max(1024, stride * n)));

  for (let block = 0; block * blockBytes < sizeBytes; block++) {
    const bytes = Math.min(blockBytes, sizeBytes - block * blockBytes);
    const shardBytes = shardBytesOf(bytes, k);
    const offset = frameOffset(block, blockBytes, k);

    let have = 0;
    for (let shard = 0, count = 0; shard < n && count < k; shard++) {
      const stream = streams[shard];
      if (stream === undefined || bad.has(shard)) continue;
      const slot = slots.subarray(shard * stride, shard * stride + HASH_BYTES + shardBytes);
      if (stream.length !== total) {
        bad.add(shard);
        continue;
      }

      slot.set(stream.subarray(offset, offset + slot.length));
      if (codec.verify(slot.subarray(0, HASH_BYTES), slot.subarray(HASH_BYTES))) {
        have |= 1 << shard;
        count++;
      } else {
        bad.add(shard);
      }
    }

    const want = ((1 << k) - 1) & ~have;
    if (want !== 0 && !codec.rebuildSlots({ k, m }, slots, { stride, shardBytes, have, want })) {
      return { data: null, bad: [...bad] };
    }

    for (let shard = 0; shard * shardBytes < bytes; shard++) {
      const at = shard * shardBytes;
      const from = shard * stride + HASH_BYTES;
      data.set(slots.subarray(from, from + Math.min(shardBytes, bytes - at)), block * blockBytes + at);
    }
  }
  return { data, bad: [...bad] };
}

/**
 * Fast path of `decodeInline`, without a copy into slots. Returns null unless the object has a single block and all its
 * data shards are good.
 */
function decodeGoodBlock(
  codec: Codec,
  streams: readonly (Uint8Array | undefined)[],
  { k, blockBytes, sizeBytes }: InlineCoding & { readonly sizeBytes: number },
): Uint8Array | null {
  if (sizeBytes === 0 || sizeBytes > blockBytes) return null;

  const shardBytes = shardBytesOf(sizeBytes, k);
  const data = new Uint8Array(sizeBytes);
  for (let shard = 0; shard * shardBytes < sizeBytes; shard++) {
    const stream = streams[shard];
    if (stream?.length !== HASH_BYTES + shardBytes || !codec.verifyFrame(stream)) return null;

    const at = shard * shardBytes;
    const end = HASH_BYTES + Math.min(shardBytes, sizeBytes - at);
    data.set(stream.subarray(HASH_BYTES, end), at);
  }
  return data;
}
