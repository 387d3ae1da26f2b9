/**
 * Replicator is the sending side of bucket replication on one node (ADR 0080). It marks commits, runs a worker for each
 * non-empty queue, and runs the backfill. A commit wakes the workers on all nodes. Polling finds the queues after a
 * restart or a lost wake-up.
 *
 * pending-status.ts marks a change as pending, and each drive's key index derives the queues from the statuses.
 * queue-worker.ts takes the keys of this node's lanes (lanes.ts). For each, delivery.ts has send-version.ts send what
 * is due, and commits the outcome. backfill.ts marks existing versions, and status.ts reports the lag.
 */

import { z } from "zod";
import type { NodeLocks } from "#base/core/locks.ts";
import { messageOf } from "#base/core/message-of.ts";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE_A_MINUTE } from "#base/observe/log-limiter.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { Transport } from "#base/sys/net/transport.ts";
import type { CommittedChange } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { listQueues, mayHaveQueuesHere, type QueueListing } from "#store/erasure/list/outbox-queues.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import { parseQueueName, parseQueuePosition, type QueueId, queueName } from "#store/storage/xl-meta/outbox-queue.ts";
import { PURGE_STATUS_KEY, parseTargetList, STATUS_KEY } from "#store/storage/xl-meta/replication-status.ts";
import { Backfill } from "./backfill.ts";
import { removeTombstonesOf } from "./bucket-removal.ts";
import { Lanes } from "./lanes.ts";
import { mustKeepMarker } from "./late-versions.ts";
import { withPendingStatus } from "./pending-status.ts";
import { dueBeforeNs, OutboxHandler } from "./queue-handlers.ts";
import { QueueWorker } from "./queue-worker.ts";
import { RuleCache, type RuleSource } from "./rule-cache.ts";
import { ReplicationStatus } from "./status.ts";
import { TargetStates } from "./target-states.ts";
import type { Amount, ProxiedReads } from "./target-stats.ts";

const POLL_MS = 10_000;
/** While key indexes are being built or drives are missing, and at the start. */
const POLL_INCOMPLETE_MS = 1_000;
const POLL_MS_PER_QUEUE = 5;
const WAKE_PEERS_EVERY_MS = 100;
const WAKE_QUEUES_MAX = 1_000;
const CLEANUPS_AT_ONCE = 8;

const WAKE = new RpcTopic(PEER_TOPIC.wakeReplication, {
  request: z.object({ queues: z.array(z.string().regex(/^[^/]{3,63}\/pending\/./)).max(WAKE_QUEUES_MAX) }),
  response: z.object({}),
});

export interface ReplicatorDeps {
  readonly objects: ObjectContext;
  readonly pools: Pick<Pools, "activeSets" | "layout">;
  /** The numbers of the nodes that have drives of the set. */
  readonly nodesOf: (set: Pools["activeSets"][number]) => readonly number[];
  readonly register: ChangeRegister;
  readonly peers: Peers;
  readonly nodeLocks: NodeLocks;
  /** Starts the backfill. */
  readonly jobs: Pick<JobTable, "addTasks">;
  readonly transport: Transport;
  readonly log: Log;
  readonly loops: Loops;
}

export class Replicator {
  readonly ruleCache: RuleCache;
  readonly targetStates: TargetStates;
  readonly backfill: Backfill;
  readonly status: ReplicationStatus;
  /** Replicas that this node has stored since it started, by bucket. */
  private readonly received = new Map<string, Amount>();
  /** Reads that this node has proxied since it started, by bucket. */
  readonly proxied = new Map<string, ProxiedReads>();
  private readonly lanes: Lanes;
  private readonly stopping = new AbortController();
  private readonly workers = new Map<string, QueueWorker>();
  private readonly running = new Set<Promise<void>>();
  private readonly cleanupSlots = new Semaphore(CLEANUPS_AT_ONCE);
  private readonly polling: Loop;
  private lastPoll = { queues: 0, isComplete: false };
  /** Queues that the other nodes have not been notified of yet. */
  private readonly unannounced = new Set<string>();
  private readonly announcing: Loop;
  private readonly failures: LogLimiter;

