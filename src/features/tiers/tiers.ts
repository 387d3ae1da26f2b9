/**
 * Tiers connects the parts of remote tiers on one node, and serves the object layer (ADR 0095).
 *
 * tier-work.ts transitions, restores and deletes, after a record in journal.ts. tier-reader.ts verifies the bytes that
 * return from a tier. tier-registry.ts has the configured tiers and their clients.
 */

import { KeyQueue, type KeyQueueOptions, placeOf } from "#base/core/key-queue.ts";
import type { NodeLocks } from "#base/core/locks.ts";
import { messageOf } from "#base/core/message-of.ts";
import { NO_PEERS, nodeNumbers, nodeOfPeer, type Peers } from "#base/core/peers.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter } from "#base/observe/log-limiter.ts";
import type { QueueFacts } from "#base/observe/status/queues.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Transport } from "#base/sys/net/transport.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { KeyName, RemoteData, TierAccess } from "#domain/object/context/remote-data.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import { readRecord, writeRecord } from "./journal.ts";
import type { TierFacts } from "./metrics.ts";
import type { TierClient } from "./tier-client.ts";
import { journalSweep, TIER_WALK, WalkJob } from "./tier-jobs.ts";
import { isTampered, TierReader } from "./tier-reader.ts";
import { TierRegistry } from "./tier-registry.ts";
import { type DownloadGate, TierWork } from "./tier-work.ts";

const QUEUE_BYTES_DEFAULT = 32 * 1024 * 1024;
const SURVEY_BYTES_DEFAULT = 64 * 1024 * 1024;
const RETRY = { firstMs: 5_000, maxMs: 10 * 60_000, attemptsMax: Number.POSITIVE_INFINITY };
/** A transfer can take hours. It then leaves its slot to the others. Buckets take turns, and one gets 3/4 at most. */
const TRANSITIONS = { slots: 4, slow: { afterMs: 10_000, slots: 4 }, slotsOfGroup: 6 };
const RESTORES = { slots: 4, slow: { afterMs: 1_000, slots: 12 }, slotsOfGroup: 12 };
const RECORDS = { slots: 8, slow: { afterMs: 1_000, slots: 8 }, slotsOfGroup: 12 };

export interface TiersDeps {
  readonly objects: ObjectContext;
  readonly pools: Pools;
  readonly register: ChangeRegister;
  readonly transport: Transport;
  readonly log: Log;
  /** Tell the other nodes and processes which restores are running here. Default: there are no others. */
  readonly cluster?: { readonly peers: Peers; readonly nodeLocks: NodeLocks };
  /** Memory for all queues together. Default: 32 MiB. */
  readonly queueBytes?: number;
  /** Memory for the names that one verification keeps. Default: 64 MiB. */
  readonly surveyBytes?: number;
  /** Starts and stops the background work. */
  readonly jobs: Pick<JobTable, "add" | "addPeriodic" | "addWorker">;
}

export class Tiers implements TierAccess {
  readonly registry: TierRegistry;
  readonly work: TierWork;
  /** Reads for clients. */
  readonly reader: TierReader;
  readonly surveyBytes: number;
  private readonly objects: ObjectContext;
  private readonly cluster: TiersDeps["cluster"];
  /** The tiers that have not responded since a read timed out. */
  private readonly frozen = new Set<string>();
  /** Its keys are `bucket/key`. The queues are separate, so that no kind of work waits for another. */
  private readonly transitions: KeyQueue;
  /** The paths of records whose restore may need a download. */
  private readonly restores: KeyQueue;
  /** The paths of other records: remote deletes, and all that the sweep finds, which is a group of its own. */
  private readonly records: KeyQueue;

  constructor(deps: TiersDeps) {
    const { objects, pools, register, transport, log, jobs, queueBytes = QUEUE_BYTES_DEFAULT } = deps;
    const { clock } = objects;
    const stopping = new AbortController();
    const limiter = new LogLimiter(clock);

    this.objects = objects;
    this.cluster = deps.cluster;
    this.surveyBytes = deps.surveyBytes ?? SURVEY_BYTES_DEFAULT;
    this.registry = new TierRegistry(objects, register, transport, stopping.signal);
    const work = new TierWork(objects, pools, this.registry, deps.cluster?.peers ?? NO_PEERS);
    this.work = work;
    this.reader = new TierReader(
      objects,
      () => objects.transforms.tierReadBlocks,
      (tier, send) => this.request(tier, send),
    );

    const failed = (error: unknown): void => {
      work.totals.failures++;
      if (limiter.shouldLog()) log.warn("tier operation failed", { message: messageOf(error) });
    };

    const queueOf = (options: Omit<KeyQueueOptions, "clock" | "onFailure">): KeyQueue =>
      new KeyQueue({ ...options, clock, retry: RETRY, onFailure: failed });
    this.transitions = queueOf({
      ...TRANSITIONS,
      bytesMax: queueBytes / 2,
      work: (name) => work.transitionKey(placeOf(name)),
    });
    this.restores = queueOf({ ...RESTORES, bytesMax: queueBytes / 8, work: (path) => this.restore(path) });
    this.records = queueOf({ ...RECORDS, bytesMax: (queueBytes * 3) / 8, work: (path) => this.settleQuickly(path) });
    const queues = [this.transitions, this.restores, this.records];

    const sweep = jobs.addPeriodic(journalSweep({ objects, pools }, this.records));
    const walkJobs = pools.configuredSets.map((set) => new WalkJob(set, { objects, pools, work }));
    const walk = jobs.add(TIER_WALK, walkJobs);
    // New keys may let work succeed that is backing off.
    this.registry.changes.listen(() => {
      sweep.wake();
      walk.wake("forced");
      for (const queue of queues) queue.retryNow();
    });

    for (const queue of queues) jobs.addWorker(queue);
    jobs.addWorker({
      start: () => undefined,
      stop: () => Promise.resolve(stopping.abort(new Error("the server stops"))),
    });
  }

