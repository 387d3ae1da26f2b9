/**
 * GuardedDrive: a circuit breaker around a drive. Every call has a deadline.
 *
 * A call that misses its deadline fails with "Timeout"; for a commit, the outcome is then unknown. If the drive still
 * uses the caller's buffers, `DriveError.buffersFreed` resolves when it releases them. A drive that hangs or keeps
 * failing is taken offline: calls fail fast with "Faulty" until a probe succeeds.
 *
 * A missed deadline leaves the drive online if its set cannot do without it, because otherwise one slow write would
 * fail all reads. The callers of overdue calls have left, so only a limit on such calls keeps retries from piling up.
 */

import { assert, crash } from "#base/core/assert.ts";
import { DeadlineWatch, type Watched } from "#base/core/deadline-watch.ts";
import { bad, good, isFulfilled } from "#base/core/fan-out.ts";
import type { SpanSink } from "#base/observe/live/trace.ts";
import type { Clock } from "#base/sys/clock.ts";
import { CallTimes } from "./call-times.ts";
import type { DriveMaintenance } from "./drive.ts";
import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  type CommitWaiter,
  type Drive,
  type DriveCalls,
  DriveError,
  type DriveOutcome,
  type DriveState,
  type KeyHold,
  type KeyState,
  type LocalAccess,
  type ObjectPath,
  type ShardWriter,
} from "./drive.ts";
import {
  type AnyCalls,
  type CallName,
  type CallPolicy,
  DRIVE_CALLS,
  forwarding,
  MAINTENANCE_CALLS,
} from "./drive-calls.ts";
import type { ShardAccess } from "./shard-access.ts";
import { StallDetector, type WriteProgress } from "./stall-detector.ts";
import { WAIT_MS } from "./wait-limits.ts";

const SUSPECT_AFTER = 3;
const FAULTY_AFTER = 8;
const PROBE_MS = 5_000;
/** With this many overdue calls of one kind, further calls of that kind are refused. */
const OVERDUE_MAX = 64;

/** Calls whose result is or contains a KeyState, or says likewise that the drive is rebuilding. */
const SHOWS_STATE: ReadonlySet<CallName> = new Set(["read", "fence", "readWithChildren", "readNames"]);

/** Calls that wait for the commit log. A frozen file system still serves the others from memory. */
const LOGGED: ReadonlySet<string> = new Set<CallName>(["commit", "fence", "rollBack", "rollForward", "precommit"]);

/**
 * W3: returns the error with which a rebuilding drive refuses a guessed removal, or null for any other commit. The
 * writer has read only one drive, so it cannot know that F must grow for this drive (see `quorumsOfRemoval`).
 */
export function refusalDuringRebuild(endpoint: string, terms: CommitTerms): DriveError | null {
  return terms.leavesNothing === true ? new DriveError("Denied", `${endpoint} is being rebuilt`) : null;
}

function markRebuilding(outcome: DriveOutcome<unknown>): DriveOutcome<unknown> {
  if (!outcome.ok) return outcome;
  const value = outcome.value as KeyState | { readonly state: KeyState };
  if ("state" in value) return good({ ...value, state: { ...value.state, isRebuilding: true } });
  return good({ ...value, isRebuilding: true });
}

function ignoreRejection(): void {}

const NO_HOLD: KeyHold = { release: () => Promise.resolve() };

type GuardedResult = Promise<DriveOutcome<unknown>>;

export interface GuardOptions {
  readonly clock: Clock;
  readonly deadlineMs?: number;
  /** Whether the other drives of the set can serve reads and writes now. Default: they can. */
  readonly canBeSpared?: () => boolean;
  /** `cause`: the error with which the drive itself has said that it is not there. */
  readonly onState: (endpoint: string, state: DriveState, cause: DriveError | null) => void;
  /** Whether the drive may be missing keys that it should have. Reported with every key state. */
  readonly isRebuilding?: () => boolean;
  /** The id and endpoint of the drive that belongs here, used while none is attached. */
  readonly place?: { readonly id: string; readonly endpoint: string };
  /** Receives traces of this work. Default: none are made. */
  readonly spans?: SpanSink | undefined;
}

/** Has the calls of DRIVE_CALLS, each with the deadline rule of the table. */
export class GuardedDrive extends forwarding<DriveCalls>(DRIVE_CALLS) implements Drive, LocalAccess {
  readonly maintenance: DriveMaintenance = new GuardedMaintenance(this);
  private health: DriveState = "ok";

