/**
 * planKey decides what a bucket's lifecycle rules do to one key. It is pure, and shared by the search in the key index,
 * the decision under the key's lock and the dry run, so that the three cannot disagree (ADR 0095).
 */
import { compareKeys } from "#base/core/key-order.ts";
import { coversSize, dueAfter, type LifecycleFilter, type LifecycleRule, type Transition } from "./lifecycle.ts";
import { TagIndex } from "./tag-index.ts";

export interface PlannedVersion {
  readonly versionId: string;
  readonly modTimeMs: number;
  readonly isDeleteMarker: boolean;
  /** As the client sent it. */
  readonly sizeBytes: number;
  /** URL-encoded, as in `x-amz-tagging`. */
  readonly tagging: string;
  /** It must not be removed: it is under retention or legal hold, or unsent. The key index does not know it. */
  readonly isHeld?: boolean;
  /** Its data stay on the drives: a replication target still lacks it, or it is under COMPLIANCE retention. */
  readonly staysLocal?: boolean;
  /** The name of the tier, if the data are in one. */
  readonly storageClass?: string;
}

type StepAction =
  /** Does what a DELETE without a version id does. */
  | "expire"
  | "remove-noncurrent"
  /** Removes a delete marker that is the key's only version. */
  | "remove-marker"
  /** ExpiredObjectAllVersions or DelMarkerExpiration. */
  | "remove-all";

export interface LifecycleStep {
  readonly action: StepAction;
  readonly version: PlannedVersion;
  readonly ruleId: string;
}

export interface KeyPlan {
  /** Oldest version first, so that stopping after any step uncovers no older version. */
  readonly steps: readonly LifecycleStep[];
  /** What is due, but must wait because of a hold. */
  readonly held: readonly LifecycleStep[];
}

const NOTHING: KeyPlan = { steps: [], held: [] };

/**
 * Plans the lifecycle steps that are due for a key. `versions` are all versions that clients can see, newest first.
 * `nowMs` is in ms since 1970.
 */
export function planKey(
  allRules: readonly LifecycleRule[],
  key: string,
  versions: readonly PlannedVersion[],
  nowMs: number,
): KeyPlan {
  const [latest] = versions;
  const rules = allRules.filter(({ isEnabled, filter }) => isEnabled && key.startsWith(filter.prefix));
  if (latest === undefined || rules.length === 0) return NOTHING;

  const planner = new Planner(rules, TagIndex.of(allRules), nowMs);
  const wipe = planner.find(latest, (rule) => planner.endsKey(rule, latest));
  if (wipe !== undefined) {
    const all = versions
      .map((version): LifecycleStep => ({ action: "remove-all", version, ruleId: wipe.id }))
      .reverse();
    if (!versions.some(({ isHeld }) => isHeld)) return { steps: all, held: [] };
    planner.held.push(...all.filter(({ version }) => version.isHeld));
  }

  for (let at = versions.length - 1; at > 0; at--) {
    const successorMs = (versions[at - 1] as PlannedVersion).modTimeMs;
    planner.add("remove-noncurrent", versions[at] as PlannedVersion, (rule) =>
      planner.endsNoncurrent(rule, at - 1, successorMs),
    );
  }

  if (!latest.isDeleteMarker) {
    planner.add("expire", latest, (rule) => planner.endsCurrent(rule, latest));
  } else if (planner.steps.length === versions.length - 1) {
    planner.add("remove-marker", latest, (rule) => planner.expiresSoleMarker(rule, latest));
  }

  const { steps, held } = planner;
  if (held.length < 2) return { steps, held };

  const oncePerVersion = new Map(held.map((step) => [step.version, step]));
  return { steps, held: [...oncePerVersion.values()] };
}

export interface Move {
  readonly version: PlannedVersion;
  readonly tier: string;
  readonly ruleId: string;
  /** Since when it is due, in ms since 1970. */
  readonly dueMs: number;
}

/** The versions that are due for a tier. Arguments as for `planKey`. Those that it removes or expires are left out. */
export function planMoves(
  allRules: readonly LifecycleRule[],
  key: string,
  versions: readonly PlannedVersion[],
  nowMs: number,
): Move[] {
  const rules = allRules.filter(
    (rule) => rule.isEnabled && rule.transitions.length > 0 && key.startsWith(rule.filter.prefix),
  );
  if (rules.length === 0) return [];

  const planner = new Planner(rules, TagIndex.of(allRules), nowMs);
  const removed = new Set(planKey(allRules, key, versions, nowMs).steps.map(({ version }) => version));

  return versions.flatMap((version, at) => {
    const isLocal = /^(?:STANDARD|REDUCED_REDUNDANCY)$/.test(version.storageClass ?? "STANDARD");
    if (!isLocal || version.isDeleteMarker || version.staysLocal || removed.has(version)) return [];

    const sinceMs = (versions[at - 1] ?? version).modTimeMs;
    const dueMsOf = ({ days, dateMs }: Transition): number => dateMs ?? (days === 0 ? 0 : dueAfter(sinceMs, days));
    const isDue = (transition: Transition): boolean =>
      (transition.isNoncurrent ? at > transition.newerKept : at === 0) && dueMsOf(transition) <= nowMs;

    const rule = planner.find(version, ({ transitions }) => transitions.some(isDue));
    const due = rule?.transitions.find(isDue);
    if (rule === undefined || due === undefined) return [];
    return [{ version, tier: due.tier, ruleId: rule.id, dueMs: Math.max(sinceMs, dueMsOf(due)) }];
  });
}

