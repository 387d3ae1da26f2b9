/**
 * XlHeader: a version's index entry in xl.meta, which gives its key properties without decoding the body. Its signature
 * covers the rest. Headers define the order of versions, and drives agree on a version if their headers are equal.
 * modTime is ns since 1970. Source: docs/internals/format.md §5.2, §5.6, §5.7, §5.8.
 */
import { FormatError } from "#base/core/format-error.ts";
import { parseHttpDate } from "#base/core/formats/go-time.ts";
import { encodedBytes, encodedKey, type MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { NULL_ID, UUID_BYTES, versionIdBytes, versionIdText } from "./uuid.ts";
import { VERSION_TYPE } from "./version-type.ts";
import { writeLegacy } from "./xl-meta-legacy.ts";
import {
  type AnyVersion,
  decodeVersion,
  type ObjectVersion,
  systemEntryOf,
  writeMarkerFields,
  writeObjectFields,
} from "./xl-meta-version.ts";

export const VERSION_FLAG = { freeVersion: 1, usesDataDir: 2, inlineData: 4 } as const;

export const INLINE_DATA_KEY = "x-minio-internal-inline-data";
export const FREE_VERSION_KEY = "x-minio-internal-free-version";
/** In a version that was given its modTime: the stamp of the commit that wrote it, in decimal digits. */
export const WRITE_STAMP_KEY = "x-minio-internal-sherd-born";

const WRITE_STAMP_ENCODED = encodedKey(WRITE_STAMP_KEY);
const STAMP_DIGITS_MAX = 19;

export const TRANSITION_STATUS_KEY = "x-minio-internal-transition-status";
const RESTORED = /^ongoing-request="false", expiry-date="([^"]*)"$/;

/** The number of fields in header versions 1, 2 and 3. */
const HEADER_LENGTHS = [0, 4, 5, 7];

const HEX_DIGITS = "0123456789abcdef";

export class XlHeader {
  #versionId: string | null = null;
  /** The stamp once it is known, or the encoded version to take it from. */
  #writeStamp: bigint | Uint8Array | null = null;

  constructor(
    /** 16 raw bytes; all zero = the null version. */
    readonly id: Uint8Array,
    readonly modTime: bigint,
    /** The four stored bytes as a big-endian number. */
    readonly signature: number,
    /** 1 = object, 2 = delete marker, 3 = legacy object. */
    readonly type: number,
    /** VERSION_FLAG bits. */
    readonly flags: number,
    /** Parity shards; 0 = unknown, or not an object. */
    readonly ecN: number,
    /** Data shards; 0 = unknown, or not an object. */
    readonly ecM: number,
  ) {}

  /** The version id: "null" or a UUID as text. */
  get versionId(): string {
    this.#versionId ??= versionIdText(this.id);
    return this.#versionId;
  }

