/**
 * XlMeta: all versions of one object on one drive, as a value that can be changed and encoded again. Pure, no I/O.
 * `decode` reads every version of the format, `encode` writes the current one, and bodies of unchanged versions are
 * copied as they are.
 *
 * Byte values that go in or out are views, so their buffers must not be reused. Times are ns since 1970. Throws
 * FormatError for bytes that cannot be decoded. Source: docs/internals/format.md §5.8, §5.9.
 */
import { FormatError } from "#base/core/format-error.ts";
import { isUuidText, uuidBytes } from "./uuid.ts";
import { legacyPatchOf } from "./version-metadata.ts";
import { VERSION_TYPE } from "./version-type.ts";
import { type Container, InlineSection, readContainer, writeContainer, type XlVersion } from "./xl-meta-container.ts";
import { compareHeaders, headerOf, sameId, type XlHeader } from "./xl-meta-header.ts";
import { type AnyVersion, dataDirOf, decodeVersion, encodeVersion } from "./xl-meta-version.ts";

const ZERO_DATA_DIR = "00000000-0000-0000-0000-000000000000";

/** Decoded files by their buffer. An entry lives as long as its buffer. */
const SHARED = new WeakMap<Uint8Array, XlMeta>();

export interface SetVersionResult {
  readonly version: XlVersion;
  /** The version that had the same id. */
  readonly replaced: XlVersion | undefined;
  /** The data directory of `replaced`, if nothing refers to it any more; else "". */
  readonly freedDataDir: string;
}

const SCANS_MAX = 32;

export class XlMeta {
  readonly #versions: XlVersion[];
  readonly #inline: InlineSection;
  /** Version id -> its first position, built after SCANS_MAX lookups without a change. */
  #positions: Map<string, number> | null = null;
  #scans = 0;

  private constructor(container: Container) {
    this.#versions = container.versions;
    this.#inline = container.inline;
  }

