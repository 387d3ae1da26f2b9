/**
 * DigestLanes: computes the MD5 digests of concurrent request bodies together. One MD5 stream cannot be made faster,
 * but eight streams in SIMD lanes cost a fifth of eight in turn. So a block waits, for at most WAIT_MS, until the other
 * bodies have a block too, and all go to the native threads in one batch.
 *
 * A body that is alone never waits. A body that misses a batch is not waited for until its next block has come, so that
 * slow clients do not delay fast ones. The blocks of one body are digested in order.
 */
import { assert } from "../../core/assert.ts";
import type { Clock } from "../../sys/clock.ts";
import { type Disk, step } from "../../sys/disk.ts";

const WAIT_MS = 30;
const LANES_MAX = 16;

/** The layout of a block in memory: pieces of `pieceBytes` that start `stride` bytes apart. */
export interface Pieces {
  readonly totalBytes: number;
  readonly pieceBytes: number;
  readonly stride: number;
}

interface Waiting {
  readonly lane: DigestLane;
  readonly bytes: Uint8Array;
  readonly pieces: Pieces;
  readonly done: () => void;
}

/** The digest of one body. Other bodies wait for its blocks until it is disposed. */
export class DigestLane implements Disposable {
  /** True if other bodies wait for this one's next block. */
  isAwaited = true;
  /** True if the batch that is being collected has a block of this body. */
  isReady = false;

  constructor(
    private readonly lanes: DigestLanes,
    readonly state: Uint8Array,
  ) {}

  /** Resolves when the bytes are digested. The caller must not change them before. */
  update(bytes: Uint8Array, pieces: Pieces): Promise<void> {
    assert(pieces.totalBytes <= pieces.pieceBytes * 16, "a block has at most 16 pieces");
    return this.lanes.add(this, bytes, pieces);
  }

  [Symbol.dispose](): void {
    this.lanes.leave(this);
  }
}

export class DigestLanes {
  private waiting: Waiting[] = [];
  private readonly members = new Set<DigestLane>();
  private running = false;
  private cancelTimer: (() => void) | null = null;

  constructor(
    private readonly jobs: Disk,
    private readonly clock: Clock,
  ) {}

  /** Adds a body. `state`: the codec's MD5 state, which `update` changes. */
  join(state: Uint8Array): DigestLane {
    const lane = new DigestLane(this, state);
    this.members.add(lane);
    return lane;
  }

  leave(lane: DigestLane): void {
    if (this.members.delete(lane)) this.startIfReady();
  }

  add(lane: DigestLane, bytes: Uint8Array, pieces: Pieces): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.push({ lane, bytes, pieces, done: resolve });
    lane.isAwaited = true;
    lane.isReady = true;
    this.startIfReady();
    return promise;
  }

  private startIfReady(): void {
    if (this.running || this.waiting.length === 0) return;
    if (this.waiting.length >= LANES_MAX || this.allNodesAreReady()) this.start();
    else this.cancelTimer ??= this.clock.after(WAIT_MS, () => this.start());
  }

  private allNodesAreReady(): boolean {
    for (const lane of this.members) if (lane.isAwaited && !lane.isReady) return false;
    return true;
  }

  private start(): void {
    this.cancelTimer?.();
    this.cancelTimer = null;
    if (this.running || this.waiting.length === 0) return;
    const batch = this.waiting;
    this.waiting = [];
    for (const lane of this.members) {
      lane.isAwaited = lane.isReady;
      lane.isReady = false;
    }
    this.running = true;
    const tasks = batch.map(({ lane, bytes, pieces }) => this.jobs.run([step.digest(lane.state, bytes, pieces)]));
    Promise.all(tasks).then(() => {
      this.running = false;
      for (const { done } of batch) done();
      this.startIfReady();
    }, fail);
  }
}

/** The native threads report failure as a value, so a rejection is a bug. */
function fail(error: unknown): never {
  throw error;
}
