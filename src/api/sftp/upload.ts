/**
 * Upload turns the writes to one SFTP file into an object, which appears whole when the file is closed. Writes may
 * arrive somewhat out of order, but must cover the file once and without gaps. Throws SftpError and RemoteError.
 */
import type { RemoteClient } from "#base/remote/client.ts";
import { RemoteBucket } from "#base/remote/remote-bucket.ts";
import type { RemoteUpload, UploadedPart } from "#base/remote/remote-upload.ts";
import { mediaTypeOf } from "#base/sys/media-type.ts";
import { SftpError } from "./errors.ts";
import type { SessionMemory } from "./session-memory.ts";

const MIB = 1024 * 1024;
/** The size is not known in advance, so parts double after every 2,000. 10,000 of them hold 484 GiB. */
const PART_BYTES = 8 * MIB;
const PARTS_A_SIZE = 2_000;
const AHEAD_BYTES_MAX = 32 * MIB;
/** A user who holds more must show the right to write first. Below it, a small file costs a single request. */
const UNCHECKED_BYTES_MAX = 64 * MIB;
/** What a write costs besides its data. */
const WRITE_BYTES = 256;
const BLOCK_BYTES = 256 * 1024;

export interface UploadTarget {
  readonly bucket: string;
  readonly key: string;
  /** The client has asked to fail if the file exists. */
  readonly isExclusive: boolean;
  /** The size of an existing object that the client has not asked to truncate; otherwise null. */
  readonly keptBytes: number | null;
}

export class Upload {
  /** The bytes that have arrived without a gap. */
  sizeBytes = 0;
  private keptBytes: number | null;
  private declaredBytes: number | null = null;
  /** The bytes after the last part, in blocks of BLOCK_BYTES. */
  private blocks: Buffer[] = [];
  private bufferedBytes = 0;
  /** Writes beyond `sizeBytes`, by offset. */
  private readonly ahead = new Map<number, Buffer>();
  private aheadBytes = 0;
  private readonly bucket: RemoteBucket;
  /** Null until the first part is due, and after the end. */
  private multipart: RemoteUpload | null = null;
  private readonly parts: UploadedPart[] = [];
  private failure: unknown = null;

  constructor(
    client: RemoteClient,
    readonly target: UploadTarget,
    private readonly memory: SessionMemory,
  ) {
    this.bucket = new RemoteBucket(client, target.bucket);
    this.keptBytes = target.keptBytes;
  }

  /**
   * Buffers data, and uploads a part when enough has arrived. After a failure every later call fails too, so that a
   * file with a hole is never stored.
   */
  async write(offset: number, data: Buffer): Promise<void> {
    if (this.failure !== null) throw this.failure;

    try {
      if (this.memory.bytesOfUser > UNCHECKED_BYTES_MAX) await this.begin();
      this.accept(offset, data);

      const partBytes = PART_BYTES * 2 ** Math.floor(this.parts.length / PARTS_A_SIZE);
      if (this.bufferedBytes >= partBytes) await this.sendPart();
    } catch (error) {
      this.failure = error;
      await this.abort();
      throw error;
    }
  }

  /** Records the file size that the client sets, before or after its writes. */
  truncate(sizeBytes: number): void {
    this.declaredBytes = sizeBytes === 0 && this.sizeBytes === 0 ? null : sizeBytes;
    this.keptBytes = null;
  }

  /** Stores the object. */
  async finish(): Promise<void> {
    const { sizeBytes, keptBytes } = this;
    const { key, isExclusive } = this.target;

    try {
      if (this.failure !== null) throw this.failure;
      if (this.ahead.size > 0 || sizeBytes < (this.declaredBytes ?? 0)) throw notSequential();
      if (keptBytes !== null && sizeBytes === 0) return; // opened and closed, as by `touch`
      if (sizeBytes < (keptBytes ?? 0) || sizeBytes > (this.declaredBytes ?? sizeBytes)) throw notSequential();

      const headers = isExclusive ? { "if-none-match": "*" } : {};
      const { multipart } = this;
      if (multipart === null) {
        await this.bucket.put(key, this.take(), { headers: { ...headers, ...typeOf(key) } });
        return;
      }

      if (this.bufferedBytes > 0 || this.parts.length === 0) await this.sendPart();
      await multipart.complete(this.parts, { headers });
      this.multipart = null;
    } finally {
      await this.abort();
    }
  }

  /** Frees what was written. Returns false if parts stay behind, which the server then removes as a stale upload. */
  async abort(): Promise<boolean> {
    const { multipart } = this;
    this.multipart = null;

    this.blocks = [];
    this.bufferedBytes = 0;
    this.ahead.clear();
    this.aheadBytes = 0;
    this.charge();

    if (multipart === null) return true;
    return await multipart.abort().then(
      () => true,
      () => false,
    );
  }

  private accept(offset: number, data: Buffer): void {
    if (data.length === 0) return;
    if (offset < this.sizeBytes || this.ahead.has(offset) || offset - this.sizeBytes > AHEAD_BYTES_MAX) {
      throw notSequential();
    }

    if (offset === this.sizeBytes) {
      this.append(data);
    } else {
      this.ahead.set(offset, Buffer.from(data));
      this.aheadBytes += data.length + WRITE_BYTES;
    }

    for (let next = this.ahead.get(this.sizeBytes); next !== undefined; next = this.ahead.get(this.sizeBytes)) {
      this.ahead.delete(this.sizeBytes);
      this.aheadBytes -= next.length + WRITE_BYTES;
      this.append(next);
    }

    this.charge();
    if (this.aheadBytes > 2 * AHEAD_BYTES_MAX) throw notSequential();
  }

  private append(data: Buffer): void {
    for (let at = 0; at < data.length; ) {
      const used = this.bufferedBytes % BLOCK_BYTES;
      if (used === 0) this.blocks.push(Buffer.allocUnsafe(BLOCK_BYTES));
      const copied = data.copy(this.blocks.at(-1) as Buffer, used, at);
      at += copied;
      this.bufferedBytes += copied;
    }
    this.sizeBytes += data.length;
  }

  private charge(): void {
    this.memory.set(this, this.blocks.length * BLOCK_BYTES + this.aheadBytes);
  }

  private take(): Buffer {
    const body = Buffer.concat(this.blocks, this.bufferedBytes);
    this.blocks = [];
    this.bufferedBytes = 0;
    return body;
  }

  /** Creates the multipart upload, unless it exists. */
  private async begin(): Promise<RemoteUpload> {
    const { key } = this.target;
    this.multipart ??= await this.bucket.upload(key, { headers: typeOf(key) });
    return this.multipart;
  }

  private async sendPart(): Promise<void> {
    const multipart = await this.begin();
    this.parts.push(await multipart.putPart(this.parts.length + 1, this.take()));
    this.charge();
  }
}

/** The error for writes that an object cannot take. */
export function notSequential(): SftpError {
  return new SftpError("unsupported", "A file must be written once, from its beginning to its end.");
}

function typeOf(key: string): Record<string, string> {
  return { "content-type": mediaTypeOf(key) };
}
