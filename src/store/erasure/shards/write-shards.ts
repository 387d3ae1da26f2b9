/**
 * Turns a request body into staged shards on the drives, which no reader sees before a commit. A body is processed in
 * blocks of 1 MiB, at most BLOCKS_IN_FLIGHT at a time. This file decides, and threads of the codec touch the bytes: one
 * receives a block into its data shards, one encodes and hashes it, one for each drive appends a shard, and one
 * computes the digests for the ETag in a batch with those of other uploads.
 * While memory is plentiful, the small shards of wide sets are appended in runs of blocks (block-slots.ts).
 *
 * Small bodies stay in memory and go into xl.meta with the commit. A drive that fails or hangs is dropped. If fewer
 * drives than the write quorum remain, staging fails with a QuorumError. staged-shards.ts ensures the spare shards.
 * Source: docs/internals/format.md §3, §4, §8.1.
 */

import { Digest } from "#base/codec/checksum.ts";
import { encodeInline } from "#base/codec/inline-shards.ts";
import { assert, present } from "#base/core/assert.ts";
import { type Cancellation, NEVER_ABORTED } from "#base/core/cancellation.ts";
import { good, isFulfilled } from "#base/core/fan-out.ts";
import type { Block } from "#base/core/memory/block-pool.ts";
import { noop } from "#base/core/noop.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { PAGE_BYTES, step } from "#base/sys/disk.ts";
import { type Drive, DriveError, type DriveOutcome, whenBuffersFreed } from "#store/storage/drive/drive.ts";
import { reasonsOf } from "../set/drive-reasons.ts";
import { type ErasureSet, isOnThisNode } from "../set/erasure-set.ts";
import { lowestSpareQuorum, spareOf, writeQuorum } from "../set/quorum.ts";
import { writeToDrives } from "../set/write-to-drives.ts";
import { BlockInSlots, type BlockPiece, type RunRequest } from "./block-slots.ts";
import { FirstBytes } from "./first-bytes.ts";
import { FrameAppender, type Frames } from "./frame-appender.ts";

export const BLOCK_BYTES = 1024 * 1024;
/** `remote`: an append to another node takes a round trip, so several are in flight while memory is ample. */
const BLOCKS_IN_FLIGHT = { usual: 2, remote: 10 };
/** Memory is ample below this fraction of the write pool. The runs of other uploads must still fit (block-slots.ts). */
const AMPLE_LENT_MAX = 0.2;
const FIRST_BYTES = { usual: 64 * 1024, underPressure: 128 * 1024 };
const EMPTY = new Uint8Array(0);
const DIGEST_INLINE_BYTES = 64 * 1024;
const NOTHING_STAGED = good(undefined);

export interface StageOptions {
  readonly body: ByteSource;
  /**
   * Bytes to store. Null: the size is known only when the body ends, and the body gives whole blocks, of which only the
   * last may be shorter.
   */
  readonly sizeBytes: number | null;
  /** The body may be shorter than `sizeBytes`. Such an object is never stored inline. */
  readonly sizeIsMax: boolean;
  readonly digests: number;
  readonly parity: number;
  /** The parity of the storage class, which `parity` exceeds while drives are unavailable. */
  readonly classParity: number;
  readonly dist: readonly number[];
  readonly dataDir: string;
  readonly inlineAllowed: boolean;
  /** The data are a part of an upload. An empty part gets a file too. */
  readonly isPart: boolean;
  readonly signal: Cancellation;
}

/** One encoding of an object's data, ready for a commit. */
export interface Shards {
  readonly op: string;
  readonly dataDir: string;
  readonly parity: number;
  /** Positions of the drives that hold their shard. */
  readonly holders: ReadonlySet<number>;
  /** The shards for xl.meta, by shard number - 1. Null: they are staged as files. */
  readonly inline: readonly Uint8Array[] | null;
  /** Lets the memory of `inline` be used for other objects. Only to be called when no drive reads it any more. */
  readonly recycle?: (() => void) | undefined;
  /** Removes the staged files that no commit has taken. */
  readonly files?: { discard(): Promise<void> };
}