/** Whether a write can make this rule due immediately, instead of at some later midnight. */
export function actsAtOnce(rule: LifecycleRule, nowMs: number): boolean {
  return atOnceFromMs(rule) <= nowMs;
}

/** From when `actsAtOnce` holds, in ms since 1970. -Infinity = always, Infinity = never. */
export function atOnceFromMs({ isEnabled, expiration, noncurrent, transitions }: LifecycleRule): number {
  if (!isEnabled) return Infinity;
  // A new version also pushes an old one beyond NewerNoncurrentVersions.
  if (expiration?.loneMarker === true || noncurrent?.newerKept != null) return -Infinity;

  let fromMs = expiration?.dateMs ?? Infinity;
  for (const { days, dateMs } of transitions) fromMs = Math.min(fromMs, dateMs ?? (days === 0 ? -Infinity : Infinity));
  return fromMs;
}

/** The fewest prefixes that cover these. They are in byte order, and none starts with another. */
export function mergedPrefixes(prefixes: readonly string[]): string[] {
  const sorted = prefixes.toSorted(compareKeys);
  const merged: string[] = [];
  for (const prefix of sorted) {
    if (merged.length === 0 || !prefix.startsWith(merged.at(-1) as string)) merged.push(prefix);
  }
  return merged;
}

class Planner {
  readonly steps: LifecycleStep[] = [];
  readonly held: LifecycleStep[] = [];
  /** Of the version that was looked at last. */
  private tagged: { readonly tagging: string; readonly met: ReadonlySet<LifecycleFilter> } | null = null;

  /** Creates the planner for one key, from the rules whose prefix the key has. */
  constructor(
    private readonly rules: readonly LifecycleRule[],
    private readonly tagIndex: TagIndex,
    private readonly nowMs: number,
  ) {}

  find(version: PlannedVersion, isDue: (rule: LifecycleRule) => boolean): LifecycleRule | undefined {
    return this.rules.find((rule) => isDue(rule) && this.matches(rule.filter, version));
  }

  add(action: StepAction, version: PlannedVersion, isDue: (rule: LifecycleRule) => boolean): void {
    const rule = this.find(version, isDue);
    if (rule === undefined) return;

    const list = version.isHeld ? this.held : this.steps;
    list.push({ action, version, ruleId: rule.id });
  }

  endsKey({ markerDays, expiration }: LifecycleRule, { isDeleteMarker, modTimeMs }: PlannedVersion): boolean {
    if (isDeleteMarker) return this.isOver(modTimeMs, markerDays);
    return expiration?.allVersions === true && this.isOver(modTimeMs, expiration.days);
  }

  /**
   * Returns whether a rule expires a noncurrent version that has `newer` newer noncurrent versions. A version's age
   * counts from the time of its successor.
   */
  endsNoncurrent({ noncurrent }: LifecycleRule, newer: number, successorMs: number): boolean {
    if (noncurrent === null || newer < (noncurrent.newerKept ?? 0)) return false;
    return noncurrent.days === null || this.isOver(successorMs, noncurrent.days);
  }

  endsCurrent({ expiration }: LifecycleRule, { modTimeMs }: PlannedVersion): boolean {
    if (expiration === null) return false;
    return expiration.dateMs === null ? this.isOver(modTimeMs, expiration.days) : expiration.dateMs <= this.nowMs;
  }

  expiresSoleMarker({ expiration }: LifecycleRule, { modTimeMs }: PlannedVersion): boolean {
    return expiration !== null && (expiration.loneMarker || this.isOver(modTimeMs, expiration.days));
  }

  private isOver(fromMs: number, days: number | null): boolean {
    return days !== null && dueAfter(fromMs, days) <= this.nowMs;
  }

  /** Returns whether a version meets a filter's sizes and tags. A delete marker matches no tag and every size. */
  private matches(filter: LifecycleFilter, { isDeleteMarker, sizeBytes, tagging }: PlannedVersion): boolean {
    if (isDeleteMarker) return filter.tags.length === 0;
    if (!coversSize(filter, sizeBytes)) return false;
    if (filter.tags.length === 0) return true;

    if (this.tagged?.tagging !== tagging) this.tagged = { tagging, met: this.tagIndex.metBy(tagging) };
    return this.tagged.met.has(filter);
  }
}
