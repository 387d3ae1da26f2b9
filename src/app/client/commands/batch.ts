/** The commands `batch …`. */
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
    const counts = Object.entries(metric.replicate ?? metric.rotation ?? metric.expired ?? {});
    const numbers = counts.flatMap(([name, value]) => (typeof value === "number" ? [`${name} ${value}`] : []));
    await call.say(`${stateOf(metric)}: ${numbers.join(", ")}`, { status: stateOf(metric), metric });

    if (metric.failed) throw new ClientError(`the job has failed: ${metric.failure || "see the server's log"}`);
    if (metric.complete) return;
    await call.shell.clock.sleep(POLL_MS, call.shell.signal);
  }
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