  /** Counts refusals, I/O errors and timeouts. As long as it is unchanged, every call was executed. */
  errorCount = 0;
  /** When a call last failed because the drive was full, on the monotonic clock. */
  noSpaceMs = Number.NEGATIVE_INFINITY;
  /** Calls refused because the drive was offline. */
  private refusedCalls = 0;
  private timeouts = 0;
  private ioErrors = 0;

  private readonly times = new CallTimes();
  /** True from `takeOffline` until `attach`. */
  private isOut = false;
  private failures = 0;
  /** The files whose reads are among these failures. */
  private readonly failedFiles = new Set<string>();
  private inFlight = 0;
  /** Calls that have missed their deadline and still use the caller's buffers. */
  private overdue = 0;
  /** By name: the calls that have missed their deadline and have not ended. No set is empty. */
  private readonly lateCalls = new Map<string, Set<Watched>>();
  private readonly deadlineMs: number;
  private readonly watch: DeadlineWatch;
  private readonly stalls: StallDetector;

  /** Puts a guard around a drive. `drive` is null while no drive is attached (drive-slot.ts). */
  constructor(
    private drive: Drive | null,
    private readonly options: GuardOptions,
  ) {
    super();
    this.deadlineMs = options.deadlineMs ?? WAIT_MS.call;
    this.watch = new DeadlineWatch((ms, run) => options.clock.after(ms, run), this.deadlineMs);
    this.stalls = new StallDetector(options.clock);
    if (drive === null) this.health = "faulty";
  }

  get id(): string {
    return this.drive?.id ?? this.options.place?.id ?? "";
  }

  get endpoint(): string {
    return this.drive?.endpoint ?? this.options.place?.endpoint ?? "";
  }

  get state(): DriveState {
    return this.health === "ok" && this.drive !== null ? this.drive.state : this.health;
  }

  get progress(): WriteProgress {
    return this.stalls.progress;
  }

  /**
   * Returns the statistics of the drive's calls, for the metrics. `meanMs`: mean times of the last minute in ms, by the
   * name of the call.
   */
  stats(): {
    readonly waiting: number;
    readonly refused: number;
    readonly timeouts: number;
    readonly ioErrors: number;
    readonly meanMs: ReadonlyMap<string, number>;
  } {
    const { inFlight: waiting, refusedCalls: refused, timeouts, ioErrors } = this;
    return { waiting, refused, timeouts, ioErrors, meanMs: this.times.meanMs(this.options.clock.elapsedMs()) };
  }

  /** True if the drive is online although a call has missed its deadline and has not ended. */
  get isOverdue(): boolean {
    return this.health !== "faulty" && this.lateCalls.size > 0;
  }

  // ---- attaching and detaching

  /** True if no call is in flight, including calls that timed out. */
  get isIdle(): boolean {
    return this.inFlight === 0;
  }

  /** Refuses all further calls. Calls in flight run to completion. */
  takeOffline(): void {
    this.isOut = true;
    this.setState("faulty");
  }

  /** Drops the drive, which the caller has closed. */
  leaveEmpty(): void {
    assert(this.isOut && this.isIdle, "a drive is detached only when it has no calls in flight");
    this.drive = null;
  }

  attach(drive: Drive): void {
    assert(this.drive === null && this.isIdle, "a drive is attached only to an empty slot");
    this.drive = drive;
    this.isOut = false;
    this.failures = 0;
    this.setState("ok");
  }

  private get isRebuilding(): boolean {
    return this.options.isRebuilding?.() === true;
  }

  // ---- calls

  override forward(name: CallName, policy: CallPolicy, a: unknown, b: unknown, c: unknown, d: unknown): GuardedResult {
    if (this.options.spans?.wants("storage") !== true) return this.pass(this.drive, name, policy, a, b, c, d);

    const startedMs = this.options.clock.elapsedMs();
    const result = this.pass(this.drive, name, policy, a, b, c, d);
    // A rejection is handled by the caller, who gets the same promise.
    result.then((outcome) => this.trace(name, a, startedMs, outcome), ignoreRejection);
    return result;
  }

  /** Publishes a call for `mc admin trace`. `subject` is its first argument, which is a key for most calls. */
  trace(name: string, subject: unknown, startedMs: number, outcome: DriveOutcome<unknown>): void {
    const { spans, clock } = this.options;
    if (spans?.wants("storage") !== true) return;

    const { bucket, path } = (subject ?? {}) as Partial<ObjectPath>;
    spans.publish({
      type: "storage",
      name: `storage.${name}`,
      path: [this.endpoint, bucket, path].filter((part) => typeof part === "string").join(" "),
      durationMs: clock.elapsedMs() - startedMs,
      error: outcome.ok ? undefined : outcome.error.message,
    });
  }

