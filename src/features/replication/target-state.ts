/**
 * TargetState is one node's connection to one target: whether it is online, when to try again, and its bandwidth.
 * While a target is offline only probes go to it, so an outage costs neither memory nor reads of the queue.
 */
import { Semaphore } from "#base/core/semaphore.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { TokenBucket } from "#base/core/token-bucket.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE_A_MINUTE } from "#base/observe/log-limiter.ts";
import { RemoteClient, type RemoteDeps } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { probeTarget, type TargetFacts } from "#base/remote/probe.ts";
import type { ReplicaTarget } from "#base/remote/replica-target.ts";
import { TargetStats } from "./target-stats.ts";
import { REDACTED, type RemoteTarget } from "./targets.ts";

const BACKOFF_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 60_000;
/** After this many different keys in a row got a server error, the target as a whole is given a pause. */
const ERROR_STREAK_MAX = 32;
/** That pause, if the errors may be about the versions. The next version may then succeed, however many have failed. */
const STREAK_PAUSE_MS = 250;
const LARGE_BODIES = 8;
/** A probe this recent is trusted to describe the target. */
const PROBE_FRESH_MS = 1_000;
const BURST_SECONDS = 0.25;
/** Sending counts as one user of the read buffers, so a stalled target cannot take all of them from clients. */
const AS_CLIENT = { user: "\0replication", address: "" };

/** Limits that all targets on one server share, so that many buckets do not multiply the load. */
export class ServerSlots {
  /** Keys that are being sent, other than large versions. */
  readonly keys = new Semaphore(32);
  /** The sum of all versions of those keys that have many. Each request for such a key rewrites all of them. */
  readonly versionsOfKeys = new Semaphore(256);
  /** Requests with a large body. */
  readonly largeBodies = new Semaphore(LARGE_BODIES);
  /** Queues that are being probed or read. */
  readonly queues = new Semaphore(8);
  /** Versions that hold `largeBodies` or wait for it. */
  largeVersions = 0;
}

export interface TargetStateDeps extends RemoteDeps {
  readonly log: Log;
  /** This node's fraction of a target's bandwidth limit. */
  readonly share: () => number;
  /** Aborts probes when the server stops. */
  readonly stopping: AbortSignal;
}

export interface TargetHealth {
  /** Null until the first probe has ended, and while the target is being set up. */
  readonly isOnline: boolean | null;
  /** The target is a site that responds, but has not yet received a new bucket or this site's access key. */
  readonly isBeingSetUp: boolean;
  /** Why the last request failed; "" after a success. */
  readonly lastError: string;
  /** In ms since 1970; 0 means never. */
  readonly lastOnlineMs: number;
  /** Of all outages together, and of the current one. */
  readonly downtimeMs: number;
  readonly outageMs: number;
  readonly outages: number;
  /** Round trip of probe requests. */
  readonly latencyMs: { readonly last: number; readonly average: number; readonly max: number };
}

export class TargetState {
  readonly stats: TargetStats;
  /** For log lines about single versions. */
  readonly limiter: LogLimiter;
  /** Keys that are being sent. A key has one sender at a time, which keeps its versions in order. */
  readonly busyKeys = new Set<string>();
  /** Taken before the server's, so that another bucket never waits behind all large versions of this one. */
  readonly largeBodies = new Semaphore(LARGE_BODIES);
  /** Increases when the target returns or its settings change, which ends the backoff of single versions. */
  epoch = 0;
  private facts: TargetFacts | null = null;
  private probing: Promise<void> | null = null;
  private probedMs = Number.NEGATIVE_INFINITY;
  private pausedUntilMs = 0;
  private offlineSinceMs: number | null = null;
  private isBeingSetUp = false;
  private streak = { keys: new Set<string>(), sinceMs: 0 };
  private readonly tokens: TokenBucket;
  private readonly history = { lastError: "", lastOnlineMs: 0, downtimeMs: 0, outages: 0 };
  private readonly latency = { last: 0, sum: 0, max: 0, probes: 0 };

  constructor(
    readonly bucket: string,
    public target: RemoteTarget,
    public slots: ServerSlots,
    private readonly deps: TargetStateDeps,
  ) {
    this.stats = new TargetStats(deps.clock);
    this.limiter = new LogLimiter(deps.clock, ONCE_A_MINUTE);
    this.tokens = new TokenBucket(0, deps.clock.elapsedMs());
  }

