/**
 * TarReader reads a tar archive member by member while it arrives. It supports ustar, PAX records and GNU long names,
 * and verifies the checksum of every header. Contents are streamed; the length of names and the number and length of
 * records are limited. Throws WireError. Source: POSIX.1-2017 pax; docs/reference/s3.md §4.22.
 */
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { WireError } from "./wire-error.ts";

const BLOCK_BYTES = 512;
const RECORD_BYTES_MAX = 256 * 1024;
/** Most records that are kept for a member. */
const RECORDS_MAX = 128;
const RECORDS_AT_ONCE = 256;
const KEPT_RECORD = /^(?:path|size|mtime|minio\.metadata\..*)$/s;
const EMPTY = new Uint8Array(0);

export interface TarMember {
  readonly name: string;
  readonly isDirectory: boolean;
  /** False for directories, links, devices and other members without content. */
  readonly isFile: boolean;
  readonly sizeBytes: number;
  readonly modTimeMs: number;
  /** PAX records that the caller needs, including global ones. */
  readonly records: ReadonlyMap<string, string>;
  /** The member's content. Asking for the next member skips what is unread. */
  readonly content: ByteSource;
}

export class TarReader {
  private readonly bytes: Bytes;
  private readonly global = new Map<string, string>();
  private current: Content | null = null;

  /**
   * Creates a reader for the tar archive in `source`. `pause` is called before each header and between records, because
   * an archive can have many of them in a row.
   */
  constructor(
    source: ByteSource,
    private readonly pause: () => Promise<void> = () => Promise.resolve(),
  ) {
    this.bytes = new Bytes(source);
  }

  /** Returns the next member, or null at the end of the archive. Throws a WireError if the archive is malformed. */
  async next(): Promise<TarMember | null> {
    await this.current?.skip();
    this.current = null;

    const local = new Map<string, string>();
    for (;;) {
      await this.pause();
      const header = await this.header();
      if (header === null) return null;

      const { type, sizeBytes } = header;
      if (type === "x" || type === "g") {
        await parseRecords(await this.record(sizeBytes), type === "x" ? local : this.global, this.pause);
      } else if (type === "L" || type === "K") {
        const text = textIn(await this.record(sizeBytes));
        if (type === "L") local.set("path", text);
      } else {
        return this.member(header, new Map([...this.global, ...local]));
      }
    }
  }

  private member(header: Header, records: ReadonlyMap<string, string>): TarMember {
    const sizeBytes = records.has("size") ? decimal(records.get("size") as string) : header.sizeBytes;
    const name = records.get("path") ?? header.name;
    const seconds = Number(records.get("mtime") ?? header.modTimeS);
    const isDirectory = header.type === "5" || (header.type === "0" && name.endsWith("/"));
    const isFile = !isDirectory && (header.type === "0" || header.type === "7");

    this.current = new Content(this.bytes, sizeBytes);
    return {
      name,
      isDirectory,
      isFile,
      sizeBytes,
      modTimeMs: Number.isFinite(seconds) && Math.abs(seconds) < 1e11 ? Math.floor(seconds * 1000) : 0,
      records,
      content: this.current,
    };
  }

  /** Reads the next header. Returns null at the end of the source, or after two blocks of zeros. */
  private async header(): Promise<Header | null> {
    for (let zeroBlocks = 0; zeroBlocks < 2; zeroBlocks++) {
      const block = await this.bytes.exactly(BLOCK_BYTES);
      if (block === null) return null;
      if (block.some((byte) => byte !== 0)) return parseHeader(block);
    }
    return null;
  }

  private async record(sizeBytes: number): Promise<Uint8Array> {
    if (sizeBytes > RECORD_BYTES_MAX) throw malformed("a record of a member is too long");
    const record = await this.bytes.exactly(sizeBytes);
    await this.bytes.exactly(padding(sizeBytes));
    if (record === null) throw malformed("it ends too early");
    return record;
  }
}

interface Header {
  readonly name: string;
  readonly type: string;
  readonly sizeBytes: number;
  readonly modTimeS: number;
}

