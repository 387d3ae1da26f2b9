/**
 * indexRow: the row of one key in a drive's key index. `value` is the same text on every drive that holds the same
 * versions, so that drives agree if their texts are equal. `own` holds what differs between drives, and `extra` the
 * older versions.
 *
 * The fields of `value` are: a fingerprint of all versions, the most data shards of any version, the number of
 * versions, and the latest version (version-summary.ts).
 */
import { FormatError } from "#base/core/format-error.ts";
import type { TableChange } from "#base/sys/ordered-table.ts";
import { nameOf, type Stamp } from "../drive/drive.ts";
import { decodeKey } from "../drive/key-path.ts";
import { countsOf } from "../drive/usage.ts";
import { isPurged } from "../xl-meta/version-state.ts";
import {
  joinSummaries,
  splitSummaries,
  summarize,
  summaryOfFields,
  summaryText,
  type VersionSummary,
} from "../xl-meta/version-summary.ts";
import type { FoundMeta, XlMeta } from "../xl-meta/xl-meta.ts";
import type { XlVersion } from "../xl-meta/xl-meta-container.ts";
import { isSameHeader, type XlHeader } from "../xl-meta/xl-meta-header.ts";
import { decodeVersion } from "../xl-meta/xl-meta-version.ts";
import { outboxRows, type RowName } from "./outbox-rows.ts";
import type { IndexedVersion, RowCache } from "./row-cache.ts";

const FIELD = "\u001f";
/**
 * The longest text of older versions in a row. If a key has more, the key itself is read when its versions are listed.
 */
const OLDER_CHARACTERS_MAX = 16_384;
const UNKNOWN = "?";

const UNREADABLE = "unreadable";

export interface IndexedKey {
  /** The number of versions that clients may see; the first is `latest`. */
  readonly versionCount: number;
  readonly latest: VersionSummary | null;
}

/**
 * Makes the row of a key. An unreadable file has a row too, with which no other drive agrees, so that listings read the
 * key.
 */
export function indexRow(
  key: { readonly bucket: string; readonly path: string },
  meta: FoundMeta,
  stamp: Stamp,
  cache: RowCache,
): TableChange {
  const name = { group: key.bucket, key: decodeKey(key.path) };
  if (meta === "absent") return { ...name, value: null, own: "", extra: null, counts: [] };
  if (meta === "unreadable") {
    const value = [`${UNREADABLE} ${stamp}`, 0, 0, UNKNOWN].join(FIELD);
    return { ...name, value, own: stamp.toString(), extra: null, counts: [] };
  }

  const own = stamp.toString();
  const only = meta.versions.length === 1 ? meta.versions[0] : undefined;
  // All drives of a set share the object of a version that was put, and so its row.
  const known = only?.row;
  if (known?.own === own && known.key === name.key && known.group === name.group) return known;

  const cached = only === undefined ? cache.get(nameOf(key)) : undefined;
  const versions = indexedVersions(name, meta, cached?.versions ?? []);
  if (versions === null) return indexRow(key, "unreadable", stamp, cache);
  const isUnchanged =
    cached?.versions.length === versions.length && versions.every((one, i) => one === cached.versions[i]);
  if (isUnchanged) return { ...cached.row, own };

  const visible = versions.filter(({ summary }) => summary !== null);
  const head = [hashOf(versions.map(({ print }) => print)), dataShardsMax(meta), visible.length].join(FIELD);
  const latest = visible.length === 0 ? "" : (visible[0]?.text ?? UNKNOWN);
  const secondary = versions.flatMap(({ queued }) => queued);
  const row = {
    ...name,
    value: `${head}${FIELD}${latest}`,
    own,
    extra: olderText(visible.slice(1)),
    counts: countsOf(visible.map(({ summary }) => summary as VersionSummary)),
    secondary: secondary.length === 0 ? undefined : secondary,
  };

  if (only !== undefined) only.row = row;
  else cache.set(nameOf(key), { row, versions });
  return row;
}

