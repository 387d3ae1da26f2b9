/** The request and response of `Drive.list`: one page of a listing from a drive's key index. */

export interface IndexListRequest {
  readonly bucket: string;
  readonly prefix: string;
  /** "" = keys are not grouped. */
  readonly delimiter: string;
  readonly after: string;
  /** True: the page may begin with `after` itself. */
  readonly inclusive: boolean;
  readonly limit: number;
  /** True: keys whose newest version is a delete marker are listed too. */
  readonly allVersions: boolean;
}

export interface IndexEntry {
  readonly key: string;
  /**
   * The common prefix that this entry stands for, with `key` as the first key below it; null = the entry is the key.
   */
  readonly group: string | null;
  /** The row of the index (index-row.ts); "" = the index has none. */
  readonly value: string;
  readonly extra: string | null;
  readonly inDoubt: boolean;
}

export interface IndexPage {
  readonly entries: readonly IndexEntry[];
  /** The next page starts after this key, or with it if `resumeInclusive`; null = this was the last page. */
  readonly resume: string | null;
  readonly resumeInclusive: boolean;
}

/** The common prefix of a key: up to the first delimiter after the prefix. Null = the key has none. */
export function groupOf(
  key: string,
  { prefix, delimiter }: { readonly prefix: string; readonly delimiter: string },
): string | null {
  if (delimiter === "") return null;
  const at = key.indexOf(delimiter, prefix.length);
  return at < 0 ? null : key.slice(0, at + delimiter.length);
}
