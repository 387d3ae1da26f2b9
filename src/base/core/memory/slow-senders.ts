/**
 * SlowSenders keeps request bodies that arrive slowly from holding the memory of pools. While the write pool is under
 * pressure, a body is first gathered in a separate pool, and takes a write block only once a whole block has arrived.
 * A body that is preempted meanwhile gives its block back, and goes on in pages of its own. Those count as held by its
 * connection, so it takes only as much memory as it has sent. Sizes are in bytes.
 */

import type { Cancellation } from "../cancellation.ts";
import type { Client } from "../client-queue.ts";
import { noop } from "../noop.ts";
import type { ByteSource } from "../streams/byte-stream.ts";
import { fill, inOnePiece } from "../streams/fill.ts";
import { BlockPool } from "./block-pool.ts";

const GATHERING_BYTES = 128 * 1024 * 1024;
const PAGE_BYTES = 32 * 1024;

/** The client of a block whose holder can be preempted while it is in `SlowSenders.fill`. */
export interface Preemptible extends Client {
  preempt: (() => void) | undefined;
}

export function preemptible({ client }: Cancellation): Preemptible | undefined {
  return client && { ...client, preempt: undefined };
}

/** The bytes of one block. Dispose it when they have been used. */
export interface Gathered extends Disposable {
  /** Fewer than wanted if the body has ended. */
  readonly pieces: readonly Uint8Array[];
  /** Bytes that arrived after those of the block. Valid until the next read from the body. */
  readonly rest: Uint8Array | null;
}

export interface Filling {
  /** Bytes of the body that were read before. */
  readonly first: Uint8Array | null;
  readonly body: ByteSource;
  readonly by: Cancellation;
  /** The client that the memory was lent to. */
  readonly holder: Preemptible | undefined;
  /** Gives the memory back. Returns how many other bytes of it the caller has copied to keep them. */
  release(): Promise<number> | number;
}

export class SlowSenders {
  readonly gathering: BlockPool;
  /** What each request holds outside of pools. One that is encrypted can be preempted in two places. */
  private readonly spilled = new WeakMap<Cancellation, number>();

  constructor(gatheringBytes = GATHERING_BYTES) {
    this.gathering = new BlockPool(gatheringBytes);
  }

  /** Collects `first` and the bytes that follow it, up to `wanted`, and passes them to `use`. */
  async gather<T>(
    body: ByteSource,
    { first, wanted, by }: { first: Uint8Array | null; wanted: number; by: Cancellation },
    use: (gathered: Gathered) => Promise<T>,
  ): Promise<T> {
    const holder = preemptible(by);
    using held = new DisposableStack();
    const memory = held.use(await this.gathering.acquireFor(wanted, by, holder));
    const release = (): number => {
      held.dispose();
      return 0;
    };

    using gathered = await this.fill(memory.bytes.subarray(0, wanted), { first, body, by, holder, release });
    return await use(gathered);
  }

  /** Fills `into` from the body. If the holder is preempted first, calls `release`, and the pieces are elsewhere. */
  async fill(into: Uint8Array, filling: Filling): Promise<Gathered> {
    const { first, body, by, holder } = filling;
    const source = new InterruptibleSource(body, holder);
    const { bytes, rest } = await fill(inOnePiece(into), first, source);
    if (!source.wasPreempted) return { pieces: [into.subarray(0, bytes)], rest, [Symbol.dispose]: noop };

    const pieces = [into.slice(0, bytes)];
    const keptBytes = bytes + (await filling.release());
    using holding = new DisposableStack();
    holding.use(this.hold(by, keptBytes));

    let chunk: Uint8Array | null = null;
    for (let left = into.length - bytes; left > 0; ) {
      chunk ??= await source.next(); // before the page is made: a client that sends nothing holds none
      if (chunk === null) break;

      const page = new Uint8Array(Math.min(left, PAGE_BYTES));
      holding.use(this.hold(by, page.length));
      const filled = await fill(inOnePiece(page), chunk, { next: () => source.next() });
      pieces.push(page.subarray(0, filled.bytes));

      chunk = filled.rest;
      left = filled.bytes < page.length ? 0 : left - page.length;
    }

    const held = holding.move();
    return { pieces, rest: chunk, [Symbol.dispose]: () => held.dispose() };
  }

  private hold(by: Cancellation, bytes: number): Disposable {
    const count = (change: number): void => {
      const sum = (this.spilled.get(by) ?? 0) + change;
      this.spilled.set(by, sum);
      by.holds?.(sum);
    };

    count(bytes);
    return { [Symbol.dispose]: () => count(-bytes) };
  }
}

/** A body that seems to end when its holder is preempted. After that it goes on, and cannot be preempted again. */
class InterruptibleSource implements ByteSource {
  wasPreempted = false;
  /** The read that was under way at the preemption. */
  private pending: Promise<Uint8Array | null> | null = null;

  constructor(
    private readonly body: ByteSource,
    private readonly holder: Preemptible | undefined,
  ) {}

  /** A flow waits only briefly, so it needs no preemption. */
  receive: NonNullable<ByteSource["receive"]> = (into, from) => this.body.receive?.(into, from) ?? null;

  async next(): Promise<Uint8Array | null> {
    const { holder } = this;
    const reading = this.pending ?? this.body.next();
    this.pending = null;
    if (holder === undefined || this.wasPreempted) return await reading;

    const preemption = Promise.withResolvers<"preempted">();
    holder.preempt = () => preemption.resolve("preempted");
    try {
      const result = await Promise.race([reading, preemption.promise]);
      if (result !== "preempted") return result;
    } finally {
      holder.preempt = undefined;
    }

    this.wasPreempted = true;
    this.pending = reading;
    return null;
  }
}
