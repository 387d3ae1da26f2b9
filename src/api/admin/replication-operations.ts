/** Admin API: the versions that replication targets are missing. Responses are streams of JSON lines. */

import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { type BacklogEntry, type BacklogFilter, listBacklog, retryFailed } from "#features/replication/backlog.ts";
import type { ComparisonPass } from "#features/replication/comparison/comparison-state.ts";
import { type TargetReport, targetReports } from "#features/replication/comparison/target-reports.ts";
import { bucketNamed } from "./bucket-operations.ts";
import { type AdminCall, type AdminReply, HIDDEN_KEY, jsonReply, linesReply, type Reply } from "./call.ts";

/** A target that hangs delays the report of each of its buckets by the timeout of a probe. */
const BUCKETS_AT_ONCE = 32;

/** Streams the backlog for `mc replicate backlog`. `mc` shows no reasons; `reason` and `arn` are for other clients. */
export function listRecentBacklog(call: AdminCall): Promise<AdminReply> {
  return lines(call, false, ({ key, versionId, arn, failure }, bucket) => ({
    nodeName: call.context.server.endpoint,
    bucket,
    object: key,
    versionId,
    retryCount: failure === null ? 0 : 1,
    arn,
    reason: failure?.reason,
  }));
}

/** Streams the backlog with the status of each version, for `mc replicate backlog --full`. */
export function listFullBacklog(call: AdminCall): Promise<AdminReply<"POST replication/diff">> {
  return lines(call, false, ({ key, versionId, dueNs, arn, version, failure }) => {
    const status = failure === null ? "PENDING" : "FAILED";
    return {
      object: key,
      versionId,
      targets: { [arn]: version.isPurged ? { drStatus: status } : { rStatus: status } },
      ...(version.isPurged ? { dStatus: status } : { rStatus: status }),
      replTimestamp: formatRfc3339(dueNs),
      lastModified: formatRfc3339(version.modTimeNs),
      deletemarker: version.isDeleteMarker && !version.isPurged,
      reason: failure?.reason,
    };
  });
}

/** Streams the versions whose replication has failed, for `sherd replicate failed`. */
export function listFailedVersions(call: AdminCall): Promise<AdminReply<"GET replication/failed">> {
  return lines(call, true, ({ key, versionId, arn, version, failure }) => ({
    key,
    versionId,
    kind: kindOf(version),
    arn,
    time: formatRfc3339(failure?.timeNs ?? 0n),
    reason: failure?.reason ?? "",
  }));
}

function kindOf({ isPurged, isDeleteMarker }: BacklogEntry["version"]): string {
  if (isPurged) return "purge";
  return isDeleteMarker ? "delete marker" : "version";
}

/** Queues the failed versions again and responds with their number, for `sherd replicate retry`. */
export async function retryFailedVersions(call: AdminCall): Promise<AdminReply<"POST replication/retry">> {
  return jsonReply({ queued: await retryFailed(call.context.replicator, await filterOf(call)) });
}

/**
 * Streams a line for each target of the named bucket, or of all buckets, for `sherd replicate status`. The last line
 * has `isDone`.
 */
export async function replicationStatus(call: AdminCall): Promise<AdminReply> {
  const { buckets } = call.node.objects;
  const { replicator } = call.context;
  const named = call.optional("bucket") === "" ? null : await bucketNamed(call);

  async function linesOf(bucket: string, settings: Bucket | null): Promise<object[]> {
    if (settings === null) return [{ bucket, error: "too few drives have its settings" }];
    try {
      const reports =
        replicator.ruleCache.rules(settings).length === 0 ? [] : await targetReports(replicator, settings);
      return await Promise.all(reports.map((report) => shownReport(call, report)));
    } catch (error) {
      if (!(error instanceof OperatingError || error instanceof FormatError)) throw error;
      return [{ bucket, error: error.message }];
    }
  }

  async function* body() {
    const all = named === null ? await Array.fromAsync(buckets.list()) : [{ name: named.name, settings: named }];
    for (let at = 0; at < all.length; at += BUCKETS_AT_ONCE) {
      const reports = all.slice(at, at + BUCKETS_AT_ONCE).map(({ name, settings }) => linesOf(name, settings));
      yield* (await Promise.all(reports)).flat();
    }
    yield { isDone: true };
  }

  return linesReply(body(), "application/x-ndjson");
}

async function shownReport(call: AdminCall, report: TargetReport): Promise<TargetReport> {
  if (await call.mayList(report.bucket, "")) return report;

  const hidden = <Pass extends ComparisonPass>(pass: Pass): Pass => ({
    ...pass,
    after: pass.after && HIDDEN_KEY,
    examples: pass.examples.map((example) => ({ ...example, key: HIDDEN_KEY })),
  });
  return { ...report, running: report.running && hidden(report.running), last: report.last && hidden(report.last) };
}

async function filterOf(call: AdminCall): Promise<Omit<BacklogFilter, "onlyFailed">> {
  const bucket = await bucketNamed(call);
  return { bucket, prefix: call.optional("prefix"), arn: call.optional("arn"), signal: call.request.signal };
}

async function lines<Line>(
  call: AdminCall,
  onlyFailed: boolean,
  lineOf: (entry: BacklogEntry, bucket: string) => Line,
): Promise<Reply<Line>> {
  const filter = { ...(await filterOf(call)), onlyFailed };
  const { bucket, prefix } = filter;
  call.requireListing(bucket, prefix);

  async function* body() {
    for await (const entry of listBacklog(call.context.replicator, filter)) {
      call.requireListing(call.node.objects.buckets.known(bucket.name) ?? bucket, prefix);
      yield lineOf(entry, bucket.name);
    }
  }
  return linesReply(body());
}
