/** Lifecycle connects the parts that apply lifecycle rules on one node: the job of each set, and recent writes. */
import { z } from "zod";
import { PEER_TOPIC, type Peers } from "../core/peers.ts";
import { RpcTopic } from "../core/rpc-topic.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { MaintenanceJobs } from "../heal/maintenance-jobs.ts";
import type { JobRunner } from "../jobs/runner.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { LifecycleFacts } from "../observe/lifecycle-families.ts";
import type { Log } from "../observe/log.ts";
import { BucketsWithRules } from "./buckets-with-rules.ts";
import { KeyActions } from "./key-actions.ts";
import { LIFECYCLE, LifecycleJob } from "./lifecycle-job.ts";
import { RecentKeys } from "./recent-keys.ts";

const APPLY_LOGS = new RpcTopic(PEER_TOPIC.applyLogs, { request: z.object({}), response: z.object({}) });

export interface LifecycleDeps {
  readonly objects: ObjectContext;
  readonly store: {
    readonly pools: Pools;
    readonly peers: Peers;
    /** This node's drives. */
    drives(): readonly { applyWhenIdle(): void }[];
  };
  /** Starts and stops the job with the others. */
  readonly jobs: Pick<MaintenanceJobs, "add" | "addWorker">;
  readonly log: Log;
  /** Memory for the queue of recently written keys. Default: 8 MiB. */
  readonly recentKeyBytes?: number;
}

export class Lifecycle {
  private readonly runner: JobRunner<LifecycleJob>;
  private readonly actions: KeyActions;
  private readonly recent: RecentKeys;

  constructor({ objects, store, jobs, log, recentKeyBytes }: LifecycleDeps) {
    const { pools, peers } = store;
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
    const setOf = (bucket: string): ErasureSet | undefined =>
      pools.allSets[Bun.hash.crc32(bucket) % pools.allSets.length];
    const wake = (set: ErasureSet): void => this.runner.on(set)?.wake();
    this.actions = actions;
    this.runner = jobs.add(
      LIFECYCLE,
      ({ set }) => new LifecycleJob(set, { objects, actions, log, bucketsWithRules, setOf, wake, freeSpace }),
    );
    this.recent = new RecentKeys(objects, actions, log, recentKeyBytes);
    objects.hooks.add(this.recent);
    jobs.addWorker(this.recent.queue);
    objects.buckets.changes.listen((name) => {
      bucketsWithRules.invalidate(name);
      for (const loop of this.runner.loops) if (name === null || setOf(name) === loop.job.set) loop.wake();
    });
  }

  /** This node's counters, and the last pass of each bucket for which it holds the lease. */
  facts(): LifecycleFacts {
    const leased = this.runner.loops.filter(({ status }) => status !== null);
    const buckets = leased.flatMap(({ job }) =>
      [...job.states].flatMap(([bucket, { last }]) => (last === null ? [] : [{ bucket, ...last }])),
    );
    return { ...this.actions.totals, queued: this.recent.queue.length, buckets };
  }
}
