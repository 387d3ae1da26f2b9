/** MaintenanceJobs: the table of background jobs of a node. A new job is one file, and one row here (ADR 0060). */
import { Semaphore } from "../core/semaphore.ts";
import type { HintFacts } from "../erasure/repair/hint-store.ts";
import { countQuarantine } from "../erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Job } from "../jobs/job.ts";
import { type JobKind, JobRunner, type RunnerDeps } from "../jobs/runner.ts";
import { estimatedEndMs } from "../jobs/status.ts";
import { MARKING, MarkJob } from "../move/mark-job.ts";
import { KeyTurns, type TurnsDeps } from "../move/move-pacer.ts";
import { MOVE, type MoveDeps, MoveJob, type MoveSettings, STREAMS_MAX } from "../move/mover.ts";
import type { Loop } from "../observe/loops.ts";
import type { JobFacts, MaintenanceFacts, RoundFacts } from "../observe/maintenance-families.ts";
import { COMPARISON, ComparisonJob } from "./comparison.ts";
import type { ManagedSet } from "./drives/managed-set.ts";
import { REBUILD, RebuildJob } from "./drives/rebuild.ts";
import { REPLAY, ReplayJob } from "./hints/hint-replay.ts";
import type { OrphanedHints } from "./hints/orphaned-hints.ts";
import { recordNames } from "./lost-records.ts";
import { LOST_REVIEW, LostReviewJob } from "./lost-review.ts";
import type { RepairDeps } from "./repair-key.ts";
import { noScannerTotals, ScanJob, type ScannerTotals, type ScanSettings, scanKind } from "./scanner.ts";
import { ScrubJob, type ScrubSettings, scrubKind } from "./scrub.ts";

export interface MaintenanceSettings extends ScanSettings, ScrubSettings, MoveSettings {}

export interface MaintenanceJobsOptions extends RunnerDeps, RepairDeps {
  readonly sets: readonly ManagedSet[];
  readonly settings: MaintenanceSettings;
  /** Absent: no other node writes to the drives. */
  readonly left?: OrphanedHints;
  /** Absent: no keys are moved between pools. */
  readonly moving?: Pick<MoveDeps, "pools" | "layoutStore"> & Pick<TurnsDeps, "threadCpuMs">;
}

export class MaintenanceJobs {
  readonly replay: JobRunner<ReplayJob>;
  readonly comparison: JobRunner<ComparisonJob>;
  readonly rebuild: JobRunner<RebuildJob>;
  readonly scanner: JobRunner<ScanJob>;
  /** Null: it is turned off. */
  readonly scrub: JobRunner<ScrubJob> | null;
  /** Null: the store has one pool. */
  private readonly marking: JobRunner<MarkJob> | null = null;
  private readonly runners: JobRunner<Job>[] = [];
  private readonly workers: Pick<Loop, "start" | "stop">[] = [];

  constructor(private readonly options: MaintenanceJobsOptions) {
    const { settings } = options;
    this.replay = this.add(
      REPLAY,
      ({ set, hintStore }) =>
        new ReplayJob(set, hintStore, { ...options, onIdle: () => this.comparison.on(set)?.wake() }),
    );
    // Until a missed removal is replayed, the loss of another node leaves the version undecided, and fails listings.
    for (const { set, hintStore } of options.sets) hintStore.added.listen(() => this.replay.on(set)?.wake());
    this.comparison = this.add(COMPARISON, ({ set, hintStore }) => {
      const isReplaying = (): boolean => this.replay.on(set)?.isRunning === true;
      return new ComparisonJob(set, hintStore, { ...options, isReplaying });
    });
    this.rebuild = this.add(REBUILD, (managed) => new RebuildJob(managed, options));
    this.scanner = this.add(scanKind(settings), ({ set, hintStore }) => new ScanJob(set, hintStore, settings, options));
    this.scrub =
      settings.scrubDays > 0 ? this.add(scrubKind(settings), ({ set }) => new ScrubJob(set, settings, options)) : null;
    this.add(LOST_REVIEW, ({ set }) => new LostReviewJob(set, options));
    const { moving } = options;
    if (moving === undefined || moving.pools.options.pools.length === 1) return;
    const streams = new Semaphore(STREAMS_MAX);
    const turns = new KeyTurns({ ...options, ...moving, clock: options.clockOf(MOVE.name) });
    const mover = this.add(MOVE, ({ set }) => new MoveJob(set, { ...options, ...moving, streams, turns }));
    const marking = this.add(MARKING, ({ set }) => new MarkJob(set, { pools: moving.pools, log: options.log }));
    this.marking = marking;
    moving.pools.layout.changes.listen(() => {
      mover.wake();
      marking.wake();
    });
  }