  /** Creates the replicator, which marks commits from now on. Sending begins with `start`. */
  constructor(readonly deps: ReplicatorDeps) {
    const { objects, pools, peers, log, loops, transport } = deps;
    const { clock } = objects;
    const stopping = this.stopping.signal;

    this.ruleCache = new RuleCache(objects.transforms);
    this.lanes = new Lanes({
      peers,
      nodes: () => [...new Set(pools.activeSets.flatMap(deps.nodesOf))].sort((a, b) => a - b),
      locks: deps.nodeLocks,
      clock,
      loops,
      stopping,
      onAcquire: () => this.wakeAll(null),
    });
    pools.layout.changes.listen(() => this.lanes.followNodes());

    const { ruleCache, lanes, received, proxied } = this;
    const targetStates = new TargetStates(ruleCache, { transport, clock, log, stopping, share: () => lanes.share });
    const onQueued = (queue: string): void => this.queued(queue);
    this.targetStates = targetStates;
    this.backfill = new Backfill({ objects, pools, jobs: deps.jobs, log, ruleCache, targetStates, onQueued });
    this.status = new ReplicationStatus({
      pools,
      peers,
      clock,
      targetStates,
      backfill: this.backfill,
      received,
      proxied,
    });
    this.failures = new LogLimiter(clock, ONCE_A_MINUTE);

    this.polling = loops.add({
      name: "replication-poll",
      everyMs: () => (this.lastPoll.isComplete ? POLL_MS : POLL_INCOMPLETE_MS),
      isAligned: true,
      minGapMs: () => this.lastPoll.queues * POLL_MS_PER_QUEUE,
      round: () => this.poll(),
      onFailure: (error) => this.logFailure(error),
    });
    this.announcing = loops.add({
      name: "replication-announce",
      everyMs: UNTIL_WOKEN,
      minGapMs: WAKE_PEERS_EVERY_MS,
      round: () => this.announce(),
    });

    objects.hooks.add({
      rewritesRemovals: (bucket, key) => ruleCache.match(bucket, key, null).length > 0,
      beforeCommit: (proposed) =>
        ruleCache.rules(proposed.bucket).length === 0
          ? proposed.change
          : withPendingStatus(ruleCache, proposed, clock.nowNs()),
      afterCommit: (change) => this.committed(change),
      holds: (bucket, key, version) =>
        this.backfill.willQueue(bucket, key, version) || mustKeepMarker(objects, ruleCache, bucket, version),
      replicates: (bucket, key) => ruleCache.rules(bucket).some(({ prefix }) => key.startsWith(prefix)),
      beforeBucketRemoval: (bucket) => removeTombstonesOf(bucket, { objects, pools, ruleCache }),
    });
    objects.buckets.changes.listen((bucket) => this.rulesChanged(bucket));
    WAKE.handle(peers, ({ queues }) => {
      for (const queue of queues) this.wake(queue);
      return {};
    });
  }

  /** Aborts when the server stops. */
  get stopSignal(): AbortSignal {
    return this.stopping.signal;
  }

  /** Adds rules and targets for any bucket. Call `rulesChanged` on every node whenever they change. */
  addRuleSource(source: RuleSource): void {
    this.ruleCache.add(source);
    this.rulesChanged(null);
  }

  /** Wakes the backfill and the workers of a bucket whose rules have changed. Null means all buckets. */
  rulesChanged(bucket: string | null): void {
    this.backfill.changed(bucket);
    this.wakeAll(bucket);
    if (bucket === null || this.targetStates.known(bucket).length > 0) this.polling.wake();
  }

  /** Forgets the counters of all other buckets. */
  keepBuckets(names: ReadonlySet<string>): void {
    for (const counts of [this.received, this.proxied]) {
      for (const name of counts.keys()) if (!names.has(name)) counts.delete(name);
    }

    // A worker that read its bucket before the deletion may have made their states again. The visit removes them.
    for (const { bucket } of this.targetStates.known(null)) if (!names.has(bucket)) this.backfill.changed(bucket);
  }

  /** Notifies the workers of all nodes that a pending queue has new entries. */
  queued(queue: string): void {
    this.wake(queue);
    if (this.deps.peers.others.length === 0 || this.unannounced.size >= WAKE_QUEUES_MAX) return;

    this.unannounced.add(queue);
    this.announcing.wake();
  }

  start(): void {
    this.polling.start();
    this.announcing.start();
  }

  /** Aborts the requests in flight. Their versions stay pending. */
  async stop(): Promise<void> {
    this.stopping.abort(new Error("the server stops"));
    for (const loop of [this.polling, this.announcing, ...this.workers.values()]) this.track(loop.stop());
    this.track(this.backfill.stop());

    while (this.running.size > 0) await Promise.all(this.running);
    this.lanes.release();
  }