export interface StagedBody extends Shards {
  /** Bytes as stored. */
  readonly sizeBytes: number;
  readonly digest: Digest;
}

/**
 * Reads the body to its end and stages its shards, in memory if they are inline. Throws QuorumError ("WriteQuorum" or
 * "StorageFull") and the body's own errors; staged files are then removed.
 */
export async function stageShards(set: ErasureSet, options: StageOptions): Promise<StagedBody> {
  const { dataDir, parity } = options;
  const op = set.resources.rng.uuid();
  const digest = new Digest(set.resources.codec, options.digests);

  if (options.inlineAllowed || (options.sizeBytes === 0 && !options.isPart)) {
    const { sizeBytes, inline, recycle } = await readWhole(set, options, digest);
    return { op, dataDir, parity, holders: set.positions, inline, recycle, sizeBytes, digest };
  }

  const files = new ShardFiles(set, op, options);
  let sizeBytes = 0;
  try {
    sizeBytes = await stageFile(set, files, options, digest);
  } catch (error) {
    await files.discard();
    throw error;
  }

  if (sizeBytes === 0 && !options.isPart) {
    return { op, dataDir, parity, holders: set.positions, inline: emptyOnEach(set), sizeBytes, digest };
  }
  return { op, dataDir, parity, holders: files.holders(), inline: null, files, sizeBytes, digest };
}

/** Stages one part, and returns the number of stored bytes. */
async function stageFile(set: ErasureSet, files: ShardFiles, options: StageOptions, digest: Digest): Promise<number> {
  const m = options.parity;
  let sizeBytes = 0;
  if (options.sizeBytes === 0) assert((await options.body.next()) === null, "an empty body is empty");
  else sizeBytes = await streamBlocks(set, files, { k: set.size - m, m, digest, options });
  if (sizeBytes === 0 && options.isPart) await files.writeOnly(() => EMPTY, null);
  await files.close();
  return sizeBytes;
}

export interface PartSource {
  readonly number: number;
  /** Bytes as stored. */
  readonly sizeBytes: number;
  open(): ByteSource & AsyncDisposable;
}

/**
 * Stages the parts of one object in one data directory, on the drives at the positions `on`. Throws QuorumError if too
 * few drives accept the data, and passes on the errors of a source. The staged files are then discarded.
 */
export async function stageParts(
  set: ErasureSet,
  coding: Pick<StageOptions, "parity" | "classParity" | "dist" | "dataDir">,
  parts: readonly PartSource[],
  on: ReadonlySet<number>,
): Promise<Shards> {
  const op = set.resources.rng.uuid();
  const files = new ShardFiles(set, op, coding, on);
  const plain = { ...coding, sizeIsMax: false, digests: 0, inlineAllowed: false, isPart: true, signal: NEVER_ABORTED };

  try {
    for (const { number, sizeBytes, open } of parts) {
      await using body = open();
      files.beginPart(number);
      await stageFile(set, files, { ...plain, body, sizeBytes }, new Digest(set.resources.codec, 0));
    }
  } catch (error) {
    await files.discard();
    throw error;
  }
  return { op, dataDir: coding.dataDir, parity: coding.parity, holders: files.holders(), inline: null, files };
}

function emptyOnEach(set: ErasureSet): Uint8Array[] {
  return new Array<Uint8Array>(set.size).fill(EMPTY);
}

interface WholeBody {
  readonly sizeBytes: number;
  /** Shards by shard number - 1. */
  readonly inline: readonly Uint8Array[];
  readonly recycle?: () => void;
}