  /** Passes a call of GuardedMaintenance through the guard. */
  forwardMaintenance(
    name: CallName,
    policy: CallPolicy,
    a: unknown,
    b: unknown,
    c: unknown,
    d: unknown,
  ): GuardedResult {
    return this.pass(this.drive?.maintenance ?? null, name, policy, a, b, c, d);
  }

  /**
   * Forwards a call to `to` under its policy, or refuses the call. `to` may be null only while every call is refused.
   */
  private pass(
    to: object | null,
    name: CallName,
    policy: CallPolicy,
    a: unknown,
    b: unknown,
    c: unknown,
    d: unknown,
  ): GuardedResult {
    const refusal = this.refusal(name);
    if (refusal !== null) return Promise.resolve(bad(refusal));

    const calls = to as AnyCalls;
    if (this.isRebuilding && SHOWS_STATE.has(name)) {
      return this.timed(name, calls[name](a, b, c, d).then(markRebuilding));
    }

    switch (policy) {
      case "timed":
        return this.timed(name, calls[name](a, b, c, d));
      case "held":
        return this.held(name, this.run(calls[name](a, b, c, d)));
      case "opens":
        return this.opened(calls[name](a, b, c, d) as Promise<DriveOutcome<ShardWriter>>);
      case "untimed":
        return this.untimed(calls[name](a, b, c, d));
      case "aside":
        return calls[name](a, b, c, d);
    }
  }

  override commit(...args: Parameters<Drive["commit"]>): Promise<DriveOutcome<CommitResponse>> {
    const [, , terms] = args;
    const refusal = this.isRebuilding ? refusalDuringRebuild(this.endpoint, terms) : null;
    return refusal === null ? super.commit(...args) : Promise.resolve(bad(refusal));
  }

  /** Takes a hold on a key's data. A hold granted after its deadline would leak, so it is released here. */
  override async hold(...args: Parameters<Drive["hold"]>): Promise<DriveOutcome<boolean>> {
    const refusal = this.refusal("hold");
    if (refusal !== null) return bad(refusal);

    const holding = (this.drive as Drive).hold(...args);
    const response = await this.timed("hold", holding);
    if (!response.ok) holding.then((late) => (late.ok && late.value ? this.release(args[0]) : undefined), crash);
    return response;
  }

  /**
   * Releases a hold. The call is also sent to an offline drive, because the hold is in its memory, but is then not
   * awaited.
   */
  override release(...args: Parameters<Drive["release"]>): Promise<DriveOutcome<void>> {
    const refusal = this.refusal("release");
    if (refusal === null) return this.timed("release", (this.drive as Drive).release(...args));
    if (this.drive !== null && !this.isOut) this.run(this.drive.release(...args)).catch(crash);
    return Promise.resolve(bad(refusal));
  }

  // ---- fast paths

  get local(): LocalAccess | null {
    return this.drive === null || this.drive.local === null ? null : this;
  }

  get shardAccess(): ShardAccess | undefined {
    return this.health === "faulty" ? undefined : this.drive?.shardAccess;
  }

  holdNow(key: ObjectPath): KeyHold {
    return this.drive?.local?.holdNow(key) ?? NO_HOLD;
  }

  hasLargeMeta(key: ObjectPath): boolean {
    return this.drive?.local?.hasLargeMeta?.(key) ?? false;
  }

  readNow(key: ObjectPath): KeyState | null {
    if (this.state !== "ok" || this.isRebuilding) return null;
    const state = this.drive?.local?.readNow(key) ?? null;
    if (state !== null) this.recordOutcome(null);
    return state;
  }

  copyNow(key: ObjectPath, into: Uint8Array): number {
    if (this.state !== "ok" || this.isRebuilding) return -1;
    const bytes = this.drive?.local?.copyNow(key, into) ?? -1;
    if (bytes > 0) this.recordOutcome(null);
    return bytes;
  }

  copy(key: ObjectPath, into: Uint8Array): Promise<DriveOutcome<number>> {
    const local = this.drive?.local ?? null;
    if (local === null || this.state !== "ok" || this.isRebuilding) return Promise.resolve(good(-1));
    return this.refused("copy") ?? this.held("copy", this.run(local.copy(key, into)));
  }

  commitNow(key: ObjectPath, change: Change, terms: CommitTerms, waiter: CommitWaiter): boolean {
    if (this.refusal("commit") !== null) return false;
    if (this.isRebuilding && refusalDuringRebuild(this.endpoint, terms) !== null) return false;

    const call = new GuardedCommit(this, key, waiter, this.options.clock.elapsedMs());
    if (this.drive?.local?.commitNow(key, change, terms, call) !== true) return false;

    this.inFlight++;
    this.stalls.began();
    this.watch.watch(call);
    return true;
  }

