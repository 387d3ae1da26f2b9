/**
 * The state of healing in the whole store, from all nodes' reports and the drives' key indexes. Every node returns the
 * same result. Source: docs/reference/admin.md §3.6.
 */
import type { StatusFacts } from "#base/observe/status/status-summary.ts";
import { bucketNames, bucketUsage, SUMMED_AT_ONCE, totalUsage } from "#store/erasure/list/bucket-usage.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { pollDrives } from "#store/erasure/set/query-drives.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { type DriveReport, type HealReports, type HealSurvey, isBehind } from "./heal-report.ts";
import { type HealWork, NO_WORK, secondsFor } from "./heal-work.ts";

/** On a busy store the slowest drive sometimes misses a write. It gets this long to catch up. */
const CATCH_UP_MS = 30_000;

/** An online drive that is being brought up to date. */
export interface HealingDrive extends HealWork {
  readonly set: ErasureSet;
  readonly position: number;
  readonly isRebuilt: boolean;
  /** Keys that are done or still to do, and the bytes of their objects. 0 = not known. */
  readonly total: number;
  readonly totalBytes: number;
  readonly secondsLeft: number | null;
}

export interface HealStatus {
  /** Names of the nodes that did not respond. Data that only they have is not counted. */
  readonly silentNodes: readonly string[];
  readonly scanned: number;
  /** In rebuild order. Empty unless a drive is offline or being rebuilt. */
  readonly buckets: readonly string[];
  readonly drives: readonly HealingDrive[];
  /** Keys with less than full redundancy. Null: a drive has yet to be compared, or key indexes are incomplete. */
  readonly belowFull: number | null;
  /**
   * The estimated time until the last of `drives` is up to date. Null: a drive is offline, or the speed is not known
   * yet.
   */
  readonly secondsLeft: number | null;
  /** The work that is left, if no fault has caused any of it. */
  readonly routineWork: StatusFacts["routineWork"];
}

interface Contents {
  readonly objects: number;
  readonly bytes: number;
}

/** Collects the reports of all nodes, and returns the heal state of the whole store. */
export async function healStatus(pools: Pools, reports: HealReports): Promise<HealStatus> {
  const survey = await reports.survey();
  const sets = pools.activeSets.map((set) => {
    const behind = survey.drives.filter((drive) => drive.set === set.id && isLagging(set, drive));
    const isShort = !set.drives.every(isOnline) || behind.some(({ needsRebuild }) => needsRebuild);
    return { set, behind, isShort };
  });
  const buckets = sets.some(({ isShort }) => isShort) ? await bucketNames(pools) : [];

  // Where a set has all its drives, only the keys with hints or damage reports lack redundancy.
  const wholeSets = sets.flatMap(({ set, isShort }) => (isShort ? [] : [set.id]));
  const counts = [await reports.countKeys(survey, wholeSets)];

  const drives: HealingDrive[] = [];
  for (const { set, behind, isShort } of sets) {
    const contents = isShort && buckets !== null ? await contentsOf(set, buckets) : null;
    if (isShort) counts.push(contents === null ? null : await lackingIn(set, behind, contents, buckets ?? []));
    else if (behind.some(({ needsComparison }) => needsComparison)) counts.push(null);

    for (const [position, ofDrive] of Map.groupBy(behind, (drive) => drive.position)) {
      if (isOnline(set.drives[position] ?? null)) drives.push({ set, position, ...progressOf(ofDrive, contents) });
    }
  }

  const isAllOnline = pools.activeSets.every((set) => set.drives.every(isOnline));
  return {
    silentNodes: [...new Set(survey.others.flatMap(({ peer, report }) => (report === null ? [peer.name] : [])))],
    scanned: survey.others.reduce((sum, { report }) => sum + (report?.scanned ?? 0), survey.own.scanned),
    buckets: buckets ?? [],
    drives,
    belowFull: counts.reduce((sum, count) => (sum === null || count === null ? null : sum + count)),
    secondsLeft: isAllOnline ? longest(drives.map(({ secondsLeft }) => secondsLeft)) : null,
    routineWork: isAllOnline
      ? routineWorkOf(
          survey,
          sets.flatMap(({ behind }) => behind),
        )
      : undefined,
  };
}

