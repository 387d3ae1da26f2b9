/**
 * Finds how sites of MinIO have drifted apart since their takeover, and whether the merge rules of the records would
 * settle that correctly (ADR 0079). They do if one site has made a change and the other none. Pure.
 */
import { z } from "zod";
import { documentName } from "#domain/iam/iam-state.ts";
import { BUCKET_PREFIX, parseField } from "./bucket-fields.ts";
import { MinioPeer } from "./minio-state.ts";
import { outranks, RecordEntry } from "./records.ts";

/** `meaning` is null for a removal, and for a document without effect. */
const DatedRecord = z.object({
  subject: z.string(),
  field: z.string(),
  meaning: z.string().nullable(),
  entry: RecordEntry,
});
export type DatedRecord = z.infer<typeof DatedRecord>;

/** What a site that MinIO had joined tells before it joins again. */
export const TakeoverHistory = z.object({
  /** Since when it records its changes, in ms since 1970. */
  sinceMs: z.int(),
  /** Those that have not joined it again. */
  peers: z.array(MinioPeer),
  /** Each bucket, with the ids of the sites for which it has a rule of MinIO. */
  buckets: z.array(z.object({ name: z.string(), sharedWith: z.array(z.string()) })),
  /** Identities without sessions, and the settings of buckets. */
  records: z.array(DatedRecord),
});
export type TakeoverHistory = z.infer<typeof TakeoverHistory>;

export interface DriftingSite {
  readonly id: string;
  readonly name: string;
  readonly takeover: TakeoverHistory;
}

/** "merged": joining applies it to the other site. "conflict": only the operator knows which site is right. */
export interface Drift {
  readonly kind: "merged" | "conflict";
  readonly text: string;
}

interface Side {
  readonly site: DriftingSite;
  readonly record: DatedRecord;
}

/** All differences between two sites. */
export function driftBetween(one: DriftingSite, other: DriftingSite): Drift[] {
  const drifts = [...bucketDrift(one, other), ...bucketDrift(other, one)];

  const ours = comparable(one, other);
  const theirs = comparable(other, one);
  for (const [key, side] of ours) {
    const counterpart = theirs.get(key);
    if (side.record.meaning === (counterpart?.record.meaning ?? null)) continue;
    drifts.push(counterpart === undefined ? driftOfOne(side, other) : driftOfBoth(side, counterpart));
  }

  for (const [key, side] of theirs) {
    if (!ours.has(key) && side.record.meaning !== null) drifts.push(driftOfOne(side, one));
  }
  return drifts;
}

/** Names a subject for an operator, such as `user "alice"`. */
export function subjectText(subject: string): string {
  const document = documentName(subject);
  if (document === null) return `bucket "${subject.slice(BUCKET_PREFIX.length)}"`;

  const name = JSON.stringify(document.name);
  if (document.type === "mapping") return `policy list of ${document.kind === "group" ? "group" : "user"} ${name}`;
  if (document.type === "identity") return `${document.kind === "user" ? "user" : "access key"} ${name}`;
  return `${document.type} ${name}`;
}

/**
 * Describes the buckets of `site` that `other` lacks or does not share. MinIO made its rules on all sites, and they end
 * with their bucket. So a rule on only one site shows a removal.
 */
function bucketDrift(site: DriftingSite, other: DriftingSite): Drift[] {
  const theirs = new Map(other.takeover.buckets.map(({ name, sharedWith }) => [name, sharedWith]));
  return site.takeover.buckets.flatMap(({ name, sharedWith }): Drift[] => {
    const counterpart = theirs.get(name);
    if (!sharedWith.includes(other.id)) {
      return counterpart === undefined ? [merged(`bucket "${name}" is copied from ${site.name}`)] : [];
    }

    if (counterpart?.includes(site.id) === true) return [];

    const what = counterpart === undefined ? "was removed" : "was re-created, or has lost MinIO's rule,";
    return [conflict(`bucket "${name}" ${what} on ${other.name}, but not on ${site.name}`)];
  });
}

/** The records of `site`, without the settings of buckets that one of the two lacks. */
function comparable(site: DriftingSite, other: DriftingSite): Map<string, Side> {
  const subjectsOf = ({ takeover }: DriftingSite) => new Set(takeover.buckets.map(({ name }) => BUCKET_PREFIX + name));
  const shared = subjectsOf(site).intersection(subjectsOf(other));

  const records = site.takeover.records.filter(({ subject }) => !isOfBucket(subject) || shared.has(subject));
  return new Map(records.map((record) => [`${record.field} ${record.subject}`, { site, record }]));
}

/**
 * Classifies a value of which `other` has no record. Either it is new, or `other` has removed it while it still ran
 * MinIO.
 */
function driftOfOne({ site, record }: Side, other: DriftingSite): Drift {
  const { timeMs, revocation } = record.entry;
  const ownSinceMs = site.takeover.sinceMs;
  const otherSinceMs = other.takeover.sinceMs;

  // A user who changes his own secret key gets no id, so he cannot undo his removal on the other site.
  const isByAdministrator = isOfBucket(record.subject) ? timeMs > ownSinceMs : Boolean(revocation?.id);
  // The other site was recording when MinIO wrote this, so it would know of a removal.
  const isByLateMinio = otherSinceMs < timeMs && timeMs < ownSinceMs;

  if (isByAdministrator || isByLateMinio) return merged(`${textOf(record)} is copied from ${site.name}`);
  return conflict(`${textOf(record)} is only on ${site.name}, and may have been removed on ${other.name}`);
}

function driftOfBoth(one: Side, other: Side): Drift {
  const isOneAhead = outranks(one.record.entry, other.record.entry);
  const winner = isOneAhead ? one : other;
  const loser = isOneAhead ? other : one;

  const apartSinceMs = Math.min(one.site.takeover.sinceMs, other.site.takeover.sinceMs);
  const isChanged = ({ record }: Side): boolean => record.entry.timeMs > apartSinceMs;
  const what = textOf(winner.record);
  if (!isChanged(winner) || isChanged(loser)) {
    return conflict(`${what} differs on ${one.site.name} and ${other.site.name}`);
  }

  const outcome = winner.record.entry.hash === null ? "removed" : "changed";
  return merged(`${what} is ${outcome} on ${loser.site.name}, as on ${winner.site.name}`);
}

function textOf({ subject, field }: DatedRecord): string {
  return isOfBucket(subject) ? `${parseField(field).name} of ${subjectText(subject)}` : subjectText(subject);
}

function isOfBucket(subject: string): boolean {
  return subject.startsWith(BUCKET_PREFIX);
}

function merged(text: string): Drift {
  return { kind: "merged", text };
}

function conflict(text: string): Drift {
  return { kind: "conflict", text };
}
