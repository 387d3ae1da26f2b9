/**
 * The hashes by which data that return from a tier are verified: one for each block of the stored bytes, so that a
 * range costs only the blocks that it touches. They stay on the drives. Those of a small object are in its xl.meta, and
 * those of a larger one in system documents, called pages (ADR 0095).
 */
import { assert } from "#base/core/assert.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { HASHES_KEY } from "#domain/object/context/remote-data.ts";
import type { Store, StoredVersion, VersionReader } from "#store/erasure/store.ts";

export const HASHED_BLOCK_BYTES = 1024 * 1024;
/** The first half of a SHA-256. */
const HASH_BYTES = 16;
/** An object with more blocks has pages. */
const INLINE_BLOCKS_MAX = 32;
const PAGE_BLOCKS = 4096;
const FOLDER = "config/sherd-tier-hashes/";

type Documents = Pick<Store, "readDocument" | "writeDocument" | "removeDocument">;
type Source = Pick<VersionReader, "stream">;

/** Returns whether the bytes at this offset of the remote object may be passed on. */
export type BlockCheck = (offset: number, block: Uint8Array) => Promise<boolean>;

/** Hashes the bytes of an upload while they are read. Ranges must first be read in order, and may be read again. */
export class HashingSource implements Source {
  private hashedBytes = 0;
  private hasher = new Bun.CryptoHasher("sha256");
  private unsaved: Uint8Array[] = [];
  private savedPages = 0;

  /**
   * Wraps a source to hash its blocks. `name` is that of the remote object. A journal record must name it already, so
   * that its pages are cleaned up.
   */
  constructor(
    private readonly documents: Documents,
    private readonly name: string,
    private readonly source: Source,
    private readonly sizeBytes: number,
  ) {}

  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    if (offset !== this.hashedBytes) return this.source.stream(sink, offset, length);

    const write = async (bytes: Uint8Array): Promise<void> => {
      await this.add(bytes);
      await sink.write(bytes);
    };
    return this.source.stream({ write }, offset, length);
  }

  /** Makes the pages durable, and returns the value of HASHES_KEY. Throws QuorumError. */
  async finish(): Promise<Uint8Array> {
    assert(this.hashedBytes === this.sizeBytes, "an upload reads all of its bytes");
    if (hasPages(this.sizeBytes) && this.unsaved.length > 0) await this.savePage();
    return Buffer.concat([hashOf(this.name), ...this.unsaved]);
  }

  private async add(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const piece = bytes.subarray(at, at + HASHED_BLOCK_BYTES - (this.hashedBytes % HASHED_BLOCK_BYTES));
      this.hasher.update(piece);
      this.hashedBytes += piece.length;
      at += piece.length;
      if (this.hashedBytes % HASHED_BLOCK_BYTES !== 0 && this.hashedBytes !== this.sizeBytes) continue;

      this.unsaved.push(this.hasher.digest().subarray(0, HASH_BYTES));
      this.hasher = new Bun.CryptoHasher("sha256");
      if (this.unsaved.length === PAGE_BLOCKS) await this.savePage();
    }
  }

  private async savePage(): Promise<void> {
    await this.documents.writeDocument(pathOf(this.name, this.savedPages), Buffer.concat(this.unsaved));
    this.savedPages++;
    this.unsaved = [];
  }
}

/**
 * Returns the check for whole blocks from `offset` on, or null if the version has no hashes. It and the check throw
 * QuorumError.
 */
export async function hashCheck(
  documents: Documents,
  name: string,
  { metaSys, sizeBytes }: Pick<StoredVersion, "metaSys" | "sizeBytes">,
  offset: number,
): Promise<BlockCheck | null> {
  // MinIO keeps entries that it does not know. It may have carried this one over to a version with other bytes.
  const entry = metaSys.get(HASHES_KEY);
  if (entry === undefined || !hashOf(name).equals(entry.subarray(0, HASH_BYTES))) return null;

  const pageOf = (at: number): number => Math.floor(at / HASHED_BLOCK_BYTES / PAGE_BLOCKS);
  let page = pageOf(offset);
  let hashes = hasPages(sizeBytes) ? await documents.readDocument(pathOf(name, page)) : entry.subarray(HASH_BYTES);
  // The tier cannot remove a page. If something else has, that must not cost the data too.
  if (hashes === null) return null;

  return async (at, block) => {
    if (pageOf(at) !== page) {
      page = pageOf(at);
      hashes = await documents.readDocument(pathOf(name, page));
    }
    if (hashes === null) throw new ObjectError("TierUnavailable", `Hashes of ${name} are missing on the drives.`);

    const start = ((at / HASHED_BLOCK_BYTES) % PAGE_BLOCKS) * HASH_BYTES;
    return hashOf(block).equals(hashes.subarray(start, start + HASH_BYTES));
  };
}

/** Removes the pages of a remote object. The last goes first, so that a retry finds the rest. Throws QuorumError. */
export async function removeHashes(documents: Documents, name: string): Promise<void> {
  let pages = 0;
  while ((await documents.readDocument(pathOf(name, pages))) !== null) pages++;

  for (let page = pages - 1; page >= 0; page--) await documents.removeDocument(pathOf(name, page));
}

function hasPages(sizeBytes: number): boolean {
  return sizeBytes > INLINE_BLOCKS_MAX * HASHED_BLOCK_BYTES;
}

function pathOf(name: string, page: number): string {
  const id = hashOf(name).toHex();
  return `${FOLDER}${id.slice(0, 2)}/${id.slice(2, 4)}/${id}.${page}`;
}

function hashOf(input: Uint8Array | string): Buffer {
  return new Bun.CryptoHasher("sha256").update(input).digest().subarray(0, HASH_BYTES);
}