/** Reads and codes a small body. If it comes in one piece, it is hashed and coded without a copy. */
async function readWhole(set: ErasureSet, options: StageOptions, digest: Digest): Promise<WholeBody> {
  const { body, sizeBytes, signal, parity } = options;
  const { codec, jobs, spare } = set.resources;
  const coding = { k: set.size - parity, m: parity, blockBytes: BLOCK_BYTES };
  const encode = (content: Uint8Array): readonly Uint8Array[] =>
    content.length === 0 ? emptyOnEach(set) : encodeInline(codec, content, coding);

  if (sizeBytes === null) {
    const content = await readToEnd(body);
    return { sizeBytes: content.length, inline: encode(content) };
  }

  const first = await body.next();
  if (first?.length === sizeBytes && sizeBytes <= DIGEST_INLINE_BYTES) {
    digest.update(first);
    const inline = encode(first);
    assert((await body.next()) === null, "a body is no longer than declared");
    return { sizeBytes, inline };
  }

  if (sizeBytes <= DIGEST_INLINE_BYTES) {
    const memory = new Uint8Array(new ArrayBuffer(Math.max(sizeBytes, 1024)), 0, sizeBytes);
    const content = await joined(body, first, memory, signal);
    if (sizeBytes > 0) digest.update(content);
    return { sizeBytes, inline: encode(content) };
  }

  const content = await joined(body, first, spare.take(sizeBytes), signal);
  await jobs.run([step.digest(digest.state, content)]);

  const lent: Uint8Array[] = [];
  const inline = encodeInline(codec, content, coding, (bytes) => {
    lent.push(spare.take(bytes));
    return lent[0] as Uint8Array;
  });
  spare.give(content);

  const recycle = (): void => {
    for (const slots of lent.splice(0)) spare.give(slots);
  };
  return { sizeBytes, inline, recycle };
}

/** Fills `content` with the first piece and the rest of the body. Until it is full, the bytes count as its client's. */
async function joined(
  body: ByteSource,
  first: Uint8Array | null,
  content: Uint8Array,
  by: Cancellation,
): Promise<Uint8Array> {
  let at = 0;
  for (let chunk = first; chunk !== null; chunk = await body.next()) {
    assert(at + chunk.length <= content.length, "a body is no longer than declared");
    content.set(chunk, at);
    at += chunk.length;
    by.holds?.(at < content.length ? at : 0);
  }
  assert(at === content.length, "a body is no shorter than it says");
  return content;
}

/** Reads a body of unknown size. The caller computes its digests. */
async function readToEnd(body: ByteSource): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for (let chunk = await body.next(); chunk !== null; chunk = await body.next()) chunks.push(new Uint8Array(chunk));

  const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  const content = new Uint8Array(new ArrayBuffer(Math.max(bytes, 1024))).subarray(0, bytes);
  let at = 0;
  for (const chunk of chunks) {
    content.set(chunk, at);
    at += chunk.length;
  }
  return content;
}

type DriveWork = (drive: Drive, position: number) => Promise<DriveOutcome<unknown>>;

/** Whether the drive may still read the bytes of this write. */
function usesBuffers(response: ReturnType<DriveWork>): boolean {
  return !isFulfilled(response) || whenBuffersFreed(Bun.peek(response) as DriveOutcome<unknown>) !== undefined;
}

/** The shard files of one data directory on all drives of the set. */
export class ShardFiles {
  private readonly writers: (FrameAppender | null)[];
  private readonly failures: DriveError[] = [];
  private readonly quorum: number;
  private readonly failed: boolean[];
  /** For each failed drive: resolves when it no longer uses the buffers that it was given. */
  private readonly bufferReleases: (Promise<void> | null)[];
  private alive: number;
  /** Null: the files of this part have not been created. */
  private opened: Promise<void> | null = null;
  /** Resolves when the outcomes of all writes so far have been counted. */
  private counted = Promise.resolve();
  private part = 1;
  /**
   * While fewer drives remain, a node that is missing heartbeats is waited for: without it the body must be re-encoded.
   */
  private readonly wanted: number;

