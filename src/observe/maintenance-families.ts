/**
 * Metrics about hints, scanner, scrub and quarantine, under MinIO's names where it has the same metric (docs/s3.md
 * §6.2), otherwise as `sherd_*`. Times are in seconds since 1970.
 */
import type { Families, Row } from "./metrics/families.ts";

export interface RoundFacts {
  readonly pool: number;
  readonly set: number;
  readonly round: number | null;
  readonly keys: number | null;
  readonly startedMs: number | null;
  /** End of the last complete pass. */
  readonly endedMs: number | null;
  /** Estimated end of the current pass. */
  readonly doneMs: number | null;
}
/** One background job on one set, as this node runs it. */
export interface JobFacts {
  readonly job: string;
  readonly pool: number;
  readonly set: number;
  readonly isRunning: boolean;
  readonly isSuspended: boolean;
  readonly failedKeys: number;
}
/** The current or last pass of the marking job over a set. */
export interface MarkingFacts {
  readonly pool: number;
  readonly set: number;
  readonly keys: number;
  /** Keys that cannot be marked, because their versions lie in several pools. */
  readonly spreadKeys: number;
  readonly isDone: boolean;
}
export interface MaintenanceFacts {
  readonly jobs: readonly JobFacts[];
  /** For the sets whose jobs this node runs. Empty with one pool. */
  readonly marking: readonly MarkingFacts[];
  readonly hints: readonly {
    readonly endpoint: string;
    readonly bytes: number;
    readonly keys: number;
    readonly oldestMs: number | null;
    readonly isIncomplete: boolean;
    /** Memory held for acknowledged writes that this drive has not confirmed yet. */
    readonly lateBytes: number;
  }[];
  /** Keys with less than full redundancy. Null if a drive has yet to be compared. */
  readonly belowFull: number | null;
  /** Estimated time until all drives are up to date. Null if a drive is offline or the rate is unknown. */
  readonly secondsLeft: number | null;
  readonly replay: { readonly settled: number; readonly failed: number; readonly comparisons: number };
  readonly scan: {
    readonly objects: number;
    readonly directories: number;
    readonly versions: number;
    readonly damaged: number;
    readonly orphans: number;
    readonly uploads: number;
    readonly staged: number;
    readonly quarantined: number;
    readonly indexRows: number;
    readonly rounds: number;
    /** Buckets scanned, counted once per set. */
    readonly buckets: number;
    readonly sets: readonly RoundFacts[];
  };
  readonly scrub: {
    readonly objects: number;
    readonly bytes: number;
    readonly damaged: number;
    readonly rounds: number;
    readonly sets: readonly RoundFacts[];
  } | null;
  /** Number of versions that are recorded as lost, in all sets. */
  readonly lost: number;
  /** Number of versions in quarantine. */
  readonly quarantined: number;
}

export function maintenanceFamilies({ gauge, counter }: Families, facts: MaintenanceFacts, nowMs: number): void {
  const hints = (of: (facts: MaintenanceFacts["hints"][number]) => number | null): Row[] =>
    facts.hints.map((hints) => [{ drive: hints.endpoint }, of(hints)]);
  gauge(
    "sherd_drive_hint_bytes",
    "Size of the hints for writes that the drive missed",
    hints((d) => d.bytes),
  );
  gauge(
    "sherd_drive_hint_keys",
    "Keys with writes that the drive missed",
    hints((d) => d.keys),
  );
  gauge(
    "sherd_drive_hint_oldest_seconds",
    "Age of the oldest write that the drive missed",
    hints((d) => (d.oldestMs === null ? 0 : Math.max(0, nowMs - d.oldestMs) / 1000)),
  );
  gauge(
    "sherd_drive_hints_incomplete",
    "1 if the hints are incomplete, so that the drive must be compared with the others",
    hints((d) => (d.isIncomplete ? 1 : 0)),
  );
  gauge(
    "sherd_drive_late_bytes",
    "Memory held for acknowledged writes that the drive has not confirmed yet",
    hints((d) => d.lateBytes),
  );
  gauge(
    "sherd_objects_below_full_redundancy",
    "Keys missing from at least one drive in the cluster (all keys of a set with an offline drive); absent until all drives are compared",
    [[{}, facts.belowFull]],
  );
  gauge(
    "sherd_heal_remaining_seconds",
    "Estimated time until all drives are up to date; absent while a drive is offline or the rate is unknown",
    [[{}, facts.secondsLeft]],
  );
  counter("sherd_hints_replayed_total", "Keys that were brought up to date on drives after a missed write", [
    [{}, facts.replay.settled],
  ]);
  counter("sherd_hints_failed_total", "Failed attempts to bring a key up to date after a missed write", [
    [{}, facts.replay.failed],
  ]);
  counter("sherd_drive_comparisons_total", "Comparisons of all drives of a set by their indexes", [
    [{}, facts.replay.comparisons],
  ]);
  gauge("sherd_lost_versions", "Versions of the whole store with too few shards to be read", [[{}, facts.lost]]);
  gauge("sherd_quarantine_versions", "Versions quarantined because too few drives have them", [
    [{}, facts.quarantined],
  ]);
  jobFamilies(gauge, facts.jobs);
  markingFamilies(gauge, facts.marking);
  scanFamilies({ gauge, counter }, facts.scan);
  if (facts.scrub !== null) scrubFamilies({ gauge, counter }, facts.scrub);
}