function parseHeader(block: Uint8Array): Header {
  // The checksum counts its own field as spaces.
  let sum = 0;
  for (const [i, byte] of block.entries()) sum += i >= 148 && i < 156 ? 0x20 : byte;
  if (sum !== number(block.subarray(148, 156))) throw malformed("the checksum of a header is wrong");

  const isUstar = Buffer.from(block.subarray(257, 262)).toString("latin1") === "ustar";
  const isGnu = block[262] === 0x20;
  const prefix = isUstar && !isGnu ? textIn(block.subarray(345, 500)) : "";
  const name = textIn(block.subarray(0, 100));

  const type = String.fromCharCode(block[156] as number);
  const isLink = type === "1" || type === "2";
  return {
    name: prefix === "" ? name : `${prefix}/${name}`,
    type: type === "\0" ? "0" : type,
    sizeBytes: isLink || type === "5" ? 0 : number(block.subarray(124, 136)),
    modTimeS: number(block.subarray(136, 148)),
  };
}

/** Parses a number: octal text, or GNU's base 256. */
function number(field: Uint8Array): number {
  if ((field[0] as number) === 0x80) {
    let value = 0;
    for (const byte of field.subarray(1)) value = value * 256 + byte;
    if (!Number.isSafeInteger(value)) throw malformed("a number is too large");
    return value;
  }

  const text = textIn(field).trim();
  if (text !== "" && !/^[0-7]+$/.test(text)) throw malformed("a number in a header is invalid");
  return text === "" ? 0 : Number.parseInt(text, 8);
}

function decimal(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw malformed("a size is not a number");
  return Number(text);
}

/** Returns the text up to the first NUL. */
function textIn(field: Uint8Array): string {
  const end = field.indexOf(0);
  return Buffer.from(end < 0 ? field : field.subarray(0, end)).toString("utf8");
}

/** Parses PAX records, each of which is "length key=value\n". */
async function parseRecords(bytes: Uint8Array, into: Map<string, string>, pause: () => Promise<void>): Promise<void> {
  for (let at = 0, count = 1; at < bytes.length; count++) {
    if (count % RECORDS_AT_ONCE === 0) await pause();

    const blank = bytes.indexOf(0x20, at);
    if (blank < 0) throw malformed("a record of a member is broken");
    const length = decimal(Buffer.from(bytes.subarray(at, blank)).toString("latin1"));
    if (length <= blank - at + 2 || at + length > bytes.length || bytes[at + length - 1] !== 0x0a) {
      throw malformed("a record of a member is broken");
    }

    const pair = Buffer.from(bytes.subarray(blank + 1, at + length - 1)).toString("utf8");
    const equals = pair.indexOf("=");
    if (equals <= 0) throw malformed("a record of a member is broken");
    const name = pair.slice(0, equals);
    if (KEPT_RECORD.test(name)) into.set(name, pair.slice(equals + 1));
    if (into.size > RECORDS_MAX) throw malformed("a member has too many records");

    at += length;
  }
}

function padding(sizeBytes: number): number {
  return (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES;
}

function malformed(why: string): WireError {
  return new WireError("BadRequest", `The archive cannot be read: ${why}.`);
}

class Content implements ByteSource {
  private left: number;
  private pad: number;

  constructor(
    private readonly bytes: Bytes,
    sizeBytes: number,
  ) {
    this.left = sizeBytes;
    this.pad = padding(sizeBytes);
  }

  async next(): Promise<Uint8Array | null> {
    if (this.left === 0) {
      await this.bytes.exactly(this.pad);
      this.pad = 0;
      return null;
    }

    const chunk = await this.bytes.upTo(this.left);
    if (chunk === null) throw malformed("it ends in the middle of a member");
    this.left -= chunk.length;
    return chunk;
  }

  async skip(): Promise<void> {
    let chunk = await this.next();
    while (chunk !== null) chunk = await this.next();
  }
}

/** Adds exact reads to a source. */
class Bytes {
  private held: Uint8Array = EMPTY;

  constructor(private readonly source: ByteSource) {}

  /** Returns between 1 and `bytes` bytes, valid until the next call. null at the end. */
  async upTo(bytes: number): Promise<Uint8Array | null> {
    if (this.held.length === 0) this.held = (await this.source.next()) ?? EMPTY;
    if (this.held.length === 0) return null;

    const given = this.held.subarray(0, bytes);
    this.held = this.held.subarray(given.length);
    return given;
  }

  /** Returns a copy of exactly `bytes` bytes, or null if the source has ended before them. */
  async exactly(bytes: number): Promise<Uint8Array | null> {
    const out = new Uint8Array(bytes);
    for (let at = 0; at < bytes; ) {
      const chunk = await this.upTo(bytes - at);
      if (chunk === null) {
        if (at === 0) return null;
        throw malformed("it ends too early");
      }
      out.set(chunk, at);
      at += chunk.length;
    }
    return out;
  }
}
