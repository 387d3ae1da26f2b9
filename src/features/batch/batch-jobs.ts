/**
 * BatchJobs starts and cancels batch jobs. Each is a task of the whole store, so one node runs them all and shares the
 * slots among their users (ADR 0131). Every node answers for a job from its document.
 *
 * execution.ts takes a job through its keys, and expire.ts, replicate.ts or keyrotate.ts visits each. They reach this
 * deployment's objects only through owner.ts.
 */

import { NewerDocumentError, newerOrThrow } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import { newObjectKey } from "#domain/object/context/object-key.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import { type TaskId, type TaskKind, type TaskPass, type TaskShare, WHOLE_STORE } from "#store/jobs/task.ts";
import type { TaskRunner } from "#store/jobs/task-runner.ts";
import { BatchError, definitionOf, readYaml } from "./definition.ts";
import { nextJob, RUNNING_MAX, requireRoom } from "./job-shares.ts";
import { JOB_FOLDER, type JobRecord, JobStore, newRecord, pathOf } from "./job-store.ts";
import { encryptionOf } from "./keyrotate.ts";
import type { BatchFacts } from "./metrics.ts";
import { secretDigestOf } from "./owner.ts";
import { contextOf, openTask, RunningJob, type RunningJobDeps } from "./running-job.ts";

/** The documents of older finished jobs are removed. */
const FINISHED_MAX = 200;
const READS_AT_ONCE = 8;
/** The pause after an outage. The job then resumes from its document. */
const RESUME_MS = 10_000;
const ID_LETTERS = "23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

const BATCH: TaskKind = {
  name: "batch",
  pollMs: 60_000,
  speed: { operationsPerSecond: 20_000, bytesPerSecond: Number.MAX_SAFE_INTEGER },
  concurrency: RUNNING_MAX.total,
};

export interface BatchDeps extends Omit<RunningJobDeps, "store"> {
  readonly documents: ConstructorParameters<typeof JobStore>[0];
  readonly register: Pick<ChangeRegister, "listen" | "announce">;
  readonly jobs: Pick<JobTable, "addTasks">;
}

export interface StartRequest extends Pick<JobRecord, "user" | "accessKey" | "origin"> {
  /** The secret of `accessKey`. */
  readonly secretKey: string;
  readonly yaml: string;
  /** Throws if the caller may no longer start jobs. */
  readonly confirm: () => void;
}

export class BatchJobs {
  readonly store: JobStore;
  isStopped = false;
  private readonly deps: BatchDeps & RunningJobDeps;
  private readonly runner: TaskRunner;
  /** The jobs that this node runs. Null while the document is being read. */
  private readonly running = new Map<string, RunningJob | null>();
  /** Finished jobs never change, so the holder of the lease reads each of them once. */
  private readonly finished = new Map<string, JobRecord>();
  private readonly creating = new Semaphore(1);
  private readonly newerJobs: LogLimiter;

  constructor(deps: BatchDeps) {
    this.store = new JobStore(deps.documents);
    this.deps = { ...deps, store: this.store };
    this.newerJobs = new LogLimiter(deps.objects.clock, ONCE);
    this.runner = deps.jobs.addTasks(BATCH, {
      due: (share) => this.due(share),
      run: ({ name }, pass) => this.run(name, pass),
    });

    deps.register.listen((paths) => {
      if (paths === null || paths.some((path) => path.startsWith(JOB_FOLDER))) this.changed();
    });
  }

  /**
   * Checks a definition against the buckets and servers that it names, and stores the job. Throws BatchError if the
   * definition is invalid, a bucket is missing, access is denied, or too many jobs are unfinished.
   */
  async start({ yaml, confirm, secretKey, ...owner }: StartRequest): Promise<JobRecord> {
    const { objects, register } = this.deps;
    const document = readYaml(yaml);
    const definition = definitionOf(document);
    const { type, bucket: name } = definition;

    const bucket = await objects.buckets.get(name);
    if (bucket === null) {
      const isTarget = definition.type === "replicate" && definition.source.endpoint !== undefined;
      const code = isTarget ? "NoSuchTargetBucket" : "NoSuchSourceBucket";
      throw new BatchError(code, `The bucket ${name} does not exist.`);
    }

    const letters = Array.from(objects.rng.fill(new Uint8Array(22)), (byte) => ID_LETTERS[byte % ID_LETTERS.length]);
    const startedMs = objects.clock.nowMs();
    const id = `${type}-${letters.join("")}:0`;
    const record = newRecord({
      ...owner,
      id,
      type,
      document,
      bucket: name,
      bucketCreated: `${bucket.createdNs}`,
      secretDigest: owner.accessKey === null ? null : secretDigestOf(id, secretKey),
      startedMs,
      updatedMs: startedMs,
      agesFromMs: objects.time.nowMs(),
    });

    // A first attempt, so that the caller learns of a server or a master key that cannot be used.
    const context = await contextOf(this.deps, record, new AbortController().signal);
    await openTask(context, definition, this.deps);
    if (definition.type === "keyrotate") {
      await newObjectKey(objects.transforms, { bucket: name, key: "" }, encryptionOf(definition));
    }

    await this.create(record, confirm);
    this.changed();
    await register.announce([pathOf(record.id)]);
    return record;
  }