/**
 * Indexes the versions of a file, reusing the unchanged ones of `before`. Returns null if a version cannot be decoded,
 * which a file with a good checksum does not rule out.
 */
function indexedVersions(name: RowName, meta: XlMeta, before: readonly IndexedVersion[]): IndexedVersion[] | null {
  let at = 0;
  try {
    return meta.versions.map((version) => {
      // Both lists are ordered by time, newest first.
      while (at < before.length && (before[at] as IndexedVersion).modTime > version.header.modTime) at++;
      const known = before[at];
      if (known === undefined || !isSameHeader(known, version.header)) return indexedVersion(name, version);
      at++;
      return known;
    });
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

function indexedVersion(name: RowName, version: XlVersion): IndexedVersion {
  const { header } = version;
  const { modTime, signature, type } = header;
  const body = header.isFreeVersion ? null : (version.decoded ?? decodeVersion(version.body));
  const summary = body === null || isPurged(body) ? null : summarize(body);

  return {
    id: new Uint8Array(header.id),
    modTime,
    signature,
    type,
    print: printOf(header),
    summary,
    text: summary === null ? null : summaryText(summary),
    queued: body === null ? [] : outboxRows(name, version, body, summary?.sizeBytes ?? 0),
  };
}

/** Whether a row belongs to a key whose xl.meta exists and can be decoded. */
export function isOfReadableFile(value: string | null): boolean {
  return value !== null && !value.startsWith(`${UNREADABLE} `);
}

/** The fingerprint in the value of a row. */
export function fingerprintIn(value: string): string {
  return value.slice(0, value.indexOf(FIELD));
}

const COUNT_AT = 2;
const LATEST_AT = 3;

/** Parses the value of a row; null = the row is inconclusive, so read the key. */
export function parseIndexed(value: string): IndexedKey | null {
  const fields = value.split(FIELD); // split once for the row and its version, because a page has thousands of them
  if (fields.length <= LATEST_AT || fields[LATEST_AT] === UNKNOWN) return null;
  const versionCount = Number(fields[COUNT_AT]);
  return {
    versionCount,
    latest: versionCount === 0 ? null : summaryOfFields(fields, LATEST_AT),
  };
}

/**
 * True if a listing shows the key: it has a version and, unless `allVersions`, the latest is not a delete marker. Also
 * true if the row is inconclusive.
 */
export function isShown(value: string, allVersions: boolean): boolean {
  const indexed = parseIndexed(value);
  if (indexed === null) return true;
  return indexed.latest !== null && (allVersions || !indexed.latest.isDeleteMarker);
}

/** The versions before the latest one, newest first; null = read the key. */
export function olderVersions(indexed: IndexedKey, extra: string | null): readonly VersionSummary[] | null {
  if (indexed.versionCount <= 1) return [];
  return extra === null ? null : splitSummaries(extra);
}

function olderText(older: readonly IndexedVersion[]): string | null {
  if (older.length === 0) return null;

  const texts: string[] = [];
  let length = 0;
  for (const { text } of older) {
    length += text?.length ?? OLDER_CHARACTERS_MAX + 1;
    if (text === null || length > OLDER_CHARACTERS_MAX) return null;
    texts.push(text);
  }
  return joinSummaries(texts);
}

/** A hash over what drives must agree on: id, time, type and signature of every version, free versions included. */
export function fingerprint(meta: XlMeta): string {
  return hashOf(meta.versions.map(({ header }) => printOf(header)));
}

function printOf({ versionId, modTime, type, signature }: XlHeader): string {
  return `${versionId} ${modTime} ${type} ${signature} `;
}

function hashOf(prints: readonly string[]): string {
  return (Bun.hash.xxHash64(prints.join("")) as bigint).toString(36);
}

/**
 * Returns the highest number of data shards among a key's versions. No reader needs this field any more. It stays so
 * that existing indexes need no rebuild.
 */
function dataShardsMax(meta: XlMeta): number {
  let most = 0;
  for (const { header } of meta.versions) if (header.ecM > most) most = header.ecM;
  return most;
}
