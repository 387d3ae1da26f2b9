/** RunningJob is one batch job on the node that runs it: its saved progress and its end. */
import { type Destinations, notAllowed } from "#base/core/formats/destinations.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import { deliverOnce } from "#base/sys/targets/deliver-once.ts";
import type { TaskPass } from "#store/jobs/task.ts";
import { BatchError, type Definition, definitionOf } from "./definition.ts";
import { Execution, isOutage } from "./execution.ts";
import { expireTask } from "./expire.ts";
import type { JobRecord, JobStore } from "./job-store.ts";
import { keyrotateTask } from "./keyrotate.ts";
import { Owner, type OwnerDeps } from "./owner.ts";
import { type Network, replicateTask } from "./replicate.ts";
import type { Task, TaskContext } from "./task.ts";

const SAVE_MS = 1_000;
const NOTIFY = { retry: { firstMs: 4_000, maxMs: 8_000 }, attemptsMax: 3, timeoutMs: 10_000 };

export interface RunningJobDeps extends Network, OwnerDeps {
  readonly destinations: Destinations;
  readonly store: JobStore;
  readonly log: Log;
  readonly loops: Loops;
}

/** The context in which a job acts with its owner's current permissions. Throws BatchError if its bucket is gone. */
export async function contextOf(deps: RunningJobDeps, record: JobRecord, signal: AbortSignal): Promise<TaskContext> {
  return { objects: deps.objects, owner: await Owner.of(deps, record, signal), record, signal };
}

/**
 * Builds the task for a job's definition. Throws BatchError or RemoteError if a server or bucket of the job cannot be
 * used.
 */
export async function openTask(context: TaskContext, definition: Definition, deps: RunningJobDeps): Promise<Task> {
  const sides = definition.type === "replicate" ? [definition.source, definition.target] : [];
  for (const { endpoint } of [definition.notify, ...sides]) {
    if (endpoint === undefined || deps.destinations.allows(endpoint)) continue;
    throw new BatchError("AccessDenied", notAllowed(endpoint));
  }

  if (definition.type === "replicate") return await replicateTask(context, definition, deps);
  return definition.type === "expire" ? expireTask(context, definition) : keyrotateTask(context, definition);
}

export class RunningJob {
  private readonly stopping = new AbortController();
  private readonly signal: AbortSignal;
  private readonly saving: Loop;
  private isCancelled = false;

  constructor(
    private readonly deps: RunningJobDeps,
    readonly record: JobRecord,
    private readonly pass: TaskPass,
  ) {
    this.signal = AbortSignal.any([pass.signal, this.stopping.signal]);
    this.saving = deps.loops.add({
      name: "batch-progress",
      everyMs: SAVE_MS,
      round: () => this.saveProgress(),
      // A job whose document cannot be written stops, because it might have been cancelled.
      onFailure: (error) => this.stopping.abort(error),
    });
  }

  cancel(): void {
    this.isCancelled = true;
    this.stopping.abort(new Error("the job was cancelled"));
  }

  /** Schedules a save of the job's progress. A save also finds out whether the job was cancelled on another node. */
  saveSoon(): void {
    this.saving.wake();
  }

  /** Runs the job until it has ended or was cancelled. Throws if it has to be resumed later. */
  async run(): Promise<void> {
    const { record, deps } = this;
    const definition = definitionOf(record.document);
    if (record.state === "running") {
      const isEndSaved = await this.runToEnd(definition);
      if (!isEndSaved) return;
    }
    if (record.isNotified) return;

    // The allowed destinations may have changed since the job was started.
    if (deps.destinations.allows(definition.notify.endpoint ?? "")) await this.notify(definition.notify);
    await deps.store.update({ ...record, isNotified: true });
  }

  /** Runs the job and records its outcome. Returns false if the job was cancelled, or another node has ended it. */
  private async runToEnd(definition: Definition): Promise<boolean> {
    const { record, deps } = this;
    this.saving.start(SAVE_MS);
    const failure = await this.execute(definition).then(
      () => null,
      (error: unknown) => ({ error }),
    );

    const interruption: unknown = this.signal.reason;
    this.stopping.abort(new Error("the job has ended"));
    await this.saving.stop();
    if (this.isCancelled) return false;
    if (interruption !== undefined || isOutage(failure?.error)) throw interruption ?? failure?.error;

    const { objectsFailed, deleteMarkersFailed } = record.counts;
    if (failure !== null) record.failure = messageOf(failure.error);
    record.state = failure === null && objectsFailed + deleteMarkersFailed === 0 ? "complete" : "failed";
    record.isNotified = definition.notify.endpoint === undefined;
    if (!(await this.save())) return false;

    const fields = { id: record.id, bucket: record.bucket, ...record.counts };
    if (record.state === "complete") deps.log.info("batch job finished", fields);
    else deps.log.warn("batch job failed", { ...fields, message: record.failure });
    return true;
  }

  private async execute(definition: Definition): Promise<void> {
    const { deps, record, signal } = this;
    const context = await contextOf(deps, record, signal);
    const pace = async (operations: number): Promise<void> => {
      await this.pass.pace(operations);
      signal.throwIfAborted();
    };

    const execution = new Execution(record, {
      clock: deps.objects.clock,
      retry: definition.retry,
      signal,
      pace,
      check: () => context.owner.confirm(),
    });
    await execution.run(() => openTask(context, definition, deps));
  }

  private async saveProgress(): Promise<void> {
    if (this.signal.aborted) return;

    const isSaved = await this.save();
    if (!isSaved) this.cancel();
  }

  private save(): Promise<boolean> {
    this.record.updatedMs = this.deps.objects.clock.nowMs();
    return this.deps.store.update(this.record);
  }

  /** Posts the result. A crash before that is recorded repeats it. */
  private async notify({ endpoint = "", token }: Definition["notify"]): Promise<void> {
    const { record, deps, pass } = this;
    const { origin, host, pathname, search } = new URL(endpoint);
    const headers = { host, "content-type": "application/json", ...(token === "" ? {} : { authorization: token }) };
    const body = Buffer.from(JSON.stringify({ ...summaryOf(record), attempts: record.retries + 1, ...record.counts }));

    const post = async (signal: AbortSignal): Promise<void> => {
      const request = { method: "POST", origin, target: pathname + search, headers, body, signal } as const;
      const { status } = await deps.transport(request);
      if (status >= 300) throw new Error(`it responded ${status}`);
    };

    const problem = await deliverOnce(post, { ...NOTIFY, clock: deps.objects.clock, signal: pass.signal });
    if (problem !== null) deps.log.warn("batch notification failed", { id: record.id, host, message: problem });
  }
}

/** The fields that MinIO's status and notification have in common. */
export function summaryOf({ id, type, startedMs, updatedMs, retries, state }: JobRecord) {
  return {
    jobID: id,
    jobType: type,
    startTime: new Date(startedMs).toISOString(),
    lastUpdate: new Date(updatedMs).toISOString(),
    retryAttempts: retries,
    complete: state === "complete",
    failed: state === "failed",
  };
}
