/**
 * TierReader reads the stored bytes of a version from its tier. It passes a block on only after it is verified, and
 * takes its memory from a pool, which also bounds the connections to tiers (ADR 0095). All reads throw RemoteError,
 * QuorumError, and ObjectTampered if the tier has other bytes.
 */
import type { BlockPool } from "#base/core/memory/block-pool.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { RESPONSE_BUFFER_BYTES } from "#base/sys/net/transport.ts";
import { contentOf } from "#domain/object/coding/content.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { encryptionKind } from "#domain/object/context/object-key.ts";
import { type KeyName, REMOTE_KEYS, type RemoteData } from "#domain/object/context/remote-data.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { type BlockCheck, HASHED_BLOCK_BYTES, hashCheck } from "./block-hashes.ts";
import { etagCheck, isCoded } from "./etag-check.ts";
import type { TierClient } from "./tier-client.ts";

/** What a connection costs, however small its response. */
const CONNECTION_BYTES = 256 * 1024;

type Range = readonly [offset: number, length: number];

/** Runs a request with the client of a tier. */
export type TierRequest = <T>(tier: string, send: (client: TierClient) => Promise<T>) => Promise<T>;

/** Whether `error` says that the data are not what was stored. */
export function isTampered(error: unknown): boolean {
  return error instanceof ObjectError && error.code === "ObjectTampered";
}

export class TierReader {
  /** Creates a reader. Clients and the server's own work each have a `pool`, so that neither waits for the other. */
  constructor(
    private readonly objects: ObjectContext,
    private readonly pool: () => BlockPool,
    private readonly request: TierRequest,
  ) {}

  /** Reads for a client. Without hashes, only a read of the whole of a single part is verified. */
  read(remote: RemoteData, version: StoredVersion, sink: ByteSink, range: Range): Promise<void> {
    // The ETag of several parts can be random without showing it. That must not make an object unreadable.
    const usesEtag = range[1] === version.sizeBytes && version.parts.length === 1;
    return this.readRange(remote, version, sink, range, usesEtag ? etagCheck(version) : null);
  }

  /** Returns the source for a copy on the drives. It must be read once, in order. */
  async sourceOf(place: KeyName, version: StoredVersion, remote: RemoteData): Promise<Pick<VersionReader, "stream">> {
    if (isCoded(version) && !(await this.hasHashes(remote, version))) await this.verify(place, version, remote);

    const fallback = etagCheck(version);
    return {
      stream: (sink, offset, length) =>
        this.readRange(remote, version, inShareOf(place, sink), [offset, length], fallback),
    };
  }

  /**
   * Reads the whole remote object. Returns false, without reading, if there is nothing to verify it by. `sink` gets
   * each block, and may throw to cancel.
   */
  async verify(
    place: KeyName,
    version: StoredVersion,
    remote: RemoteData,
    sink: ByteSink = { write: () => Promise.resolve() },
  ): Promise<boolean> {
    if (version.sizeBytes === 0) return true;

    const fallback = etagCheck(version);
    if (fallback !== null || (await this.hasHashes(remote, version))) {
      await this.readRange(remote, version, inShareOf(place, sink), [0, version.sizeBytes], fallback);
      return true;
    }

    if (!isCoded(version) || encryptionKind(version.metaSys) === "SSE-C") return false;
    await this.decode(place, version, remote, sink);
    return true;
  }

  /**
   * Streams the decrypted and decompressed content of a remote version. Decryption authenticates each package, and
   * decompression checks the CRC of each block.
   */
  private async decode(place: KeyName, version: StoredVersion, remote: RemoteData, sink: ByteSink): Promise<void> {
    // Without these entries, `contentOf` does not choose a source of its own.
    const metaSys = new Map(version.metaSys);
    for (const name of REMOTE_KEYS) metaSys.delete(name);

    const reader: VersionReader = {
      version: { ...version, metaSys },
      inline: null,
      stream: (into, offset, length) => this.readRange(remote, version, inShareOf(place, into), [offset, length], null),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    };
    const content = await contentOf(this.objects, place, reader, undefined);
    try {
      await content.stream(sink, 0, content.info.sizeBytes);
    } finally {
      content.close();
    }
  }

  private async hasHashes({ name }: RemoteData, version: StoredVersion): Promise<boolean> {
    return (await hashCheck(this.objects.store, name, version, 0)) !== null;
  }

  /** Streams and verifies a range of a remote object. `fallback` is used if the version has no hashes. */
  private async readRange(
    remote: RemoteData,
    version: StoredVersion,
    sink: ByteSink,
    [offset, length]: Range,
    fallback: BlockCheck | null,
  ): Promise<void> {
    if (length === 0) return;

    const hashes = await hashCheck(this.objects.store, remote.name, version, offset);
    const check = hashes ?? fallback;
    const grain = hashes === null ? 1 : HASHED_BLOCK_BYTES;
    const start = offset - (offset % grain);
    const end = Math.min(version.sizeBytes, Math.ceil((offset + length) / grain) * grain);

    const pass = async (at: number, block: Uint8Array): Promise<void> => {
      if (check !== null && !(await check(at, block))) {
        const proof = hashes === null ? "its ETag" : "its hashes";
        throw new ObjectError("ObjectTampered", `${remote.name} in the tier ${remote.tier} does not match ${proof}.`);
      }
      await sink.write(block.subarray(Math.max(0, offset - at), offset + length - at));
    };

    // The part after the block is never touched. It stands for the memory of the connection.
    const blockBytes = Math.min(HASHED_BLOCK_BYTES, end - start);
    const connectionBytes = Math.max(CONNECTION_BYTES, Math.min(RESPONSE_BUFFER_BYTES, end - start));
    using memory = await this.pool().acquire(blockBytes + connectionBytes, sink.client);

    const blocks = inBlocks(memory.bytes.subarray(0, blockBytes), start, end, pass);
    await this.request(remote.tier, (client) => client.read(remote, version.sizeBytes, blocks, [start, end - start]));
  }
}

/** Assigns a sink without a client to its bucket's share. Slow downloads could otherwise hold the whole pool. */
function inShareOf({ bucket }: KeyName, sink: ByteSink): ByteSink {
  return { write: (bytes) => sink.write(bytes), client: sink.client ?? { user: `\0${bucket}`, address: "" } };
}

/** Returns a sink for the bytes from `start` to `end`, which calls `pass` whenever `buffer` is full, and at the end. */
function inBlocks(
  buffer: Uint8Array,
  start: number,
  end: number,
  pass: (offset: number, block: Uint8Array) => Promise<void>,
): ByteSink {
  let offset = start;
  let filled = 0;

  const write = async (bytes: Uint8Array): Promise<void> => {
    for (let at = 0; at < bytes.length; ) {
      const piece = bytes.subarray(at, at + buffer.length - filled);
      buffer.set(piece, filled);
      filled += piece.length;
      at += piece.length;
      if (filled < buffer.length && offset + filled < end) return;

      await pass(offset, buffer.subarray(0, filled));
      offset += filled;
      filled = 0;
    }
  };
  return { write };
}
