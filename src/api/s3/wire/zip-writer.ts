/**
 * ZipWriter streams a zip archive without compression, with ZIP64 fields where sizes or offsets need them. Only the
 * central directory stays in memory. Source: PKWARE's APPNOTE.TXT, sections 4.3 and 4.5.3.
 */
import type { ByteSink } from "#base/core/streams/byte-stream.ts";

const MAX_16 = 0xffff;
const MAX_32 = 0xffff_ffff;
/** Bit 3: the checksum and sizes follow the data. Bit 11: the name is UTF-8. */
const FLAGS = 0x0808;
const VERSION_PLAIN = 20;
const VERSION_ZIP64 = 45;
/** Made on Unix, with mode 0644 or 0755. Without that, Info-ZIP reads names in a DOS code page. */
const MADE_BY = 0x0300 | VERSION_ZIP64;
const FILE_MODE = 0o100644 * 0x10000;
const FOLDER_MODE = 0o40755 * 0x10000;
const PAGE_BYTES = 64 * 1024;

/** A field: its width in bytes, and its value. */
type Field = readonly [2 | 4 | 8, number];

export interface StreamedZipMember {
  /** At most 4 KiB. A name that ends with "/" is a folder. */
  readonly name: string;
  readonly sizeBytes: number;
  readonly modTimeMs: number;
  /** Writes exactly `sizeBytes`. */
  stream(sink: ByteSink): Promise<void>;
}

export class ZipWriter {
  private readonly pages: { readonly bytes: Buffer; used: number }[] = [];
  private count = 0;

  /**
   * Creates a writer that sends a zip archive to `sink`. `offset` is the number of bytes that precede the archive in
   * its file.
   */
  constructor(
    private readonly sink: ByteSink,
    private offset = 0,
  ) {}

  /** The memory that the central directory takes. */
  get heldBytes(): number {
    return this.pages.length * PAGE_BYTES;
  }

  async add({ name: text, sizeBytes, modTimeMs, stream }: StreamedZipMember): Promise<void> {
    const name = Buffer.from(text);
    const start = this.offset;
    const isLarge = sizeBytes >= MAX_32;
    const version = isLarge || start >= MAX_32 ? VERSION_ZIP64 : VERSION_PLAIN;
    const common = pack([2, version], [2, FLAGS], [2, 0], [4, dosTime(modTimeMs)]);
    const size32: Field = [4, Math.min(sizeBytes, MAX_32)];

    // The size is repeated here, because readers that stream cannot otherwise find the end of uncompressed data.
    const sizes = isLarge ? [sizeBytes, sizeBytes] : [];
    const localExtra = zip64Extra(sizes);
    const local = pack([4, 0], size32, size32, [2, name.length], [2, localExtra.length]);
    await this.write(pack([4, 0x04034b50]), common, local, name, localExtra);

    let crc = 0;
    const write = (bytes: Uint8Array): Promise<void> => {
      crc = Bun.hash.crc32(bytes, crc);
      return this.sink.write(bytes);
    };
    if (sizeBytes > 0) await stream({ write, client: this.sink.client });
    this.offset += sizeBytes;

    const size: Field = [isLarge ? 8 : 4, sizeBytes];
    await this.write(pack([4, 0x08074b50], [4, crc], size, size));

    const extra = zip64Extra(start >= MAX_32 ? [...sizes, start] : sizes);
    const lengths = pack([4, crc], size32, size32, [2, name.length], [2, extra.length], [2, 0]);
    const place = pack([2, 0], [2, 0], [4, text.endsWith("/") ? FOLDER_MODE : FILE_MODE], [4, Math.min(start, MAX_32)]);
    this.keep(Buffer.concat([pack([4, 0x02014b50], [2, MADE_BY]), common, lengths, place, name, extra]));
  }

  /** Writes the central directory. */
  async finish(): Promise<void> {
    const { count, offset: start } = this;
    for (const { bytes, used } of this.pages) await this.write(bytes.subarray(0, used));

    const end = this.offset;
    const length = end - start;
    if (count >= MAX_16 || end >= MAX_32) {
      await this.write(
        pack([4, 0x06064b50], [8, 44], [2, MADE_BY], [2, VERSION_ZIP64], [4, 0], [4, 0]),
        pack([8, count], [8, count], [8, length], [8, start]),
        pack([4, 0x07064b50], [4, 0], [8, end], [4, 1]),
      );
    }

    const count16: Field = [2, Math.min(count, MAX_16)];
    await this.write(
      pack([4, 0x06054b50], [4, 0], count16, count16, [4, length], [4, Math.min(start, MAX_32)], [2, 0]),
    );
  }

  private keep(entry: Buffer): void {
    let page = this.pages.at(-1);
    if (page === undefined || page.used + entry.length > PAGE_BYTES) {
      page = { bytes: Buffer.alloc(PAGE_BYTES), used: 0 };
      this.pages.push(page);
    }

    page.used += entry.copy(page.bytes, page.used);
    this.count++;
  }

  private write(...pieces: readonly Uint8Array[]): Promise<void> {
    const bytes = Buffer.concat(pieces);
    this.offset += bytes.length;
    return this.sink.write(bytes);
  }
}

function pack(...fields: readonly Field[]): Buffer {
  const bytes = Buffer.alloc(fields.reduce((sum, [width]) => sum + width, 0));
  let at = 0;
  for (const [width, value] of fields) {
    at = width === 8 ? bytes.writeBigUInt64LE(BigInt(value), at) : bytes.writeUIntLE(value, at, width);
  }
  return bytes;
}

function zip64Extra(values: readonly number[]): Buffer {
  if (values.length === 0) return pack();
  return pack([2, 1], [2, 8 * values.length], ...values.map((value): Field => [8, value]));
}

/** MS-DOS date and time, in UTC. It can express the years from 1980 to 2107. */
function dosTime(timeMs: number): number {
  const time = new Date(Math.min(Math.max(timeMs, Date.UTC(1980, 0)), Date.UTC(2107, 0)));
  const date = ((time.getUTCFullYear() - 1980) << 9) | ((time.getUTCMonth() + 1) << 5) | time.getUTCDate();
  return date * 0x10000 + ((time.getUTCHours() << 11) | (time.getUTCMinutes() << 5) | (time.getUTCSeconds() >> 1));
}
