/** Admin API: the server's own history of metrics and events. Source: docs/reference/admin.md §3.11. */
import { BUCKET_SPAN_MS_MAX } from "#base/observe/history/bucket-traffic.ts";
import { SPAN_MS_MAX } from "#base/observe/history/metric-history.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";
import { AdminError } from "../errors.ts";

const EVENTS_MAX = 1_000;

/**
 * Responds with the history of the metrics. Parameters: `seconds` (how far back, by default an hour) and `node` (by
 * default all).
 */
export async function metricHistory(call: AdminCall): Promise<AdminReply<"GET sherd/history">> {
  if (!call.may("Prometheus")) call.requireNow("ServerInfo");

  const { history, server } = call.context;
  return jsonReply(await history.metrics.query(spanOf(call, SPAN_MS_MAX), server.endpoint, call.optional("node")));
}

/**
 * Responds with the history of the traffic by bucket. Parameters: as for `metricHistory`, and `bucket`, whose series
 * are returned.
 */
export async function bucketTraffic(call: AdminCall): Promise<AdminReply<"GET sherd/bucket-traffic">> {
  // Like the Prometheus endpoint, it shows the names of all buckets.
  if (!call.may("Prometheus")) call.requireNow("DataUsageInfo");

  const { history, server } = call.context;
  const node = call.optional("node");
  const bucket = call.optional("bucket");
  const spanMs = spanOf(call, BUCKET_SPAN_MS_MAX);
  return jsonReply(await history.activity.traffic.query(spanMs, server.endpoint, node, bucket));
}

/**
 * Responds with a page of the store's recent events. Parameters: `before` (milliseconds since 1970, by default no
 * bound) and `limit` (by default 100).
 */
export async function storeEvents(call: AdminCall): Promise<AdminReply<"GET sherd/events">> {
  const beforeMs = Number(call.optional("before") || Number.MAX_SAFE_INTEGER);
  const limit = Number(call.optional("limit") || 100);
  if (Number.isNaN(beforeMs) || !Number.isInteger(limit) || limit < 1 || limit > EVENTS_MAX) {
    throw new AdminError("InvalidArgument", `before must be a number, and limit one from 1 to ${EVENTS_MAX}.`);
  }

  return jsonReply(await call.context.history.activity.events.query(beforeMs, limit));
}

function spanOf(call: AdminCall, maxMs: number): number {
  const spanMs = 1000 * Number(call.optional("seconds") || 3600);
  if (spanMs >= 1000 && spanMs <= maxMs) return spanMs;
  throw new AdminError("InvalidArgument", `seconds must be a number from 1 to ${maxMs / 1000}.`);
}
