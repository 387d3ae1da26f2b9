/**
 * HealJobs: the background jobs that keep the drives of each set complete and intact, and their metrics.
 *
 * Reads and the scanner report damage to heal-queue.ts. hints/ replays the writes that a drive missed, and drives/
 * watches the slots and rebuilds empty drives. scanner.ts checks a sample, and scrub.ts verifies every shard. They
 * heal through repair-key.ts, which records lost versions. sweep.ts removes abandoned uploads. heal-status.ts sums up
 * the backlog of all nodes, and heal-sequences.ts runs `mc admin heal`.
 */
import type { HintFacts } from "#store/erasure/repair/hint-store.ts";
import { countQuarantine } from "#store/erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Job } from "#store/jobs/job.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import type { JobKind, JobRunner } from "#store/jobs/runner.ts";
import { estimatedEndMs } from "#store/jobs/status.ts";
import { COMPARISON, ComparisonJob } from "./comparison.ts";
import type { ManagedSet } from "./drives/managed-set.ts";
import { REBUILD, type RebuildDeps, RebuildJob } from "./drives/rebuild.ts";
import { type BucketDeps, REPLAY, ReplayJob } from "./hints/hint-replay.ts";
import type { OrphanedHints } from "./hints/orphaned-hints.ts";
import { recordNames } from "./lost-records.ts";
import { LOST_REVIEW, LostReviewJob } from "./lost-review.ts";
import type { HealFacts, RoundFacts } from "./metrics.ts";
import type { RepairDeps } from "./repair-key.ts";
import { ScanJob, type ScanSettings, scanKind } from "./scanner.ts";
import { ScrubJob, type ScrubSettings, scrubKind } from "./scrub.ts";
import { SweepJob } from "./sweep.ts";
import { TreeCheck } from "./tree-check.ts";

export type ScannerTotals = Omit<HealFacts["scan"], "sets">;

export interface HealSettings extends ScanSettings, ScrubSettings {}

export interface HealJobsOptions extends RepairDeps {
  readonly store: BucketDeps["store"] & RebuildDeps["store"];
  readonly sets: readonly ManagedSet[];
  readonly settings: HealSettings;
  /** Absent: no other node writes to the drives. */
  readonly left?: OrphanedHints;
}

export class HealJobs {
  readonly replay: JobRunner<ReplayJob>;
  readonly comparison: JobRunner<ComparisonJob>;
  readonly rebuild: JobRunner<RebuildJob>;
  readonly scanner: JobRunner<ScanJob>;
  readonly sweep: JobRunner<SweepJob>;
  /** Null: it is turned off. */
  readonly scrub: JobRunner<ScrubJob> | null;

  /** Adds the jobs to `table`, which starts and stops them. */
  constructor(
    table: JobTable,
    private readonly options: HealJobsOptions,
  ) {
    const { sets, settings } = options;
    const add = <J extends Job>(kind: JobKind, jobOf: (set: ManagedSet) => J): JobRunner<J> =>
      table.add(kind, sets.map(jobOf));

    this.replay = add(
      REPLAY,
      ({ set, hintStore }) =>
        new ReplayJob(set, hintStore, { ...options, onIdle: () => this.comparison.on(set)?.wake() }),
    );
    // Until a missed removal is replayed, the loss of another node leaves the version undecided, and fails listings.
    for (const { set, hintStore } of sets) hintStore.added.listen(() => this.replay.on(set)?.wake());

    this.comparison = add(COMPARISON, ({ set, hintStore }) => {
      const isReplaying = (): boolean => this.replay.on(set)?.isRunning === true;
      return new ComparisonJob(set, hintStore, { ...options, isReplaying });
    });

    this.rebuild = add(REBUILD, (managed) => new RebuildJob(managed, options));

    const checkOf = ({ set, hintStore }: ManagedSet): TreeCheck =>
      new TreeCheck(set, { ...options, hintStore, graceMs: settings.scanGraceMs });
    const scrubOf = (managed: ManagedSet): ScrubJob => new ScrubJob(managed.set, checkOf(managed), settings, options);
    this.scanner = add(scanKind(settings), (managed) => new ScanJob(managed.set, checkOf(managed), settings, options));
    this.scrub = settings.scrubDays > 0 ? add(scrubKind(settings), scrubOf) : null;

    this.sweep = add({ ...scanKind(settings), name: "sweep" }, ({ set }) => new SweepJob(set, settings, options));
    add(LOST_REVIEW, ({ set }) => new LostReviewJob(set, options));
  }

  /** What the scanner has visited, and what it, the scrub and the sweep have removed or corrected. */
  get scanned(): ScannerTotals {
    const checks = [...this.scanner.jobs, ...(this.scrub?.jobs ?? [])].map(({ check }) => check);
    return {
      ...sumOf({ objects: 0, directories: 0, versions: 0, buckets: 0, rounds: 0, damaged: 0 }, this.scanner),
      ...sumOf({ orphans: 0, quarantined: 0, indexRows: 0 }, { jobs: checks }),
      ...sumOf({ uploads: 0, staged: 0 }, this.sweep),
    };
  }

  /** The sum of the running rebuilds. */
  get rebuilt(): { readonly keys: number; readonly healed: number; readonly bytes: number } {
    const jobs = this.rebuild.jobs.filter(({ isActive }) => isActive).map(({ progress }) => ({ totals: progress }));
    return sumOf({ keys: 0, healed: 0, bytes: 0 }, { jobs });
  }

  /** Collects the facts for the metrics. The argument has those that only all nodes together know. */
  async facts({ belowFull, secondsLeft }: Pick<HealFacts, "belowFull" | "secondsLeft">): Promise<HealFacts> {
    const { sets, settings } = this.options;
    const { replay, comparison, scanner, scrub } = this;
    const quarantined = await Promise.all(sets.map(({ set }) => countQuarantine(set)));
    const lost = await Promise.all(sets.map(({ set }) => recordNames(set)));
    const comparisons = comparison.jobs.reduce((sum, job) => sum + job.comparisons, 0);

    return {
      hints: sets.flatMap(({ set, hintStore }) => hintStore.facts().map((facts) => hintFactsOf(set, facts))),
      belowFull,
      secondsLeft,
      replay: { ...sumOf({ settled: 0, failed: 0 }, replay), comparisons },
      scan: { ...this.scanned, sets: progressOf(scanner) },
      scrub:
        scrub === null
          ? null
          : {
              ...sumOf({ objects: 0, bytes: 0, damaged: 0, rounds: 0 }, scrub),
              sets: progressOf(scrub),
              periodDays: settings.scrubDays,
            },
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
  for (const { totals } of jobs) {
    for (const name of Object.keys(sum) as K[]) sum[name] += totals[name];
  }
  return sum;
}

function hintFactsOf(set: ErasureSet, facts: HintFacts): HealFacts["hints"][number] {
  const { position, bytes, keys, oldestMs, isIncomplete } = facts;
  const endpoint = set.drives[position]?.endpoint ?? `pool ${set.poolIndex} set ${set.setIndex} drive ${position}`;
  return { endpoint, bytes, keys, oldestMs, isIncomplete, lateBytes: set.lateness.of(position) };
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
