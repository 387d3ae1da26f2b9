/**
 * Decompresses the input of S3 Select. gzip is decompressed by node:zlib in threads of its own. Memory does not depend
 * on the object's size.
 */
import { createGunzip } from "node:zlib";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { pipeContent } from "#base/core/streams/pipe-content.ts";
import { type Packing, type UnpackDeps, unpackStream } from "#domain/object/archive/unpack-stream.ts";
import { SelectError } from "../values/errors.ts";

/**
 * Decompresses what `produce` writes, and calls `consume` for each piece of the result. If one of them fails, the other
 * one is ended, too. The consumer's error is reported first, because the producer's can be a consequence of it.
 */
export async function gunzip(
  produce: (sink: ByteSink) => Promise<void>,
  consume: (bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  const inflate = createGunzip();

  // When a stream is destroyed, node never calls the callback of a pending write. The event "close" ends it instead.
  let failWrite: ((error: Error) => void) | null = null;
  inflate.on("close", () => failWrite?.(new Closed()));
  const write = (bytes: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      failWrite = reject;
      inflate.write(bytes, (error) => (error ? reject(error) : resolve()));
    });

  const produced = produce({ write }).then(
    () => {
      inflate.end();
      return null;
    },
    (error: unknown) => {
      inflate.destroy();
      return { error };
    },
  );

  const consumed = consumeAll(inflate, consume).then(
    () => null,
    (error: unknown) => {
      inflate.destroy();
      return { error };
    },
  );

  const failedOutput = await consumed;
  const failedInput = await produced;
  if (failedOutput !== null && !isPremature(failedOutput.error)) throw failedOutput.error;

  const failure = failedInput ?? failedOutput;
  if (failure !== null) throw failure.error;
}

/** Like `gunzip`, for the other formats. */
export async function unpack(
  deps: UnpackDeps,
  packing: Packing,
  produce: (sink: ByteSink) => Promise<void>,
  consume: (bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  await using packed = pipeContent({ stream: produce }, 0, 1);
  await using plain = await unpackStream(deps, packed, () => notIn(packing), packing);
  for (let bytes = await plain.next(); bytes !== null; bytes = await plain.next()) await consume(bytes);
}

async function consumeAll(
  inflate: AsyncIterable<unknown>,
  consume: (bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  const chunks = inflate[Symbol.asyncIterator]();
  for (;;) {
    const { done, value } = await chunks.next().catch((error: unknown) => {
      throw asSelectError(error);
    });
    if (done === true) return;
    await consume(value as Uint8Array);
  }
}

class Closed extends Error {}

/** Whether the stream was destroyed because the other side failed. */
function isPremature(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ERR_STREAM_PREMATURE_CLOSE";
}

function asSelectError(error: unknown): unknown {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  if (code === "Z_BUF_ERROR") {
    return new SelectError("TruncatedInput", "Object decompression failed: the compressed data ends too early.");
  }
  return code.startsWith("Z_") ? notIn("gzip") : error;
}

function notIn(packing: Packing): SelectError {
  return new SelectError(
    "InvalidCompressionFormat",
    `The file is not in the compression format that was given: ${packing.toUpperCase()}.`,
  );
}
