/**
 * The one place where the runtime's decoders are made for bytes from outside. A decoder's memory is its window, which
 * the sender chooses in a header of a few bytes. So each has a largest window, and takes that from a pool first.
 */
import { constants, createBrotliDecompress, createGunzip, createInflateRaw, createZstdDecompress } from "node:zlib";
import type { Client } from "#base/core/client-queue.ts";
import type { BlockPool } from "#base/core/memory/block-pool.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { type TransformedSource, throughTransform } from "./transform-source.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const chunkSize = 64 * KIB;
/** 8 MiB, as RFC 9659 has it for HTTP. zstd needs more only with `--long`, or `--ultra` above level 19. */
const ZSTD_WINDOW_LOG = 23;

/** `bytes` is the largest window, with the decoder's tables and buffers. */
const DECODERS = {
  deflate: { bytes: 256 * KIB, make: () => createInflateRaw({ chunkSize }) },
  gzip: { bytes: 256 * KIB, make: () => createGunzip({ chunkSize }) },
  brotli: { bytes: 17 * MIB, make: () => createBrotliDecompress({ chunkSize }) },
  zstd: {
    bytes: 2 ** ZSTD_WINDOW_LOG + MIB,
    make: () => createZstdDecompress({ chunkSize, params: { [constants.ZSTD_d_windowLogMax]: ZSTD_WINDOW_LOG } }),
  },
};

export type Format = keyof typeof DECODERS;

/** Whose share of which pool a decoder takes. */
export interface DecoderBudget {
  readonly pool: BlockPool;
  readonly client: Client | undefined;
}

/**
 * Waits for the memory, and returns the decoded source, which the caller must dispose. `broken` returns the error for
 * input that is damaged or needs a larger window. Without a budget, only the window is limited.
 */
export async function decoded(
  format: Format,
  source: ByteSource,
  broken: (cause: unknown) => Error,
  budget: DecoderBudget | undefined,
): Promise<TransformedSource> {
  const { bytes, make } = DECODERS[format];
  await using held = new AsyncDisposableStack();
  held.use(await budget?.pool.reserve(bytes, budget.client));
  const output = held.use(throughTransform(source, make(), broken));

  const kept = held.move();
  return { next: () => output.next(), [Symbol.asyncDispose]: () => kept.disposeAsync() };
}