  /** Registers a job. Those that need more than the drives are added from outside, before `start`. */
  add<J extends Job>(kind: JobKind, jobOf: (set: ManagedSet) => J): JobRunner<J> {
    const runner = new JobRunner(kind, this.options.sets.map(jobOf), this.options);
    this.runners.push(runner);
    return runner;
  }

  /** Registers a worker that belongs to no set. It is started and stopped with the jobs. */
  addWorker(worker: Pick<Loop, "start" | "stop">): void {
    this.workers.push(worker);
  }

  start(): void {
    for (const runner of [...this.runners, ...this.workers]) runner.start();
  }
  async stop(): Promise<void> {
    await Promise.all([...this.runners, ...this.workers].map((runner) => runner.stop()));
  }

  /** Called when this node has gained the lease of a set. */
  leaseAcquired(): void {
    for (const runner of this.runners) if (runner.kind.scope === "leased") runner.wake();
  }
  /** Called when a drive is back online: suspended jobs resume, and repairs end their backoff. */
  driveReturned(): void {
    for (const runner of this.runners) runner.wake(runner.kind.scope === "leased" ? undefined : "forced");
  }

  get scanned(): ScannerTotals {
    return sumOf(noScannerTotals(), this.scanner);
  }

  /** The sum of the running rebuilds. */
  get rebuilt(): { readonly keys: number; readonly healed: number; readonly bytes: number } {
    const jobs = this.rebuild.jobs.filter(({ isActive }) => isActive).map(({ progress }) => ({ totals: progress }));
    return sumOf({ keys: 0, healed: 0, bytes: 0 }, { jobs });
  }

  /** Collects the facts for the metrics. The argument has those that only all nodes together know. */
  async facts({
    belowFull,
    secondsLeft,
  }: Pick<MaintenanceFacts, "belowFull" | "secondsLeft">): Promise<MaintenanceFacts> {
    const { sets } = this.options;
    const { replay, comparison, scanner, scrub } = this;
    const quarantined = await Promise.all(sets.map(({ set }) => countQuarantine(set)));
    const lost = await Promise.all(sets.map(({ set }) => recordNames(set)));
    const comparisons = comparison.jobs.reduce((sum, job) => sum + job.comparisons, 0);
    return {
      hints: sets.flatMap(({ set, hintStore }) => hintStore.facts().map((facts) => hintFactsOf(set, facts))),
      belowFull,
      secondsLeft,
      jobs: this.runners.flatMap(factsOf),
      marking: this.marking?.loops.flatMap(({ job, status }) => (status && job.factsOf(status)) ?? []) ?? [],
      replay: { ...sumOf({ settled: 0, failed: 0 }, replay), comparisons },
      scan: { ...this.scanned, sets: progressOf(scanner) },
      scrub:
        scrub === null
          ? null
          : { ...sumOf({ objects: 0, bytes: 0, damaged: 0, rounds: 0 }, scrub), sets: progressOf(scrub) },
      lost: lost.reduce((sum, { names }) => sum + names.length, 0),
      quarantined: quarantined.reduce((sum, count) => sum + count, 0),
    };
  }
}

/** Adds the totals of all sets to `sum`. */
function sumOf<K extends string>(
  sum: Record<K, number>,
  { jobs }: { readonly jobs: readonly { readonly totals: Record<NoInfer<K>, number> }[] },
): Record<K, number> {
  for (const { totals } of jobs) for (const name of Object.keys(sum) as K[]) sum[name] += totals[name];
  return sum;
}

function hintFactsOf(set: ErasureSet, facts: HintFacts): MaintenanceFacts["hints"][number] {
  const { position, bytes, keys, oldestMs, isIncomplete } = facts;
  const endpoint = set.drives[position]?.endpoint ?? `pool ${set.poolIndex} set ${set.setIndex} drive ${position}`;
  return { endpoint, bytes, keys, oldestMs, isIncomplete, lateBytes: set.lateness.of(position) };
}

function factsOf({ kind, loops }: JobRunner<Job>): JobFacts[] {
  return loops.map(({ job: { set }, status, isRunning, error }) => ({
    job: kind.name,
    pool: set.poolIndex,
    set: set.setIndex,
    isRunning,
    isSuspended: error !== "",
    failedKeys: status === null ? 0 : status.failed.length + status.dropped,
  }));
}

/** Converts the rounds for the metrics. Fields of a round that has not been loaded are null. */
function progressOf({ loops }: JobRunner<Job>): RoundFacts[] {
  return loops.map(({ job: { set }, status }) => {
    const at = status?.round === 0 ? null : status;
    return {
      pool: set.poolIndex,
      set: set.setIndex,
      round: at?.round ?? null,
      keys: at?.keys ?? null,
      startedMs: at?.startedMs ?? null,
      endedMs: at?.endedMs ?? at?.lastEndedMs ?? null,
      doneMs: at === null ? null : estimatedEndMs(at, set.clock.nowMs()),
    };
  });
}