/**
 * Names the work that is left, unless there is none or it may be due to a fault. Damage, an outage and a crash are
 * faults from the first second, because an operator who waits for `safe` may take out the next drive.
 */
export function routineWorkOf({ own, others }: HealSurvey, behind: readonly DriveReport[]): HealStatus["routineWork"] {
  const reports = [own, ...others.map(({ report }) => report)];
  if (reports.some((report) => report === null || report.showsFault)) return undefined;
  if (behind.length === 0 && reports.every((report) => report?.damaged === 0)) return undefined;

  const isRoutine = (drive: DriveReport): boolean => {
    if (drive.needsRebuild || (drive.needsComparison && !drive.isTakenOver)) return false;
    return drive.offlineAgoMs === null && drive.oldestHintMs < CATCH_UP_MS;
  };
  if (!behind.every(isRoutine)) return undefined;

  return behind.some(({ needsComparison }) => needsComparison) ? "takeover" : "recent-writes";
}

/** A single drive is also compared after a crash or a takeover, but has no other drive to lag behind. */
function isLagging(set: ErasureSet, drive: DriveReport): boolean {
  return set.size === 1 ? drive.needsRebuild : isBehind(drive);
}

/** Merges the nodes' reports of one drive. They replay their hints concurrently, so the slowest one counts. */
function progressOf(
  reports: readonly DriveReport[],
  contents: Contents | null,
): Omit<HealingDrive, "set" | "position"> {
  const rebuild = reports.find(({ needsRebuild }) => needsRebuild)?.work;
  if (rebuild !== undefined) {
    const total = contents === null ? 0 : Math.max(contents.objects, rebuild.done);
    const secondsLeft = contents === null ? null : secondsFor(total - rebuild.done, rebuild);
    return { ...rebuild, isRebuilt: true, total, totalBytes: contents?.bytes ?? 0, secondsLeft };
  }

  const sum = (of: (report: DriveReport) => number): number => reports.reduce((all, one) => all + of(one), 0);
  return {
    ...reports.reduce((first, { work }) => (work.ms > first.ms ? work : first), NO_WORK),
    done: sum(({ work }) => work.done),
    failed: sum(({ work }) => work.failed),
    bytes: sum(({ work }) => work.bytes),
    isRebuilt: false,
    total: sum(({ hintCount, work }) => hintCount + work.done),
    totalBytes: 0,
    secondsLeft: longest(reports.map((one) => (one.needsComparison ? null : secondsFor(one.hintCount, one.work)))),
  };
}

function longest(seconds: readonly (number | null)[]): number | null {
  return seconds.reduce((most, one) => (most === null || one === null ? null : Math.max(most, one)), 0);
}

/**
 * Estimates how many objects of a set lack a shard. While a drive is offline, all objects do. During a rebuild, the
 * objects that the emptiest drive's index lacks are counted.
 */
async function lackingIn(
  set: ErasureSet,
  behind: readonly DriveReport[],
  { objects }: Contents,
  buckets: readonly string[],
): Promise<number> {
  if (!set.drives.every(isOnline)) return objects;

  const held = set.drives.map(() => 0);
  for (let at = 0; at < buckets.length; at += SUMMED_AT_ONCE) {
    await pollDrives(
      set,
      (drive) => drive.usageSum(buckets.slice(at, at + SUMMED_AT_ONCE)),
      (position, usage) => {
        if (usage.ok) held[position] = (held[position] ?? 0) + (usage.value?.objects ?? 0);
      },
    );
  }

  return Math.max(0, ...behind.map((one) => (one.needsRebuild ? objects - (held[one.position] ?? 0) : one.hintCount)));
}

/** Sums the usage of these buckets on a set. Returns null if too few drives have a complete index. */
async function contentsOf(set: ErasureSet, buckets: readonly string[]): Promise<Contents | null> {
  const usage = (bucket: string) => bucketUsage([set], bucket, null);
  const { total, isComplete } = await totalUsage({ activeSets: [set], usage }, buckets);
  return isComplete ? total : null;
}
