/** The rows of the object browser, loaded page by page as one scrolls, and kept up to date while they are visible. */

import { keepPreviousData, useInfiniteQuery, useQuery } from "@tanstack/react-query";
import { useCallback, useEffect, useMemo, useState } from "react";
import { useAccountWith, useBucketDetails, useRights } from "../../api/account.ts";
import { background } from "../../api/background.ts";
import { ApiError, notPermitted } from "../../api/errors.ts";
import { type Entry, listAll, listPage } from "../../api/objects.ts";
import { serverNowMs } from "../../api/server.ts";
import type { Query } from "../../api/sign.ts";
import { useListener } from "../../ui/listeners.ts";
import { usePermittedFolders } from "../buckets/permitted-folders.tsx";
import { searchTest } from "./search.ts";

/** More rows are not kept. The listing can be continued after the last one instead. */
export const ROWS_MAX = 50_000;
/** The pause between two reloads, for each loaded page. So a huge folder costs the server no more than a small one. */
const RELOAD_MS_PER_PAGE = 4_000;
/** A longer listing is not reloaded when the window gets the focus. */
const FOCUS_PAGES_MAX = 5;
/** For the column Versions, no more than this many are counted. */
const VERSIONS_COUNTED_MAX = 3_000;

export interface ListingView {
  readonly bucket: string;
  readonly prefix: string;
  /** The beginning of names, or with `isSearch` the terms of a search below the folder. */
  readonly filter: string;
  readonly isSearch: boolean;
  readonly showsDeleted: boolean;
  readonly startAfter: string;
}

export type Listing = ReturnType<typeof useListing>;

/** When further pages are loaded: as one scrolls, all of them up to ROWS_MAX, or not at all. */
export type Loading = "on demand" | "all" | "stopped";

/** Like `useState`, but another view begins with `initial` again. */
export function useStateOfView<T>(view: ListingView, initial: T): [T, (value: T) => void] {
  const viewKey = JSON.stringify(view);
  const [state, setState] = useState({ viewKey, value: initial });
  if (state.viewKey !== viewKey) setState({ viewKey, value: initial });

  return [state.viewKey === viewKey ? state.value : initial, (value) => setState({ viewKey, value })];
}

async function readPage(view: ListingView, from: Query, signal: AbortSignal) {
  const { bucket, prefix, filter, isSearch, showsDeleted, startAfter } = view;
  const listing = {
    prefix: isSearch ? prefix : prefix + filter,
    isDeep: isSearch,
    withVersions: showsDeleted,
    startAfter: startAfter || undefined,
  };

  const { entries, next } = await listPage(bucket, listing, from, signal);

  const matches = searchTest(isSearch ? filter : "", prefix, serverNowMs());
  // An empty object with the folder's own name only makes the folder exist.
  const isShown = (entry: Entry) => entry.isLatest && (entry.key !== prefix || entry.size > 0) && matches(entry);
  const rows = entries.filter(isShown);

  const lastKey = entries
    .map(({ key }) => key)
    .sort()
    .at(-1);

  // The versions of the last key can continue on the next page, where they come first.
  const counted = Map.groupBy(showsDeleted ? entries.filter(({ kind }) => kind !== "folder") : [], ({ key }) => key);
  const isNeeded = new Set([...rows.map(({ key }) => key), ...[...counted.keys()].slice(0, 1)]);
  const versionCounts = [...counted].flatMap(([key, all]) => (isNeeded.has(key) ? [[key, all.length] as const] : []));

  return { rows, versionCounts, seen: entries.length, lastKey, next };
}

/**
 * Loads a listing page by page. A search reads on by itself until it ends or is stopped. It is not repeated unless the
 * person asks.
 */