function markingFamilies(gauge: Families["gauge"], sets: readonly MarkingFacts[]): void {
  const each = (field: keyof MarkingFacts): Row[] =>
    sets.map((one) => [{ pool: String(one.pool), set: String(one.set) }, Number(one[field])]);
  gauge("sherd_pool_marking_done", "1 if the set's keys are marked, so that they need no other pool", each("isDone"));
  gauge("sherd_pool_marking_keys", "Keys that the marking job has visited in its current or last pass", each("keys"));
  gauge(
    "sherd_pool_marking_spread_keys",
    "Keys that need all pools, because their versions lie in several",
    each("spreadKeys"),
  );
}

function jobFamilies(gauge: Families["gauge"], jobs: readonly JobFacts[]): void {
  const each = (of: (job: JobFacts) => number | boolean): Row[] =>
    jobs.map((one) => [{ name: one.job, pool: String(one.pool), set: String(one.set) }, Number(of(one))]);
  gauge(
    "sherd_job_running",
    "1 if this node is running the background job on the set",
    each((j) => j.isRunning),
  );
  gauge(
    "sherd_job_suspended",
    "1 if the job is suspended, usually for lack of a quorum",
    each((j) => j.isSuspended),
  );
  gauge(
    "sherd_job_failed_keys",
    "Keys on which the job failed and which it will retry",
    each((j) => j.failedKeys),
  );
}

function scanFamilies({ gauge, counter }: Families, scan: MaintenanceFacts["scan"]): void {
  counter("minio_node_scanner_objects_scanned", "Objects scanned", [[{}, scan.objects]]);
  counter("minio_node_scanner_versions_scanned", "Versions scanned", [[{}, scan.versions]]);
  counter("minio_node_scanner_directories_scanned", "Directories scanned", [[{}, scan.directories]]);
  for (const what of ["started", "finished"])
    counter(`minio_node_scanner_bucket_scans_${what}`, "Buckets scanned, counted once per set", [[{}, scan.buckets]]);
  counter("sherd_scanner_rounds_total", "Completed scanner passes", [[{}, scan.rounds]]);
  counter("sherd_scanner_damaged_total", "Damaged objects that the scanner queued for healing", [[{}, scan.damaged]]);
  counter("sherd_scanner_index_rows_corrected_total", "Incorrect key index rows that the scanner corrected", [
    [{}, scan.indexRows],
  ]);
  counter("sherd_scanner_removed_total", "Orphaned data, abandoned uploads and staging files removed", [
    [{ what: "data" }, scan.orphans],
    [{ what: "upload" }, scan.uploads],
    [{ what: "staging" }, scan.staged],
  ]);
  counter("sherd_scanner_quarantined_total", "Parts of versions moved to quarantine", [[{}, scan.quarantined]]);
  roundFamilies(gauge, "sherd_scanner", scan.sets);
}

function scrubFamilies(
  { gauge, counter }: Families,
  scrub: { objects: number; bytes: number; damaged: number; rounds: number; sets: readonly RoundFacts[] },
): void {
  counter("sherd_scrub_objects_total", "Objects whose shards were read and verified", [[{}, scrub.objects]]);
  counter("sherd_scrub_bytes_total", "Bytes of shards read and verified", [[{}, scrub.bytes]]);
  counter("sherd_scrub_damaged_total", "Objects in which the scrub found corrupt or missing shards", [
    [{}, scrub.damaged],
  ]);
  counter("sherd_scrub_rounds_total", "Completed scrub passes", [[{}, scrub.rounds]]);
  roundFamilies(gauge, "sherd_scrub", scrub.sets);
}

function roundFamilies(gauge: Families["gauge"], name: string, sets: readonly RoundFacts[]): void {
  const each = (of: (set: RoundFacts) => number | null): Row[] =>
    sets.map((set) => [{ pool: String(set.pool), set: String(set.set) }, of(set)]);
  const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1000);
  gauge(
    `${name}_round`,
    "Number of the current pass",
    each((s) => s.round),
  );
  gauge(
    `${name}_round_objects`,
    "Objects visited in the current pass",
    each((s) => s.keys),
  );
  gauge(
    `${name}_round_started_seconds`,
    "Start of the current pass, as a Unix timestamp",
    each((s) => seconds(s.startedMs)),
  );
  gauge(
    `${name}_last_round_ended_seconds`,
    "End of the last complete pass, as a Unix timestamp",
    each((s) => seconds(s.endedMs)),
  );
  gauge(
    `${name}_round_done_seconds`,
    "Estimated end of the current pass, as a Unix timestamp",
    each((s) => seconds(s.doneMs)),
  );
}
