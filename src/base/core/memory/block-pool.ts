/**
 * BlockPool lends out large buffers and bounds the memory used by reads and writes. The total size of lent blocks stays
 * within `capacityBytes`; a larger request is granted when nothing else is lent. Blocks are reused in LIFO order, to
 * keep them in the CPU cache.
 *
 * A block that is held only by hung drives is called a stray. Strays up to half of the capacity do not count against
 * it. Beyond that they shrink the pool, down to a quarter. Hung drives therefore never block a request that does not
 * need them.
 */
import { assert, crash } from "../assert.ts";
import type { Cancellation } from "../cancellation.ts";
import type { Client } from "../client-queue.ts";
import { noop } from "../noop.ts";
import { Semaphore } from "../semaphore.ts";

const GRAIN = 64 * 1024;
/** Memory that an idle pool retains for future requests. */
const IDLE_BYTES = 64 * 1024 * 1024;
/** Stray blocks count against the capacity beyond this fraction of it. */
const STRAYS_FREE = 0.5;
/** The fraction of the capacity that stray blocks always leave to requests. */
const LEFT_MIN = 0.25;
/** The pool is under pressure when more than this fraction of the capacity is lent. */
const SCARCE = 0.5;

export class Block implements Disposable {
  private holders = 1;
  /** How many of the holders are hung drives. */
  private strays = 0;

  constructor(
    readonly bytes: Uint8Array,
    /** The client whose share of the pool this block counts against. */
    readonly client: Client | undefined,
    private readonly lender: Lender,
  ) {}

  /** Adds a hung drive as a holder until `done` resolves. `done` must not reject. */
  holdUntil(done: Promise<void>): void {
    this.hold();
    this.strays++;
    done.then(() => {
      this.strays--;
      this[Symbol.dispose]();
    }, crash);
  }

  /** Adds a holder. Each holder disposes the block once. */
  hold(): this {
    assert(this.holders > 0, "a released block was held");
    this.holders++;
    return this;
  }

  [Symbol.dispose](): void {
    assert(this.holders > 0, "a block was released twice");
    this.holders--;
    if (this.holders === 0) this.lender.reclaim(this);
    else if (this.holders === this.strays) this.lender.writeOff(this);
  }
}

/** The pool interface that a block uses. */
interface Lender {
  reclaim(block: Block): void;
  /** Called when only hung drives still hold the block. */
  writeOff(block: Block): void;
}

export class BlockPool implements Lender {
  private readonly free = new Map<number, Uint8Array[]>();
  /** For each size, how many of the free blocks no request has needed since the last `trim`. */
  private readonly unneeded = new Map<number, number>();
  private readonly budget: Semaphore;
  private keptBytes = 0;
  private readonly strays = new Set<Block>();
  private bytesOfStrays = 0;
  private awaited: () => void = noop;
  /** Number of blocks lent since startup. */
  lendings = 0;
  private lastFresh: Promise<void> = Promise.resolve();

  constructor(
    readonly capacityBytes: number,
    /** Allocates a buffer of the given size in bytes. */
    private readonly make: (bytes: number) => Uint8Array = (bytes) => new Uint8Array(new ArrayBuffer(bytes)),
    /**
     * Yields to the event loop. The first write to new memory can take milliseconds, so `acquire` allocates at most one
     * new block per turn. Null disables this.
     */
    private readonly nextTurn: (() => Promise<void>) | null = null,
    /** As for a Semaphore. */
    hasLongWork = false,
  ) {
    this.budget = new Semaphore(capacityBytes, hasLongWork);
  }

  /** Lends a block of at least `bytes`, with undefined contents. While the pool is exhausted, waits in a fair queue. */
  async acquire(bytes: number, client?: Client): Promise<Block> {
    const size = Math.ceil(bytes / GRAIN) * GRAIN;
    const granted = this.budget.acquire(size, client);
    if (this.budget.isAwaited) this.awaited();
    await granted;

    if (this.nextTurn !== null && (this.free.get(size)?.length ?? 0) === 0) {
      this.lastFresh = this.lastFresh.then(this.nextTurn);
      await this.lastFresh;
    }
    return this.lend(size, client);
  }

  /**
   * Like `acquire`, but throws as soon as the client leaves. For callers that hold bytes of a body while they wait:
   * those of a closed connection count against no share, and would pile up in the queue.
   */
  async acquireFor(bytes: number, by: Cancellation, client = by.client): Promise<Block> {
    const acquiring = this.acquire(bytes, client);
    if (!this.budget.isAwaited || by.onAbort === undefined) return await acquiring;

    const aborted = Promise.withResolvers<never>();
    using _ = by.onAbort(aborted.reject);
    try {
      return await Promise.race([acquiring, aborted.promise]);
    } catch (error) {
      acquiring.then(dispose, crash);
      throw error;
    }
  }

