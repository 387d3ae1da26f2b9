/**
 * pipeContent makes the content of a version the body of another write. Each call of `next` hands over one block and
 * lets the reader continue, so that blocks do not accumulate. Disposing it also ends the reader, so that a failed copy
 * does not hold the reader's memory.
 */
import type { Client } from "../client-queue.ts";
import type { ByteSink, ByteSource } from "./byte-stream.ts";

export interface PipedContent extends ByteSource, AsyncDisposable {}

interface Streamed {
  stream(sink: ByteSink, offset: number, length: number): Promise<void>;
}

class Ended extends Error {}

/**
 * Returns a source for `length` bytes of `reader` from `offset`. The caller must dispose it. The reader's memory counts
 * against the share of `client`. The source rethrows the errors of `reader`.
 */
export function pipeContent(reader: Streamed, offset: number, length: number, client?: Client): PipedContent {
  let ready: Uint8Array | null = null;
  let taken: PromiseWithResolvers<void> | null = null;
  let waiting: (() => void) | null = null;
  let isFinished = false;
  let isClosed = false;
  let failure: unknown = null;
  let running: Promise<void> | null = null;

  const wake = (): void => {
    const resume = waiting;
    waiting = null;
    resume?.();
  };

  const write = async (bytes: Uint8Array): Promise<void> => {
    if (isClosed) throw new Ended("the reader was closed");
    const handed = Promise.withResolvers<void>();
    ready = bytes;
    taken = handed;
    wake();
    await handed.promise;
  };

  const end = (error: unknown): void => {
    failure = error;
    isFinished = true;
    wake();
  };

  const start = (): Promise<void> =>
    reader.stream({ write, client }, offset, length).then(
      () => end(null),
      (error: unknown) => end(error),
    );

  return {
    async next() {
      if (length === 0) return null;

      if (running === null) running = start();
      else if (ready === null) taken?.resolve(); // releases the previous chunk

      for (;;) {
        if (ready !== null) {
          const bytes: Uint8Array = ready;
          ready = null;
          return bytes;
        }
        if (failure !== null) throw failure;
        if (isFinished) return null;
        await new Promise<void>((resolve) => {
          waiting = resolve;
        });
      }
    },

    async [Symbol.asyncDispose]() {
      isClosed = true;
      taken?.reject(new Ended("the reader was closed")); // has no effect if the chunk was released
      await running;
    },
  };
}
