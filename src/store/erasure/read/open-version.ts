/**
 * Opens a version's data for reading, locating its shards from the drives' metadata. Inline data is verified and joined
 * at once; shard files are streamed block by block.
 *
 * read-shards.ts replaces a bad shard with another whose location is known. Only if those do not suffice does this file
 * query all drives, and finally wait for hung ones.
 */

import { HASH_BYTES } from "#base/codec/bitrot.ts";
import { decodeInline } from "#base/codec/inline-shards.ts";
import type { Client } from "#base/core/client-queue.ts";
import { bad, good } from "#base/core/fan-out.ts";
import type { ByteSink, SocketLoan } from "#base/core/streams/byte-stream.ts";
import type { DriveOutcome } from "#store/storage/drive/drive.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { MergedVersion } from "../protocol/merge-versions.ts";
import { readKeyInTime, readKeyWaitingForAll } from "../protocol/read-version.ts";
import { InDoubt, type KeyReading, UnstableKey } from "../protocol/reconcile-key.ts";
import { shardSources } from "../protocol/shard-sources.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { HeldData } from "../set/read-pin.ts";
import { streamShards } from "../shards/read-shards.ts";
import { isShardGone, type ShardLayout, type ShardSources, tooFewShards } from "../shards/shard-layout.ts";
import type { StoredVersion, VersionReader } from "../store.ts";
import { combine, findVersion } from "./locate.ts";

export interface OpenedData {
  readonly inline: Uint8Array | null;
  /** Null: the data are in memory. */
  readonly files: HeldData | null;
  stream(sink: ByteSink, offset: number, length: number): Promise<void>;
}

/** The data of a version without any, for example of a delete marker. */
export const NO_DATA: OpenedData = { inline: null, files: null, stream: () => Promise.resolve() };

/**
 * Opens the data of one version. Null: the version is gone. The result is a promise only if more drives must be
 * queried. That promise rejects with QuorumError if too few drives respond or have a shard.
 */
export function openData(
  set: ErasureSet,
  reading: KeyReading,
  merged: MergedVersion,
): OpenedData | Promise<OpenedData | null> {
  const sources = shardSources(reading, merged);
  if (sources.sizeBytes === 0) return new DataInMemory(new Uint8Array(0));

  const content = inlineContent(set, sources);
  if (content !== null) return new DataInMemory(content);
  if (isInline(sources)) return openMixed(set, reading, merged);
  return new DataInFiles(set, merged.header, { layout: sources.layout, hasMore: isIncomplete(reading) });
}

export class DataInMemory implements OpenedData {
  readonly files = null;

  constructor(readonly inline: Uint8Array) {}

  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    return length === 0 ? Promise.resolve() : sink.write(this.inline.subarray(offset, offset + length));
  }
}

/** The shards that a reader knows of. `hasMore`: drives that were not queried may have others. */
interface KnownShards {
  readonly layout: ShardLayout;
  readonly hasMore: boolean;
}

export class DataInFiles implements OpenedData {
  readonly inline = null;

  constructor(
    private readonly set: ErasureSet,
    private readonly header: XlHeader,
    private readonly known: KnownShards,
  ) {}

  get files(): HeldData {
    const { layout, hasMore } = this.known;
    return { places: layout.places, k: layout.k, hasMore };
  }

  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    return streamFiles(this.set, this.header, this.known, sink, { offset, length });
  }
}

/** An opened version. Its files stay until it is disposed. */
export class PinnedVersion implements VersionReader {
  constructor(
    readonly version: StoredVersion,
    private readonly data: OpenedData,
    private readonly pin: Disposable,
  ) {}

  get inline(): Uint8Array | null {
    return this.data.inline;
  }

  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    return this.data.stream(sink, offset, length);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.pin[Symbol.dispose]();
    return Promise.resolve();
  }
}

/**
 * Opens a version with inline shards of which the drives queried so far have too few good ones. Queries all drives, and
 * mixes inline shards with shard files if necessary.
 */
async function openMixed(set: ErasureSet, reading: KeyReading, merged: MergedVersion): Promise<OpenedData | null> {
  const all = isIncomplete(reading) ? await readKeyWaitingForAll(set, reading.key) : reading;
  const again = findVersion(combine([set], [all]), merged.header.versionId)?.merged;
  if (again?.header.writeStamp !== merged.header.writeStamp) return null;

  const fuller = shardSources(all, again);
  const whole = inlineContent(set, fuller) ?? (await mixedContent(set, fuller));
  return new DataInMemory(whole);
}

function isInline(sources: ShardSources): boolean {
  return sources.inline.some((data) => data !== undefined);
}

function inlineContent(set: ErasureSet, sources: ShardSources): Uint8Array | null {
  const { k, m, blockBytes } = sources.layout;
  let have = 0;
  for (const data of sources.inline) if (data !== undefined) have++;
  if (have < k) return null;

  const { data, bad: corrupt } = decodeInline(set.resources.codec, sources.inline, {
    sizeBytes: sources.sizeBytes,
    k,
    m,
    blockBytes,
  });
  if (corrupt.length > 0) {
    const { bucket, path } = sources.layout.key;
    set.resources.damage.report({ bucket, path, why: "shard" });
  }
  return data;
}

/**
 * Joins a version whose shards are partly in xl.meta and partly in files, because different releases wrote them. Such
 * versions are small, so they are read whole.
 */
