/**
 * Reads a byte source through a stream transform of the runtime (inflate, zstd), which works in the runtime's threads.
 * The source is only read as fast as the result.
 */
import type { Transform } from "node:stream";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";

export interface TransformedSource extends ByteSource, AsyncDisposable {}

/**
 * Pipes a source through a Transform stream. `broken` returns the error for input that the transform cannot read.
 * Errors of the source are passed on.
 */
export function throughTransform(
  source: ByteSource,
  transform: Transform,
  broken: (cause: unknown) => Error,
): TransformedSource {
  const chunks = transform[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;

  // The iterator listens for errors only from the first `next` on. An earlier one without a listener ends the process.
  let transformError: unknown = null;
  transform.on("error", (cause) => {
    transformError = cause;
  });

  let sourceError: unknown = null;
  const pump = async (): Promise<void> => {
    try {
      for (let chunk = await source.next(); chunk !== null; chunk = await source.next()) {
        if (transform.destroyed) return;
        // Copy the chunk, because the source reuses it while the transform may still be reading it.
        if (!transform.write(new Uint8Array(chunk))) await drained(transform);
      }
      transform.end();
    } catch (error) {
      sourceError = error;
      transform.destroy();
    }
  };
  const pumped = pump();

  return {
    async next() {
      try {
        const { value, done } = await chunks.next();
        if (done !== true) return value;
      } catch (cause) {
        if (sourceError === null) throw broken(cause);
      }

      if (sourceError !== null) throw sourceError;
      if (transformError !== null) throw broken(transformError);
      return null;
    },

    async [Symbol.asyncDispose]() {
      const isOver = transform.writableFinished;
      transform.destroy();
      if (isOver) await pumped; // otherwise it may wait for a client whose bytes are not needed
    },
  };
}

/** Resolves when the transform takes more, or never will. */
function drained(transform: Transform): Promise<void> {
  return new Promise((resolve) => {
    const go = (): void => {
      transform.off("drain", go).off("close", go);
      resolve();
    };
    transform.on("drain", go).on("close", go);
  });
}
