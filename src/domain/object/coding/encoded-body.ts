/**
 * EncodedBody encrypts and compresses a body while it arrives. It also computes the digests of the client's bytes for
 * ETag and checksums. Coding is done in native threads, a block at a time; the digests share SIMD lanes with those of
 * other uploads. Dispose it to release its memory. Source: docs/internals/format.md §5.12, §5.13.
 */

import { Digest, type DigestResult } from "#base/codec/checksum.ts";
import { PACKAGE_BYTES, StreamKey, sealedSize } from "#base/codec/dare.ts";
import { paddingFor, S2_BLOCK_BYTES, S2_STREAM_START } from "#base/codec/s2.ts";
import { assert } from "#base/core/assert.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import type { Block } from "#base/core/memory/block-pool.ts";
import { type Preemptible, preemptible } from "#base/core/memory/slow-senders.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { inOnePiece } from "#base/core/streams/fill.ts";
import { s2Room, step } from "#base/sys/disk.ts";
import type { DigestLane } from "#store/erasure/set/digest-lanes.ts";
import type { Transforms } from "../context/transforms.ts";

const BLOCK_BYTES = S2_BLOCK_BYTES;
const ALIGN = 64;
/**
 * Extra space after a compressed block: bytes that wait until their package is full, the header of the stream, and
 * padding.
 */
const EXTRAS_BYTES = PACKAGE_BYTES + 1024;

export interface BodyCoding {
  /** Key and nonce of the DARE stream. null if the content is not encrypted. */
  readonly encryption: { readonly key: Uint8Array; readonly nonce: Uint8Array } | null;
  readonly isCompressed: boolean;
}

/** The body to encode. */
export interface PlainBody {
  readonly body: ByteSource;
  readonly sizeBytes: number;
  /** Whether `sizeBytes` is only an upper bound. */
  readonly sizeIsMax?: boolean;
  readonly digests: number;
  /** Identifies the client, and is cancelled when it disconnects. */
  readonly signal: Cancellation;
}

export class EncodedBody implements ByteSource, AsyncDisposable {
  private readonly body: ByteSource;
  private readonly signal: Cancellation;
  /** An upper bound if `sizeIsMax`, otherwise the exact length. */
  private readonly sizeBytes: number;
  private readonly sizeIsMax: boolean;
  private readonly digest: Digest;
  private readonly lane: DigestLane;
  private readonly stream: StreamKey | null;
  private memory: Block | null = null;
  private readonly holder: Preemptible | undefined;
  private plain: readonly Uint8Array[] = [];
  private readonly digesting: Promise<void>[] = [Promise.resolve(), Promise.resolve()];
  private coded: Uint8Array = new Uint8Array(0);
  private sealed: Uint8Array = new Uint8Array(0);
  private whole: Uint8Array = new Uint8Array(0);
  /** The bytes in `whole`. */
  private regrouped = 0;
  private chunk: Uint8Array | null = null;
  private round = 0;
  private taken = 0;
  /** Whether the client's body is known to have ended. */
  private hasEnded = false;
  /** Length of the compressed stream so far. Its last `waiting` bytes are in `coded` until their package is full. */
  private compressedBytes = 0;
  private waiting = 0;
  private nextPackage = 0;
  private ready: Uint8Array | null = null;

  constructor(
    private readonly transforms: Transforms,
    plain: PlainBody,
    private readonly coding: BodyCoding,
  ) {
    this.body = plain.body;
    this.signal = plain.signal;
    this.holder = preemptible(plain.signal);
    this.sizeBytes = plain.sizeBytes;
    this.sizeIsMax = plain.sizeIsMax === true;

    this.digest = new Digest(transforms.codec, plain.digests);
    this.lane = transforms.lanes.join(this.digest);
    const { encryption } = coding;
    this.stream =
      encryption === null ? null : StreamKey.of(encryption.key, { cipher: "AES-256-GCM", nonce: encryption.nonce });
  }

  /** The number of stored bytes, or null if it is not known in advance. */
  get storedBytes(): number | null {
    return this.coding.isCompressed || this.sizeIsMax ? null : sealedSize(this.sizeBytes);
  }

  /** The length of the client's body. Until the body ends, it may be an upper bound. */
  get clientBytes(): number {
    return this.hasEnded ? this.taken : this.sizeBytes;
  }

  /**
   * Whether coded bytes must be regrouped into blocks of 1 MiB, which the erasure writer expects of a body of unknown
   * size. Only the last block may be shorter.
   */
  private get regroups(): boolean {
    return this.storedBytes === null;
  }

  async next(): Promise<Uint8Array | null> {
    if (!this.regroups) return await this.nextCoded();

    this.regrouped = 0;
    for (;;) {
      this.ready ??= await this.nextCoded();
      if (this.ready === null) return this.regrouped === 0 ? null : this.whole.subarray(0, this.regrouped);

      const take = Math.min(this.ready.length, BLOCK_BYTES - this.regrouped);
      this.whole.set(this.ready.subarray(0, take), this.regrouped);
      this.regrouped += take;
      this.ready = take === this.ready.length ? null : this.ready.subarray(take);
      if (this.regrouped === BLOCK_BYTES) return this.whole;
    }
  }

  /** Returns the digests of the client's bytes. Call after the last byte. */
  async digests(): Promise<DigestResult> {
    await Promise.all(this.digesting);
    return this.digest.final();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.lane[Symbol.dispose]();
    await Promise.all(this.digesting);
    this.stream?.[Symbol.dispose]();
    this.memory?.[Symbol.dispose]();
    this.memory = null;
  }

