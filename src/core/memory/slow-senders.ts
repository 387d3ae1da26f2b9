/**
 * SlowSenders bounds the memory held by request bodies that arrive slowly. While the write pools are under pressure, a
 * body is first buffered in a separate pool, and takes a write block only once a whole block has arrived. If requests
 * are waiting and no pool makes progress, stalled bodies are aborted.
 */

import type { Cancellation } from "../cancellation.ts";
import type { Client } from "../client-queue.ts";
import { DeadlineWatch } from "../deadline-watch.ts";
import { OperatingError } from "../errors.ts";
import type { ByteSource } from "../streams/byte-stream.ts";
import { fill, inOnePiece } from "../streams/fill.ts";
import { BlockPool } from "./block-pool.ts";
import { MemoryPressure } from "./memory-pressure.ts";

const GATHERING_BYTES = 128 * 1024 * 1024;
const SILENT_MS = 2_000;

export class SilentClientError extends OperatingError<"SilentClient"> {}

export interface SlowSendersDeps {
  readonly after: (ms: number, run: () => void) => unknown;
  /** Memory for collecting bodies. Default: GATHERING_BYTES. */
  readonly gatheringBytes?: number | undefined;
  /** Called for each aborted body. */
  readonly onAbort: (client: Client | undefined, why: string) => void;
}

export interface Gathered {
  /** Bytes for one block. Fewer than `wanted` if the body has ended. */
  readonly bytes: Uint8Array;
  /** Bytes that arrived after those of the block. Valid until the next read from the body. */
  readonly rest: Uint8Array | null;
}

export class SlowSenders {
  /** Memory for collecting bodies. */
  readonly gathering: BlockPool;
  private readonly pressure: MemoryPressure;
  private readonly silent: DeadlineWatch;

  /** `pools` are the pools whose blocks are filled from bodies. */
  constructor(
    pools: readonly BlockPool[],
    private readonly deps: SlowSendersDeps,
  ) {
    this.gathering = new BlockPool(deps.gatheringBytes ?? GATHERING_BYTES);
    this.pressure = new MemoryPressure([...pools, this.gathering]);
    this.silent = new DeadlineWatch(deps.after, SILENT_MS);
  }

  /** Returns a SlowSenders for other pools, with the same callbacks. */
  forPools(pools: readonly BlockPool[]): SlowSenders {
    return new SlowSenders(pools, this.deps);
  }

  /** The body, for a caller that holds memory while it reads. `receive` needs no watch: it waits only briefly. */
  watched(body: ByteSource, client: Client | undefined): ByteSource {
    return {
      next: () => this.next(body, client),
      receive: (into, from) => body.receive?.(into, from) ?? null,
    };
  }

  /**
   * Reads the next bytes of a body while the caller holds memory. Throws SilentClientError if others need the memory
   * and the client sends nothing.
   */
  next(body: ByteSource, client: Client | undefined): Promise<Uint8Array | null> {
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array | null>();
    const { silent, pressure, deps } = this;

    let lendings = pressure.lendings;
    const waiting = silent.begin(() => {
      if (!pressure.isStuck(client, lendings)) {
        lendings = pressure.lendings;
        waiting.ticks = 0;
        silent.watch(waiting);
        return;
      }

      const why = `the request body stalled for ${SILENT_MS} ms while other requests waited for its memory`;
      deps.onAbort(client, why);
      reject(new SilentClientError("SilentClient", why));
    });

    body.next().then(
      (chunk) => {
        silent.end(waiting);
        resolve(chunk);
      },
      (error: unknown) => {
        silent.end(waiting);
        reject(error);
      },
    );
    return promise;
  }

  /**
   * Collects `first` and the bytes that follow it, up to `wanted` bytes, and passes them to `use`. They are valid until
   * `use` has finished.
   */
  async gather<T>(
    body: ByteSource,
    { first, wanted, by }: { first: Uint8Array | null; wanted: number; by: Cancellation },
    use: (gathered: Gathered) => Promise<T>,
  ): Promise<T> {
    using memory = await this.gathering.acquireFor(wanted, by);
    const into = inOnePiece(memory.bytes.subarray(0, wanted));
    const { bytes, rest } = await fill(into, first, this.watched(body, by.client));
    return await use({ bytes: memory.bytes.subarray(0, bytes), rest });
  }
}
