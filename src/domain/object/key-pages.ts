/** Lists the keys of a bucket with all their versions, for work that goes through every one of them. */
import type { Cancellation } from "#base/core/cancellation.ts";
import type { ListedKey, ListPage, Store } from "#store/erasure/store.ts";
import { rangesOf } from "./context/prefix-ranges.ts";

const PAGE_KEYS = 1000;

export interface KeyPagesRequest {
  readonly bucket: string;
  /** They may overlap. None means the whole bucket. */
  readonly prefixes: readonly string[];
  /** The listing starts strictly after this key; "" is the beginning. */
  readonly after: string;
  /** See `ListRequest`. */
  readonly skipsUnreadable?: boolean;
  readonly signal: Cancellation;
  /** Awaited before each page is read. It may throw to end the listing. */
  readonly beforePage: (prefix: string) => Promise<void>;
}

export interface KeyPage {
  /** The one of the request that covers the page's keys. */
  readonly prefix: string;
  readonly entries: readonly ListedKey[];
  /** The `after` of a listing that continues behind this page. */
  readonly cursor: string;
}

/** Yields pages in key order. A page may be empty. Throws QuorumError, and on abort. */
export async function* listKeyPages(store: Pick<Store, "list">, request: KeyPagesRequest): AsyncGenerator<KeyPage> {
  const { bucket, skipsUnreadable, signal, beforePage } = request;
  const listing = { bucket, delimiter: "", inclusive: false, limit: PAGE_KEYS, allVersions: true, signal };
  let cursor = request.after;

  for (const range of rangesOf(request.prefixes, cursor)) {
    const { prefix } = range;
    for (let after: string | null = range.after; after !== null; ) {
      await beforePage(prefix);
      signal.throwIfAborted();

      const { entries, isTruncated, next }: ListPage = await store.list({ ...listing, prefix, after, skipsUnreadable });
      after = isTruncated ? next : null;
      cursor = after ?? entries.at(-1)?.key ?? cursor;
      yield { prefix, entries, cursor };
    }
  }
}
