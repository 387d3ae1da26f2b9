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
import { type Disk, PARALLEL_DIGEST, step } from "#base/sys/disk.ts";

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
  private readonly groups: LaneGroup[];

  /** Creates the lane groups. `cores` is the number of threads of this process that compute at once. */
  constructor(
    private readonly jobs: Disk,
    private readonly clock: Clock,
    private readonly cores = 1,
  ) {
    this.groups = Array.from({ length: this.spreadGroups }, () => new LaneGroup(jobs, clock));
  }

  /**
   * The number of groups over which SHA-256 bodies are spread: half of the cores. The other half of the cores is left
   * for receiving, encoding and writing the same bodies.
   */
  private get spreadGroups(): number {
    return Math.ceil(this.cores / 2);
  }

  /** Adds a body to a group. `update` changes the digest. */
  join(digest: Digest): DigestLane {
    return this.groupFor(digest).join(digest);
  }

  /**
   * Chooses the group that hashes a body, and adds a group if all are full. SHA-256 limits the rate of an upload, so
   * such bodies are spread over the cores before they share a thread. Other bodies join the first group that has room,
   * which costs the least CPU time.
   */
  private groupFor(digest: Digest): LaneGroup {
    if (hasSha256(digest)) {
      const spread = this.groups.slice(0, this.spreadGroups);
      const lightest = spread.reduce((best, group) => (group.weight < best.weight ? group : best));
      if (lightest.hasRoomFor(digest)) return lightest;
    }

    const existing = this.groups.find((group) => group.hasRoomFor(digest));
    if (existing !== undefined) return existing;

    const added = new LaneGroup(this.jobs, this.clock);
    this.groups.push(added);
    return added;
  }
}

function hasSha256({ flags }: Digest): boolean {
  return (flags & DIGEST.sha256) !== 0;
}

/**
 * Returns how much of a group's capacity a body takes. SHA-256 takes longer than MD5, so fewer such bodies share a
 * thread.
 */
function weightOf(digest: Digest): number {
  return hasSha256(digest) ? 2 : 1;
}

class LaneGroup {
  weight = 0;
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
    const steps = batch.map(({ lane, block }) => ({
      ...step.digest(lane.digest.state, block.memory, block),
      flags: PARALLEL_DIGEST,
    }));
    this.jobs.run(steps).then(() => {
      this.running = false;
      for (const { done } of batch) done();
      this.startIfReady();
    }, crash);
  }
}
