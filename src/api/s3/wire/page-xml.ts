/**
 * Writes the entries of a listing's page. Escaping makes keys and metadata five times as long, so a page that gets too
 * long ends early. Source: docs/reference/s3.md §4.3.
 */
import type { Cancellation } from "#base/core/cancellation.ts";
import { escapeXml } from "#base/core/formats/xml.ts";
import { compareKeys } from "#base/core/key-order.ts";

const PAGE_LENGTH_MAX = 1024 * 1024;
/** The names of an ordinary page have fewer characters. */
const LONG_NAMES_LENGTH = 100_000;

/** Both lists are in the order of their names. */
export interface PageContent<Entry> {
  readonly entries: readonly Entry[];
  readonly commonPrefixes: readonly string[];
  readonly encode: (name: string) => string;
}

export interface PageXml<Entry> {
  readonly xml: string;
  /** The entries and common prefixes in `xml`. */
  readonly count: number;
  /** The last of them, if some did not fit. A common prefix has no `entry`. */
  readonly cut: { readonly name: string; readonly entry: Entry | undefined } | null;
}

export async function pageXml<Entry extends { readonly key: string }>(
  signal: Cancellation,
  { entries, commonPrefixes, encode }: PageContent<Entry>,
  xmlOf: (entry: Entry, index: number) => string,
): Promise<PageXml<Entry>> {
  // Escaping long names costs as much as parsing them.
  let length = 0;
  for (const { key } of entries) length += key.length;
  for (const prefix of commonPrefixes) length += prefix.length;
  if (length > LONG_NAMES_LENGTH) await signal.turnToParse?.(length);

  const all = entries.length + commonPrefixes.length;
  let entriesXml = "";
  let prefixesXml = "";
  let entryAt = 0;

  for (let count = 1; count <= all; count++) {
    const next = entries[entryAt];
    const prefix = commonPrefixes[count - 1 - entryAt];
    const entry = prefix === undefined || (next !== undefined && compareKeys(next.key, prefix) < 0) ? next : undefined;
    const name = entry?.key ?? (prefix as string);

    if (entry === undefined) {
      prefixesXml += `<CommonPrefixes><Prefix>${escapeXml(encode(name))}</Prefix></CommonPrefixes>`;
    } else {
      entriesXml += xmlOf(entry, entryAt);
      entryAt++;
    }

    const isFull = entriesXml.length + prefixesXml.length > PAGE_LENGTH_MAX;
    if (isFull && count < all) return { xml: entriesXml + prefixesXml, count, cut: { name, entry } };
  }
  return { xml: entriesXml + prefixesXml, count: all, cut: null };
}
