/**
 * Encodes and decodes one version in xl.meta (msgpack), to exactly the bytes that MinIO writes. `decodeVersion` reads
 * all three kinds. Unknown keys are kept and written back. Byte values are views of the input. modTime is ns since
 * 1970, sizes are in bytes. Throws FormatError. Source: docs/internals/format.md §5.3 to §5.6.
 */
import { assert } from "#base/core/assert.ts";
import { FormatError } from "#base/core/format-error.ts";
import { encodedBytes, encodedKey, knownKeys, MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { NULL_VERSION_ID, UUID_BYTES, uuidBytes, uuidOfHex, uuidText, versionIdBytes } from "./uuid.ts";
import { VERSION_TYPE, type VersionType } from "./version-type.ts";
import { isSafeDataDir, type LegacyVersion, readLegacy, writeLegacy } from "./xl-meta-legacy.ts";

/**
 * The release time that sherd writes under `v`, in Unix seconds. It is above 1730156418, so that MinIO keeps sherd's
 * part indices (docs/internals/format.md §5.2).
 */
export const WRITER_RELEASE = 1_770_768_000;

/** Keys that sherd does not know, with their msgpack values. */
interface UnknownKeys {
  readonly wrapper: ReadonlyMap<string, Uint8Array>;
  readonly body: ReadonlyMap<string, Uint8Array>;
}

export interface ObjectVersion {
  readonly type: typeof VERSION_TYPE.object;
  /** "null" or a UUID as text. */
  readonly versionId: string;
  /** A UUID as text. Set for inline data too. */
  readonly dataDir: string;
  /** k; EcM in the file. */
  readonly dataShards: number;
  /** m; EcN in the file. */
  readonly parityShards: number;
  readonly blockSizeBytes: number;
  /** The number of this drive's shard, 1 to k + m. No other field differs between drives. */
  readonly erasureIndex: number;
  readonly distribution: readonly number[];
  readonly partNumbers: readonly number[];
  /** null in every version written since 2021-12. */
  readonly partEtags: readonly string[] | null;
  /** Sizes as stored. */
  readonly partSizes: readonly number[];
  /** Sizes as the client sent them. Always as many as `partNumbers`. */
  readonly partActualSizes: readonly number[];
  /** S2 indices; null = no part has one. */
  readonly partIndices: readonly Uint8Array[] | null;
  readonly sizeBytes: number;
  readonly modTime: bigint;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
  readonly metaUsr: ReadonlyMap<string, string>;
  /** The field `v`; null = absent, undefined = WRITER_RELEASE. */
  readonly writerRelease?: number | null;
  readonly unknownKeys?: UnknownKeys;
}

export interface DeleteMarkerVersion {
  readonly type: typeof VERSION_TYPE.deleteMarker;
  readonly versionId: string;
  readonly modTime: bigint;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
  readonly writerRelease?: number | null;
  readonly unknownKeys?: UnknownKeys;
}

export type AnyVersion = ObjectVersion | DeleteMarkerVersion | LegacyVersion;

/** True if the version may be written. */
function isValidObject(v: ObjectVersion): boolean {
  const { dataShards: k, parityShards: m } = v;
  return k > 0 && m >= 0 && k >= m && v.modTime > 0n && v.partActualSizes.length === v.partNumbers.length;
}

/** True if a drive can read its shard of the version. */
export function isReadable(v: ObjectVersion): boolean {
  const total = v.dataShards + v.parityShards;
  return isValidObject(v) && v.erasureIndex >= 1 && v.erasureIndex <= total && v.distribution.length === total;
}

// ---- decoding

const OBJECT_KEYS = [
  "ID",
  "DDir",
  "EcAlgo",
  "EcM",
  "EcN",
  "EcBSize",
  "EcIndex",
  "EcDist",
  "CSumAlgo",
  "PartNums",
  "PartETags",
  "PartSizes",
  "PartASizes",
  "PartIdx",
  "Size",
  "MTime",
  "MetaSys",
  "MetaUsr",
] as const;
type ObjectKey = (typeof OBJECT_KEYS)[number];
const OBJECT_KEYS_ENCODED = OBJECT_KEYS.map(encodedKey);
const PART_INDEX_POSITION = OBJECT_KEYS.indexOf("PartIdx");

const WRAPPER_KEYS = knownKeys("Type", "V2Obj", "v");
/** Names and values that most versions have. They are recognised without building a new string. */
const SYSTEM_NAMES = knownKeys("x-minio-internal-inline-data", "x-minio-internal-crc");
const USER_NAMES = knownKeys("etag", "content-type");
/** Content types that clients send by default. */
const USER_VALUES = knownKeys("binary/octet-stream", "application/octet-stream");
const NO_NAMES: ReadonlyMap<string, never> = new Map<string, never>();
const NO_INTS: readonly number[] = [];
const NO_UUID = uuidText(new Uint8Array(UUID_BYTES));
const NO_UUID_ENCODED = encodedBytes(new Uint8Array(UUID_BYTES));

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** Decodes the body of an object, delete marker or legacy version. Throws FormatError. */
export function decodeVersion(body: Uint8Array): AnyVersion {
  return readVersion(new MsgpackReader(body));
}

const BODY_KEYS = ["V2Obj", "DelObj"].map(encodedKey);
const SYSTEM_KEYS = [encodedKey("MetaSys")];

/** One entry of a version's MetaSys, without decoding the rest. `name`: from `encodedKey`. Throws FormatError. */
export function systemEntryOf(body: Uint8Array, name: Uint8Array): Uint8Array | undefined {
  const reader = new MsgpackReader(body);
  return seek(reader, BODY_KEYS) && seek(reader, SYSTEM_KEYS) && seek(reader, [name]) ? reader.bin() : undefined;
}

/** Enters a map, and moves to the value of its first key that is among the encoded `keys`. False: there is none. */
function seek(reader: MsgpackReader, keys: readonly Uint8Array[]): boolean {
  for (let left = reader.takeNil() ? 0 : reader.mapHeader(); left > 0; left--) {
    for (const key of keys) if (reader.takeKey(key)) return true;
    reader.skipValues(2);
  }
  return false;
}

/** Like `decodeVersion`, from the reader's position. Throws FormatError if the version is malformed. */
export function readVersion(reader: MsgpackReader): AnyVersion {
  const count = reader.mapHeader();
  let type = 0;
  let release: number | null = null;
  let object: Mutable<ObjectVersion> | undefined;
  let marker: Mutable<DeleteMarkerVersion> | undefined;
  let legacy: LegacyVersion | undefined;
  const unknown = new Unknown();

  for (let index = 0; index < count; index++) {
    const key = reader.strOf(WRAPPER_KEYS);
    if (key === "Type") type = reader.uint();
    else if (key === "v") release = reader.uint();
    else if (key === "V2Obj") object = reader.takeNil() ? undefined : readObject(reader, unknown);
    else if (key === "DelObj") marker = reader.takeNil() ? undefined : readMarker(reader, unknown);
    else if (key === "V1Obj") legacy = reader.takeNil() ? undefined : readLegacy(reader);
    else unknown.inWrapper(key, reader.skip());
  }

  let version: Mutable<ObjectVersion> | Mutable<DeleteMarkerVersion> | LegacyVersion | undefined;
  if (type === VERSION_TYPE.object) version = object;
  else if (type === VERSION_TYPE.deleteMarker) version = marker;
  else if (type === VERSION_TYPE.legacy) version = legacy;
  if (version === undefined) throw new FormatError(`xl.meta: version of type ${type} without its body`);
  if (version.type === VERSION_TYPE.legacy) return { ...version, writerRelease: release };

  version.writerRelease = release;
  if (unknown.keys !== null) version.unknownKeys = unknown.keys;
  return version;
}

/** Collects the keys that sherd does not know. */
class Unknown {
  keys: { readonly wrapper: Map<string, Uint8Array>; readonly body: Map<string, Uint8Array> } | null = null;

  inWrapper(key: string, value: Uint8Array): void {
    this.found().wrapper.set(key, value);
  }

  inBody(key: string, value: Uint8Array): void {
    this.found().body.set(key, value);
  }

  private found(): NonNullable<Unknown["keys"]> {
    this.keys ??= { wrapper: new Map(), body: new Map() };
    return this.keys;
  }
}

function readObject(reader: MsgpackReader, unknown: Unknown): Mutable<ObjectVersion> {
  const out: Mutable<ObjectVersion> = {
    type: VERSION_TYPE.object,
    versionId: "null",
    dataDir: "",
    dataShards: 0,
    parityShards: 0,
    blockSizeBytes: 0,
    erasureIndex: 0,
    distribution: NO_INTS,
    partNumbers: NO_INTS,
    partEtags: null,
    partSizes: NO_INTS,
    partActualSizes: NO_INTS,
    partIndices: null,
    sizeBytes: 0,
    modTime: 0n,
    metaSys: NO_NAMES,
    metaUsr: NO_NAMES,
    writerRelease: null,
  };

  const count = reader.mapHeader();
  let expected = 0;
  for (let index = 0; index < count; index++) {
    // Writers put the keys in this order, so the next one is tried first, without building a string.
    let position = expected;
    if (!takeObjectKey(reader, position)) {
      position = position === PART_INDEX_POSITION && takeObjectKey(reader, position + 1) ? position + 1 : -1;
    }
    if (position < 0) {
      const name = reader.str();
      position = OBJECT_KEYS.indexOf(name as ObjectKey);
      if (position < 0) {
        unknown.inBody(name, reader.skip());
        continue;
      }
    }

    readObjectKey(reader, out, OBJECT_KEYS[position] as ObjectKey);
    expected = position + 1;
  }
  return out;
}

function takeObjectKey(reader: MsgpackReader, position: number): boolean {
  const encoded = OBJECT_KEYS_ENCODED[position];
  return encoded !== undefined && reader.takeKey(encoded);
}

function readObjectKey(reader: MsgpackReader, out: Mutable<ObjectVersion>, key: ObjectKey): void {
  switch (key) {
    case "ID":
      out.versionId = readVersionId(reader);
      return;
    case "DDir":
      out.dataDir = readUuid(reader);
      return;
    case "EcAlgo":
    case "CSumAlgo":
      if (reader.uint() !== 1) throw new FormatError(`xl.meta: unknown ${key}`);
      return;
    case "EcM":
      out.dataShards = reader.uint();
      return;
    case "EcN":
      out.parityShards = reader.uint();
      return;
    case "EcBSize":
      out.blockSizeBytes = reader.uint();
      return;
    case "EcIndex":
      out.erasureIndex = reader.uint();
      return;
    case "EcDist":
      out.distribution = readInts(reader);
      return;
    case "PartNums":
      out.partNumbers = readInts(reader);
      return;
    case "PartETags":
      out.partEtags = reader.takeNil() ? null : reader.list((from) => from.str());
      return;
    case "PartSizes":
      out.partSizes = readInts(reader);
      return;
    case "PartASizes":
      out.partActualSizes = readInts(reader);
      return;
    case "PartIdx":
      out.partIndices = reader.takeNil() ? null : reader.list((from) => from.bin());
      return;
    case "Size":
      out.sizeBytes = reader.int();
      return;
    case "MTime":
      out.modTime = reader.int64();
      return;
    case "MetaSys":
      out.metaSys = readMetaSys(reader);
      return;
    case "MetaUsr":
      out.metaUsr = readMetaUsr(reader);
      return;
  }
}

function readMarker(reader: MsgpackReader, unknown: Unknown): Mutable<DeleteMarkerVersion> {
  const out: Mutable<DeleteMarkerVersion> = {
    type: VERSION_TYPE.deleteMarker,
    versionId: "null",
    modTime: 0n,
    metaSys: NO_NAMES,
    writerRelease: null,
  };

  const count = reader.mapHeader();
  for (let index = 0; index < count; index++) {
    const key = reader.str();
    if (key === "ID") out.versionId = readVersionId(reader);
    else if (key === "MTime") out.modTime = reader.int64();
    else if (key === "MetaSys") out.metaSys = readMetaSys(reader);
    else unknown.inBody(key, reader.skip());
  }
  return out;
}

function readVersionId(reader: MsgpackReader): string {
  if (reader.takeKey(NO_UUID_ENCODED)) return NULL_VERSION_ID; // the null version needs no new text
  const id = readUuid(reader);
  return id === NO_UUID ? NULL_VERSION_ID : id;
}

function readUuid(reader: MsgpackReader): string {
  const hex = reader.binHex();
  if (hex.length !== 2 * UUID_BYTES) throw new FormatError(`xl.meta: UUID of ${hex.length / 2} bytes`);
  return uuidOfHex(hex);
}

function readInts(reader: MsgpackReader): number[] {
  if (reader.takeNil()) return [];
  const count = reader.arrayHeader();
  const out: number[] = [];
  for (let index = 0; index < count; index++) out.push(reader.int());
  return out;
}

function readMetaSys(reader: MsgpackReader): Map<string, Uint8Array> {
  const out = new Map<string, Uint8Array>();
  if (reader.takeNil()) return out;
  const count = reader.mapHeader();
  for (let index = 0; index < count; index++) out.set(reader.strOf(SYSTEM_NAMES), reader.bin());
  return out;
}

function readMetaUsr(reader: MsgpackReader): Map<string, string> {
  const out = new Map<string, string>();
  if (reader.takeNil()) return out;
  const count = reader.mapHeader();
  for (let index = 0; index < count; index++) out.set(reader.strOf(USER_NAMES), reader.strOf(USER_VALUES));
  return out;
}

const NO_DATA_DIR = "";

/** The data directory of a version, without decoding the rest; "" for delete markers. */
export function dataDirOf(body: Uint8Array): string {
  const reader = new MsgpackReader(body);
  const count = reader.mapHeader();
  for (let index = 0; index < count; index++) {
    const key = reader.str();
    if (key !== "V2Obj" && key !== "V1Obj") {
      reader.skip();
      continue;
    }

    if (reader.takeNil()) continue;
    const fields = reader.mapHeader();
    for (let field = 0; field < fields; field++) {
      const name = reader.str();
      if (name === "DDir") return readUuid(reader);
      if (name === "DataDir") {
        const dataDir = reader.str();
        return isSafeDataDir(dataDir) ? dataDir : NO_DATA_DIR; // it is removed with its version
      }
      reader.skip();
    }
  }
  return NO_DATA_DIR;
}

// ---- encoding

/** Encodes an object version with the `erasureIndex` of `v`. */
export function encodeObjectVersion(v: ObjectVersion): Uint8Array {
  return writeObjectBody(v).writer.finish();
}

function writeObjectBody(v: ObjectVersion): { writer: MsgpackWriter; indexOffset: number } {
  const writer = new MsgpackWriter();
  writeWrapperStart(writer, VERSION_TYPE.object, v);
  writer.str("V2Obj");
  const indexOffset = writeObjectFields(writer, v, "stored");
  writeWrapperEnd(writer, v);
  return { writer, indexOffset };
}

/** Encodes the body of a delete marker. */
export function encodeDeleteMarker(v: DeleteMarkerVersion): Uint8Array {
  const writer = new MsgpackWriter(256);
  writeWrapperStart(writer, VERSION_TYPE.deleteMarker, v);
  writer.str("DelObj");
  writeMarkerFields(writer, v, "stored");
  writeWrapperEnd(writer, v);
  return writer.finish();
}

/** Encodes the body of a version of any kind. The inverse of `decodeVersion`. */
export function encodeVersion(v: AnyVersion): Uint8Array {
  if (v.type === VERSION_TYPE.object) return encodeObjectVersion(v);
  if (v.type === VERSION_TYPE.deleteMarker) return encodeDeleteMarker(v);

  const writer = new MsgpackWriter();
  writeWrapperStart(writer, VERSION_TYPE.legacy, v);
  writer.str("V1Obj");
  writeLegacy(writer, v);
  writeWrapperEnd(writer, v);
  return writer.finish();
}

/** An object version that is encoded once. `withIndex` returns a copy with the shard's number of one drive. */
export class ObjectVersionTemplate {
  constructor(
    readonly body: Uint8Array,
    readonly indexOffset: number,
  ) {}

  withIndex(erasureIndex: number): Uint8Array {
    assert(erasureIndex >= 1 && erasureIndex <= 0x7f, "a shard number fits a template");
    const copy = this.body.slice();
    copy[this.indexOffset] = erasureIndex;
    return copy;
  }
}

/** Encodes a version for all drives. Its own `erasureIndex` is ignored. */
export function encodeObjectVersionTemplate(v: ObjectVersion): ObjectVersionTemplate {
  const { writer, indexOffset } = writeObjectBody(v.erasureIndex === 1 ? v : { ...v, erasureIndex: 1 });
  return new ObjectVersionTemplate(writer.finish(), indexOffset);
}

interface Wrapped {
  readonly writerRelease?: number | null;
  readonly unknownKeys?: UnknownKeys;
}

function writeWrapperStart(writer: MsgpackWriter, type: VersionType, v: Wrapped): void {
  const hasRelease = v.writerRelease !== null;
  writer.mapHeader(2 + (hasRelease ? 1 : 0) + (v.unknownKeys?.wrapper.size ?? 0));
  writer.str("Type");
  writer.uint(type);
}

function writeWrapperEnd(writer: MsgpackWriter, v: Wrapped): void {
  if (v.writerRelease !== null) {
    writer.str("v");
    writer.uint(v.writerRelease ?? WRITER_RELEASE);
  }
  if (v.unknownKeys !== undefined) writeUnknown(writer, v.unknownKeys.wrapper);
}

function writeUnknown(writer: MsgpackWriter, keys: ReadonlyMap<string, Uint8Array>): void {
  for (const [key, value] of keys) {
    writer.str(key);
    writer.raw(value);
  }
}

/**
 * Writes the fields of an object. "signed" is the normalised form that the signature hashes: without EcIndex, metadata,
 * and fields that old and new writers store differently. Returns the offset of the EcIndex value.
 */
export function writeObjectFields(writer: MsgpackWriter, v: ObjectVersion, form: "stored" | "signed"): number {
  const signed = form === "signed";
  const unknown = signed ? undefined : v.unknownKeys?.body;
  writer.mapHeader(17 + (v.partIndices === null ? 0 : 1) + (unknown?.size ?? 0));

  writer.str("ID");
  writer.bin(versionIdBytes(v.versionId));
  writer.str("DDir");
  writer.bin(v.dataDir === "" ? new Uint8Array(UUID_BYTES) : uuidBytes(v.dataDir));

  writer.str("EcAlgo");
  writer.uint(1);
  writer.str("EcM");
  writer.int(v.dataShards);
  writer.str("EcN");
  writer.int(v.parityShards);
  writer.str("EcBSize");
  writer.int(v.blockSizeBytes);
  writer.str("EcIndex");
  const indexOffset = writer.length;
  writer.int(signed ? 0 : v.erasureIndex);
  writer.str("EcDist");
  writer.arrayHeader(v.distribution.length);
  for (const shard of v.distribution) writer.uint(shard);
  writer.str("CSumAlgo");
  writer.uint(1);

  writeParts(writer, v, signed);

  writer.str("Size");
  writer.int(v.sizeBytes);
  writer.str("MTime");
  writer.int64(v.modTime);

  writer.str("MetaSys");
  if (signed) writer.nil();
  else writeMetaSys(writer, v.metaSys);
  writer.str("MetaUsr");
  if (signed) writer.nil();
  else writeMetaUsr(writer, v.metaUsr);

  if (unknown !== undefined) writeUnknown(writer, unknown);
  return indexOffset;
}

function writeParts(writer: MsgpackWriter, v: ObjectVersion, signed: boolean): void {
  writer.str("PartNums");
  writeInts(writer, v.partNumbers);

  writer.str("PartETags");
  if (v.partEtags === null || (signed && v.partEtags.every((etag) => etag === ""))) {
    writer.nil();
  } else {
    writer.arrayHeader(v.partEtags.length);
    for (const etag of v.partEtags) writer.str(etag);
  }

  writer.str("PartSizes");
  writeInts(writer, v.partSizes);
  writer.str("PartASizes");
  if (signed && v.partActualSizes.length === 0) writer.nil();
  else writeInts(writer, v.partActualSizes);

  if (v.partIndices === null) return;
  writer.str("PartIdx");
  writer.arrayHeader(v.partIndices.length);
  for (const index of v.partIndices) writer.bin(index);
}

/** Writes the fields of a delete marker. "signed" omits the metadata. */
export function writeMarkerFields(writer: MsgpackWriter, v: DeleteMarkerVersion, form: "stored" | "signed"): void {
  const unknown = form === "signed" ? undefined : v.unknownKeys?.body;
  writer.mapHeader(form === "signed" ? 2 : 3 + (unknown?.size ?? 0));
  writer.str("ID");
  writer.bin(versionIdBytes(v.versionId));
  writer.str("MTime");
  writer.int64(v.modTime);

  if (form === "signed") return;
  writer.str("MetaSys");
  writeMetaSys(writer, v.metaSys);
  if (unknown !== undefined) writeUnknown(writer, unknown);
}

function writeInts(writer: MsgpackWriter, values: readonly number[]): void {
  writer.arrayHeader(values.length);
  for (const value of values) writer.int(value);
}

function writeMetaSys(writer: MsgpackWriter, map: ReadonlyMap<string, Uint8Array>): void {
  writer.mapHeader(map.size);
  for (const key of map.keys()) {
    writer.str(key);
    writer.bin(map.get(key) as Uint8Array);
  }
}

function writeMetaUsr(writer: MsgpackWriter, map: ReadonlyMap<string, string>): void {
  writer.mapHeader(map.size);
  for (const key of map.keys()) {
    writer.str(key);
    writer.str(map.get(key) as string);
  }
}