  /** Decodes an xl.meta into a copy that the caller may change. Throws FormatError if the file is damaged. */
  static decode(bytes: Uint8Array): XlMeta {
    const known = SHARED.get(bytes);
    if (known === undefined) return new XlMeta(readContainer(bytes));

    // A change replaces versions, and never alters one.
    return new XlMeta({ versions: [...known.#versions], inline: known.#inline.asRead() });
  }

  /** Like `decode`, but once for each buffer. Callers share the result and must not change it. */
  static shared(bytes: Uint8Array): XlMeta {
    const known = SHARED.get(bytes);
    if (known !== undefined) return known;

    const fresh = XlMeta.decode(bytes);
    SHARED.set(bytes, fresh);
    return fresh;
  }

  /** An xl.meta with one version and no inline data. */
  static of(version: XlVersion): XlMeta {
    return new XlMeta({ versions: [version], inline: new InlineSection(new Uint8Array(0)) });
  }

  static empty(): XlMeta {
    return new XlMeta({ versions: [], inline: new InlineSection(new Uint8Array(0)) });
  }

  /** All versions, newest first, free versions included. */
  get versions(): readonly XlVersion[] {
    return this.#versions;
  }

  encode(): Uint8Array {
    return writeContainer(this.#versions, this.#inline);
  }

  /** Finds a version by its id, "null" or a UUID as text. */
  find(versionId: string): XlVersion | undefined {
    const at = this.#indexOf(versionId);
    return at < 0 ? undefined : this.#versions[at];
  }

  /** The newest version that is not a free version. */
  latest(): XlVersion | undefined {
    return this.#versions.find(({ header }) => !header.isFreeVersion);
  }

  /**
   * This drive's inline shard with its hashes. Very old files have it under the data directory instead of the version
   * id.
   */
  inlineData(versionId: string): Uint8Array | undefined {
    const found = this.#inline.get(versionId);
    if (found !== undefined || this.#inline.isBlank) return found;

    const version = this.find(versionId);
    const dataDir = version === undefined ? "" : dataDirOf(version.body);
    return dataDir === "" ? undefined : this.#inline.get(dataDir);
  }

  /**
   * Adds an encoded version, or replaces the version with the same id and its inline data. Pass the header if it is
   * known, because the header is the same on every drive.
   */
  putBody(body: Uint8Array, inline?: Uint8Array, header?: XlHeader): SetVersionResult {
    return this.setEncoded({ header: header ?? headerOf(decodeVersion(body)), body }, inline);
  }

  /**
   * Adds an encoded version, or replaces the version with its id. Throws FormatError if it meets a malformed version.
   */
  setEncoded(version: XlVersion, inline?: Uint8Array): SetVersionResult {
    const { versionId } = version.header;
    const replaced = this.find(versionId);
    const freed = replaced === undefined ? "" : this.dataDirFreedBy(versionId);

    this.#put(version);
    if (inline !== undefined) this.#inline.set(versionId, inline);
    else if (replaced !== undefined) this.#inline.delete(versionId);

    const isKept = freed !== "" && freed === dataDirOf(version.body);
    return { version, replaced, freedDataDir: isKept ? "" : freed };
  }

  /** Removes a version and its inline data. Call dataDirFreedBy before, to learn which directory becomes free. */
  removeVersion(versionId: string): XlVersion | undefined {
    const at = this.#indexOf(versionId);
    if (at < 0) return undefined;

    this.#inline.delete(versionId);
    this.#forgetPositions();
    return this.#versions.splice(at, 1)[0];
  }

  /** Removes these versions and their inline data in one pass. Returns how many there were. */
  removeVersions(versionIds: ReadonlySet<string>): number {
    const versions = this.#versions;
    let kept = 0;
    for (const version of versions) {
      if (versionIds.has(version.header.versionId)) {
        this.#inline.delete(version.header.versionId);
      } else {
        versions[kept] = version;
        kept++;
      }
    }
    return versions.splice(kept).length;
  }

  /**
   * Merges metadata into a version; null removes a key. Data, inline data and unknown keys stay. Returns the version
   * before the change, or undefined if the id does not exist. Delete markers take only `metaSys`. Throws FormatError if
   * the version is malformed.
   */
  patchMeta(
    versionId: string,
    metaUsr: ReadonlyMap<string, string | null>,
    metaSys: ReadonlyMap<string, Uint8Array | null>,
    modTime?: bigint,
  ): XlVersion | undefined {
    const found = this.find(versionId);
    if (found === undefined) return undefined;

    const old = decodeVersion(found.body);
    const time = { modTime: modTime ?? old.modTime };
    let next: AnyVersion;
    if (old.type === VERSION_TYPE.object) {
      next = { ...old, ...time, metaUsr: merged(old.metaUsr, metaUsr), metaSys: merged(old.metaSys, metaSys) };
    } else if (old.type === VERSION_TYPE.deleteMarker) {
      next = { ...old, ...time, metaSys: merged(old.metaSys, metaSys) };
    } else {
      next = { ...old, ...time, meta: merged(merged(old.meta, metaUsr), legacyPatchOf(metaSys)) };
    }

    this.#put({ header: headerOf(next), body: encodeVersion(next) });
    return found;
  }

  /**
   * The number of other versions that use `dataDir`; 0 if the version's data are inline. Only objects with data of
   * their own count.
   */
  sharedDataDirCount(versionId: string, dataDir: string): number {
    if (this.#inline.get(versionId) !== undefined) return 0;

    // A search for its bytes costs a tenth of reading a body's directory.
    const raw = isUuidText(dataDir) ? uuidBytes(dataDir) : null;

    let count = 0;
    for (const { header, body } of this.#versions) {
      if (header.type !== VERSION_TYPE.object || !header.usesDataDir || header.hasId(versionId)) continue;
      if (raw !== null && !Buffer.prototype.includes.call(body, raw)) continue;
      if (dataDirOf(body) === dataDir) count++;
    }
    return count;
  }

  /**
   * The data directory that becomes free when this version is removed or replaced. "" = none, because the data are
   * inline, in a tier or shared, or the version is a delete marker. Throws FormatError if it meets a malformed version.
   */
  dataDirFreedBy(versionId: string): string {
    const version = this.find(versionId);
    const dataDir = version === undefined ? "" : this.#ownDataDir(version);
    return dataDir === "" || this.sharedDataDirCount(versionId, dataDir) > 0 ? "" : dataDir;
  }

  /**
   * The data directories that versions refer to, without those of inline data. Throws FormatError if it meets a
   * malformed version.
   */
  dataDirs(): ReadonlySet<string> {
    const out = new Set<string>();
    for (const version of this.#versions) {
      const dataDir = this.#ownDataDir(version);
      if (dataDir !== "") out.add(dataDir);
    }
    return out;
  }

  #ownDataDir({ header, body }: XlVersion): string {
    if (header.type === VERSION_TYPE.legacy) return dataDirOf(body);
    if (header.type !== VERSION_TYPE.object || !header.usesDataDir) return "";
    if (header.isInline && this.#inline.get(header.versionId) !== undefined) return "";

    const dataDir = dataDirOf(body);
    return dataDir === ZERO_DATA_DIR ? "" : dataDir;
  }

  #indexOf(versionId: string): number {
    const versions = this.#versions;

    // A listing looks up every version. Scanning for each would be quadratic.
    if (versions.length > SCANS_MAX) {
      this.#scans++;
      if (this.#scans > SCANS_MAX) {
        this.#positions ??= new Map(versions.map(({ header }, at) => [header.versionId, at] as const).reverse());
        return this.#positions.get(versionId) ?? -1;
      }
    }

    for (let at = 0; at < versions.length; at++) if (versions[at]?.header.hasId(versionId) === true) return at;
    return -1;
  }

  #forgetPositions(): void {
    this.#positions = null;
    this.#scans = 0;
  }

  #put(version: XlVersion): void {
    this.#forgetPositions();

    const versions = this.#versions;
    const at = versions.findIndex(({ header }) => sameId(header, version.header));
    if (at >= 0) {
      versions[at] = version;
      const isBefore = (a?: XlVersion, b?: XlVersion): boolean => !a || !b || compareHeaders(a.header, b.header) <= 0;
      if (!isBefore(versions[at - 1], version) || !isBefore(version, versions[at + 1])) {
        versions.sort((a, b) => compareHeaders(a.header, b.header));
      }
      return;
    }

    const before = versions.findIndex(({ header }) => header.modTime <= version.header.modTime);
    versions.splice(before < 0 ? versions.length : before, 0, version);
  }
}

function merged<V>(base: ReadonlyMap<string, V>, changes: ReadonlyMap<string, V | null>): ReadonlyMap<string, V> {
  const out = new Map(base);
  for (const [key, value] of changes) {
    if (value === null) out.delete(key);
    else out.set(key, value);
  }
  return out;
}

/** The result of reading an xl.meta. "unreadable": the file exists and cannot be decoded. */
export type FoundMeta = XlMeta | "absent" | "unreadable";

/**
 * Decodes a file; `bytes`: null = it does not exist. A caller that changes the result passes `XlMeta.decode`, to get a
 * copy of its own. All others share one result for each buffer.
 */
export function readMeta(bytes: Uint8Array | null, decode: (bytes: Uint8Array) => XlMeta = XlMeta.shared): FoundMeta {
  if (bytes === null) return "absent";
  try {
    return decode(bytes);
  } catch (error) {
    if (error instanceof FormatError) return "unreadable";
    throw error;
  }
}

/** The decoded file; null = it does not exist, or cannot be decoded. */
export function versionsIn(bytes: Uint8Array | null): XlMeta | null {
  const found = readMeta(bytes);
  return typeof found === "string" ? null : found;
}

/** Whether a file can be decoded. A file that does not exist counts as readable. */
export function isReadable(bytes: Uint8Array | null): boolean {
  return readMeta(bytes) !== "unreadable";
}

/**
 * The newest `writeStamp` in the file. It is the stamp of a state without a known one, left by MinIO or an earlier run.
 * 0 = absent, 1 = empty or unreadable.
 */
export function stampOf(bytes: Uint8Array | null): bigint {
  if (bytes === null) return 0n;

  let newest: bigint | null = null;
  for (const { header } of versionsIn(bytes)?.versions ?? []) {
    if (newest === null || header.writeStamp > newest) newest = header.writeStamp;
  }
  return newest ?? 1n;
}
