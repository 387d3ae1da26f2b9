/**
 * Lifecycle connects the parts that apply lifecycle rules on one node: the passes over buckets, and recent writes.
 *
 * `bucket/lifecycle-plan.ts` says what the rules do to a key. bucket-pass.ts searches the key index with it, and
 * `object/expire-key.ts` plans again under the key's lock and commits (ADR 0095).
 */
import { z } from "zod";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Log } from "#base/observe/log.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import type { TaskRunner } from "#store/jobs/task-runner.ts";
import { BucketsWithRules } from "./buckets-with-rules.ts";
import { lifecycleFindings } from "./findings.ts";
import { KeyActions } from "./key-actions.ts";
import { LIFECYCLE, LifecycleJob } from "./lifecycle-job.ts";
import type { LifecycleFacts } from "./metrics.ts";
import { RecentKeys } from "./recent-keys.ts";

const APPLY_LOGS = new RpcTopic(PEER_TOPIC.applyLogs, { request: z.object({}), response: z.object({}) });

export interface LifecycleDeps {
  readonly objects: ObjectContext;
  readonly store: {
    readonly peers: Peers;
    /** This node's drives. */
    drives(): readonly { applyWhenIdle(): void }[];
  };
  /** Starts and stops the job with the others. */
  readonly jobs: Pick<JobTable, "addTasks" | "addWorker">;
  readonly log: Log;
  /** Memory for the queue of recently written keys. Default: 8 MiB. */
  readonly recentKeyBytes?: number;
}

export class Lifecycle {
  private readonly job: LifecycleJob;
  private readonly runner: TaskRunner;
  private readonly actions: KeyActions;
  private readonly recent: RecentKeys;
  private readonly objects: ObjectContext;
  private readonly openedMs: number;

  constructor({ objects, store, jobs, log, recentKeyBytes }: LifecycleDeps) {
    this.objects = objects;
    this.openedMs = objects.clock.elapsedMs();

    const { peers } = store;
    const applyLogs = (): Record<string, never> => {
      for (const drive of store.drives()) drive.applyWhenIdle();
      return {};
    };
    APPLY_LOGS.handle(peers, applyLogs);

    const freeSpace = (): Promise<unknown> => {
      applyLogs();
      return APPLY_LOGS.broadcast(peers.others, {}, objects.clock);
    };

    const actions = new KeyActions(objects);
    const bucketsWithRules = new BucketsWithRules(objects.buckets, objects.clock);
    this.actions = actions;
    this.job = new LifecycleJob({ objects, actions, log, bucketsWithRules, freeSpace });
    this.runner = jobs.addTasks(LIFECYCLE, this.job);
    objects.buckets.changes.listen((name) => {
      bucketsWithRules.invalidate(name);
      if (name === null || this.runner.owns(name)) this.runner.wake();
    });

    this.recent = new RecentKeys(objects, actions, log, recentKeyBytes);
    objects.hooks.add(this.recent);
    jobs.addWorker(this.recent.queue);
  }

  /** This node's counters, and the last pass of each bucket for which it holds the lease. */
  facts(): LifecycleFacts {
    const buckets = [...this.job.states].flatMap(([bucket, { last }]) =>
      last !== null && this.runner.owns(bucket) ? [{ bucket, ...last }] : [],
    );
    return { ...this.actions.totals, queued: this.recent.queue.length, buckets };
  }

  findings(): Finding[] {
    const { job, runner, objects } = this;
    return lifecycleFindings({
      buckets: [...job.states].flatMap(([bucket, state]) => (runner.owns(bucket) ? [state] : [])),
      failedAttempts: runner.failedAttempts,
      nowMs: objects.time.nowMs(),
      uptimeMs: objects.clock.elapsedMs() - this.openedMs,
    });
  }
}
