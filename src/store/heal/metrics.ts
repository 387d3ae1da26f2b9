/**
 * Metrics about repairs, hints, scanner, scrub and quarantine, under MinIO's names where it has the same metric
 * (docs/reference/s3.md §6.2), otherwise as `sherd_*`. Times are in seconds since 1970.
 */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { HealQueue } from "./heal-queue.ts";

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

export interface HealFacts {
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
    readonly periodDays: number;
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

export interface HealSources {
  facts(): Promise<HealFacts>;
  /** The sum of the running rebuilds. */
  rebuilt(): { readonly keys: number; readonly healed: number; readonly bytes: number };
  readonly queue: Pick<HealQueue, "length" | "healed" | "failed" | "dropped" | "healedMs">;
  readonly clock: Pick<Clock, "nowMs">;
}

export function addHealMetrics(metrics: Metrics, sources: HealSources): void {
  metrics.add("node", async (families) => {
    repairFamilies(families, sources);

    const facts = await sources.facts();
    const nowMs = sources.clock.nowMs();
    redundancyFamilies(families, facts, nowMs);
    scanFamilies(families, facts.scan);
    if (facts.scrub !== null) scrubFamilies(families, facts.scrub);

    const scanned = facts.scan.sets.flatMap(({ endedMs }) => endedMs ?? []);
    const scannedMs = scanned.length === 0 ? null : Math.max(...scanned);
    lastActivityFamilies(families, { scannedMs, healedMs: sources.queue.healedMs }, nowMs);
  });
}

function repairFamilies({ gauge, counter }: Families, sources: HealSources): void {
  const { length, healed, failed, dropped } = sources.queue;
  counter("minio_heal_objects_total", "Objects for which a heal was attempted", [[{}, healed + failed]]);
  counter("minio_heal_objects_heal_total", "Objects repaired", [[{}, healed]]);
  counter("minio_heal_objects_errors_total", "Objects whose repair failed", [[{}, failed]]);
  gauge("sherd_heal_queue_length", "Damaged keys waiting to be healed", [[{}, length]]);
  counter("sherd_heal_dropped_total", "Damage reports dropped because the heal queue was full", [[{}, dropped]]);

  const rebuilt = sources.rebuilt();
  gauge("sherd_rebuild_objects", "Objects examined by the current drive rebuild; 0 if none is running", [
    [{}, rebuilt.keys],
  ]);
  gauge("sherd_rebuild_objects_written", "Objects that the rebuild has written to drives", [[{}, rebuilt.healed]]);
  gauge("sherd_rebuild_bytes", "Bytes that the rebuild has written to drives", [[{}, rebuilt.bytes]]);
}

function redundancyFamilies({ gauge, counter }: Families, facts: HealFacts, nowMs: number): void {
  const hints = (of: (drive: HealFacts["hints"][number]) => number | null): MetricRow[] =>
    facts.hints.map((drive) => [{ drive: drive.endpoint }, of(drive)]);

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
}

function scanFamilies({ gauge, counter }: Families, scan: HealFacts["scan"]): void {
  counter("minio_node_scanner_objects_scanned", "Objects scanned", [[{}, scan.objects]]);
  counter("minio_node_scanner_versions_scanned", "Versions scanned", [[{}, scan.versions]]);
  counter("minio_node_scanner_directories_scanned", "Directories scanned", [[{}, scan.directories]]);
  for (const what of ["started", "finished"]) {
    counter(`minio_node_scanner_bucket_scans_${what}`, "Buckets scanned, counted once per set", [[{}, scan.buckets]]);
  }

  counter("sherd_scanner_rounds_total", "Completed scanner passes, each over a sample of a set", [[{}, scan.rounds]]);
  counter("sherd_scanner_damaged_total", "Damaged objects that the scanner queued for healing", [[{}, scan.damaged]]);
  counter(
    "sherd_scanner_index_rows_corrected_total",
    "Incorrect key index rows that the scanner or the scrub corrected",
    [[{}, scan.indexRows]],
  );
  counter("sherd_scanner_removed_total", "Orphaned data, abandoned uploads and staging files removed", [
    [{ what: "data" }, scan.orphans],
    [{ what: "upload" }, scan.uploads],
    [{ what: "staging" }, scan.staged],
  ]);
  counter("sherd_scanner_quarantined_total", "Parts of versions moved to quarantine", [[{}, scan.quarantined]]);
  roundFamilies(gauge, "sherd_scanner", scan.sets);
}

function scrubFamilies({ gauge, counter }: Families, scrub: NonNullable<HealFacts["scrub"]>): void {
  counter("sherd_scrub_objects_total", "Objects whose shards were read and verified", [[{}, scrub.objects]]);
  counter("sherd_scrub_bytes_total", "Bytes of shards read and verified", [[{}, scrub.bytes]]);
  counter("sherd_scrub_damaged_total", "Objects in which the scrub found corrupt or missing shards", [
    [{}, scrub.damaged],
  ]);
  counter("sherd_scrub_rounds_total", "Completed scrub passes", [[{}, scrub.rounds]]);
  gauge("sherd_scrub_period_seconds", "Time in which the scrub should verify every shard once", [
    [{}, scrub.periodDays * 86_400],
  ]);
  roundFamilies(gauge, "sherd_scrub", scrub.sets);
}

function roundFamilies(gauge: Families["gauge"], name: string, sets: readonly RoundFacts[]): void {
  const each = (of: (set: RoundFacts) => number | null): MetricRow[] =>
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
    "End of the last finished pass, as a Unix timestamp",
    each((s) => seconds(s.endedMs)),
  );
  gauge(
    `${name}_round_done_seconds`,
    "Estimated end of the current pass, as a Unix timestamp",
    each((s) => seconds(s.doneMs)),
  );
}

/**
 * Adds the metrics for the time since the last scan and the last heal. Times are in ms since the Unix epoch, or null if
 * there has been no activity since startup.
 */
function lastActivityFamilies(
  { gauge }: Families,
  { scannedMs, healedMs }: { readonly scannedMs: number | null; readonly healedMs: number | null },
  nowMs: number,
): void {
  const since = (ms: number | null): MetricRow[] => [[{}, ms === null ? null : Math.max(0, nowMs - ms) * 1_000_000]];
  gauge("minio_usage_last_activity_nano_seconds", "Time since the scanner last finished a pass", since(scannedMs));
  gauge("sherd_scanner_last_activity_seconds", "Time since the scanner last finished a pass", [
    [{}, scannedMs === null ? null : (nowMs - scannedMs) / 1000],
  ]);
  gauge("minio_heal_time_last_activity_nano_seconds", "Time since an object was last healed", since(healedMs));
}
