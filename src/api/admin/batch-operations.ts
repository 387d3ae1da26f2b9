/** Admin API: batch jobs, for `mc batch`. Source: docs/features/batch.md. */

import { RemoteError } from "#base/remote/errors.ts";
import { BatchError, describe, JOB_TYPES } from "#features/batch/definition.ts";
import type { JobRecord } from "#features/batch/job-store.ts";
import { summaryOf } from "#features/batch/running-job.ts";
import { TEMPLATES } from "#features/batch/templates.ts";
import { type AdminCall, type AdminReply, emptyReply, HIDDEN_KEY, jsonReply, linesReply } from "./call.ts";
import { type AdminCode, AdminError } from "./errors.ts";

/** The bit of `types` by which `mc batch status` asks for metrics. */
export const BATCH_METRICS = "8";
const DEFINITION_BYTES_MAX = 64 * 1024;
const POLL_MS = 1_000;
const TEXT = "text/plain; charset=utf-8";
const SECTIONS = { expire: "expired", keyrotate: "rotation", replicate: "replicate" } as const;
const CODES = {
  Invalid: "XMinioAdminInvalidArgument",
  Offline: "XMinioAdminInvalidArgument", // mc would retry a 503 for a minute before it shows the reason
  TooMany: "XMinioAdminInvalidArgument",
  NoSuchSourceBucket: "NoSuchSourceBucket",
  NoSuchTargetBucket: "NoSuchTargetBucket",
  AccessDenied: "AccessDenied",
} as const satisfies Record<BatchError["code"], AdminCode>;

/** Returns a definition to fill in. */
export function generateJob(call: AdminCall): Promise<AdminReply> {
  const type = JOB_TYPES.find((one) => one === call.optional("jobType"));
  if (type === undefined) throw new AdminError("InvalidRequest", `The types of job are ${JOB_TYPES.join(", ")}.`);
  return Promise.resolve({ status: 200, headers: [["Content-Type", TEXT]], body: TEMPLATES[type] });
}

export function listJobTypes(): Promise<AdminReply> {
  return Promise.resolve(jsonReply(JOB_TYPES));
}

/** Starts the job in the body, with the caller's permissions. */
export async function startJob(call: AdminCall): Promise<AdminReply<"POST start-job">> {
  const yaml = Buffer.from(await call.body(DEFINITION_BYTES_MAX)).toString("utf8");

  const { kind, accessKey } = call.principal;
  const { origin, signer } = call.request;
  const owner = {
    user: call.ownUser,
    accessKey: kind === "root" ? null : accessKey,
    secretKey: signer.secretKey,
    origin,
  };

  try {
    return jsonReply(resultOf(await call.context.batch.start({ yaml, ...owner, confirm: () => call.confirm() })));
  } catch (error) {
    if (error instanceof RemoteError) throw new AdminError("XMinioAdminInvalidArgument", error.message);
    throw error instanceof BatchError ? new AdminError(CODES[error.code], error.message) : error;
  }
}

/** Lists unfinished and finished jobs, by type and then oldest first. */
export async function listJobs(call: AdminCall): Promise<AdminReply<"GET list-jobs">> {
  const wanted = call.optional("jobType");
  const records = (await call.context.batch.list()).filter(({ type }) => wanted === "" || type === wanted);
  const jobs = records
    .sort((a, b) => a.type.localeCompare(b.type))
    .map((record) => {
      const endMs = record.state === "running" ? call.node.clock.nowMs() : record.updatedMs;
      return { ...resultOf(record), elapsed: Math.max(0, endMs - record.startedMs) * 1_000_000 };
    });

  return jsonReply({ jobs: jobs.length === 0 ? null : jobs }, TEXT);
}

export async function jobStatus(call: AdminCall): Promise<AdminReply<"GET status-job">> {
  return jsonReply({ LastMetric: metricOf(await shownTo(call, await jobOf(call, "jobId"))) }, TEXT);
}

/** Returns the definition without its secrets. The last failure is a comment, because `mc` shows it nowhere else. */
export async function describeJob(call: AdminCall): Promise<AdminReply> {
  const { document, failure } = await shownTo(call, await jobOf(call, "jobId"));
  const comment = failure === "" ? "" : `# last failure: ${JSON.stringify(failure)}\n`;
  return { status: 200, headers: [["Content-Type", TEXT]], body: describe(document) + comment };
}

export async function cancelJob(call: AdminCall): Promise<AdminReply> {
  await call.context.batch.cancel(call.parameter("id"));
  return emptyReply(204);
}

/** Streams the progress of one job every second until it has ended. */
export async function batchMetrics(call: AdminCall): Promise<AdminReply> {
  const { clock } = call.node;
  const { server, batch } = call.context;
  const id = call.optional("by-jobID");
  const limit = Number(call.optional("n")) || Number.POSITIVE_INFINITY;
  let records = id === "" ? await batch.list() : [await jobOf(call, "by-jobID")];

  async function* lines() {
    for (let count = 1; ; count++) {
      const final = count >= limit || batch.isStopped || (id !== "" && records[0]?.state !== "running");
      const shown = await Promise.all(records.map((record) => shownTo(call, record)));
      const Jobs = Object.fromEntries(shown.map((record) => [record.id, metricOf(record)]));
      const batchJobs = { collected: new Date(clock.nowMs()).toISOString(), Jobs };
      yield { hosts: [server.endpoint], aggregated: { batchJobs }, final };
      if (final) return;

      await clock.sleep(POLL_MS);
      call.request.signal.throwIfAborted();
      call.confirm();

      // A job that was cancelled is reported as failed, which ends the client's wait.
      const cancelled = { ...(records[0] as JobRecord), state: "failed" } as const;
      records = id === "" ? await batch.list() : [(await batch.store.read(id)) ?? cancelled];
    }
  }

  return linesReply(lines());
}

async function jobOf(call: AdminCall, parameter: string): Promise<JobRecord> {
  const record = await call.context.batch.store.read(call.parameter(parameter));
  if (record === null) throw new AdminError("XMinioAdminNoSuchJob", "The specified job does not exist.");
  return record;
}

/**
 * Returns a job's record as the caller may see it. The progress and the last failure name keys, so they are hidden
 * unless the caller started the job or may list the bucket.
 */
async function shownTo(call: AdminCall, record: JobRecord): Promise<JobRecord> {
  if (record.accessKey === call.principal.accessKey || (await call.mayList(record.bucket, ""))) return record;
  return { ...record, lastKey: record.lastKey && HIDDEN_KEY, failure: record.failure && HIDDEN_KEY };
}

function resultOf({ id, type, user, startedMs }: JobRecord) {
  return { id, type, user, started: new Date(startedMs).toISOString() };
}

function metricOf(record: JobRecord) {
  const { type, bucket, lastKey, counts, failure } = record;
  return { ...summaryOf(record), [SECTIONS[type]]: { lastBucket: bucket, lastObject: lastKey, ...counts }, failure };
}
