/**
 * DigestBatches hashes short-lived pieces of request bodies on a thread of the codec. It copies the pieces of all
 * requests into one batch, whose independent digests then run in SIMD lanes.
 *
 * Because of the copy, no thread reads a connection's memory, and a request that stalls or ends has nothing to release.
 * One batch runs while the next batch fills. So the pieces of a digest stay in order, and two buffers are enough.
 */
import type { Digest } from "#base/codec/checksum.ts";
import { assert, crash } from "#base/core/assert.ts";
import { type Disk, type Step, step } from "#base/sys/disk.ts";

/** Sixteen signed chunks of the usual size fill the widest kernel. */
const BATCH_BYTES = 1024 * 1024;
const BATCH_PIECES_MAX = 64;

export class DigestBatches {
  private steps: Step[] = [];
  private usedBytes = 0;
  /** Batches are numbered from 1, and alternate between two buffers. */
  private readonly buffers: Uint8Array[] = [];
  private filling = 1;
  private finished = 0;
  private running: Promise<void> | null = null;

  constructor(private readonly jobs: Disk) {}

  /** The most bytes that `add` accepts now. If this is 0, await `makeRoom` and check again. */
  get roomBytes(): number {
    return this.steps.length < BATCH_PIECES_MAX ? BATCH_BYTES - this.usedBytes : 0;
  }

  /** Starts the full batch, or waits for the batch before it. */
  async makeRoom(): Promise<void> {
    if (this.running === null) this.start();
    else await this.running;
  }

  /**
   * Queues a copy of `bytes` for the digest, and returns the number of the batch. The caller must not read or update
   * the digest itself until that batch has finished.
   */
  add(digest: Digest, bytes: Uint8Array): number {
    assert(this.roomBytes > 0 && bytes.length <= this.roomBytes, "a piece fits into its batch");

    const side = this.filling % 2;
    const buffer = this.buffers[side] ?? new Uint8Array(new ArrayBuffer(BATCH_BYTES));
    this.buffers[side] = buffer;

    const copy = buffer.subarray(this.usedBytes, this.usedBytes + bytes.length);
    copy.set(bytes);
    this.usedBytes += bytes.length;
    this.steps.push(step.digest(digest.state, copy));
    return this.filling;
  }

  /** Whether this batch and all earlier batches are hashed. Always true for 0. */
  hasFinished(batch: number): boolean {
    return batch <= this.finished;
  }

  /** Resolves when this batch is hashed. Starts the batch even if it is not full. */
  async finish(batch: number): Promise<void> {
    while (!this.hasFinished(batch)) {
      if (this.running === null) this.start();
      await this.running;
    }
  }

  private start(): void {
    const { steps } = this;
    this.steps = [];
    this.usedBytes = 0;
    this.filling++;

    this.running = this.jobs.run(steps).then(() => {
      this.finished++;
      this.running = null;
    }, crash);
  }
}
