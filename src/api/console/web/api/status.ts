/** Queries for the state of the store: its summary, its nodes and drives, and its metric history. */
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import type { BucketHistory, History } from "#base/observe/history/series.ts";
import type { SlotPlace, StatusSummary } from "#base/observe/status/status-summary.ts";
import { admin } from "./admin.ts";

export interface DriveInfo {
  readonly endpoint: string;
  readonly path: string;
  readonly state: string;
  readonly pool_index: number;
  readonly set_index: number;
  readonly disk_index: number;
  /** Its second slot, during a resize. */
  readonly also_at?: SlotPlace;
}

export interface NodeInfo {
  readonly endpoint: string;
  readonly state: string;
  /** In seconds. */
  readonly uptime: number;
  readonly version: string;
  readonly drives: readonly DriveInfo[];
}

export interface ServerInfo {
  readonly deploymentID: string;
  readonly region?: string;
  readonly servers: readonly NodeInfo[];
  readonly backend: { readonly standardSCParity: number };
  /** The ARNs of the event targets. */
  readonly sqsARN?: readonly string[];
  /** Lists of type → lists of name → state. */
  readonly services: { readonly notifications?: readonly Record<string, Record<string, { status: string }>[]>[] };
}

/** A store of one set can be rebuilt within seconds, so its troubles are followed closely. */
function summaryIntervalMs(summary: StatusSummary | Pick<StatusSummary, "state"> | undefined): number {
  const isFollowed = summary !== undefined && "sets" in summary && summary.sets.length === 1;
  return isFollowed && summary.drives.length > 0 ? 1_000 : 5_000;
}

/** Queries the summary every few seconds. Without admin:ServerInfo, the server sends only the state. */
export function useSummary() {
  return useQuery({
    queryKey: ["summary"],
    queryFn: () => admin<StatusSummary | Pick<StatusSummary, "state">>("GET", "sherd/summary"),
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
  return useQuery({
    queryKey: ["info"],
    queryFn: () => admin<ServerInfo>("GET", "info"),
    refetchInterval: 30_000,
    enabled,
  });
}

/** Queries the last `seconds` of the history, of one node or of all. */
export function useHistory(seconds: number, node = "") {
  return useQuery({
    queryKey: ["history", seconds, node],
    queryFn: () => admin<History>("GET", "sherd/history", { query: { seconds: String(seconds), node } }),
    refetchInterval: seconds <= 3600 ? 10_000 : 300_000,
    placeholderData: keepPreviousData,
  });
}

/** Queries the last `seconds` of one bucket's requests, and the totals of the busiest buckets. */
export function useBucketTraffic(seconds: number, node: string, bucket: string, enabled: boolean) {
  return useQuery({
    queryKey: ["bucket-traffic", seconds, node, bucket],
    queryFn: () =>
      admin<BucketHistory>("GET", "sherd/bucket-traffic", { query: { seconds: String(seconds), node, bucket } }),
    refetchInterval: seconds <= 3600 ? 10_000 : 300_000,
    enabled,
  });
}