export function useListing(view: ListingView, loading: Loading) {
  const permission = useListPermission(view);
  const query = useInfiniteQuery({
    queryKey: ["objects", view],
    initialPageParam: {} as Query,
    queryFn: ({ pageParam, signal }) => readPage(view, pageParam, signal),
    getNextPageParam: ({ next }) => next,
    enabled: permission === "likely",
    refetchInterval({ state: { data, error } }) {
      const isRefused = error instanceof ApiError && !error.isTransient;
      return data === undefined || isRefused || view.isSearch ? false : data.pages.length * RELOAD_MS_PER_PAGE;
    },
    refetchOnWindowFocus: false,
    structuralSharing: false,
    gcTime: 30_000,
  });

  const { data, hasNextPage, isFetching, isError, fetchNextPage, refetch } = query;
  const rows = useMemo(() => data?.pages.flatMap((page) => page.rows), [data]);

  const isCheap = data !== undefined && data.pages.length <= FOCUS_PAGES_MAX && !view.isSearch;
  // React Query notices only a change of tab, and not the return from a terminal beside the browser.
  useListener("focus", () => background(refetch({ cancelRefetch: false })), isCheap);

  const isFull = hasNextPage && (rows?.length ?? 0) >= ROWS_MAX;
  const canLoad = hasNextPage && !isFull && !isFetching && !isError && loading !== "stopped";
  const loadMore = useCallback(() => {
    if (canLoad) background(fetchNextPage({ cancelRefetch: false }));
  }, [canLoad, fetchNextPage]);

  useEffect(() => {
    if (view.isSearch || loading === "all" || rows?.length === 0) loadMore();
  }, [view.isSearch, loading, rows, loadMore]);

  const listedCounts = useMemo(() => {
    const sums = new Map<string, number>();
    for (const [key, count] of data?.pages.flatMap((page) => page.versionCounts) ?? [])
      sums.set(key, (sums.get(key) ?? 0) + count);
    return sums;
  }, [data]);

  const separateCounts = useVersionCounts(view, data?.pages[0]?.rows);

  const error = permission === "none" && !query.isFetched ? notPermitted() : query.error;

  return {
    query: { data: rows, error, refetch, dataUpdatedAt: query.dataUpdatedAt },
    /** Key → its number of versions, as far as it is known. Null if the list has no column for them. */
    versionCounts: view.showsDeleted ? listedCounts : separateCounts,
    isComplete: !hasNextPage,
    seen: data?.pages.reduce((sum, page) => sum + page.seen, 0) ?? 0,
    /** The key to continue after, if ROWS_MAX has been reached. */
    continueAfter: isFull ? data?.pages.at(-1)?.lastKey : undefined,
    loadMore,
  };
}

/** Predicts whether the server will list the folder. The bucket's policy may allow what the person's own do not. */
function useListPermission({ bucket, prefix, filter, isSearch }: ListingView): "likely" | "unknown" | "none" {
  const rights = useRights();
  const account = useAccountWith(bucket);
  const hasOtherFolders = usePermittedFolders().some((path) => path.startsWith(`${bucket}/`));

  if (rights.may("s3:ListBucket", bucket, isSearch ? prefix : prefix + filter)) return "likely";
  if (hasOtherFolders) return "none";
  if (!account.isFetched) return "unknown";
  return account.data?.Buckets?.[0]?.access.read === false ? "none" : "likely";
}

/**
 * Counts the versions of a folder's first files, apart from the listing: a file with a million versions must not hold
 * up the rows after it. They are counted again when `firstRows` show a change.
 */
function useVersionCounts(view: ListingView, firstRows: readonly Entry[] | undefined) {
  const { bucket, startAfter } = view;
  const prefix = view.prefix + view.filter;

  const details = useBucketDetails(bucket);
  const mayList = useRights().mayListVersions(bucket, prefix);
  const hasVersions = details?.versioning === true || details?.versioningSuspended === true;
  const isWanted = hasVersions && mayList && !view.isSearch && !view.showsDeleted;

  const newestMs = Math.max(0, ...(firstRows ?? []).map(({ modifiedMs }) => modifiedMs || 0));
  const { data } = useQuery({
    queryKey: ["version counts", bucket, prefix, startAfter, firstRows?.length, newestMs],
    queryFn: ({ signal }) => countVersions(bucket, prefix, startAfter, signal),
    enabled: isWanted && newestMs > 0,
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });

  return isWanted ? (data ?? new Map<string, number>()) : null;
}

async function countVersions(bucket: string, prefix: string, startAfter: string, signal: AbortSignal) {
  const counts = new Map<string, number>();
  let seen = 0;

  const listing = { prefix, withVersions: true, startAfter: startAfter || undefined };
  for await (const entries of listAll(bucket, listing, signal)) {
    for (const { key, kind } of entries) {
      if (kind !== "folder") counts.set(key, (counts.get(key) ?? 0) + 1);
    }

    seen += entries.length;
    if (seen >= VERSIONS_COUNTED_MAX) {
      counts.delete(entries.at(-1)?.key ?? ""); // it may have more
      break;
    }
  }

  return counts;
}
