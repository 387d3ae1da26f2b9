/**
 * The container format of xl.meta: magic number, minor version, checksum, index of versions and inline data.
 * `readContainer` reads the minor versions 0 to 3, and corrects two errors of older writers. `writeContainer` always
 * writes 1.3, with header and meta version 3, and copies the bodies of versions as they are. Throws FormatError.
 * Source: docs/internals/format.md §5.1, §5.2, §5.9.
 */
import { FormatError } from "#base/core/format-error.ts";
import { formatRfc3339, parseRfc3339 } from "#base/core/formats/go-time.ts";
import { knownKeys, MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import type { TableChange } from "#base/sys/ordered-table.ts";
import { NULL_VERSION_ID } from "./uuid.ts";
import { VERSION_TYPE } from "./version-type.ts";
import {
  compareHeaders,
  HEADER_BYTES_MAX,
  headerOf,
  readHeader,
  writeHeader,
  type XlHeader,
} from "./xl-meta-header.ts";
import { parseXlJson } from "./xl-meta-legacy.ts";
import { type AnyVersion, decodeVersion, encodeVersion, type ObjectVersion } from "./xl-meta-version.ts";

export interface XlVersion {
  readonly header: XlHeader;
  /** The encoded fields (msgpack); see decodeVersion. */
  readonly body: Uint8Array;
  /** The fields of `body`, after the first call of decodedVersion. */
  decoded?: AnyVersion | null;
  /** The index row of a key that has only this version, after the first call of indexRow. */
  row?: TableChange;
}

/**
 * The fields of `version.body`, decoded once. Callers must not change them. Throws FormatError if the body is
 * malformed.
 */
export function decodedVersion(version: XlVersion): AnyVersion {
  version.decoded ??= decodeVersion(version.body);
  return version.decoded;
}

export interface Container {
  /** Newest first. */
  readonly versions: XlVersion[];
  readonly inline: InlineSection;
}

const PREFIX_BYTES = 8;
/**
 * In a file that writeContainer wrote: the offset of the payload, and the bytes of the checksum after it, with its tag.
 */
export const PAYLOAD_AT = 13;
export const CHECKSUM_BYTES = 5;
const MINOR_WRITTEN = 3;
const HEADER_VERSION = 3;
const META_VERSION = 3;
const EMPTY: Uint8Array = new Uint8Array(0);
/** The fewest bytes that a version takes in the index. */
const INDEX_ENTRY_BYTES_MIN = 4;

export function readContainer(bytes: Uint8Array): Container {
  if (bytes.length <= PREFIX_BYTES) throw new FormatError(`xl.meta: ${bytes.length} bytes are too few`);
  const hasMagic = bytes[0] === 0x58 && bytes[1] === 0x4c && bytes[2] === 0x32 && bytes[3] === 0x20;
  if (!hasMagic) return fromXlJson(bytes);

  const minor = readMinor(bytes);
  const reader = new MsgpackReader(bytes, PREFIX_BYTES);
  if (minor === 0) return { versions: readUnindexed(reader), inline: new InlineSection(EMPTY) };

  const payload = reader.bin();
  if (minor >= 2) {
    const stored = reader.uint();
    const computed = payloadChecksum(payload);
    if (stored !== computed) {
      throw new FormatError(`xl.meta: checksum ${stored.toString(16)} is not ${computed.toString(16)}`);
    }
  }

  const inline = new InlineSection(bytes, reader.offset);
  const inside = new MsgpackReader(payload);
  return { versions: minor >= 3 ? readIndexed(inside) : readUnindexed(inside), inline };
}

function readMinor(bytes: Uint8Array): number {
  // The first releases wrote version 1.0 as "1   ".
  if (bytes[4] === 0x31 && bytes[5] === 0x20 && bytes[6] === 0x20 && bytes[7] === 0x20) return 0;

  const major = (bytes[4] as number) | ((bytes[5] as number) << 8);
  const minor = (bytes[6] as number) | ((bytes[7] as number) << 8);
  if (major !== 1 || minor > MINOR_WRITTEN) throw new FormatError(`xl.meta: version ${major}.${minor} is not known`);
  return minor;
}

/** The checksum of an xl.meta payload: the low 32 bits of its XXH64. */
export function payloadChecksum(payload: Uint8Array): number {
  return Number(BigInt.asUintN(32, Bun.hash.xxHash64(payload)));
}

function fromXlJson(bytes: Uint8Array): Container {
  const version = parseXlJson(bytes);
  return { versions: [{ header: headerOf(version), body: encodeVersion(version) }], inline: new InlineSection(EMPTY) };
}

/**
 * Reads the payload of minor versions 0 to 2: a map with an unsorted list of bodies. The headers are derived from the
 * bodies.
 */
function readUnindexed(reader: MsgpackReader): XlVersion[] {
  const versions: XlVersion[] = [];
  const keys = reader.mapHeader();
  for (let index = 0; index < keys; index++) {
    if (reader.str() !== "Versions") {
      reader.skip();
      continue;
    }

    const count = reader.takeNil() ? 0 : reader.arrayHeader();
    for (let entry = 0; entry < count; entry++) {
      const body = reader.skip();
      versions.push(corrected({ header: headerOf(decodeVersion(body)), body }, 1));
    }
  }
  return versions.sort((a, b) => compareHeaders(a.header, b.header));
}

function readIndexed(reader: MsgpackReader): XlVersion[] {
  const headerVersion = reader.uint();
  const metaVersion = reader.uint();
  const count = reader.int();

  if (headerVersion < 1 || headerVersion > HEADER_VERSION) {
    throw new FormatError(`xl.meta: header version ${headerVersion}`);
  }
  if (metaVersion < 1 || metaVersion > META_VERSION) throw new FormatError(`xl.meta: meta version ${metaVersion}`);
  if (count < 0 || count * INDEX_ENTRY_BYTES_MIN > reader.remaining) {
    throw new FormatError(`xl.meta: ${count} versions`);
  }

  const versions: XlVersion[] = [];
  for (let index = 0; index < count; index++) {
    const header = readHeader(reader.binReader(), headerVersion);
    const body = reader.bin();
    const version: XlVersion = { header: header.of(body), body, decoded: null };
    versions.push(metaVersion < META_VERSION ? corrected(version, metaVersion) : version);
  }
  return versions;
}

/** Encodes sorted versions and inline data as a file of version 1.3. */
export function writeContainer(versions: readonly XlVersion[], inline: InlineSection): Uint8Array {
  let bound = PREFIX_BYTES + 32 + inline.sizeBound();
  for (const { body } of versions) bound += HEADER_BYTES_MAX + 8 + body.length;
  const writer = new MsgpackWriter(bound);

  writer.raw(Uint8Array.of(0x58, 0x4c, 0x32, 0x20, 1, 0, MINOR_WRITTEN, 0, 0xc6, 0, 0, 0, 0));
  const start = writer.length;

  writer.uint(HEADER_VERSION);
  writer.uint(META_VERSION);
  writer.int(versions.length);
  for (const { header, body } of versions) {
    writer.binHeader(0); // a header is short enough for one byte of length
    const at = writer.length;
    writeHeader(writer, header);
    writer.patchByte(at - 1, writer.length - at);
    writer.bin(body);
  }

  const payload = writer.finish().subarray(start);
  writer.patchUint32(start - 4, payload.length);
  const sum = payloadChecksum(payload);
  writer.raw(Uint8Array.of(0xce, sum >>> 24, sum >>> 16, sum >>> 8, sum));
  inline.write(writer);
  return writer.finish();
}

// ---- inline data

const SECTION_VERSION = 1;
/** A request looks up one entry a few times, and parsing costs as much as many searches. */
const SEARCHES_MAX = 8;
/** The key in buckets without versioning. */
const NULL_KEY = knownKeys(NULL_VERSION_ID);

/**
 * The inline data at the end of the file: a map from version id to this drive's shard with its hashes. It is parsed
 * when it is changed or searched often, and written back unchanged if nothing was changed. Values are views of the
 * file's bytes. If the section is damaged, the entries before the damage are used.
 */
export class InlineSection {
  readonly #file: Uint8Array;
  readonly #start: number;
  #entries: Map<string, Uint8Array> | null = null;
  #searches = 0;
  #isChanged = false;

  /**
   * Wraps the inline section of a file, without parsing it yet. The section reaches from `start`, after the checksum,
   * to the end of the file. It may be empty.
   */
  constructor(file: Uint8Array, start = 0) {
    this.#file = file;
    this.#start = start;
  }

  #parsed(): Map<string, Uint8Array> {
    this.#entries ??= parseEntries(this.#file, this.#start);
    return this.#entries;
  }

  /** The size of the section as it was read, in bytes. */
  get #rawBytes(): number {
    return this.#file.length - this.#start;
  }

  /** The section without the changes that were made to it. */
  asRead(): InlineSection {
    return new InlineSection(this.#file, this.#start);
  }

  /** True if the file has no section, and nothing was added. */
  get isBlank(): boolean {
    return this.#rawBytes === 0 && !this.#isChanged;
  }

  get(key: string): Uint8Array | undefined {
    if (this.isBlank) return undefined;

    this.#searches++;
    const isSearched = this.#entries === null && this.#searches <= SEARCHES_MAX;
    return isSearched ? parseEntries(this.#file, this.#start, key).get(key) : this.#parsed().get(key);
  }

  set(key: string, value: Uint8Array): void {
    this.#parsed().set(key, value);
    this.#isChanged = true;
  }

  delete(key: string): boolean {
    if (this.get(key) === undefined) return false;
    this.#isChanged = true;
    return this.#parsed().delete(key);
  }

  /** An upper bound of the bytes that `write` adds. */
  sizeBound(): number {
    if (!this.#isChanged) return this.#rawBytes;
    let total = 8;
    for (const [key, value] of this.#parsed()) total += key.length * 3 + value.length + 10;
    return total;
  }

  write(writer: MsgpackWriter): void {
    if (!this.#isChanged) {
      writer.raw(this.#file.subarray(this.#start));
      return;
    }

    const entries = this.#parsed();
    if (entries.size === 0) return;
    writer.uint(SECTION_VERSION);
    writer.mapHeader(entries.size);
    for (const [key, value] of entries) {
      writer.str(key);
      writer.bin(value);
    }
  }

  /** Writes what precedes the value in a section with one entry. */
  static writeHead(writer: MsgpackWriter, key: string, valueBytes: number): void {
    writer.uint(SECTION_VERSION);
    writer.mapHeader(1);
    writer.str(key);
    writer.binHeader(valueBytes);
  }
}

/** Parses the inline section, up to any damage. If `only` is given, the entries of all other keys are skipped. */
function parseEntries(file: Uint8Array, start: number, only?: string): Map<string, Uint8Array> {
  const entries = new Map<string, Uint8Array>();
  if (file.length === start || file[start] !== SECTION_VERSION) return entries;

  const reader = new MsgpackReader(file, start + 1);
  try {
    const count = reader.mapHeader();
    for (let index = 0; index < count; index++) {
      if (only !== undefined && reader.skipStrUnless(only)) {
        reader.skipBin();
        continue;
      }

      const key = reader.strOf(NULL_KEY);
      const value = reader.bin();
      if (key !== "") entries.set(key, value);
    }
  } catch (error) {
    // The entries before the damage are usable, because every value has hashes of its own.
    if (!(error instanceof FormatError)) throw error;
  }
  return entries;
}

// ---- corrections of older writers' bodies

const REPLICATION_TIMES = ["x-minio-internal-replication-timestamp", "x-minio-internal-replica-timestamp"];
const COMPRESSION_KEY = "X-Minio-Internal-compression";
const S2 = "klauspost/compress/s2";
/** Releases between these times (Unix seconds, exclusive) wrote indices for parts that are too small to have one. */
const BAD_INDEX_AFTER = 1_701_471_618;
const BAD_INDEX_BEFORE = 1_730_156_418;
const INDEXED_PART_BYTES = 8 * 1024 * 1024;

/** The version as a current writer would have stored it. It is the same object if nothing had to be corrected. */
function corrected(version: XlVersion, metaVersion: number): XlVersion {
  const { header, body } = version;
  if (header.type === VERSION_TYPE.deleteMarker && metaVersion < 2) return replaced(version, utcTimes(body));
  if (header.type === VERSION_TYPE.object && mentionsPartIndex(body)) return replaced(version, withoutBadIndices(body));
  return version;
}

function replaced(version: XlVersion, change: AnyVersion | null): XlVersion {
  return change === null ? version : { header: headerOf(change), body: encodeVersion(change) };
}

function mentionsPartIndex(body: Uint8Array): boolean {
  return Buffer.from(body.buffer, body.byteOffset, body.length).includes("PartIdx");
}

/**
 * Returns a delete marker with its replication times in UTC, or null if nothing needs to change. Older writers stored
 * replication times of delete markers in local time.
 */
function utcTimes(body: Uint8Array): AnyVersion | null {
  const version = decodeVersion(body);
  if (version.type !== VERSION_TYPE.deleteMarker) return null;

  const metaSys = new Map(version.metaSys);
  let isChanged = false;
  for (const key of REPLICATION_TIMES) {
    const stored = metaSys.get(key);
    if (stored === undefined) continue;

    const text = Buffer.from(stored).toString("latin1");
    const time = parseRfc3339(text);
    const utc = time === null ? text : formatRfc3339(time);
    if (utc === text) continue;
    metaSys.set(key, new TextEncoder().encode(utc));
    isChanged = true;
  }
  return isChanged ? { ...version, metaSys } : null;
}

function withoutBadIndices(body: Uint8Array): ObjectVersion | null {
  const version = decodeVersion(body);
  if (version.type !== VERSION_TYPE.object || version.partIndices === null) return null;

  const release = version.writerRelease ?? 0;
  const compression = version.metaSys.get(COMPRESSION_KEY);
  if (release <= BAD_INDEX_AFTER || release >= BAD_INDEX_BEFORE || compression === undefined) return null;
  if (Buffer.from(compression).toString("latin1") !== S2) return null;

  const kept = version.partIndices.map((index, part) =>
    (version.partActualSizes[part] ?? 0) > INDEXED_PART_BYTES ? index : EMPTY,
  );
  return { ...version, partIndices: kept.some((index) => index.length > 0) ? kept : null };
}
