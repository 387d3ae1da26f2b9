/**
 * DigestLanes: computes the MD5 digests of concurrent request bodies together. One MD5 stream cannot be made faster,
 * but eight streams in SIMD lanes cost a fifth of eight in turn. So a block waits, for at most WAIT_MS, until the other
 * bodies have a block too, and all go to the native threads in one batch.
 *
 * A body that is alone never waits. A body that misses a batch is not waited for until its next block has come, so that
 * slow clients do not delay fast ones. The blocks of one body are digested in order.
 *
 * Bodies wait only for those of their group. Each group has one batch at a time, so more bodies use more threads.
 */

import { DIGEST, type Digest } from "#base/codec/checksum.ts";
import { crash } from "#base/core/assert.ts";
import type { Scatter } from "#base/core/streams/byte-stream.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, step } from "#base/sys/disk.ts";

const WAIT_MS = 30;
const LANES_MAX = 16;

interface Waiting {
  readonly lane: DigestLane;
  readonly block: Scatter;
  readonly done: () => void;
}

/** The digest of one body. Other bodies wait for its blocks until it is disposed. */
export class DigestLane implements Disposable {
  /** True if other bodies wait for this one's next block. */
  isAwaited = true;
  /** True if the batch that is being collected has a block of this body. */
  isReady = false;

  constructor(
    private readonly group: LaneGroup,
    readonly digest: Digest,
  ) {}

  /** Resolves when the bytes are digested. The caller must not change them before. */
  update(block: Scatter): Promise<void> {
    return this.group.add(this, block);
  }

  [Symbol.dispose](): void {
    this.group.leave(this);
  }
}

export class DigestLanes {
  private readonly groups: LaneGroup[] = [];

  constructor(
    private readonly jobs: Disk,
    private readonly clock: Clock,
  ) {}

  /** Adds a body to the first group that has room. `update` changes the digest. */
  join(digest: Digest): DigestLane {
    let group = this.groups.find((one) => one.hasRoomFor(digest));
    if (group === undefined) {
      group = new LaneGroup(this.jobs, this.clock);
      this.groups.push(group);
    }

    return group.join(digest);
  }
}

/** SHA-256 gains little from lanes, so fewer such bodies share a thread. */
function weightOf({ flags }: Digest): number {
  return (flags & DIGEST.sha256) === 0 ? 1 : 2;
}

class LaneGroup {
  private weight = 0;
  private waiting: Waiting[] = [];
  private readonly members = new Set<DigestLane>();
  private running = false;
  private cancelTimer: (() => void) | null = null;

  constructor(
    private readonly jobs: Disk,
    private readonly clock: Clock,
  ) {}

  hasRoomFor(digest: Digest): boolean {
    return this.weight + weightOf(digest) <= LANES_MAX;
  }

  join(digest: Digest): DigestLane {
    const lane = new DigestLane(this, digest);
    this.members.add(lane);
    this.weight += weightOf(digest);
    return lane;
  }

  leave(lane: DigestLane): void {
    if (!this.members.delete(lane)) return;
    this.weight -= weightOf(lane.digest);
    this.startIfReady();
  }

  add(lane: DigestLane, block: Scatter): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.push({ lane, block, done: resolve });

    lane.isAwaited = true;
    lane.isReady = true;
    this.startIfReady();
    return promise;
  }

  private startIfReady(): void {
    if (this.running || this.waiting.length === 0) return;
    if (this.waiting.length >= LANES_MAX || this.areAllReady()) this.start();
    else this.cancelTimer ??= this.clock.after(WAIT_MS, () => this.start());
  }

  private areAllReady(): boolean {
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
    const steps = batch.map(({ lane, block }) => step.digest(lane.digest.state, block.memory, block));
    this.jobs.run(steps).then(() => {
      this.running = false;
      for (const { done } of batch) done();
      this.startIfReady();
    }, crash);
  }
}