  /** Prepares shard files on the drives at the positions `on`. Throws QuorumError if too few of them are available. */
  constructor(
    private readonly set: ErasureSet,
    private readonly op: string,
    private readonly options: Pick<StageOptions, "parity" | "classParity" | "dataDir">,
    on: ReadonlySet<number> = set.positions,
  ) {
    this.writers = new Array<FrameAppender | null>(set.size).fill(null);
    this.bufferReleases = new Array<Promise<void> | null>(set.size).fill(null);
    this.quorum = Math.max(
      writeQuorum(set.size - options.parity, options.parity),
      lowestSpareQuorum(set, options.classParity),
    );
    this.wanted = set.size - options.parity + spareOf(set, options.classParity);

    this.failed = set.drives.map((drive, position) => drive === null || !on.has(position));
    this.alive = this.positions().length;
    this.excludeHung();
    this.check();
  }

  /**
   * Drops the hung drives if the others are a write quorum. Such a drive would pin every block that it is given, until
   * none is left for other writes. If one of them is needed, all are kept: nothing tells which of them is merely slow,
   * and the write would otherwise depend on one that never responds.
   */
  private excludeHung(): void {
    const { set } = this;
    const hanging = this.positions().filter((position) => set.writeTimeout.isHanging(position));
    const others = this.alive - hanging.length;
    for (const position of hanging) {
      const isUnresponsive = set.drives[position]?.isUnresponsive === true;
      const needed = isUnresponsive ? Math.max(this.wanted, this.quorum) : this.quorum;
      if (others >= needed) this.fail(position, new DriveError("Timeout", `${set.drives[position]?.endpoint} hangs`));
    }
  }

  beginPart(number: number): void {
    this.part = number;
    this.opened = null;
  }

  holders(): Set<number> {
    return new Set(this.positions());
  }

  private positions(): number[] {
    return [...this.failed.keys()].filter((i) => this.failed[i] === false);
  }

  /** Writes a whole part in one step for each drive. It becomes durable with the commit. */
  writeOnly(slotOf: (shard: number) => Uint8Array, memory: Block | null): Promise<void> {
    return this.send(memory, (drive, i) => drive.stageWhole(this.op, this.options.dataDir, this.part, slotOf(i)));
  }

  /**
   * Appends to every shard file, in the order of the calls. Earlier appends may still be in flight. Throws like
   * `check`.
   */
  async append(framesOf: (position: number) => Frames, memory: Block): Promise<void> {
    this.opened ??= this.open();
    await this.opened;

    await this.send(memory, (_, i) => present(this.writers[i], "a shard writer").append(framesOf(i)));
  }

  private open(): Promise<void> {
    this.excludeHung();
    return this.each(async (drive, i) => {
      const writer = await drive.stage(this.op, this.options.dataDir, this.part);
      if (writer.ok) this.writers[i] = new FrameAppender(writer.value);
      return writer;
    });
  }

  /**
   * Sends a write at once, and waits for it after the writes before it. Its timeout begins only then, so a slow drive
   * has as long for each write as if they were sent one by one. A dropped drive keeps `memory` while it uses it. Throws
   * like `check`.
   */
  async send(memory: Block | null, write: DriveWork): Promise<void> {
    // Which drives can be spared is known only while no outcome is open.
    if (isFulfilled(this.counted)) this.excludeHung();
    this.check();

    const responses = new Map(this.positions().map((i) => [i, write(this.set.drives[i] as Drive, i)]));
    this.counted = after(this.counted, () => this.each((_, i) => present(responses.get(i), "a write that was sent")));

    try {
      await this.counted;
    } finally {
      for (const response of responses.values())
        if (usesBuffers(response)) memory?.holdUntil(response.then(whenBuffersFreed));
    }
  }

  /** Syncs and closes the shard files. Throws like `check`. */
  async close(): Promise<void> {
    if (this.opened === null) return;
    await this.each(async (_, i) => {
      const writer = present(this.writers[i], "a shard writer");
      this.writers[i] = null;
      return await writer.close();
    });
  }

