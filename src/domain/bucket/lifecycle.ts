/**
 * Lifecycle rules of a bucket: computes when an object or upload expires. Times are in ms since 1970. "After n days"
 * means the first midnight UTC after n days. Disabled rules have no effect. `lifecycle-document.ts` parses the rules.
 * Source: docs/reference/s3.md §4.13.
 */
export interface LifecycleFilter {
  readonly prefix: string;
  readonly tags: readonly (readonly [key: string, value: string])[];
  /** Sizes in bytes, exclusive. Null means no limit. */
  readonly largerThan: number | null;
  readonly smallerThan: number | null;
}

export interface LifecycleRule {
  readonly id: string;
  readonly isEnabled: boolean;
  readonly filter: LifecycleFilter;
  readonly expiration: Expiration | null;
  /** Days after which a delete marker without other versions is removed (MinIO's extension). */
  readonly markerDays: number | null;
  readonly noncurrent: { readonly days: number | null; readonly newerKept: number | null } | null;
  /** Days after which an incomplete upload is removed. */
  readonly abortDays: number | null;
  readonly transitions: readonly Transition[];
}

export interface Transition {
  readonly tier: string;
  /** True: it moves noncurrent versions, whose age counts from the time of their successor. */
  readonly isNoncurrent: boolean;
  /** 0 means at once. Ignored if there is a date. */
  readonly days: number;
  readonly dateMs: number | null;
  /** The number of newer noncurrent versions that stay on the drives. */
  readonly newerKept: number;
}

export interface Expiration {
  readonly days: number | null;
  readonly dateMs: number | null;
  /** Whether a delete marker without other versions is removed. */
  readonly loneMarker: boolean;
  /** Whether all versions are removed, not only the current one (MinIO's extension). */
  readonly allVersions: boolean;
}

/** An object to which the rules are applied. */
export interface LifecycleSubject {
  readonly key: string;
  readonly sizeBytes: number;
  /** Null if they are not known. Rules with tags then do not apply. */
  readonly tags: ReadonlyMap<string, string> | null;
  readonly modTimeMs: number;
}

export interface Due {
  readonly atMs: number;
  readonly ruleId: string;
}

const DAY_MS = 86_400_000;

/** The first midnight UTC after `days` days from `fromMs`, in ms since 1970. */
export function dueAfter(fromMs: number, days: number): number {
  return Math.floor((fromMs + (days + 1) * DAY_MS) / DAY_MS) * DAY_MS;
}

/** Returns when the current version expires, and by which rule. Null if it does not expire. */
export function expiryOf(rules: readonly LifecycleRule[], subject: LifecycleSubject): Due | null {
  let first: Due | null = null;
  for (const { id, isEnabled, filter, expiration } of rules) {
    if (!isEnabled || expiration === null || !applies(filter, subject)) continue;

    const { days, dateMs } = expiration;
    const atMs = days === null ? dateMs : dueAfter(subject.modTimeMs, days);
    if (atMs !== null && (first === null || atMs < first.atMs)) first = { atMs, ruleId: id };
  }
  return first;
}

/** Returns when an incomplete upload of this key is removed. Null if it is kept. */
export function abortOf(rules: readonly LifecycleRule[], key: string, initiatedMs: number): Due | null {
  let first: Due | null = null;
  for (const { id, isEnabled, filter, abortDays } of rules) {
    if (!isEnabled || abortDays === null || !key.startsWith(filter.prefix)) continue;

    const atMs = dueAfter(initiatedMs, abortDays);
    if (first === null || atMs < first.atMs) first = { atMs, ruleId: id };
  }
  return first;
}

export function applies(filter: LifecycleFilter, subject: LifecycleSubject): boolean {
  if (!subject.key.startsWith(filter.prefix) || !coversSize(filter, subject.sizeBytes)) return false;
  return filter.tags.every(([key, value]) => subject.tags?.get(key) === value);
}

export function coversSize({ largerThan, smallerThan }: LifecycleFilter, sizeBytes: number): boolean {
  return (largerThan === null || sizeBytes > largerThan) && (smallerThan === null || sizeBytes < smallerThan);
}

/** Whether a rule makes current versions expire. */
export function hasExpiration(rules: readonly LifecycleRule[]): boolean {
  return rules.some(
    (r) => r.isEnabled && r.expiration !== null && (r.expiration.days !== null || r.expiration.dateMs !== null),
  );
}
