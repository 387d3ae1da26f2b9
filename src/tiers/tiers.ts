/** Tiers connects the parts of remote tiers on one node, and serves the object layer (ADR 0096). */
import { messageOf } from "../core/message-of.ts";
import type { ByteSink } from "../core/streams/byte-stream.ts";
import type { ChangeRegister } from "../erasure/pools/change-register.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { StoredVersion } from "../erasure/store.ts";
import type { Job } from "../jobs/job.ts";
import { LogLimiter } from "../jobs/log-limiter.ts";
import type { JobKind } from "../jobs/runner.ts";
import type { ObjectContext } from "../object/context/context.ts";
import { ObjectError } from "../object/context/errors.ts";
import type { KeyName, RemoteData, TierAccess } from "../object/context/remote-data.ts";
import type { TierFacts } from "../observe/lifecycle-families.ts";
import type { Log } from "../observe/log.ts";
import { RemoteError } from "../remote/errors.ts";
import type { Transport } from "../sys/net/transport.ts";
import { writeRecord } from "./journal.ts";
import type { TierClient } from "./tier-client.ts";
import { SweepJob, TIER_SWEEP, TIER_WALK, WalkJob } from "./tier-jobs.ts";
import { isTampered, TierReader } from "./tier-reader.ts";
import { TierRegistry } from "./tier-registry.ts";
import { TierWork } from "./tier-work.ts";
import { WorkQueue } from "./work-queue.ts";

export interface TiersDeps {
  readonly objects: ObjectContext;
  readonly pools: Pools;
  readonly register: ChangeRegister;
  readonly transport: Transport;
  readonly log: Log;
  /** Starts and stops the background work. */
  readonly jobs: {
    add(kind: JobKind, jobOf: (of: { readonly set: ErasureSet }) => Job): { wake(how: "forced"): void };
    addWorker(worker: { start(): void; stop(): Promise<void> }): void;
  };
}

export class Tiers implements TierAccess {
  readonly registry: TierRegistry;
  readonly work: TierWork;
  /** Reads for clients. */
  readonly reader: TierReader;
  private readonly objects: ObjectContext;
  /** The tiers that have not responded since a read timed out. */
  private readonly frozen = new Set<string>();
  /** Separate, so that a backlog of uploads delays no restore or delete. */
  private readonly transitions: WorkQueue;
  private readonly records: WorkQueue;

  constructor({ objects, pools, register, transport, log, jobs }: TiersDeps) {
    const { clock } = objects;
    const stopping = new AbortController();
    const limiter = new LogLimiter(clock);
    this.objects = objects;
    this.registry = new TierRegistry(objects, register, transport, stopping.signal);
    const work = new TierWork(objects, pools, this.registry);
    this.work = work;
    this.reader = new TierReader(
      objects,
      () => objects.transforms.tierReadBlocks,
      (tier, send) => this.request(tier, send),
    );
    const failed = (error: unknown): void => {
      work.totals.failures++;
      if (limiter.shouldLog("")) log.warn("tier operation failed", { message: messageOf(error) });
    };
    this.transitions = new WorkQueue({ name: "transition", clock, log }, failed);
    this.records = new WorkQueue({ name: "tier journal", clock, log }, failed);
    const sweep = jobs.add(TIER_SWEEP, ({ set }) => new SweepJob(set, { objects, pools, work }));
    const walk = jobs.add(TIER_WALK, ({ set }) => new WalkJob(set, { objects, pools, work }));
    // New keys may let work succeed that is backing off.
    this.registry.changes.listen(() => {
      for (const runner of [sweep, walk]) runner.wake("forced");
    });
    jobs.addWorker(this.transitions.worker);
    jobs.addWorker(this.records.worker);
    jobs.addWorker({
      start: () => undefined,
      stop: () => Promise.resolve(stopping.abort(new Error("the server stops"))),
    });
    objects.tiers = this;
  }

  async names(): Promise<ReadonlySet<string>> {
    return new Set(this.objects.hasTiers ? (await this.registry.all()).keys() : []);
  }

  async stream(
    remote: RemoteData,
    version: StoredVersion,
    sink: ByteSink,
    range: readonly [number, number],
  ): Promise<void> {
    try {
      await this.reader.read(remote, version, sink, range);
    } catch (cause) {
      if (isTampered(cause)) this.work.totals.failures++;
      if (!(cause instanceof RemoteError)) throw cause;
      this.work.totals.failures++;
      // Never a 404: a client would take the object for deleted.
      throw new ObjectError(
        "TierUnavailable",
        `The tier ${remote.tier} cannot be read: ${cause.message}`,
        {},
        { cause },
      );
    }
  }

  async release({ bucket, key }: KeyName, remotes: readonly RemoteData[]): Promise<() => void> {
    const { store, rng, time } = this.objects;
    return this.settler(
      await writeRecord(store, rng.uuid(), { kind: "release", bucket, key, remotes, createdMs: time.nowMs() }),
    );
  }

  async journalRestore({ bucket, key }: KeyName, versionId: string): Promise<() => void> {
    const record = { kind: "restore", bucket, key, versionId, createdMs: this.objects.time.nowMs() } as const;
    return this.settler(await writeRecord(this.objects.store, `${bucket}/${key}/${versionId}`, record));
  }

  queueTransitions({ bucket, key }: KeyName): void {
    this.transitions.add(`${bucket}/${key}`, () => this.work.transitionKey({ bucket, key }));
  }

  facts(): TierFacts {
    return { ...this.work.totals, queued: this.transitions.length };
  }

  /** All tiers share the memory for reads. Reads of a frozen one fail at once, or their timeouts would hold it all. */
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

  private settler(path: string): () => void {
    return () => this.records.add(path, () => this.work.settle(path));
  }
}

function isTimeout(error: unknown): boolean {
  return error instanceof RemoteError && error.code === "Timeout";
}