  /**
   * Stops a job and forgets it. The keys that are being visited may still be finished. Throws QuorumError if too few
   * drives respond.
   */
  async cancel(id: string): Promise<void> {
    await this.store.remove(id);
    this.running.get(id)?.cancel();
    this.finished.delete(id);
    await this.deps.register.announce([pathOf(id)]);
  }

  /** All jobs, oldest first. Throws QuorumError if too few drives respond. */
  async list(): Promise<JobRecord[]> {
    const ids = await this.store.ids();
    for (const id of new Set(this.finished.keys()).difference(new Set(ids))) this.finished.delete(id);

    const records = await mapLimit(ids, READS_AT_ONCE, async (id) => this.finished.get(id) ?? this.readKnown(id));
    return records.filter((record) => record !== null).sort((a, b) => a.startedMs - b.startedMs);
  }

  /** The jobs that this node runs, or has seen finished as the holder of the lease. */
  facts(): BatchFacts {
    const running = [...this.running.values()].flatMap((job) => job?.record ?? []);
    return [...this.finished.values(), ...running.filter(({ id }) => !this.finished.has(id))];
  }

  /** Suspends the jobs. Call it before the S3 port closes, which replicate jobs would take for a failure. */
  stop(): Promise<void> {
    this.isStopped = true;
    return this.runner.stop();
  }

  /** Stores a new job if there is room. Jobs are created one at a time, or a burst of requests would all find room. */
  private async create(record: JobRecord, confirm: () => void): Promise<void> {
    const client = { user: record.user, address: "" };
    await this.creating.acquire(1, client);
    try {
      requireRoom(await this.list(), record.user);
      confirm();
      await this.store.create(record);
    } finally {
      this.creating.release(1, client);
    }
  }

  /**
   * Reads a job, or returns null if it is missing or of a newer release. A job of a newer release is left to that
   * release, and stops no other.
   */
  private async readKnown(id: string): Promise<JobRecord | null> {
    const record = await this.store.read(id).catch(newerOrThrow);
    if (!(record instanceof NewerDocumentError)) return record;

    if (this.newerJobs.shouldLog(id)) this.deps.log.warn("batch job delayed", { id, message: record.message });
    return null;
  }

  private changed(): void {
    for (const job of this.running.values()) job?.saveSoon();
    this.runner.wake();
  }

  private async unfinished(): Promise<JobRecord[]> {
    const records = await this.list();

    const finished = records.filter(({ isNotified }) => isNotified);
    for (const record of finished.slice(-FINISHED_MAX)) this.finished.set(record.id, record);
    for (const { id } of finished.slice(0, -FINISHED_MAX)) await this.store.remove(id);
    return records.filter(({ isNotified }) => !isNotified);
  }

  /**
   * Chooses the jobs to start. It chooses no more jobs than there are free slots, because each choice depends on the
   * jobs that are running at that time.
   */
  private async due(share: TaskShare): Promise<TaskId[]> {
    if (!share.owns(WHOLE_STORE)) return [];

    const unfinished = await this.unfinished();
    const chosen: string[] = [];
    while (this.running.size + chosen.length < RUNNING_MAX.total) {
      const next = nextJob(unfinished, (id) => this.running.has(id) || chosen.includes(id));
      if (next === null) break;
      chosen.push(next.id);
    }
    return chosen.map((id) => ({ bucket: WHOLE_STORE, name: id }));
  }

  private async run(id: string, pass: TaskPass): Promise<void> {
    const { objects, log } = this.deps;
    this.running.set(id, null);

    try {
      const record = await this.store.read(id);
      if (record === null || record.isNotified) return;

      const job = new RunningJob(this.deps, record, pass);
      this.running.set(id, job);
      await job.run();
    } catch (error) {
      pass.signal.throwIfAborted();
      log.warn("batch job delayed", { id, message: messageOf(error) });
      await objects.clock.sleep(RESUME_MS, pass.signal);
    } finally {
      this.running.delete(id);
    }
  }
}