  /** Applies changed settings, and ends any pause so that corrected credentials are tried at once. */
  update(target: RemoteTarget, slots: ServerSlots): void {
    if (target === this.target || Bun.deepEquals(target, this.target)) return;

    this.target = target;
    this.slots = slots;
    this.facts = null;
    this.pausedUntilMs = 0;
    this.probedMs = Number.NEGATIVE_INFINITY;
    this.epoch++;
  }

  /** Whether a large version may wait for a slot, if the server has at most `max`. One for each target always may. */
  admitsLargeVersion(max: number): boolean {
    return this.slots.largeVersions < max || this.largeBodies.inUse === 0;
  }

  /** Time until the next request may be sent. */
  get pauseMs(): number {
    return Math.max(0, this.pausedUntilMs - this.deps.clock.elapsedMs());
  }

  /** The target if requests may be sent now, otherwise null. */
  get remote(): ReplicaTarget | null {
    return this.pauseMs === 0 ? (this.facts?.target ?? null) : null;
  }

  get health(): TargetHealth {
    const { offlineSinceMs, history, latency } = this;
    const outageMs = offlineSinceMs === null ? 0 : this.deps.clock.elapsedMs() - offlineSinceMs;

    return {
      ...history,
      isOnline: this.isOnline,
      isBeingSetUp: this.isBeingSetUp,
      downtimeMs: history.downtimeMs + outageMs,
      outageMs,
      latencyMs: { last: latency.last, average: latency.sum / Math.max(1, latency.probes), max: latency.max },
    };
  }

  private get isOnline(): boolean | null {
    if (this.isBeingSetUp) return null;
    if (this.offlineSinceMs !== null) return false;
    return this.latency.probes > 0 ? true : null;
  }

  /** Like `remote`, but first probes a target whose state is unknown. */
  async connect(): Promise<ReplicaTarget | null> {
    if (this.facts === null && this.pauseMs === 0) await this.probe();
    return this.remote;
  }

  /** Probes unless the last probe is younger than `maxAgeMs`. */
  async refresh(maxAgeMs: number): Promise<void> {
    if (this.deps.clock.elapsedMs() - this.probedMs >= maxAgeMs) await this.probe();
  }

  succeeded(): void {
    this.streak.keys.clear();
    this.streak.sinceMs = 0;
    this.history.lastError = "";
    this.history.lastOnlineMs = this.deps.clock.nowMs();
  }

  /**
   * Classifies a failed request. Returns true if the version should stay pending, and false if the target rejects this
   * particular version. A removed bucket or a revoked right must not turn the whole backlog into failures.
   */
  async isTransient(error: RemoteError, key: string, isFirstAttempt: boolean): Promise<boolean> {
    this.history.lastError = error.message;
    if (error.code === "Unsendable") return false;
    if (error.code === "HeldBack") return true;

    // sherd asks for a minute with every 503, also if only this key has no quorum. Streak and probe judge those.
    if (error.status === 429 && error.retryAfterMs !== null) this.pause(error.retryAfterMs);

    const isOverloaded = error.isRetryable && (error.status >= 500 || error.status === 429);
    if (!isOverloaded) await this.refresh(error.isRetryable ? 0 : PROBE_FRESH_MS);
    else if (error.status === 503 && !isFirstAttempt) await this.refresh(PROBE_FRESH_MS);

    // A version can arrive just before its bucket is created or gets versioning, which the probe then finds done.
    const isOfTarget = this.facts === null || ["NoSuchBucket", "InvalidBucketState"].includes(error.s3Code);
    const isTransient = error.isRetryable || isOfTarget || (error.status === 403 && !!this.facts?.putRefusal);

    // Retries do not count, or a few versions that always fail would slow down all others.
    if (isTransient && isFirstAttempt) this.extendStreak(key, isOfTarget || [403, 429, 503].includes(error.status));
    return isTransient;
  }