  private committed({ bucket, origin, change }: CommittedChange): void {
    if (origin === "server" || !("metaSys" in change)) return;

    if (origin === "replica" && change.kind === "put") {
      const { count, bytes } = this.received.get(bucket.name) ?? { count: 0, bytes: 0 };
      this.received.set(bucket.name, { count: count + 1, bytes: bytes + change.staged.sizeBytes });
    }

    if (this.ruleCache.rules(bucket).length === 0) return;

    // A patch of a version that is pending already carries no status, and its worker is running.
    const statuses = parseTargetList(change.metaSys?.get(PURGE_STATUS_KEY) ?? change.metaSys?.get(STATUS_KEY));
    for (const [arn, status] of statuses) {
      if (status === "PENDING") this.queued(queueName({ bucket: bucket.name, state: "pending", arn }));
    }
  }

  private wake(queue: string): void {
    const running = this.workers.get(queue);
    if (running !== undefined) running.wake();
    else this.startWorker(queue);
  }

  private wakeAll(bucket: string | null): void {
    for (const [queue, worker] of this.workers) {
      if (bucket === null || queue.startsWith(`${bucket}/`)) worker.wake();
    }
  }

  /**
   * Starts the worker of a queue, unless it is running. A worker that fails, for example on unreadable bucket settings,
   * is started again by the next poll.
   */
  private startWorker(queue: string): void {
    const stopping = this.stopping.signal;
    if (stopping.aborted || this.workers.has(queue)) return;

    const { ruleCache, targetStates, lanes, cleanupSlots } = this;
    const { objects, pools, log, loops } = this.deps;
    const handler = new OutboxHandler(parseQueueName(queue), { objects, log, ruleCache, targetStates, cleanupSlots });
    const worker: QueueWorker = new QueueWorker(queue, handler, {
      pools,
      lanes,
      clock: objects.clock,
      loops,
      stopping,
      onEnd: () => {
        this.workers.delete(queue);
        this.track(worker.stop());
      },
      onFailure: (error) => this.logFailure(error),
    });

    this.workers.set(queue, worker);
    worker.start();
  }

  private async poll(): Promise<void> {
    const { objects } = this.deps;
    const { queues, isComplete } = await this.findQueues();
    this.lastPoll = { queues: queues.length, isComplete };
    this.status.sample(queues);

    for (const { name, first } of queues) {
      const id = parseQueueName(name);
      const { dueNs } = parseQueuePosition(first);
      const isDue = dueNs <= (dueBeforeNs(id, objects, this.ruleCache) ?? dueNs);
      // Failed entries of a removed target or rule are discarded at once.
      const isOrphan = id.state === "failed" && !this.hasTargetAndRule(id);
      if (isDue || isOrphan) this.startWorker(name);
    }
  }

  /**
   * Lists the replication queues. While nothing is replicated, each node watches only its own drives. An entry whose
   * wake-up was lost is on most drives of its set, so their nodes find it, and take the lanes that the others leave
   * free.
   */
  private async findQueues(): Promise<QueueListing> {
    const { activeSets } = this.deps.pools;
    const { queues, isComplete } = this.lastPoll;
    const isUnused = isComplete && queues === 0 && this.targetStates.known(null).length === 0;

    if (isUnused && !(await mayHaveQueuesHere(activeSets))) return { queues: [], isComplete };
    return await listQueues(activeSets, "");
  }

  /**
   * Returns whether a queue still has a target and a rule. Also returns false if this node's caches do not know, and
   * the worker then reads the bucket.
   */
  private hasTargetAndRule({ bucket: name, arn }: QueueId): boolean {
    const bucket = this.deps.objects.buckets.known(name);
    if (!this.targetStates.known(name).some(({ target }) => target.arn === arn)) return false;
    return !!bucket && !this.ruleCache.lacksRuleFor(bucket, arn);
  }

  private announce(): void {
    const { peers, objects } = this.deps;
    const queues = [...this.unannounced];
    this.unannounced.clear();
    if (queues.length > 0) this.track(WAKE.broadcast(peers.others, { queues }, objects.clock).then(() => undefined));
  }

  /** Registers background work, so that its failure is logged and `stop` waits for it. */
  private track(work: Promise<void>): void {
    const tracked = work.catch((error: unknown) => this.logFailure(error)).finally(() => this.running.delete(tracked));
    this.running.add(tracked);
  }

  private logFailure(error: unknown): void {
    if (this.stopping.signal.aborted || !this.failures.shouldLog()) return;
    this.deps.log.warn("replication delayed", { message: messageOf(error) });
  }
}
