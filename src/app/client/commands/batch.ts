/** The commands `batch …`. */
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import type { Job, JobMetric } from "#base/responses/buckets.ts";
import { AdminApi, adminRequest, parsed } from "../admin-api.ts";
import { type Call, ClientError } from "../call.ts";

const POLL_MS = 1_000;

export async function start(call: Call): Promise<void> {
  const definition = Buffer.from(await call.document(call.operand(1)));
  const result = parsed<"POST start-job">(
    await new AdminApi(call).server.callOnce(adminRequest("POST", "start-job", {}, definition)),
  );
  await call.say(`Started the job \`${result.id}\`.`, { result });
}

/** Prints a definition: a template, or that of a job. */
export async function printYaml(call: Call, verb: "generate" | "describe"): Promise<void> {
  const query = { [verb === "generate" ? "jobType" : "jobId"]: call.operand(1) };
  const { body } = await new AdminApi(call).send("GET", `${verb}-job`, query);
  await call.print([body.toString().trimEnd()]);
}

export async function list(call: Call): Promise<void> {
  const api = new AdminApi(call);
  const found = await api.get("list-jobs", { jobType: call.text("type") });

  const jobs: (Job & { status: string })[] = [];
  for (const job of found.jobs ?? []) {
    const state = stateOf(await metricOf(api, job.id));
    jobs.push({ ...job, status: state === "complete" ? "completed" : state });
  }
  await call.say(
    jobs.map(({ id, user, started, status }) => `${id}  ${user}  ${started}  ${status}`),
    { jobs },
  );
}

/** Waits until the job has ended, and fails if the job has. */
export async function status(call: Call): Promise<void> {
  const api = new AdminApi(call);

  for (;;) {
    const metric = await metricOf(api, call.operand(1));
    const text = progressLine(metric);
    const hasEnded = metric.complete || metric.failed;

    if (hasEnded || call.has("json")) await call.say(text, { status: stateOf(metric), metric });
    else if (!call.has("quiet")) call.progress.show({ done: 0, total: null, unit: "objects", text });

    if (metric.failed) throw new ClientError(`the job has failed: ${metric.failure || "see the server's log"}`);
    if (metric.complete) return;
    await call.shell.clock.sleep(POLL_MS, call.shell.signal);
  }
}

/** Returns, for example, "in-progress: 1,200 objects, 3.0 MiB, 2 failures". */
function progressLine(metric: JobMetric): string {
  const counts = metric.replicate ?? metric.rotation ?? metric.expired ?? {};
  const { objects = 0, deleteMarkers = 0, bytesTransferred = 0, objectsFailed = 0, deleteMarkersFailed = 0 } = counts;
  const failures = objectsFailed + deleteMarkersFailed;

  const parts = [counted(objects, "object")];
  if (deleteMarkers > 0) parts.push(counted(deleteMarkers, "delete marker"));
  if (bytesTransferred > 0) parts.push(bytesText(bytesTransferred));
  if (failures > 0) parts.push(counted(failures, "failure"));
  return `${stateOf(metric)}: ${parts.join(", ")}`;
}

export async function cancel(call: Call): Promise<void> {
  const id = call.operand(1);
  await new AdminApi(call).send("DELETE", "cancel-job", { id });
  await call.say(`Canceled the job \`${id}\`.`, { "job-id": id });
}

async function metricOf(api: AdminApi, jobId: string): Promise<JobMetric> {
  return (await api.get("status-job", { jobId })).LastMetric;
}

function stateOf({ complete, failed }: JobMetric): string {
  if (failed) return "failed";
  return complete ? "complete" : "in-progress";
}