  /** Wraps the sink of a request body: counts its bytes and keeps to the bandwidth limit. */
  metered(sink: ByteSink, signal: AbortSignal): ByteSink {
    const { clock, share } = this.deps;
    const write = async (bytes: Uint8Array): Promise<void> => {
      const rate = this.target.bytesPerSecond * share();
      const waitMs = rate > 0 ? this.tokens.spend(bytes.length, rate, clock.elapsedMs(), rate * BURST_SECONDS) : 0;
      if (waitMs > 0) await clock.sleep(waitMs, signal);
      await sink.write(bytes);
      this.stats.transferred(bytes.length);
    };

    return { write, client: AS_CLIENT };
  }

  private extendStreak(key: string, blamesTarget: boolean): void {
    const nowMs = this.deps.clock.elapsedMs();
    this.streak.sinceMs ||= nowMs;
    this.streak.keys.add(key);
    if (this.streak.keys.size < ERROR_STREAK_MAX) return;

    this.streak.keys.clear();
    this.pause(blamesTarget ? backoffMs(nowMs - this.streak.sinceMs) : STREAK_PAUSE_MS);
  }

  private pause(ms: number): void {
    this.pausedUntilMs = Math.max(this.pausedUntilMs, this.deps.clock.elapsedMs() + Math.min(ms, BACKOFF_MS_MAX));
  }

  private probe(): Promise<void> {
    this.probing ??= this.probeOnce().finally(() => {
      this.probing = null;
    });
    return this.probing;
  }

  private async probeOnce(): Promise<void> {
    const { target, deps } = this;
    if (target.endpoint.credentials.secretKey === REDACTED) {
      return this.wentOffline(
        "the target was imported without its secret key: set it with `mc replicate update --remote-bucket URL`",
      );
    }

    const client = new RemoteClient(target.endpoint, deps);
    const outcome = await probeTarget(client, target.bucket, { signal: deps.stopping }).catch((error: unknown) => {
      if (error instanceof RemoteError) return error;
      throw error;
    });
    if (target !== this.target) return await this.probeOnce();

    this.probedMs = deps.clock.elapsedMs();
    if (outcome instanceof RemoteError) {
      this.wentOffline(outcome.message, outcome.status === 403 || outcome.status === 404);
    } else if (!outcome.isVersioned) {
      this.wentOffline(`versioning is not enabled on the target bucket ${target.bucket}`, true);
    } else if (outcome.kind === "s3" && (target.kind ?? "s3") !== "s3") {
      this.wentOffline("the target no longer accepts replicas with their version ids");
    } else {
      this.cameOnline(outcome);
    }
  }

  private cameOnline(facts: TargetFacts): void {
    const { clock, log } = this.deps;
    const { latency, history } = this;
    this.facts = facts;
    this.isBeingSetUp = false;
    history.lastOnlineMs = clock.nowMs();

    latency.last = facts.latencyMs;
    latency.sum += facts.latencyMs;
    latency.probes++;
    latency.max = Math.max(latency.max, facts.latencyMs);
    if (this.offlineSinceMs === null) return;

    history.downtimeMs += clock.elapsedMs() - this.offlineSinceMs;
    history.lastError = "";
    this.offlineSinceMs = null;
    this.pausedUntilMs = 0;
    this.epoch++;
    log.info("replication target online", { bucket: this.bucket, target: this.target.arn });
  }

  /**
   * Records an outage and backs off. `mayBeNew` means that the target has responded like a site that is being set up.
   */
  private wentOffline(message: string, mayBeNew = false): void {
    const nowMs = this.deps.clock.elapsedMs();
    this.facts = null;
    this.history.lastError = message;

    const wasOffline = this.isOnline === false;
    const isNew = this.latency.probes === 0 && this.deps.clock.nowMs() < (this.target.setUpByMs ?? 0);
    this.isBeingSetUp = mayBeNew && isNew;
    this.offlineSinceMs ??= nowMs;

    if (!wasOffline && !this.isBeingSetUp) {
      this.history.outages++;
      this.deps.log.warn("replication target offline", { bucket: this.bucket, target: this.target.arn, message });
    }

    this.pause(backoffMs(nowMs - this.offlineSinceMs));
  }
}

/** A quarter of the outage's duration so far: exponential growth, and the end of a short outage is detected quickly. */
function backoffMs(outageMs: number): number {
  return Math.min(BACKOFF_MS_MAX, Math.max(BACKOFF_MS_MIN, outageMs / 4));
}