  /** Removes what is staged. A hung drive does so once it has released its buffers, and is not waited for. */
  async discard(): Promise<void> {
    const calls = this.set.present().map((position) => ({ position, response: this.discardOn(position) }));
    const waited = calls.filter(
      ({ position }) => this.bufferReleases[position] === null && !this.set.isHanging(position),
    );
    await this.set.writeTimeout.collect(waited, () => undefined);
  }

  private async discardOn(position: number): Promise<DriveOutcome<void>> {
    await this.bufferReleases[position];
    await this.writers[position]?.abort();
    return (await this.set.drives[position]?.unstage(this.op)) ?? NOTHING_STAGED;
  }

  private async each(work: DriveWork): Promise<void> {
    const positions = this.positions();
    const outcomes = await writeToDrives(this.set, { positions, needed: this.quorum, wanted: this.wanted, call: work });
    for (const [at, outcome] of outcomes.entries()) if (!outcome.ok) this.fail(positions[at] as number, outcome.error);
    this.check();
  }

  private fail(position: number, error: DriveError): void {
    this.failed[position] = true;
    this.alive--;
    this.failures.push(error);
    this.bufferReleases[position] = error.buffersFreed;
  }

  /**
   * Checks that enough drives still accept the write. Otherwise it throws QuorumError: StorageFull if a drive has run
   * out of space, or else WriteQuorum.
   */
  check(): void {
    if (this.alive >= this.quorum) return;

    const full = this.failures.filter((f) => f.code === "NoSpace").length;
    const reasons = reasonsOf(this.failures);
    throw new QuorumError(
      full > 0 ? "StorageFull" : "WriteQuorum",
      `${this.alive} of ${this.quorum} needed drives are accepting the write${reasons.explanation}`,
      { alive: this.alive, needed: this.quorum, ...reasons.detail },
    );
  }
}

interface Coding {
  readonly k: number;
  readonly m: number;
  readonly digest: Digest;
  readonly options: StageOptions;
}

/** Stages the body block by block, and returns the number of stored bytes. */
async function streamBlocks(set: ErasureSet, files: ShardFiles, coding: Coding): Promise<number> {
  const { options } = coding;
  let ready = Promise.resolve(); // all blocks so far are encoded
  let written = Promise.resolve(); // all blocks so far are on the drives
  let hashed = Promise.resolve(); // digests, in the order of the blocks
  const inFlight: Promise<void>[] = [];
  let chunk: Uint8Array | null = null;
  let following: BlockInSlots | null = null; // the memory of the next block, within a run
  let stored = 0;
  let hasEnded = false; // the body was shorter than its maximum

  using body = new FirstBytes(options.body, options.signal);
  using lane = options.digests === 0 ? null : set.resources.digests.join(coding.digest);

  try {
    for (let fileBytes = 0; !hasEnded && stored < (options.sizeBytes ?? Number.POSITIVE_INFINITY); ) {
      let bytes = Math.min((options.sizeBytes ?? Number.POSITIVE_INFINITY) - stored, BLOCK_BYTES);
      if (options.sizeBytes === null) {
        chunk = await body.next();
        if (chunk === null) break;
        bytes = chunk.length;
        assert(bytes <= BLOCK_BYTES, "a body of unknown size gives blocks");
      } else if (following === null && set.resources.blocks.isUnderPressure) {
        chunk = await body.collect(chunk, Math.min(bytes, FIRST_BYTES.underPressure));
      } else if (stored === 0) {
        chunk = await body.collect(chunk, Math.min(bytes, FIRST_BYTES.usual));
      }

      const piece = { k: coding.k, bytes, lead: fileBytes % PAGE_BYTES };
      const inRun: BlockInSlots | null = following ?? BlockInSlots.tryRun(set, piece, runAt(options, stored));
      following = inRun?.following() ?? null;
      const { block, rest } = await filledBlock(set, options, inRun ?? piece, { first: chunk, body });
      chunk = rest;
      body.free();

      if (block.bytes === 0) {
        block.release();
        hasEnded = true;
        break;
      }

      if (lane !== null) hashed = after(hashed, () => block.digest(lane));
      const encoded = block.encode(coding.m);
      const place = { isFirst: stored === 0, isLast: !options.sizeIsMax && stored + block.bytes === options.sizeBytes };
      ready = after(ready, () => encoded);
      const writing = after(ready, () => block.write(files, options.dist, place));
      written = after(written, () => writing);
      inFlight.push(Promise.allSettled([hashed, encoded, writing]).then(() => block.release()));

      stored += block.bytes;
      hasEnded = block.bytes < bytes;
      fileBytes += block.frameBytes;

      while (inFlight.length >= blocksInFlight(set) + block.runBlocks - 1) await inFlight.shift();
      options.signal.throwIfAborted();
      files.check(); // a write that has failed must not read the rest of its body
    }

    if (options.sizeBytes !== null) {
      assert(chunk === null && (await body.next()) === null, "a body is no longer than declared");
    }
  } finally {
    following?.release();
    lane?.[Symbol.dispose](); // other bodies wait no longer for this one
    await Promise.all(inFlight); // until then drives may use the buffers
  }

  await hashed;
  await written;
  return stored;
}

