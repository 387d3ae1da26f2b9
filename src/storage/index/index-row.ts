/**
 * indexRow: the row of one key in a drive's key index. `value` is the same text on every drive that holds the same
 * versions, so that drives agree if their texts are equal. `own` holds what differs between drives, and `extra` the
 * older versions.
 *
 * The fields of `value` are: a fingerprint of all versions, the most data shards of any version, the number of
 * versions, and the latest version (version-summary.ts).
 */
import { FormatError } from "../../core/format-error.ts";
import type { TableChange } from "../../sys/ordered-table.ts";
import type { Stamp } from "../drive/drive.ts";
import { decodeKey } from "../drive/key-path.ts";
import { countsOf } from "../drive/usage.ts";
import { isHidden } from "../xl-meta/version-state.ts";
import {
  joinSummaries,
  type Summarized,
  type SummaryCache,
  splitSummaries,
  summaryOfFields,
  type VersionSummary,
} from "../xl-meta/version-summary.ts";
import type { FoundMeta, XlMeta } from "../xl-meta/xl-meta.ts";
import { outboxRows } from "./outbox-rows.ts";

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
  summaries: SummaryCache,
): TableChange {
  const name = { group: key.bucket, key: decodeKey(key.path) };
  if (meta === "absent") return { ...name, value: null, own: "", extra: null, counts: [] };
  if (meta === "unreadable") {
    const value = [`${UNREADABLE} ${stamp}`, 0, 0, UNKNOWN].join(FIELD);
    return { ...name, value, own: stamp.toString(), extra: null, counts: [] };
  }
  const own = stamp.toString();
  const [first] = meta.versions;
  const only = meta.versions.length === 1 ? first : undefined;
  // All drives of a set share the object of a version that was put, and so its row.
  const known = only?.row;
  if (known?.own === own && known.key === name.key && known.group === name.group) return known;
  const last = summaries.lastRow;
  if (only === undefined && last?.row.key === name.key && last.row.group === name.group && last.matches(meta))
    return { ...last.row, own };
  const visible = visibleIn(meta, summaries);
  const secondary = visible === null ? null : queuedIn(name, meta, summaries);
  if (visible === null || secondary === null) return indexRow(key, "unreadable", stamp, summaries);
  const head = [fingerprint(meta), dataShardsMax(meta), visible.length].join(FIELD);
  const row = {
    ...name,
    value: `${head}${FIELD}${visible.length === 0 ? "" : (visible[0]?.text ?? UNKNOWN)}`,
    own,
    extra: olderText(visible.slice(1)),
    counts: countsOf(visible.map(({ summary }) => ({ ...summary, isNull: summary.versionId === "null" }))),
    secondary,
  };
  if (only !== undefined) only.row = row;
  else summaries.lastRow = { row, matches: sameVersionsAs(meta) };
  return row;
}

/** Returns null if a version cannot be decoded, which a file with a good checksum does not rule out. */
function visibleIn(meta: XlMeta, summaries: SummaryCache): Summarized[] | null {
  try {
    return meta.versions.filter((version) => !isHidden(version)).map((version) => summaries.of(version));
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

/** Returns null if a version cannot be decoded. */
function queuedIn(...args: Parameters<typeof outboxRows>): TableChange["secondary"] | null {
  try {
    return outboxRows(...args);
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

/** Copies what it compares, because the versions are views of a file that may be large. */
function sameVersionsAs({ versions }: XlMeta): (other: XlMeta) => boolean {
  const known = versions.map(({ header: { versionId, modTime, signature, type } }) => ({
    versionId,
    modTime,
    signature,
    type,
  }));
  return (other) =>
    other.versions.length === known.length &&
    known.every(({ versionId, modTime, signature, type }, i) => {
      const header = other.versions[i]?.header;
      return (
        header?.signature === signature &&
        header.modTime === modTime &&
        header.type === type &&
        header.versionId === versionId
      );
    });
}

/** False for the row of a key whose xl.meta is absent or cannot be decoded. */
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

function olderText(older: readonly Summarized[]): string | null {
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
  let text = "";
  for (const { header } of meta.versions)
    text += `${header.versionId} ${header.modTime} ${header.type} ${header.signature} `;
  return (Bun.hash.xxHash64(text) as bigint).toString(36);
}

/** No reader needs this field any more. It stays so that existing indexes need no rebuild. */
function dataShardsMax(meta: XlMeta): number {
  let most = 0;
  for (const { header } of meta.versions) if (header.ecM > most) most = header.ecM;
  return most;
}