  get mayExist(): boolean {
    return this.registry.mayExist;
  }

  async names(): Promise<ReadonlySet<string>> {
    return new Set(this.mayExist ? (await this.registry.all()).keys() : []);
  }

  /**
   * Streams a range of a version from its tier. Throws TierUnavailable if the tier cannot be read, and ObjectTampered
   * if the data fail verification.
   */
  async stream(
    remote: RemoteData,
    version: StoredVersion,
    sink: ByteSink,
    range: readonly [number, number],
  ): Promise<void> {
    try {
      await this.reader.read(remote, version, sink, range);
    } catch (cause) {
      if (isTampered(cause) || cause instanceof RemoteError) this.work.totals.failures++;
      if (!(cause instanceof RemoteError)) throw cause;

      // Never a 404: a client would take the object for deleted.
      const message = `The tier ${remote.tier} cannot be read: ${cause.message}`;
      throw new ObjectError("TierUnavailable", message, {}, { cause });
    }
  }

  async release({ bucket, key }: KeyName, remotes: readonly RemoteData[]): Promise<() => void> {
    const { store, rng, time } = this.objects;
    const record = { kind: "release", bucket, key, remotes, createdMs: time.nowMs() } as const;
    const path = await writeRecord(store, rng.uuid(), record);
    return () => this.records.add(path, { group: bucket });
  }

  async journalRestore({ bucket, key }: KeyName, versionId: string): Promise<() => void> {
    const record = { kind: "restore", bucket, key, versionId, createdMs: this.objects.time.nowMs() } as const;
    const path = await writeRecord(this.objects.store, `${bucket}/${key}/${versionId}`, record);
    return () => this.restores.add(path, { group: bucket });
  }

  async journalRecall({ bucket, key }: KeyName, versionId: string): Promise<() => void> {
    const { store, time } = this.objects;
    const record = { kind: "restore", isRecall: true, bucket, key, versionId, createdMs: time.nowMs() } as const;
    const path = await writeRecord(store, `recall ${bucket}/${key}/${versionId}`, record);
    return () => this.restores.add(path, { group: bucket });
  }

  queueTransitions({ bucket, key }: KeyName): void {
    this.transitions.add(`${bucket}/${key}`, { group: bucket });
  }

  facts(): TierFacts {
    return { ...this.work.totals, queued: this.transitions.length };
  }

  queueFacts(): QueueFacts[] {
    return [
      { kind: "transitions", target: "", ...this.transitions.state() },
      { kind: "restores", target: "", ...this.restores.state() },
      { kind: "tier-journal", target: "", ...this.records.state() },
    ];
  }

  /**
   * Sends a read to a tier, unless the tier is frozen. All tiers share the memory for reads. Reads of a frozen one fail
   * at once, or their timeouts would hold it all.
   */
  private async request<T>(tier: string, send: (client: TierClient) => Promise<T>): Promise<T> {
    const client = await this.registry.clientOf(tier);
    if (this.frozen.has(tier)) throw new RemoteError("Timeout", "it has not responded recently");

    try {
      return await send(client);
    } catch (error) {
      if (isTimeout(error) && !this.frozen.has(tier)) {
        this.frozen.add(tier);
        this.awaitThaw(tier, client);
      }
      throw error;
    }
  }

  /** Probes until the tier does anything but time out. A refusal or a lost connection holds no memory. */
  private awaitThaw(tier: string, client: TierClient): void {
    client.head({ name: "probe", versionId: "" }).then(
      () => this.frozen.delete(tier),
      (error: unknown) => (isTimeout(error) ? this.awaitThaw(tier, client) : this.frozen.delete(tier)),
    );
  }

  /** Settles a journal record, but leaves any download to the queue of restores. */
  private settleQuickly(path: string): Promise<void> {
    return this.settle(this.records, path, (_, { bucket }) => {
      if (!this.restores.has(path)) this.restores.add(path, { group: bucket });
      return Promise.resolve();
    });
  }

  private restore(path: string): Promise<void> {
    return this.settle(this.restores, path, (download) => this.unlessRunningElsewhere(path, download));
  }

  private async settle(queue: KeyQueue, path: string, gate: DownloadGate): Promise<void> {
    const { store, time } = this.objects;
    const record = await readRecord(store, path);
    if (record === null) return;

    try {
      await this.work.settleRecord(path, record, gate);
    } catch (error) {
      queue.backdate(path, time.nowMs() - record.createdMs);
      throw error;
    }
  }

  /**
   * Runs a restore's download, unless another node has claimed it. The sweep runs on one node, and finds the records of
   * restores that others are downloading. The claim only announces the download: it is not waited for, because a second
   * download is wasteful but safe.
   */
  private async unlessRunningElsewhere(path: string, download: () => Promise<void>): Promise<void> {
    if (this.cluster === undefined || this.cluster.peers.others.length === 0) return await download();

    const { peers, nodeLocks } = this.cluster;
    if (nodeLocks.claimants(path).some((number) => number !== peers.place.number)) return;

    const voters = [...new Set(nodeNumbers(peers).map(nodeOfPeer))];
    using _ = nodeLocks.claim({ name: path, purpose: "restore", voters, isAnnounced: true });
    await download();
  }
}

function isTimeout(error: unknown): boolean {
  return error instanceof RemoteError && error.code === "Timeout";
}
