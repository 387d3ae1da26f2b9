/** Handlers for each kind of queue: they send entries, discard them, or remove old tombstones. */

import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Semaphore } from "#base/core/semaphore.ts";
import type { Log } from "#base/observe/log.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { PURGE_TIME_KEY, timeOf } from "#domain/object/context/replication-meta.ts";
import type { QueueId } from "#store/storage/xl-meta/outbox-queue.ts";
import {
  type DeliveryJob,
  type DeliveryOutcome,
  deliverKey,
  LARGE_VERSIONS_MAX,
  logDelay,
  SMALL_BYTES_MAX,
} from "./delivery.ts";
import { settledNs } from "./late-versions.ts";
import type { Dispatcher, Opening, QueueHandler, QueueTask } from "./queue-worker.ts";
import type { RuleCache } from "./rule-cache.ts";
import { changeVersion, editStatus, hasOutstanding, type KeyContext, RETRY_FAILED_NS } from "./status-edits.ts";
import type { TargetState } from "./target-state.ts";
import type { TargetStates } from "./target-states.ts";

/** A tombstone outlives every request that was in flight when its version was purged. */
const TOMBSTONE_GRACE_NS = 3_600_000_000_000n;
/** Another node may mark versions for a new rule or target before this node's cached settings have it. */
const MISSING_TARGET_GRACE_MS = 10_000;
const RECHECK_MS = 5_000;

export interface HandlerDeps {
  readonly objects: ObjectContext;
  readonly ruleCache: RuleCache;
  readonly targetStates: TargetStates;
  readonly log: Log;
  /** Limits the commits of all local cleanup together. */
  readonly cleanupSlots: Semaphore;
}

/** Returns the time after which the entries of a queue are not due yet, or null if all entries are due. */
export function dueBeforeNs({ bucket, state }: QueueId, objects: ObjectContext, ruleCache: RuleCache): bigint | null {
  if (state === "pending") return null;
  if (state === "failed") return objects.clock.nowNs() - RETRY_FAILED_NS;
  return settledNs(objects, ruleCache, bucket) - TOMBSTONE_GRACE_NS;
}

export class OutboxHandler implements QueueHandler {
  private missingSinceMs: number | null = null;

  constructor(
    private readonly queue: QueueId,
    private readonly deps: HandlerDeps,
  ) {}

  dueBeforeNs(): bigint | null {
    return this.missingSinceMs === null ? dueBeforeNs(this.queue, this.deps.objects, this.deps.ruleCache) : null;
  }

  async open(): Promise<Opening> {
    const { objects, targetStates, ruleCache } = this.deps;
    const { state, arn } = this.queue;
    const bucket = await objects.buckets.get(this.queue.bucket);
    if (bucket === null) return { kind: "end" };

    if (state === "confirmed") return this.cleanup(bucket, (key, id) => removeTombstone(key, id, this.dueBeforeNs()));

    const targetState = (await targetStates.of(bucket)).get(arn);
    // Without a target or a rule nothing would ever send these versions, and a pending version does not expire.
    if (targetState === undefined || ruleCache.lacksRuleFor(bucket, arn)) {
      this.missingSinceMs ??= objects.clock.elapsedMs();
      const missingMs = objects.clock.elapsedMs() - this.missingSinceMs;
      if (missingMs < MISSING_TARGET_GRACE_MS) return { kind: "wait", waitMs: RECHECK_MS };

      return this.cleanup(bucket, (key, id) => editStatus(key, id, (statuses) => statuses.dropped(arn)));
    }

    this.missingSinceMs = null;
    // A disabled rule pauses its backlog.
    if (!ruleCache.rules(bucket).some((rule) => rule.arn === arn && rule.isEnabled)) return { kind: "end" };
    if (targetState.pauseMs > 0) return { kind: "wait", waitMs: targetState.pauseMs };
    return await this.sending(bucket, targetState);
  }

  private async sending(bucket: Bucket, targetState: TargetState): Promise<Opening> {
    const { queues } = targetState.slots;
    await queues.acquire(1);

    let isConnected = false;
    try {
      isConnected = (await targetState.connect()) !== null;
    } finally {
      if (!isConnected) queues.release(1);
    }
    if (!isConnected) return { kind: "wait", waitMs: targetState.pauseMs };

    const dispatcher: Dispatcher = {
      epoch: targetState.epoch,
      start: (task) => this.send(bucket, targetState, task),
      [Symbol.dispose]: () => queues.release(1),
    };
    return { kind: "ready", dispatcher };
  }

  private async send(bucket: Bucket, targetState: TargetState, task: QueueTask): ReturnType<Dispatcher["start"]> {
    const { slots, busyKeys } = targetState;
    const { key, signal, isFirstAttempt } = task;
    if (busyKeys.has(key)) return "skip";
    if (task.bytes > SMALL_BYTES_MAX && !targetState.admitsLargeVersion(LARGE_VERSIONS_MAX)) return "skip";

    busyKeys.add(key);
    await slots.keys.acquire(1);

    let hasSlot = true;
    const releaseSlot = (): void => {
      if (hasSlot) slots.keys.release(1);
      hasSlot = false;
    };
    const end = (): void => {
      releaseSlot();
      busyKeys.delete(key);
    };

    const { remote } = targetState;
    if (remote === null || signal.aborted) {
      end();
      return "halt";
    }

    const { objects, log, ruleCache } = this.deps;
    const job: DeliveryJob = {
      objects,
      ruleCache,
      log,
      bucket,
      key,
      signal,
      targetState,
      remote,
      hint: task,
      isFirstAttempt,
      releaseSlot,
    };
    return { outcome: this.settle(deliverKey(job), signal, (error) => logDelay(job, error)).finally(end) };
  }

  private cleanup(bucket: Bucket, change: (key: KeyContext, versionId: string) => Promise<boolean>): Opening {
    const { objects, cleanupSlots, log } = this.deps;
    const start = async ({ key, versionId, signal }: QueueTask): ReturnType<Dispatcher["start"]> => {
      await cleanupSlots.acquire(1);
      const work = change({ objects, bucket, key, signal }, versionId).then((done) => (done ? "progress" : "idle"));
      const report = (error: unknown): void =>
        log.debug("replication delayed", { bucket: bucket.name, key, message: messageOf(error) });
      return { outcome: this.settle(work, signal, report).finally(() => cleanupSlots.release(1)) };
    };

    return { kind: "ready", dispatcher: { epoch: 0, start, [Symbol.dispose]: () => undefined } };
  }

  /** Awaits a key's delivery, and turns an error into "retry". One key's failure never ends the worker. */
  private async settle(
    work: Promise<DeliveryOutcome>,
    signal: AbortSignal,
    report: (error: unknown) => void,
  ): Promise<DeliveryOutcome> {
    try {
      return await work;
    } catch (error) {
      if (signal.aborted) return "retry";

      if (error instanceof OperatingError || error instanceof FormatError) report(error);
      else this.deps.log.error("background work failed", { message: messageOf(error) });
      return "retry";
    }
  }
}

/** Removes a tombstone that no target waits for, unless a purge has arrived since `graceEndNs`. */
function removeTombstone(context: KeyContext, versionId: string, graceEndNs: bigint | null): Promise<boolean> {
  return changeVersion(context, versionId, (version) => {
    const purgedNs = timeOf(version.metaSys, PURGE_TIME_KEY) ?? 0n;
    const isOver = version.isPurged && !hasOutstanding(version) && purgedNs <= (graceEndNs ?? purgedNs);
    return isOver ? { kind: "delete-version", versionId } : null;
  });
}
