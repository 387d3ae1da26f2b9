/**
 * Keeps a body on the drives until all of it has arrived, for an operation that commits more than once and must verify
 * the body first. It is staged like an upload and never committed, so what a crash leaves is removed like any other.
 */

import { createCipheriv } from "node:crypto";
import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import type { Staged } from "#store/erasure/store.ts";
import { copyContent } from "../coding/pressure-aware-content.ts";
import { bucketOf, type ObjectContext } from "../context/context.ts";
import { checkQuota } from "../context/quota.ts";
import type { ObjectTarget } from "../context/types.ts";

/** Pieces end where blocks end, so that a block is read once. */
const PIECE_BYTES = 1024 * 1024;

/**
 * Reads the body to its end, and returns the same bytes again. The caller must dispose the result. Throws the body's
 * errors, QuotaExceeded or QuorumError.
 */
export async function spoolBody(
  ctx: ObjectContext,
  { bucket, key, by }: ObjectTarget,
  body: ByteSource,
  sizeBytes: number,
): Promise<ByteSource & AsyncDisposable> {
  await checkQuota(ctx, await bucketOf(ctx, bucket), sizeBytes);

  // What is made of the body may be encrypted, so it must not lie on the drives in the clear. Nobody stores this key.
  const secret = ctx.rng.fill(new Uint8Array(32));

  const kept = { sizeBytes, digests: 0, storageClass: "STANDARD", inline: "never", signal: by.signal } as const;
  const staged = await ctx.store.stage({ bucket, key, body: masked(body, secret), ...kept });
  const content = masked(piecesOf(staged, by.signal), secret);
  return { next: () => content.next(), [Symbol.asyncDispose]: () => staged[Symbol.asyncDispose]() };
}

/** Reads copies. A reader that kept a block could wait for a decoder, whose holder waits for a block. */
function piecesOf(staged: Staged, by: Cancellation): ByteSource {
  const piece = new Uint8Array(Math.min(PIECE_BYTES, staged.sizeBytes));
  by.holds?.(2 * piece.length); // with what it is decrypted to

  let offset = 0;
  return {
    async next() {
      const into = piece.subarray(0, staged.sizeBytes - offset);
      if (into.length === 0) return null;

      await copyContent({ inline: null, stream: (...range) => staged.stream(...range) }, into, offset, by.client);
      offset += into.length;
      return into;
    },
  };
}

/** Encrypts a source. In counter mode that also decrypts it. */
function masked(source: ByteSource, secret: Uint8Array): ByteSource {
  const cipher = createCipheriv("aes-256-ctr", secret, new Uint8Array(16));
  return {
    async next() {
      const chunk = await source.next();
      return chunk === null ? null : cipher.update(chunk);
    },
  };
}