  // ---- the policies

  /** Runs a "timed" call. A result that is already available, for example from memory, needs no timer. */
  private timed<T>(what: string, response: Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> {
    if (isFulfilled(response)) {
      const outcome = Bun.peek(response) as DriveOutcome<T>;
      this.recordOutcome(outcome.ok ? null : outcome.error);
      return response;
    }

    this.inFlight++;
    if (LOGGED.has(what)) this.stalls.began();
    const startedMs = this.options.clock.elapsedMs();

    return new Promise((resolve, reject) => {
      const call: Watched = this.watch.begin(() => resolve(this.hung(what, call)));
      response.then(
        (outcome) => {
          this.ended(call, outcome, { what, startedMs });
          resolve(outcome);
        },
        (error: unknown) => {
          // The caller decides what a throw means. For an RPC from a peer it must not crash this process.
          this.inFlight--;
          if (LOGGED.has(what)) this.stalls.ended();
          this.endWatch(what, call);
          reject(error);
        },
      );
    });
  }

  /**
   * Records that a call has missed its deadline, and takes the drive offline if the set can spare it. Returns the
   * caller's error.
   */
  hung(what: string, call: Watched): { readonly ok: false; readonly error: DriveError } {
    this.timeouts++;
    this.errorCount++;
    this.lateCalls.set(what, (this.lateCalls.get(what) ?? new Set<Watched>()).add(call));
    if (this.canBeSpared) this.setState("faulty");

    const explanation = `${this.endpoint}: ${what} timed out after ${this.deadlineMs} ms`;
    return bad(new DriveError("Timeout", explanation, {}));
  }

  private get canBeSpared(): boolean {
    return this.options.canBeSpared?.() ?? true;
  }

  private endWatch(what: string, call: Watched): void {
    this.watch.end(call);

    const late = this.lateCalls.get(what);
    late?.delete(call);
    if (late?.size === 0) this.lateCalls.delete(what);
  }

  /** Records the duration and outcome of a completed call, even after its deadline. */
  ended(
    call: Watched,
    outcome: DriveOutcome<unknown>,
    { what, startedMs }: { readonly what: string; readonly startedMs: number },
  ): void {
    const nowMs = this.options.clock.elapsedMs();
    this.times.note(what, nowMs - startedMs, nowMs);
    this.inFlight--;
    if (LOGGED.has(what)) this.stalls.ended();
    this.recordOutcome(outcome.ok ? null : outcome.error);
    this.endWatch(what, call);
  }

  /** Runs a "held" call. `running` is counted already. */
  private held<T>(what: string, running: Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> {
    const { promise, resolve, reject } = Promise.withResolvers<DriveOutcome<T>>();

    const call: Watched = this.watch.begin(() => {
      const { error } = this.hung(what, call);
      this.overdue++;
      const free = (): void => {
        this.overdue--;
      };
      error.buffersFreed = running.then(free, free);
      resolve(bad(error));
    });

    running.then(
      (outcome) => {
        this.endWatch(what, call);
        resolve(outcome);
      },
      (error: unknown) => {
        this.endWatch(what, call);
        reject(error);
      },
    );
    return promise;
  }

  private async opened(opening: Promise<DriveOutcome<ShardWriter>>): Promise<DriveOutcome<ShardWriter>> {
    const running = this.run(opening);
    const writer = await this.held("stage", running);
    if (!writer.ok && writer.error.buffersFreed !== null) {
      // The caller has abandoned the writer.
      running.then((late) => (late.ok ? late.value.abort() : undefined), crash);
    }
    if (!writer.ok) return writer;

    const { value } = writer;
    return good({
      write: (bytes, offset) => this.refused("write") ?? this.held("write", this.run(value.write(bytes, offset))),
      close: () => this.closed(value),
      abort: () => this.aborted(value),
    });
  }

  /**
   * Closes a shard writer through the guard. If the close is refused, the writer is aborted, because the caller is done
   * with it.
   */
  private closed(writer: ShardWriter): Promise<DriveOutcome<void>> {
    const refused = this.refused("close");
    if (refused !== null) writer.abort().then(undefined, crash);
    return refused ?? this.held("close", this.run(writer.close()));
  }

  /** Closes the writer's file, without waiting if the drive is hung. */
  private async aborted(writer: ShardWriter): Promise<void> {
    const closing = writer.abort();
    if (this.health !== "faulty" && !this.isOverdue) await closing;
    else closing.then(undefined, crash);
  }

  private async untimed<T>(running: Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> {
    const probeLater = (): (() => void) =>
      this.options.clock.after(2 * this.deadlineMs, () => {
        stop = probeLater();
        this.space().catch(crash);
      });

    let stop = probeLater();
    try {
      return await this.run(running);
    } finally {
      stop();
    }
  }

  /** Counts a call as in flight until it ends, and updates the drive's health from its result. */
  private async run<T>(running: Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> {
    this.inFlight++;
    try {
      const outcome = await running;
      this.recordOutcome(outcome.ok ? null : outcome.error);
      return outcome;
    } finally {
      this.inFlight--;
    }
  }

  /** The error for a call that must not start; null = it may start. */
  private refused(what: string): Promise<{ readonly ok: false; readonly error: DriveError }> | null {
    const refusal = this.refusal(what);
    return refusal === null ? null : Promise.resolve(bad(refusal));
  }

  private refusal(what: string): DriveError | null {
    if (this.health === "faulty") {
      this.refusedCalls++;
      return new DriveError("Faulty", `${this.endpoint} is offline until it responds again`);
    }

    const overdue = this.lateCalls.get(what)?.size ?? 0;
    if (overdue < OVERDUE_MAX) return null;

    this.errorCount++;
    return new DriveError("Faulty", `${this.endpoint}: ${overdue} calls of ${what} have timed out and not ended`);
  }

  private recordOutcome(error: DriveError | null): void {
    if (error?.code === "Io") this.ioErrors++;
    if (error?.code === "NoSpace") this.noSpaceMs = this.options.clock.elapsedMs();
    if (error?.code === "Faulty" || error?.code === "Io" || error?.code === "Timeout") this.errorCount++;

    if (error?.code === "Faulty") {
      this.setState("faulty", error); // there is no drive behind it
      return;
    }

    if (error === null || (error.code !== "Io" && error.code !== "Timeout")) {
      this.failures = 0;
      if (this.health === "suspect") this.setState("ok");
      return;
    }

    // One bad file can make the drive suspect. But a client that retries its read must not take the drive offline.
    const { file } = error.detail;
    if (this.failures === 0) this.failedFiles.clear();
    if (typeof file === "string") {
      if (this.failedFiles.has(file) && this.failures >= SUSPECT_AFTER) return;
      this.failedFiles.add(file);
    }

    this.failures++;
    if (this.failures >= FAULTY_AFTER) this.setState("faulty");
    else if (this.failures >= SUSPECT_AFTER && this.health === "ok") this.setState("suspect");
  }

  private setState(state: DriveState, cause: DriveError | null = null): void {
    if (this.health === state) return;
    if (state === "faulty") this.errorCount++;
    this.health = state;
    this.options.onState(this.endpoint, state, cause);
    if (state === "faulty") this.probeLater();
  }

  private probeLater(): void {
    this.options.clock.after(PROBE_MS, () => {
      const { drive } = this;
      if (drive === null || this.isOut) return;

      drive.space().then((outcome) => {
        if (this.drive !== drive || this.isOut) return;
        this.failures = 0;
        // A frozen file system still reports its free space. Back online, it would pin more buffers after each probe.
        if (outcome.ok && (this.overdue === 0 || !this.canBeSpared)) this.setState("ok");
        else this.probeLater();
      }, crash);
    });
  }
}

/** Has the calls of MAINTENANCE_CALLS, each with the deadline rule of the table. */
class GuardedMaintenance extends forwarding<DriveMaintenance>(MAINTENANCE_CALLS) {
  constructor(private readonly guard: GuardedDrive) {
    super();
  }

  override forward(name: CallName, policy: CallPolicy, a: unknown, b: unknown, c: unknown, d: unknown): GuardedResult {
    return this.guard.forwardMaintenance(name, policy, a, b, c, d);
  }
}

/** A commit on the fast path. The waiter gets its response, or "Timeout" after the deadline. */
class GuardedCommit implements CommitWaiter, Watched {
  ticks = 0;
  readonly what = "commit";
  private isLate = false;

  constructor(
    private readonly guard: GuardedDrive,
    private readonly key: ObjectPath,
    private readonly waiter: CommitWaiter,
    readonly startedMs: number,
  ) {}

  onResponded(outcome: DriveOutcome<CommitResponse>): void {
    this.guard.ended(this, outcome, this);
    this.guard.trace(this.what, this.key, this.startedMs, outcome);
    if (!this.isLate) this.waiter.onResponded(outcome);
  }

  late(): void {
    this.isLate = true;
    this.waiter.onResponded(this.guard.hung(this.what, this));
  }
}
