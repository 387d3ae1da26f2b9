/**
 * The JSON responses of the admin API, by method and path. The compiler checks the handlers against this table
 * (`api/admin/operations.ts`), and the console and the client take their types from it. A shape has the fields that
 * they read, and the server may send more. MinIO writes an empty list as null. Source: docs/reference/admin.md §3.
 */
import type { StoreEvent } from "#base/observe/history/events.ts";
import type { BucketHistory, History } from "#base/observe/history/series.ts";
import type { LogRecord, TraceRecord } from "#base/observe/live/records.ts";
import type { DriveDetails, StatusSummary } from "#base/observe/status/status-summary.ts";
import type { BucketResponses } from "./buckets.ts";
import type { IdentityResponses } from "./identities.ts";
import type { ServerResponses } from "./servers.ts";
import type { SettingResponses } from "./settings.ts";
import type { SiteResponses } from "./sites.ts";

/** Of a response that is a stream, it has the shape of one line. */
interface AdminResponses extends BucketResponses, IdentityResponses, ServerResponses, SettingResponses, SiteResponses {
  "GET trace": TraceRecord;
  "GET log": LogRecord;
  "GET sherd/summary": StatusSummary | Pick<StatusSummary, "state">;
  "GET sherd/drives": DriveDetails[];
  "GET sherd/history": History;
  "GET sherd/bucket-traffic": BucketHistory;
  "GET sherd/events": StoreEvent[];
}

/** `Route` is a method and a path, such as "GET info". */
export type ResponseOf<Route extends string> = Route extends keyof AdminResponses ? AdminResponses[Route] : unknown;