  /** Like `acquire`, for memory that the caller allocates itself. It counts against the pool until it is disposed. */
  async reserve(bytes: number, client?: Client): Promise<Disposable> {
    await this.budget.acquire(bytes, client);
    this.makeRoom(0);
    return { [Symbol.dispose]: () => this.budget.release(bytes, client) };
  }

  /** Whether more than half of the pool is lent. While it is, new holders of a block must not wait for a client. */
  get isUnderPressure(): boolean {
    return this.lentBytes > this.capacityBytes * SCARCE;
  }

  /** Whether a request waits for memory that this user holds. */
  isWantedFrom(user: string): boolean {
    return this.budget.isAwaited && this.budget.isWantedFrom(user);
  }

  /** Sets the function that is called whenever a request has to wait for a block. */
  whenAwaited(run: () => void): void {
    this.awaited = run;
  }

  /** Lends a block if one is free now, or returns null. */
  tryAcquire(bytes: number, client?: Client): Block | null {
    const size = Math.ceil(bytes / GRAIN) * GRAIN;
    return this.budget.tryAcquire(size, client) ? this.lend(size, client) : null;
  }

  /**
   * Replaces a block held by hung drives, so that the request can continue. It never waits, because requests that wait
   * while holding a block could deadlock.
   */
  replace(block: Block): Block {
    this.countOut(block);
    return this.lend(block.bytes.length, block.client);
  }

  /** Frees the blocks that were not lent since the last call, so that a burst does not leave them for good. */
  trim(): void {
    for (const [size, list] of this.free) {
      for (const bytes of list.splice(0, this.unneeded.get(size) ?? 0)) {
        freeAtOnce(bytes);
        this.keptBytes -= size;
      }
      this.unneeded.set(size, list.length);
    }
  }

  private lend(size: number, client: Client | undefined): Block {
    this.lendings++;
    const kept = this.takeKept(size);
    if (kept === undefined) this.makeRoom(size);
    return new Block(kept ?? this.make(size), client, this);
  }

  private takeKept(size: number): Uint8Array | undefined {
    const list = this.free.get(size);
    if (list === undefined || list.length === 0) return undefined;

    this.keptBytes -= size;
    if (this.unneeded.get(size) === list.length) this.unneeded.set(size, list.length - 1);
    return list.pop();
  }

  /** Takes back a block's memory. Block calls this when its last holder disposes it. */
  reclaim(block: Block): void {
    const { bytes } = block;
    const size = bytes.length;
    if (this.strays.delete(block)) {
      this.bytesOfStrays -= size;
      this.budget.withhold(this.countedBytes);
      if (this.lentBytes + this.keptBytes + size > this.capacityBytes) {
        freeAtOnce(bytes);
        return;
      }
    } else {
      this.budget.release(size, block.client);
    }

    const list = this.free.get(size);
    if (list === undefined) this.free.set(size, [bytes]);
    else list.push(bytes);
    this.keptBytes += size;

    if (this.lentBytes === 0) this.freeKept(() => this.keptBytes > IDLE_BYTES);
  }

  /** Counts a block as stray, and releases its client's share. Block calls this when only hung drives still hold it. */
  writeOff(block: Block): void {
    if (this.strays.has(block)) return;
    this.countOut(block);
    this.budget.release(block.bytes.length, block.client);
  }

  /** Marks the block as a stray. Its units of the budget pass to the caller. */
  private countOut(block: Block): void {
    assert(!this.strays.has(block), "a block becomes a stray once");
    this.strays.add(block);
    this.bytesOfStrays += block.bytes.length;
    this.budget.withhold(this.countedBytes);
  }

  /** Bytes of stray blocks that count against the capacity. */
  private get countedBytes(): number {
    const beyond = Math.max(0, this.bytesOfStrays - this.capacityBytes * STRAYS_FREE);
    return Math.min(beyond, this.capacityBytes * (1 - LEFT_MIN));
  }

  /** Frees unused blocks of other sizes until a new one of `size` fits into the capacity. */
  private makeRoom(size: number): void {
    this.freeKept((kind) => kind !== size && this.lentBytes + this.keptBytes > this.capacityBytes);
  }

  private freeKept(isTooMuch: (kind: number) => boolean): void {
    for (const [kind, list] of this.free) {
      while (list.length > 0 && isTooMuch(kind)) freeAtOnce(this.takeKept(kind) as Uint8Array);
    }
  }

  /** Bytes that count against the capacity. */
  get lentBytes(): number {
    return this.budget.inUse;
  }

  /** Bytes of stray blocks that are not included in `lentBytes`. */
  get strayBytes(): number {
    return this.bytesOfStrays - this.countedBytes;
  }
}

function dispose(block: Block): void {
  block[Symbol.dispose]();
}

/** Frees the buffer now. Until a garbage collection, unused blocks of other sizes would add to the memory in use. */
function freeAtOnce(bytes: Uint8Array): void {
  (bytes.buffer as ArrayBuffer).transfer(0);
}