  private async nextCoded(): Promise<Uint8Array | null> {
    if (await this.atEnd()) {
      assert(this.hasEnded || (await this.body.next()) === null, "a body is no longer than it says");
      this.hasEnded = true;
      this.lane[Symbol.dispose](); // other uploads' digests need not wait for this one
      return null;
    }

    if (this.memory === null) {
      this.chunk ??= await this.body.next(); // before memory is acquired: a client that sends nothing holds none
      await this.reserve();
    }

    const side = this.round % 2;
    this.round++;
    await this.digesting[side];
    const block = await this.fill(side);
    this.digesting[side] = this.lane.update(inOnePiece(block));

    const isLast = await this.atEnd();
    if (!this.coding.isCompressed) return await this.seal(block, isLast);

    await this.compress(block, isLast);
    if (this.stream !== null) return await this.sealWaiting(isLast);

    const out = this.coded.subarray(0, this.waiting);
    this.waiting = 0;
    return out;
  }

  /**
   * Whether the block that was filled last is the last one. If only an upper bound of the size is known, it must read
   * on to find out.
   */
  private async atEnd(): Promise<boolean> {
    if (!this.sizeIsMax) return this.taken === this.sizeBytes;

    while (!this.hasEnded && (this.chunk === null || this.chunk.length === 0)) {
      this.chunk = await this.body.next();
      this.hasEnded = this.chunk === null;
    }
    assert(this.hasEnded || this.taken < this.sizeBytes, "a body is no longer than it says");
    return this.hasEnded;
  }

  private async reserve(): Promise<void> {
    const plainBytes = Math.min(this.sizeBytes, BLOCK_BYTES);
    const { isCompressed } = this.coding;
    const codedBytes = isCompressed ? EXTRAS_BYTES + s2Room(plainBytes) : 0;
    const sealedBytes = this.stream === null ? 0 : sealedSize(Math.max(plainBytes, codedBytes));
    const wholeBytes = this.regroups ? BLOCK_BYTES : 0;

    const totalBytes = 2 * aligned(plainBytes) + aligned(codedBytes) + aligned(sealedBytes) + aligned(wholeBytes);
    this.memory = await this.transforms.writeBlocks.acquireFor(totalBytes, this.signal, this.holder);

    const memory = this.memory.bytes;
    let at = 0;
    const carve = (bytes: number): Uint8Array => {
      const from = at;
      at += aligned(bytes);
      return memory.subarray(from, at);
    };

    this.plain = [carve(plainBytes), carve(plainBytes)];
    this.coded = carve(codedBytes);
    this.sealed = carve(sealedBytes);
    this.whole = carve(wholeBytes);
  }

  /** Reads the next block into `plain[side]`. A slow client is waited for without the memory, if others need that. */
  private async fill(side: number): Promise<Uint8Array> {
    const wanted = Math.min(BLOCK_BYTES, this.sizeBytes - this.taken);
    const block = (): Uint8Array => (this.plain[side] as Uint8Array).subarray(0, wanted);

    let kept: readonly [coded: Uint8Array, whole: Uint8Array] | undefined;
    const release = async (): Promise<number> => {
      kept = [this.coded.slice(0, this.waiting), this.whole.slice(0, this.regrouped)];
      await Promise.all(this.digesting);
      this.memory?.[Symbol.dispose]();
      this.memory = null;
      return this.waiting + this.regrouped;
    };

    const { chunk: first, body, signal: by, holder } = this;
    using gathered = await this.transforms.senders.fill(block(), { first, body, by, holder, release });
    if (kept !== undefined) {
      await this.reserve();
      this.coded.set(kept[0]);
      this.whole.set(kept[1]);
    }

    let bytes = 0;
    for (const piece of gathered.pieces) {
      if (kept !== undefined) block().set(piece, bytes);
      bytes += piece.length;
    }
    assert(bytes === wanted || this.sizeIsMax, "a body is no shorter than it says");

    this.chunk = gathered.rest;
    this.taken += bytes;
    if (bytes < wanted) this.hasEnded = true;
    return block().subarray(0, bytes);
  }

  private async seal(plain: Uint8Array, isLast: boolean): Promise<Uint8Array> {
    const stream = this.stream as StreamKey;
    const out = this.sealed.subarray(0, sealedSize(plain.length));
    const { error } = await this.transforms.jobs.run([
      step.dareSeal(stream.memory, plain, out, this.nextPackage, isLast),
    ]);
    assert(error === 0, "a block is encrypted");

    this.nextPackage += Math.ceil(plain.length / PACKAGE_BYTES);
    return out;
  }

  /** Compresses a block and appends it to `coded`. */
  private async compress(plain: Uint8Array, isLast: boolean): Promise<void> {
    const before = this.waiting;
    if (this.compressedBytes === 0) this.append(S2_STREAM_START);
    const { error, results } = await this.transforms.jobs.run([step.s2Chunk(plain, this.coded.subarray(this.waiting))]);
    assert(error === 0, "a block is compressed");

    this.waiting += results[0] as number;
    this.compressedBytes += this.waiting - before;
    if (isLast && this.stream !== null) this.append(paddingFor(this.compressedBytes));
  }

  private append(bytes: Uint8Array): void {
    this.coded.set(bytes, this.waiting);
    this.waiting += bytes.length;
  }

  /** Encrypts the complete packages in `coded`, or everything if the body has ended. */
  private async sealWaiting(isLast: boolean): Promise<Uint8Array> {
    const now = isLast ? this.waiting : Math.floor(this.waiting / PACKAGE_BYTES) * PACKAGE_BYTES;
    if (now === 0) return this.sealed.subarray(0, 0);

    const out = await this.seal(this.coded.subarray(0, now), isLast);
    this.coded.copyWithin(0, now, this.waiting);
    this.waiting -= now;
    return out;
  }
}

function aligned(bytes: number): number {
  return Math.ceil(bytes / ALIGN) * ALIGN;
}
