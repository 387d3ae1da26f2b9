/**
 * StagedShards: a new version's data between staging and acknowledgement. If drives drop out in that time and too few
 * spare shards remain, it re-encodes the data with more parity (ADR 0057). The layers above see it as Staged.
 */
import type { DigestResult } from "#base/codec/checksum.ts";
import { decodeInline, encodeInline } from "#base/codec/inline-shards.ts";
import { present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { pipeContent } from "#base/core/streams/pipe-content.ts";
import type { DataSource, ObjectPath } from "#store/storage/drive/drive.ts";
import { stagedFolder } from "#store/storage/drive/paths.ts";
import type { ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import {
  countAvailable,
  isAvailable,
  lowestSpareQuorum,
  parityFor,
  type Quorums,
  quorumsOf,
  spareOf,
} from "../set/quorum.ts";
import { streamShards } from "../shards/read-shards.ts";
import type { ShardLayout } from "../shards/shard-layout.ts";
import { BLOCK_BYTES, type PartSource, type Shards, stageParts } from "../shards/write-shards.ts";
import type { Staged, StoredPart } from "../store.ts";

/** The hex digits at the end of a data directory's name that distinguish its encodings. */
const CODING_DIGITS = 10;
const REFUSALS_MAX = 3;

export interface ShardContent {
  /** The parity of the storage class. */
  readonly classParity: number;
  /** dist[i] = 1-based shard number of the drive at position i. */
  readonly dist: readonly number[];
  readonly parts: readonly StoredPart[];
  readonly digests: DigestResult;
  /** A part of an upload keeps the upload's data directory in every coding. */
  readonly keepsDataDir?: boolean;
  readonly kept?: KeptFields | undefined;
}

/**
 * The fields that the copy of a version keeps from another server's xl.meta, although sherd itself would not write
 * them.
 */
export type KeptFields = Pick<ObjectVersion, "partEtags" | "partIndices" | "writerRelease" | "unknownKeys">;

/** Shard files that are not where `stage` puts them. */
export interface Elsewhere {
  /** The layout that has only this part. */
  layoutOf(part: StoredPart): ShardLayout;
  /** Throws QuorumError if the files may have been exchanged while they were read. */
  readonly verify?: () => Promise<void>;
  /** How a commit takes the files. Absent: no commit can, so they must be re-encoded. */
  readonly source?: DataSource;
}

export class StagedShards implements Staged {
  readonly sizeBytes: number;
  /** A commit has waited once for drives that its reading missed. It does not do so again. */
  hasWaitedForReads = false;
  /** Positions of the holders that commits still count on. */
  private usable: ReadonlySet<number>;
  /** By position: how many consecutive attempts the drive has refused while a write quorum accepted them. */
  private refusals: number[] | null = null;

  constructor(
    readonly set: ErasureSet,
    readonly content: ShardContent,
    private current: Shards,
    private elsewhere: Elsewhere | null = null,
  ) {
    this.sizeBytes = content.parts.reduce((sum, part) => sum + part.sizeBytes, 0);
    this.usable = current.holders;
  }

  get shards(): Shards {
    return this.current;
  }

  get digests(): DigestResult {
    return this.content.digests;
  }

  get k(): number {
    return this.set.size - this.current.parity;
  }

  /** Whether the commit takes the data directory of an upload. */
  get isUpload(): boolean {
    return this.elsewhere?.source !== undefined;
  }

  /** The change that the drive at a position commits; null = the drive has no shard. */
  dataFor(position: number): DataSource | null {
    const { inline, holders, op } = this.current;
    if (inline !== null) {
      return { kind: "inline", bytes: inline[(this.content.dist[position] as number) - 1] as Uint8Array };
    }
    return holders.has(position) ? (this.elsewhere?.source ?? { kind: "staged", op }) : null;
  }

  /** Positions of the drives that a commit counts on now. */
  available(): number[] {
    return [...this.usable].filter((position) => isAvailable(this.set, position));
  }

  /** The quorums of the version on the drives that are available now. Null: it must be re-encoded first. */
  quorums(): Quorums | null {
    const { set, k } = this;
    const { classParity } = this.content;
    if (this.elsewhere !== null && this.elsewhere.source === undefined) return null;

    const available = countAvailable(set, this.usable);
    const isShort = available < k + spareOf(set, classParity) && available >= this.spareQuorum;
    const mayAddParity = isShort && parityFor(set, classParity, available) > this.current.parity;
    return mayAddParity ? null : quorumsOf({ kind: "object", k, classParity, available }, set);
  }

  /** How many drives must hold the version before it is acknowledged. Null: it must be re-encoded first. */
  drivesWanted(): number | null {
    return this.quorums()?.fastQuorum ?? null;
  }

  private get spareQuorum(): number {
    return lowestSpareQuorum(this.set, this.content.classParity);
  }

  /** Stops counting on these drives. False: that changes nothing, or too few are left for any coding. */
  exclude(positions: readonly number[]): boolean {
    const left = this.usable.difference(new Set(positions));
    if (left.size === this.usable.size || left.size < this.spareQuorum) return false;
    this.usable = left;
    return true;
  }

  /** Counts a refusal by these drives. Returns those that have refused too often for contention to be the cause. */
  noteRefusals(positions: readonly number[]): readonly number[] {
    this.refusals ??= new Array<number>(this.set.size).fill(0);
    const { refusals } = this;
    for (const position of this.set.positions) {
      refusals[position] = positions.includes(position) ? (refusals[position] as number) + 1 : 0;
    }
    return positions.filter((position) => (refusals[position] as number) >= REFUSALS_MAX);
  }

  /** Records that the files have been moved, so that they must be re-encoded for another commit. */
  movedTo(elsewhere: Elsewhere): void {
    if (this.current.inline === null) this.elsewhere = elsewhere;
  }

  /** The layout of the current encoding's shards, if the usable drives have them in this directory. */
  layoutIn(key: ObjectPath, dataDir = this.current.dataDir, holders = this.usable): ShardLayout {
    const places = new Array<ShardLayout["places"][number]>(this.set.size).fill(null);
    for (const position of holders) places[(this.content.dist[position] as number) - 1] = { position, dataDir };
    return { key, k: this.k, m: this.current.parity, blockBytes: BLOCK_BYTES, places, parts: [] };
  }

  /** Streams a range of the staged data to `sink`. Throws QuorumError if too few shards can be read. */
  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    const { set, content, current } = this;
    const folder = stagedFolder(current.op, current.dataDir);
    const layout = { ...this.layoutIn(folder, folder.dataDir, current.holders), parts: content.parts };
    return streamShards({ set, layout, waitsForAll: true, broken: new Set() }, offset, length, sink);
  }

  /** Codes the data again until they have enough spare shards. Returns `quorums`. Throws QuorumError. */
  async makeRedundant(): Promise<Quorums> {
    for (;;) {
      const quorums = this.quorums();
      if (quorums !== null) return quorums;

      const old = this.current;
      const on = new Set(this.available());
      const parity = parityFor(this.set, this.content.classParity, on.size);
      const dataDir =
        this.content.keepsDataDir === true ? old.dataDir : nextDataDir(old.dataDir, this.set.resources.rng.uuid());
      const next =
        old.inline === null ? await this.recodeFiles(parity, dataDir, on) : this.recodeInline(parity, dataDir);

      const verify = this.elsewhere?.verify;
      this.current = next;
      this.elsewhere = null;
      this.usable = next.holders.intersection(this.usable);

      await old.files?.discard();
      await verify?.();
    }
  }

  private recodeInline(parity: number, dataDir: string): Shards {
    const { codec } = this.set.resources;
    const { sizeBytes, current } = this;
    const old = present(current.inline, "inline shards");
    if (sizeBytes === 0) return { ...current, parity, dataDir };

    const { data } = decodeInline(codec, old, { sizeBytes, k: this.k, m: current.parity, blockBytes: BLOCK_BYTES });
    if (data === null) throw new QuorumError("WriteQuorum", "the data cannot be re-encoded: too few shards are intact");

    const coding = { k: this.set.size - parity, m: parity, blockBytes: BLOCK_BYTES };
    const inline = encodeInline(codec, data, coding);
    return { ...current, parity, dataDir, inline, recycle: undefined };
  }

  private recodeFiles(parity: number, dataDir: string, on: ReadonlySet<number>): Promise<Shards> {
    const { set, content, current } = this;
    const folder = stagedFolder(current.op, current.dataDir);
    const staged = this.layoutIn(folder, folder.dataDir, current.holders);

    const parts = content.parts.map((part): PartSource => {
      const layout = this.elsewhere?.layoutOf(part) ?? { ...staged, parts: [part] };
      const stream = (sink: ByteSink, offset: number, length: number): Promise<void> =>
        streamShards({ set, layout, waitsForAll: true, broken: new Set() }, offset, length, sink);
      return { ...part, open: () => pipeContent({ stream }, 0, part.sizeBytes) };
    });

    const coding = { parity, classParity: content.classParity, dist: content.dist, dataDir };
    return stageParts(set, coding, parts, on).catch((error: unknown) => {
      // No version is lost: a client has uploaded a part again, or another request has taken the files.
      if (!(error instanceof QuorumError) || error.code !== "ShardsLost") throw error;
      throw new QuorumError("WriteQuorum", `the data cannot be re-encoded: ${error.message}`, error.detail);
    });
  }

  /** Removes the staged files that no commit has taken. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.current.files?.discard() ?? Promise.resolve();
  }
}

/**
 * Re-encodes the data if that is needed, before the key is locked. Throws QuorumError if too few drives are left. After
 * any error, the staged data are removed.
 */
export async function ensureRedundancy(staged: StagedShards): Promise<StagedShards> {
  try {
    await staged.makeRedundant();
    return staged;
  } catch (error) {
    await staged[Symbol.asyncDispose]();
    throw error;
  }
}

/**
 * Names the data directory for another coding of the same data. Every coding gets a directory of its own, also when two
 * nodes complete one upload at once. Otherwise the metadata of one coding could be paired with the files of another.
 */
export function nextDataDir(dataDir: string, uuid: string): string {
  return dataDir.slice(0, -CODING_DIGITS) + uuid.slice(-CODING_DIGITS);
}

/** True if the two data directories are the same, or codings of the same data. */
export function isCodingOf(dataDir: string, original: string): boolean {
  return dataDir.slice(0, -CODING_DIGITS) === original.slice(0, -CODING_DIGITS);
}
