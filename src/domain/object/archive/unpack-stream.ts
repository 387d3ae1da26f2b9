/**
 * Decompresses a stream whose format it recognizes by the first bytes: gzip, zstd, lz4, s2, snappy or bzip2. Other
 * streams are passed on unchanged. A stream takes a few MiB of a separate memory pool. The source is only read as fast
 * as the result.
 */
import type { Client } from "#base/core/client-queue.ts";
import { FormatError } from "#base/core/format-error.ts";
import { ByteReader } from "#base/core/streams/byte-reader.ts";
import type { ByteSink, ByteSource } from "#base/core/streams/byte-stream.ts";
import { pipeContent } from "#base/core/streams/pipe-content.ts";
import { decoded } from "../coding/decoders.ts";
import { DECOMPRESS_BYTES, DecompressSink } from "../coding/decompress-sink.ts";
import type { ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import { BZIP2_MEMORY_BYTES, decodeBzip2 } from "./bzip2-blocks.ts";
import { decodeLz4, LZ4_MEMORY_BYTES } from "./lz4-frames.ts";

export interface UnpackDeps extends Pick<ObjectContext, "transforms" | "clock"> {
  /** Whose share of the memory pool the stream takes. */
  readonly client: Client | undefined;
}

export interface UnpackedStream extends ByteSource, AsyncDisposable {}

export type Packing = "gzip" | "zstd" | "lz4" | "s2" | "bzip2";

const MAGIC_BYTES = 4;
/** The first bytes of each format. Snappy's begin like those of S2. */
const MAGIC: Readonly<Record<Packing, readonly number[]>> = {
  gzip: [0x1f, 0x8b, 8],
  zstd: [0x28, 0xb5, 0x2f, 0xfd],
  lz4: [0x04, 0x22, 0x4d, 0x18],
  s2: [0xff, 6, 0, 0],
  bzip2: [0x42, 0x5a, 0x68],
};

/**
 * Detects the compression format of a stream, and returns the decompressed stream. The error from `broken` is thrown if
 * the stream cannot be decompressed, or has another format than a non-null `expected`. Errors of the source are passed
 * on.
 */
export async function unpackStream(
  deps: UnpackDeps,
  source: ByteSource,
  broken: (cause: unknown) => Error,
  expected: Packing | null = null,
): Promise<UnpackedStream> {
  let first = Buffer.alloc(0);
  while (first.length < MAGIC_BYTES) {
    const chunk = await source.next();
    if (chunk === null) break;
    first = Buffer.concat([first, chunk]);
  }

  let isGiven = first.length === 0;
  const whole: ByteSource = {
    next() {
      if (isGiven) return source.next();
      isGiven = true;
      return Promise.resolve(first);
    },
  };

  const packing = packingOf(first);
  if (expected !== null && packing !== expected) throw broken(new FormatError(`the data are not ${expected}`));
  if (packing === null) return { next: () => whole.next(), [Symbol.asyncDispose]: () => Promise.resolve() };
  if (packing === "gzip" || packing === "zstd") {
    return await decoded(packing, whole, broken, { pool: deps.transforms.unpackBlocks, client: deps.client });
  }

  const decode = { lz4, s2, bzip2 }[packing];
  return pipeContent({ stream: (sink) => decode(deps, whole, sink).catch(rethrown(broken)) }, 0, 1);
}

function packingOf(first: Uint8Array): Packing | null {
  for (const [packing, magic] of Object.entries(MAGIC) as [Packing, readonly number[]][]) {
    if (magic.every((byte, i) => first[i] === byte)) return packing;
  }
  return null;
}

function rethrown(broken: (cause: unknown) => Error): (error: unknown) => never {
  return (error) => {
    const isDamage = error instanceof FormatError || (error instanceof ObjectError && error.code === "ObjectTampered");
    throw isDamage ? broken(error) : error;
  };
}

async function lz4({ transforms, client }: UnpackDeps, source: ByteSource, sink: ByteSink): Promise<void> {
  using memory = await transforms.unpackBlocks.acquire(LZ4_MEMORY_BYTES, client);
  await decodeLz4(new ByteReader(source), sink, memory.bytes);
}

async function bzip2({ transforms, clock, client }: UnpackDeps, source: ByteSource, sink: ByteSink): Promise<void> {
  using memory = await transforms.unpackBlocks.acquire(BZIP2_MEMORY_BYTES, client);
  const deps = { memory: memory.bytes, yieldNow: () => clock.yieldNow() };
  await decodeBzip2(new ByteReader(source), sink, deps);
}

async function s2({ transforms, client }: UnpackDeps, source: ByteSource, sink: ByteSink): Promise<void> {
  using memory = await transforms.unpackBlocks.acquire(DECOMPRESS_BYTES, client);
  const everything = { skip: 0, left: Number.POSITIVE_INFINITY };
  const decompress = new DecompressSink(transforms.jobs, sink, memory.bytes, everything);

  for (let chunk = await source.next(); chunk !== null; chunk = await source.next()) await decompress.write(chunk);
  if (!decompress.isBetweenChunks) throw new FormatError("unexpected end of data");
}