  /** Whether `versionId` is this text. The first digit rules out most, and a search passes thousands. */
  hasId(versionId: string): boolean {
    if (this.#versionId !== null) return this.#versionId === versionId;

    const digit = (this.id[0] as number) >> 4;
    const mayHaveIt = digit === 0 || versionId.charCodeAt(0) === HEX_DIGITS.charCodeAt(digit);
    return mayHaveIt && this.versionId === versionId;
  }

  /** Links the header to its version, from which `writeStamp` is read. Returns the header. */
  of(version: Uint8Array | AnyVersion): this {
    this.#writeStamp = version instanceof Uint8Array ? version : writeStampOf(version, this.modTime);
    return this;
  }

  /**
   * The stamp of the commit that wrote this version. It tells two writes of one id apart and orders them, which modTime
   * cannot do: a replica or a moved version keeps the modTime of its source (ADR 0077).
   */
  get writeStamp(): bigint {
    const from = this.#writeStamp ?? this.modTime;
    if (typeof from === "bigint") return from;

    this.#writeStamp = writeStampIn(from, this.modTime);
    return this.#writeStamp;
  }

  get isFreeVersion(): boolean {
    return (this.flags & VERSION_FLAG.freeVersion) !== 0;
  }

  get isDeleteMarker(): boolean {
    return this.type === VERSION_TYPE.deleteMarker;
  }

  get usesDataDir(): boolean {
    return (this.flags & VERSION_FLAG.usesDataDir) !== 0;
  }

  get isInline(): boolean {
    return (this.flags & VERSION_FLAG.inlineData) !== 0;
  }
}

/**
 * Makes the header of a version. `nowNs` decides whether a copy that was restored from a tier has expired; without it
 * the copy counts as present.
 */
export function headerOf(v: AnyVersion, nowNs?: bigint): XlHeader {
  const parity = v.type === VERSION_TYPE.object ? v.parityShards : 0;
  const data = v.type === VERSION_TYPE.object ? v.dataShards : 0;
  // A legacy version may have any year, or Go's zero time. The stored field has 64 bits and wraps, as in Go.
  const modTime = BigInt.asIntN(64, v.modTime);
  const id = versionIdBytes(v.versionId);
  return new XlHeader(id, modTime, signatureOf(v), v.type, flagsOf(v, nowNs), parity, data).of(v);
}

function writeStampOf(version: AnyVersion, modTime: bigint): bigint {
  return stampAbove(version.type === VERSION_TYPE.legacy ? undefined : version.metaSys.get(WRITE_STAMP_KEY), modTime);
}

/**
 * Finds the write stamp in an encoded version. Does not decode the body: a read needs the stamps of all versions of a
 * key, from every drive.
 */
function writeStampIn(body: Uint8Array, modTime: bigint): bigint {
  if (!Buffer.prototype.includes.call(body, WRITE_STAMP_ENCODED)) return modTime;

  try {
    return stampAbove(systemEntryOf(body, WRITE_STAMP_ENCODED), modTime);
  } catch (error) {
    if (error instanceof FormatError) return modTime; // reported when the version itself is read
    throw error;
  }
}

/**
 * Returns the stamp in a MetaSys entry, or `modTime` if the entry is missing, invalid or lower. An entry below modTime
 * is left over from an earlier version: MinIO copies MetaSys along with an object.
 */
function stampAbove(entry: Uint8Array | undefined, modTime: bigint): bigint {
  if (entry === undefined || entry.length > STAMP_DIGITS_MAX) return modTime;
  const text = Buffer.prototype.toString.call(entry, "latin1");
  const stamp = /^\d+$/.test(text) ? BigInt(text) : modTime;
  return stamp > modTime ? stamp : modTime;
}

/** The VERSION_FLAG bits of a version's header. `nowNs`: as for `headerOf`. */
function flagsOf(v: AnyVersion, nowNs?: bigint): number {
  if (v.type === VERSION_TYPE.legacy) return 0;
  if (v.type === VERSION_TYPE.deleteMarker) return v.metaSys.has(FREE_VERSION_KEY) ? VERSION_FLAG.freeVersion : 0;
  const dataDir = !isTransitioned(v) || hasRestoredCopy(v, nowNs) ? VERSION_FLAG.usesDataDir : 0;
  return dataDir | (v.metaSys.has(INLINE_DATA_KEY) ? VERSION_FLAG.inlineData : 0);
}

/** True if the data are in a remote tier. */
export function isTransitioned(v: ObjectVersion): boolean {
  const status = v.metaSys.get(TRANSITION_STATUS_KEY);
  return status !== undefined && Buffer.from(status).toString("latin1") === "complete";
}

function hasRestoredCopy(v: ObjectVersion, nowNs: bigint | undefined): boolean {
  const match = RESTORED.exec(v.metaUsr.get("x-amz-restore") ?? "");
  const expiry = match === null ? null : parseHttpDate(match[1] ?? "");
  return expiry !== null && (nowNs === undefined || expiry > nowNs);
}

function compareIds(a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < UUID_BYTES; index++) {
    const difference = (a[index] as number) - (b[index] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Order of the versions in a file: negative if `a` comes first, because it is newer. */
export function compareHeaders(a: XlHeader, b: XlHeader): number {
  if (a.modTime !== b.modTime) return a.modTime > b.modTime ? -1 : 1;
  if (a.type !== b.type) return a.type - b.type;
  if (a.signature !== b.signature) return b.signature - a.signature;
  return compareIds(b.id, a.id) || b.flags - a.flags;
}

/** True if the headers are of the same version with the same metadata. The signature covers the body. */
export function isSameHeader(a: HeaderIdentity, b: HeaderIdentity): boolean {
  return a.signature === b.signature && a.modTime === b.modTime && a.type === b.type && sameId(a, b);
}

export function sameId(a: Pick<XlHeader, "id">, b: Pick<XlHeader, "id">): boolean {
  return compareIds(a.id, b.id) === 0;
}

export type HeaderIdentity = Pick<XlHeader, "id" | "modTime" | "signature" | "type">;

/** The longest encoded header in bytes, without its own length byte. */
export const HEADER_BYTES_MAX = 44;

/** Writes the header as an array of seven elements, without the `bin` around it. */
export function writeHeader(writer: MsgpackWriter, header: XlHeader): void {
  writer.arrayHeader(7);
  writer.bin(header.id);
  writer.int64(header.modTime);
  writer.binHeader(4);
  writer.fixed32(header.signature);
  writer.uint(header.type);
  writer.uint(header.flags);
  writer.uint(header.ecN);
  writer.uint(header.ecM);
}

const NULL_ID_ENCODED = encodedBytes(NULL_ID);

/**
 * Reads the array. `headerVersion`: 1, 2 or 3. The id is a view of the input, or the shared NULL_ID. Throws FormatError
 * if the header is malformed.
 */
export function readHeader(reader: MsgpackReader, headerVersion: number): XlHeader {
  const count = reader.arrayHeader();
  if (count !== HEADER_LENGTHS[headerVersion]) throw new FormatError(`xl.meta: header of ${count} fields`);

  const id = reader.takeKey(NULL_ID_ENCODED) ? NULL_ID : reader.bin();
  if (id.length !== UUID_BYTES) throw new FormatError(`xl.meta: version id of ${id.length} bytes`);
  const modTime = reader.int64();

  let signature = 0;
  if (headerVersion >= 2) {
    const raw = reader.binReader();
    if (raw.remaining !== 4) throw new FormatError(`xl.meta: signature of ${raw.remaining} bytes`);
    signature = raw.fixed32();
  }

  const type = reader.uint();
  const flags = reader.uint();
  const ecN = headerVersion >= 3 ? reader.uint() : 0;
  const ecM = headerVersion >= 3 ? reader.uint() : 0;
  return new XlHeader(id, modTime, signature, type, flags, ecN, ecM);
}

// ---- the signature

const SEED_USER = 0xc2b40bbac11a7295n;
const SEED_SYSTEM = 0x1bbc7e1dde654743n;
/** Masks for the hashes of keys and values, as two 32-bit words, the low one first. */
const KEY_MASK = [0x7ab2506b, 0x4ee3bbaf] as const;
const VALUE_MASK = [0x66194257, 0x8da4c8da] as const;
const TWO_32 = 0x1_0000_0000;

/**
 * A 64-bit hash over the parts of a version, in any order. It uses two 32-bit words, because with bigint each step
 * would allocate an object.
 */
export class VersionHash {
  private low = 0;
  private high = 0;
  private readonly buffer = new ArrayBuffer(8);
  private readonly given = new BigUint64Array(this.buffer);
  /** `given` as two words. Supported processors are little-endian, so the low word is first. */
  private readonly words = new Uint32Array(this.buffer);

  get value(): bigint {
    return (BigInt(this.high >>> 0) << 32n) | BigInt(this.low >>> 0);
  }

  add(hash: bigint): this {
    this.given[0] = hash;
    this.low ^= this.words[0] as number;
    this.high ^= this.words[1] as number;
    return this;
  }

  /** Adds metadata, in any order. An empty map adds only the seed. */
  addUser(map: ReadonlyMap<string, string>): this {
    return this.add(SEED_USER).addMap(map);
  }

  addSystem(map: ReadonlyMap<string, Uint8Array>): this {
    return this.add(SEED_SYSTEM).addMap(map);
  }

  private addMap(map: ReadonlyMap<string, string | Uint8Array>): this {
    const { given, words } = this;
    for (const key of map.keys()) {
      given[0] = Bun.hash.xxHash3(key);
      const keyLow = ((words[0] as number) ^ KEY_MASK[0]) >>> 0;
      const keyHigh = ((words[1] as number) ^ KEY_MASK[1]) >>> 0;

      given[0] = Bun.hash.xxHash3(map.get(key) as string | Uint8Array);
      const low = keyLow + (((words[0] as number) ^ VALUE_MASK[0]) >>> 0);
      const carry = low >= TWO_32 ? 1 : 0;
      this.low ^= low;
      this.high ^= keyHigh + (((words[1] as number) ^ VALUE_MASK[1]) >>> 0) + carry;
    }
    return this;
  }

  /** The low word of h ^ (h >> 32), with its bytes reversed. */
  folded(): number {
    const word = this.low ^ this.high;
    return ((word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24)) >>> 0;
  }
}

/**
 * Four bytes that are equal on every drive with the same version, whatever its shard's number and the order of its
 * metadata. They are returned as a big-endian number, so that comparing numbers compares the bytes.
 */
export function signatureOf(version: AnyVersion | Uint8Array): number {
  const v = version instanceof Uint8Array ? decodeVersion(version) : version;
  const writer = new MsgpackWriter();
  const hash = new VersionHash();

  if (v.type === VERSION_TYPE.object) {
    hash.addUser(v.metaUsr).addSystem(v.metaSys);
    writeObjectFields(writer, v, "signed");
  } else if (v.type === VERSION_TYPE.deleteMarker) {
    hash.addSystem(v.metaSys);
    writeMarkerFields(writer, v, "signed");
  } else {
    hash.addUser(v.meta);
    writeLegacy(writer, { ...v, erasureIndex: 0, release: "", meta: new Map() });
  }

  return hash.add(Bun.hash.xxHash64(writer.finish())).folded();
}