async function mixedContent(set: ErasureSet, sources: ShardSources): Promise<Uint8Array> {
  const { layout } = sources;
  const part = layout.parts[0]?.number ?? 1;
  const gone: number[] = [];
  const streams = await Promise.all(
    layout.places.map(async (place, shard) => {
      const inline = sources.inline[shard];
      if (inline !== undefined || place === null) return inline;
      const read = await readShardFile(set, sources, { position: place.position, dataDir: place.dataDir, part });
      if (!read.ok && isShardGone(read.error)) gone.push(place.position);
      return read.ok ? read.value : undefined;
    }),
  );

  const { k, m, blockBytes } = layout;
  const { data, bad: corrupt } = decodeInline(set.resources.codec, streams, {
    sizeBytes: sources.sizeBytes,
    k,
    m,
    blockBytes,
  });
  if (data !== null) return data;

  gone.push(...corrupt.flatMap((shard) => layout.places[shard]?.position ?? []));
  if (gone.length > 0) set.resources.damage.report({ bucket: layout.key.bucket, path: layout.key.path, why: "shard" });
  throw tooFewShards(set, layout, {
    part,
    read: streams.filter((one) => one !== undefined).length - corrupt.length,
    gone,
  });
}

async function readShardFile(
  set: ErasureSet,
  sources: ShardSources,
  file: { position: number; dataDir: string; part: number },
): Promise<DriveOutcome<Uint8Array>> {
  const { k, blockBytes, key } = sources.layout;
  const full = Math.ceil(blockBytes / k);
  const blocks = Math.ceil(sources.sizeBytes / blockBytes);
  const lastShard = Math.ceil((sources.sizeBytes - (blocks - 1) * blockBytes) / k);
  const fileBytes = (blocks - 1) * (HASH_BYTES + full) + HASH_BYTES + lastShard;

  const stream = new Uint8Array(new ArrayBuffer(fileBytes + 1024));
  const frames: { slot: Uint8Array; offset: number }[] = [];
  for (let block = 0; block < blocks; block++) {
    const offset = block * (HASH_BYTES + full);
    frames.push({ slot: stream.subarray(offset, Math.min(offset + HASH_BYTES + full, fileBytes)), offset });
  }

  const { position, dataDir, part } = file;
  const outcome = await set.drives[position]?.readFrames({ ...key, dataDir, part }, frames);
  if (outcome === undefined) return bad(set.noDrive(position));
  return outcome.ok ? good(stream.subarray(0, fileBytes)) : outcome;
}

/** Knows where a stream goes on after an error, and whether the error came from the sink. */
class CountingSink implements ByteSink {
  readonly client: Client | undefined;
  sentBytes = 0;
  hasFailed = false;

  constructor(private readonly sink: ByteSink) {
    this.client = sink.client;
  }

  async write(bytes: Uint8Array): Promise<void> {
    try {
      await this.sink.write(bytes);
    } catch (error) {
      this.hasFailed = true;
      throw error;
    }
    this.sentBytes += bytes.length;
  }

  lend(): SocketLoan | null {
    const loan = this.sink.lend?.() ?? null;
    if (loan === null) return null;

    const end: SocketLoan["end"] = (sent) => {
      this.sentBytes += sent.bodyBytes;
      loan.end(sent);
    };
    return { ...loan, end };
  }
}

async function streamFiles(
  set: ErasureSet,
  { versionId, writeStamp }: XlHeader,
  first: KnownShards,
  sink: ByteSink,
  range: { offset: number; length: number },
): Promise<void> {
  const counting = new CountingSink(sink);
  const broken = new Set<number>();
  let known = first;
  let isReplaced = false;

  for (const reread of [readKeyInTime, readKeyWaitingForAll, null]) {
    const canQueryMore = reread !== null && known.hasMore;
    const { layout } = known;
    const state = { set, layout: isReplaced ? onAllDrives(set, layout) : layout, waitsForAll: !canQueryMore, broken };

    try {
      await streamShards(state, range.offset + counting.sentBytes, range.length - counting.sentBytes, counting);
      return;
    } catch (error) {
      // The drives queried first hold the data shards. The other shards are located only when more drives respond.
      if (!canQueryMore || counting.hasFailed || counting.sentBytes === range.length) throw error;

      const more = await reread(set, layout.key).catch((failure: unknown) => {
        if (failure instanceof InDoubt || failure instanceof UnstableKey) return null; // a newer write is in flight
        throw failure;
      });

      const again = more?.merged.versions.find(({ header }) => header.versionId === versionId);
      if (more !== null && again?.header.writeStamp === writeStamp) {
        known = { layout: shardSources(more, again).layout, hasMore: isIncomplete(more) };
      } else {
        isReplaced = true;
      }
    }
  }
}

/**
 * The layout of a version that was replaced since it was read. Drives not queried before may hold its data for this
 * reader.
 */
function onAllDrives(set: ErasureSet, layout: ShardLayout): ShardLayout {
  const order = set.distribution(layout.key);
  // Other servers may have spread the shards in another order.
  if (layout.places.some((place, shard) => place !== null && order[place.position] !== shard + 1)) return layout;

  const dataDir = layout.places.find((place) => place !== null)?.dataDir ?? "";
  const places = layout.places.map((place, shard) => place ?? { position: order.indexOf(shard + 1), dataDir });
  return { ...layout, places, lacking: NO_POSITIONS };
}

/** True if a drive was not queried, or timed out. */
function isIncomplete({ partial, states }: KeyReading): boolean {
  return partial || states.includes(undefined);
}

const NO_POSITIONS: readonly number[] = [];