function blocksInFlight({ drives, resources: { blocks } }: ErasureSet): number {
  const isAmple = blocks.lentBytes < blocks.capacityBytes * AMPLE_LENT_MAX;
  return isAmple && !drives.every(isOnThisNode) ? BLOCKS_IN_FLIGHT.remote : BLOCKS_IN_FLIGHT.usual;
}

/** Describes a run that begins after `stored` bytes. A body of uncertain size has no runs. */
function runAt({ sizeBytes, sizeIsMax, signal }: StageOptions, stored: number): RunRequest {
  const restBytes = sizeBytes === null || sizeIsMax ? 0 : Math.max(0, sizeBytes - stored - BLOCK_BYTES);
  return { restBytes, isFirst: stored === 0, client: signal.client };
}

interface FilledBlock {
  readonly block: BlockInSlots;
  /** Bytes of the body that came after the block. */
  readonly rest: Uint8Array | null;
}

/**
 * Reads the next block of the body, into memory that it has already or that is allocated here. While memory is
 * under pressure, a block is taken only when all of its bytes have arrived, so that a client that stops sending does
 * not hold one.
 */
async function filledBlock(
  set: ErasureSet,
  { signal, sizeIsMax }: StageOptions,
  piece: BlockPiece | BlockInSlots,
  { first, body }: { readonly first: Uint8Array | null; readonly body: ByteSource },
): Promise<FilledBlock> {
  const { blocks, senders } = set.resources;
  const fill = async (from: Uint8Array | null, source: ByteSource): Promise<FilledBlock> => {
    const block = piece instanceof BlockInSlots ? piece : await BlockInSlots.acquire(set, piece, signal);
    try {
      return { block, rest: await block.fill(source, from, sizeIsMax) };
    } catch (error) {
      block.release();
      throw error;
    }
  };

  const hasArrived = first !== null && first.length >= piece.bytes;
  if (piece instanceof BlockInSlots || !blocks.isUnderPressure || hasArrived) {
    return await fill(first, body);
  }
  return await senders.gather(body, { first, wanted: piece.bytes, by: signal }, async ({ pieces, rest }) => {
    const left = pieces.filter(({ length }) => length > 0).values();
    const { block } = await fill(null, { next: () => Promise.resolve(left.next().value ?? null) });
    return { block, rest };
  });
}

/** Runs `work` when `before` has succeeded. A failure of `before` is passed on. */
function after(before: Promise<void>, work: () => Promise<void>): Promise<void> {
  const next = before.then(work);
  next.then(noop, noop); // marks a failure as handled: the caller awaits the promise later
  return next;
}
