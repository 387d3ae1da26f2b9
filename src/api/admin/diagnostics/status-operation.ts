/** Admin API: the summary that `sherd status` and the console show. Source: docs/reference/admin.md §3.11. */
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import { evaluateStatus } from "#base/observe/status/status-verdict.ts";
import { type AdminCall, type AdminReply, HIDDEN_KEY, jsonReply } from "../call.ts";

/** Callers who see only the state get a summary of up to this age, so that any user cannot keep the nodes busy. */
const SHARED_MS = 5_000;

export async function statusSummary(call: AdminCall): Promise<AdminReply<"GET sherd/summary">> {
  const seesAll = call.may("ServerInfo");
  const summary = await call.context.status.summary(seesAll ? 0 : SHARED_MS);
  return jsonReply(seesAll ? await shownSummary(call, summary) : { state: summary.state });
}

/**
 * Hides the errors in a summary unless the caller may list all buckets. The last error of a queue or a loop may name a
 * key of any bucket, and `problems` quotes it.
 */
async function shownSummary(call: AdminCall, summary: StatusSummary): Promise<StatusSummary> {
  const { stuckQueues, stuckLoops } = summary;
  const hasErrors = [...stuckQueues, ...stuckLoops].some(({ failure }) => failure !== null);
  if (!hasErrors || (await call.mayListAll())) return summary;

  const facts = { ...summary, stuckQueues: stuckQueues.map(withoutError), stuckLoops: stuckLoops.map(withoutError) };
  return { ...facts, ...evaluateStatus(facts) };
}

function withoutError<Stuck extends { readonly failure: string | null }>(stuck: Stuck): Stuck {
  return { ...stuck, failure: stuck.failure && HIDDEN_KEY };
}
