/** The rows of the object browser, loaded page by page as one scrolls. */
import { useInfiniteQuery } from "@tanstack/react-query";
import { useCallback, useEffect, useMemo } from "react";
import { background } from "../../api/background.ts";
import { type Entry, listPage } from "../../api/objects.ts";
import { serverNowMs } from "../../api/server.ts";
import type { Query } from "../../api/sign.ts";
import { searchTest } from "./search.ts";

/** More rows are not kept. The listing can be continued after the last one instead. */
export const ROWS_MAX = 50_000;

export interface ListingView {
  readonly bucket: string;
  readonly prefix: string;
  /** The beginning of names, or with `isSearch` the terms of a search below the folder. */
  readonly filter: string;
  readonly isSearch: boolean;
  readonly showsDeleted: boolean;
  readonly startAfter: string;
}

/** A search reads on by itself until it ends or `isStopped` is set. */
export function useListing(view: ListingView, isStopped: boolean) {
  const { bucket, prefix, filter, isSearch, showsDeleted, startAfter } = view;
  const query = useInfiniteQuery({
    queryKey: ["objects", view],
    initialPageParam: {} as Query,
    async queryFn({ pageParam, signal }) {
      const listing = {
        prefix: isSearch ? prefix : prefix + filter,
        isDeep: isSearch,
        withVersions: showsDeleted,
        startAfter: startAfter || undefined,
      };
      const { entries, next } = await listPage(bucket, listing, pageParam, signal);
      const matches = searchTest(isSearch ? filter : "", prefix, serverNowMs());
      // An empty object with the folder's own name only makes the folder exist.
      const isShown = (entry: Entry) => entry.isLatest && (entry.key !== prefix || entry.size > 0) && matches(entry);
      const lastKey = entries
        .map(({ key }) => key)
        .sort()
        .at(-1);
      const rows = entries.filter(isShown);
      // The versions of the last key can continue on the next page, where they come first.
      const counted = Map.groupBy(
        showsDeleted ? entries.filter(({ kind }) => kind !== "folder") : [],
        ({ key }) => key,
      );
      const isNeeded = new Set([...rows.map(({ key }) => key), ...[...counted.keys()].slice(0, 1)]);
      const versionCounts = [...counted].flatMap(([key, all]) =>
        isNeeded.has(key) ? [[key, all.length] as const] : [],
      );
      return { rows, versionCounts, seen: entries.length, lastKey, next };
    },
    getNextPageParam: ({ next }) => next,
    refetchOnWindowFocus: false,
    structuralSharing: false,
    gcTime: 30_000,
  });
  const { data, hasNextPage, isFetching, isError, fetchNextPage } = query;
  const rows = useMemo(() => data?.pages.flatMap((page) => page.rows), [data]);
  const versionCounts = useMemo(() => {
    const sums = new Map<string, number>();
    for (const [key, count] of data?.pages.flatMap((page) => page.versionCounts) ?? [])
      sums.set(key, (sums.get(key) ?? 0) + count);
    return sums;
  }, [data]);
  const isFull = hasNextPage && (rows?.length ?? 0) >= ROWS_MAX;
  const canLoad = hasNextPage && !isFull && !isFetching && !isError && !isStopped;
  const loadMore = useCallback(() => {
    if (canLoad) background(fetchNextPage({ cancelRefetch: false }));
  }, [canLoad, fetchNextPage]);
  useEffect(() => {
    if (isSearch || rows?.length === 0) loadMore();
  }, [isSearch, rows, loadMore]);
  return {
    query: { data: rows, error: query.error, refetch: query.refetch, dataUpdatedAt: query.dataUpdatedAt },
    /** Key → its number of versions. Only a listing that shows deleted objects knows them. */
    versionCounts,
    isComplete: !hasNextPage,
    seen: data?.pages.reduce((sum, page) => sum + page.seen, 0) ?? 0,
    /** The key to continue after, if ROWS_MAX has been reached. */
    continueAfter: isFull ? data?.pages.at(-1)?.lastKey : undefined,
    loadMore,
  };
}
