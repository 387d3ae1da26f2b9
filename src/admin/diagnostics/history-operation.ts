/** Admin API: the server's own metric history. Source: docs/admin.md §3.11. */
import { SPAN_MS_MAX } from "../../observe/history/metric-history.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";
import { AdminError } from "../errors.ts";

/** Parameters: `seconds` (how far back, by default an hour) and `node` (by default all). */
export async function metricHistory(call: AdminCall): Promise<AdminReply> {
  if (!call.may("Prometheus")) call.demand("ServerInfo");
  const spanMs = 1000 * Number(call.optional("seconds") || 3600);
  if (!(spanMs >= 1000 && spanMs <= SPAN_MS_MAX))
    throw new AdminError("InvalidArgument", `seconds must be a number from 1 to ${SPAN_MS_MAX / 1000}.`);
  const { history, server } = call.context;
  return jsonReply(await history.query(spanMs, server.endpoint, call.optional("node")));
}
