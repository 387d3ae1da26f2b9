/** Connects the history of events and of the traffic by bucket to the log and the counters. */
import { Activity } from "../observe/history/activity.ts";
import { requestTotals } from "../observe/history/request-totals.ts";
import type { Observers } from "../observe/live/observers.ts";
import type { RequestCounters } from "../observe/metrics/request-counters.ts";
import type { Runtime } from "./runtime.ts";
import type { OpenedStore } from "./store/open-store.ts";

/** Returns an Activity that has started to record. */
export function openActivity(
  { pools, peers, loops }: OpenedStore,
  requests: RequestCounters,
  observers: Observers,
  { clock, log }: Runtime,
): Activity {
  return new Activity({
    ...{ clock, log, peers, documents: pools, entries: observers.serverLog.events },
    loops,
    ownName: () => observers.node,
    counters: () => new Map([...requests.buckets].map(([bucket, counter]) => [bucket, requestTotals(counter)])),
  });
}
