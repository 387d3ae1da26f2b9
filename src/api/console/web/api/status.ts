/** Queries for the state of the store: its summary, its nodes and drives, and its metric history. */
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import { adminQuery } from "./admin.ts";

/**
 * Returns how often to poll the status. A store of one set can be rebuilt within seconds, so its troubles are followed
 * closely.
 */
function summaryIntervalMs(summary: StatusSummary | Pick<StatusSummary, "state"> | undefined): number {
  const isFollowed = summary !== undefined && "sets" in summary && summary.sets.length === 1;
  return isFollowed && summary.drives.length > 0 ? 1_000 : 5_000;
}

/** Queries the summary every few seconds. Without admin:ServerInfo, the server sends only the state. */
export function useSummary() {
  return useQuery({
    ...adminQuery("sherd/summary"),
    refetchInterval: ({ state }) => summaryIntervalMs(state.data),
    staleTime: 2_000,
  });
}

/** Returns the whole summary, or undefined while it is loading or if the person may see only the state. */
export function useFullSummary(): StatusSummary | undefined {
  const { data } = useSummary();
  return data !== undefined && "sets" in data ? data : undefined;
}

/** Queries `info` every 30 seconds. It needs admin:ServerInfo. */
export function useServerInfo(enabled = true) {
  return useQuery({ ...adminQuery("info"), refetchInterval: 30_000, enabled });
}

/** Queries the last `seconds` of the history, of one node or of all. */
export function useHistory(seconds: number, node = "") {
  return useQuery({
    ...adminQuery("sherd/history", { seconds: String(seconds), node }),
    refetchInterval: seconds <= 3600 ? 10_000 : 300_000,
    placeholderData: keepPreviousData,
  });
}

/** Queries the last `seconds` of one bucket's requests, and the totals of the busiest buckets. */
export function useBucketTraffic(seconds: number, node: string, bucket: string, enabled: boolean) {
  return useQuery({
    ...adminQuery("sherd/bucket-traffic", { seconds: String(seconds), node, bucket }),
    refetchInterval: seconds <= 3600 ? 10_000 : 300_000,
    enabled,
  });
}
