/**
 * BlockPool lends large buffers and bounds the memory of reads and writes. The sum of all lent blocks stays within
 * `capacityBytes`; a request larger than that is granted when nothing else is lent. Blocks are reused last-in
 * first-out, so that they stay in the processor's cache.
 *
 * A stray block is one that only hanging drives hold. Stray blocks do not count against the capacity, up to half of it.
 * More of them make the pool smaller, down to a quarter. So hanging drives stop no request that can do without them.
 */
import { assert } from "../assert.ts";
import type { Client } from "../client-queue.ts";
import { Semaphore } from "../semaphore.ts";

const GRAIN = 64 * 1024;
/** Memory that an unused pool keeps for the next requests. */
const IDLE_BYTES = 64 * 1024 * 1024;
/** Stray blocks count against the capacity beyond this fraction of it. */
const STRAYS_FREE = 0.5;
/** The fraction of the capacity that stray blocks always leave to requests. */
const LEFT_MIN = 0.25;
/** The pool is scarce when more than this fraction of the capacity is lent. */
const SCARCE = 0.5;

export class Block implements Disposable {
  private holders = 1;
  /** How many of the holders are hanging drives. */
  private strays = 0;

  constructor(
    readonly bytes: Uint8Array,
    /** The client whose share of the pool this block counts against. */
    readonly client: Client | undefined,
    private readonly lender: Lender,
  ) {}

  /** Adds a hanging drive as a holder until `done` resolves. `done` must not reject. */
  holdUntil(done: Promise<void>): void {
    this.hold();
    this.strays++;
    done.then(
      () => {
        this.strays--;
        this[Symbol.dispose]();
      },
      (error: unknown) => {
        throw error;
      },
    );
  }

  /** Adds a holder. Each holder disposes the block once. */
  hold(): this {
    assert(this.holders > 0, "a released block was held");
    this.holders++;
    return this;
  }

  [Symbol.dispose](): void {
    assert(this.holders > 0, "a block was released twice");
    if (--this.holders === 0) this.lender.takeBack(this);
    else if (this.holders === this.strays) this.lender.writeOff(this);
  }
}

/** What a block needs from its pool. */
interface Lender {
  takeBack(block: Block): void;
  /** Called when only hanging drives still hold the block. */
  writeOff(block: Block): void;
}

export class BlockPool implements Lender {
  private readonly free = new Map<number, Uint8Array[]>();
  private readonly budget: Semaphore;
  private keptBytes = 0;
  private readonly strays = new Set<Block>();
  private bytesOfStrays = 0;
  private awaited: () => void = nobodyListens;
  /** How many blocks were lent since the start. */
  lendings = 0;
  private lastFresh: Promise<void> = Promise.resolve();

  constructor(
    readonly capacityBytes: number,
    /** Allocates a buffer of the given size in bytes. */
    private readonly make: (bytes: number) => Uint8Array = (bytes) => new Uint8Array(new ArrayBuffer(bytes)),
    /**
     * Waits for a later turn of the event loop. The first write to new memory can take milliseconds, so `acquire` makes
     * one new block in a turn. Null: it does not wait.
     */
    private readonly nextTurn: (() => Promise<void>) | null = null,
  ) {
    this.budget = new Semaphore(capacityBytes);
  }

  /**
   * Lends a block of at least `bytes`. Waits for the client's turn while the pool is exhausted. The contents of the
   * block are undefined.
   */
  async acquire(bytes: number, client?: Client): Promise<Block> {
    const size = Math.ceil(bytes / GRAIN) * GRAIN;
    const there = this.budget.acquire(size, client);
    if (this.budget.isAwaited) this.awaited();
    await there;
    if (this.nextTurn !== null && (this.free.get(size)?.length ?? 0) === 0) {
      this.lastFresh = this.lastFresh.then(this.nextTurn);
      await this.lastFresh;
    }
    return this.lend(size, client);
  }

  /** Whether more than half of the pool is lent. New holders of a block must not wait for a client while this is so. */
  get isScarce(): boolean {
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
   * Replaces a block that hanging drives hold, so that the request can go on. It never waits: requests that wait with a
   * block in their hands may wait for each other.
   */
  replace(block: Block): Block {
    this.countOut(block);
    return this.lend(block.bytes.length, block.client);
  }

  private lend(size: number, client: Client | undefined): Block {
    this.lendings++;
    const kept = this.free.get(size)?.pop();
    if (kept !== undefined) this.keptBytes -= size;
    else this.makeRoom(size);
    return new Block(kept ?? this.make(size), client, this);
  }

  /** Called by Block when its last holder disposes it. */
  takeBack(block: Block): void {
    const { bytes } = block;
    const size = bytes.length;
    if (this.strays.delete(block)) {
      this.bytesOfStrays -= size;
      this.budget.withhold(this.countedBytes);
      if (this.lentBytes + this.keptBytes + size > this.capacityBytes) {
        freeAtOnce(bytes);
        return;
      }
    } else this.budget.release(size, block.client);
    const list = this.free.get(size);
    if (list === undefined) this.free.set(size, [bytes]);
    else list.push(bytes);
    this.keptBytes += size;
    if (this.lentBytes === 0) this.freeKept(() => this.keptBytes > IDLE_BYTES);
  }

  /** Called by Block when only hanging drives still hold it. */
  writeOff(block: Block): void {
    if (this.strays.has(block)) return;
    this.countOut(block);
    this.budget.release(block.bytes.length, block.client);
  }

  /** Makes the block a stray. The caller then has its units of the budget. */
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
    for (const [kind, list] of this.free)
      while (list.length > 0 && isTooMuch(kind)) {
        freeAtOnce(list.pop() as Uint8Array);
        this.keptBytes -= kind;
      }
  }

  /** Bytes that count against the capacity. */
  get lentBytes(): number {
    return this.budget.inUse;
  }

  /** Bytes of stray blocks beside `lentBytes`. */
  get strayBytes(): number {
    return this.bytesOfStrays - this.countedBytes;
  }
}

function nobodyListens(): void {
  /* deliberately nothing */
}

/** Frees the buffer now. Until a garbage collection, unused blocks of other sizes would add to the memory in use. */
function freeAtOnce(bytes: Uint8Array): void {
  (bytes.buffer as ArrayBuffer).transfer(0);
}
