/**
 * The data model of site replication, and its merge rules (ADR 0079). Pure.
 *
 * A *subject* is a bucket or one IAM document. Each of its fields is a last-writer-wins register, called a record, in
 * which a revocation wins over other changes. The ledger keeps the hash and the time of each record. The values stay
 * where the server stores them anyway.
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import { lockoutIdOf } from "#domain/iam/revocation.ts";

/** Subjects are spread over this many documents, and sites compare one digest for each. */
export const SHARDS = 64;
/** Older removals are left out of digests, so that sites can drop them independently. */
const REMOVAL_KEPT_MS = 24 * 3_600_000;
/**
 * A shard keeps this many of the older removals too, the latest ones. Without them, a site that is restored from a
 * backup would bring removed users and buckets back to all sites.
 */
export const OLD_REMOVALS_KEPT = 250;
const PENDING_MAX = 4;
/**
 * Entries that are further ahead are ignored, because a change needs a higher time and the numbers end. No wrong clock
 * is that far off: a site whose clock was years ahead keeps such times, and its later revocations must still arrive.
 */
const AHEAD_MS_MAX = 1_000 * 365 * 24 * 3_600_000;

/** The last revocation that a value contains: `id` is the value's `revocationId`. */
const Revocation = z.object({
  id: z.string().max(64),
  /** Its rank. For a restriction that is not its time, but 1 above the revocation that it follows. */
  timeMs: z.int(),
  /** By site: the time of its last revocation that the value was made from. It decides nothing, and is for the log. */
  follows: z.record(z.string(), z.int()).optional(),
});
type Revocation = z.infer<typeof Revocation>;

/** `hash` is null for a removal. `site` made the change, and breaks ties. */
export const RecordEntry = z.object({
  hash: z.string().max(64).nullable(),
  timeMs: z.int(),
  site: z.string().max(64),
  revocation: Revocation.optional(),
  /** Set once every site has had this entry, and only for fields that their source confirms. Digests leave it out. */
  isConfirmed: z.literal(true).optional(),
});
export type RecordEntry = z.infer<typeof RecordEntry>;

export const SubjectState = z.object({
  fields: z.record(z.string(), RecordEntry),
  /**
   * Entries of other sites that are being applied. They are stored first: otherwise a crash after the write would make
   * it look like a new local change, which could override a later one.
   */
  pending: z.record(z.string(), z.array(RecordEntry)).optional(),
  /** For a session: when it ends, and all sites forget it. In ms since 1970. */
  expiresMs: z.number().optional(),
});
export type SubjectState = z.infer<typeof SubjectState>;
export type Subjects = ReadonlyMap<string, SubjectState>;
export const NO_STATE: SubjectState = { fields: {} };

/** The values that a site stores for a subject. A field that is not set is absent. */
export interface Content {
  readonly values: ReadonlyMap<string, string>;
  readonly expiresMs?: number | undefined;
  /** Changes with each revocation, and only then. Undefined for a kind of subject that has no revocations. */
  readonly revocationId?: string | undefined;
  /** Set if only this field has revocations. It has had none while the id is "". */
  readonly revocableField?: string | undefined;
  /** When the values were stored, in ms since 1970, by field. A field whose time is not known is absent. */
  readonly writtenMs?: ReadonlyMap<string, number> | undefined;
}
/** Field -> hash of its value. */
export type Hashes = ReadonlyMap<string, string>;

export interface SubjectWrite {
  readonly subject: string;
  /** Null removes a field. */
  readonly values: ReadonlyMap<string, string | null>;
  /** The subject's state when the write was decided. */
  readonly expected: Hashes;
  /**
   * Set if the write brings a revocation: the subject's `revocationId` when the write was decided. While that stays,
   * the write also replaces what differs from `expected`. Otherwise a party that changes its document faster than a
   * pull takes would keep the revocation out for ever.
   */
  readonly overrides?: string | undefined;
  /** Whether this site has made the write before, and lost it by a restore from a backup. */
  readonly isRepeated?: boolean | undefined;
}

/** Connects one kind of subject to the place where it is stored. */
export interface RecordSource {
  /** All its subjects begin with this. */
  readonly prefix: string;
  /** Returns whether this release knows the subject and the field. Those of a newer release are left alone. */
  knows(subject: string, field: string): boolean;
  /** Whether the ledger notes when all sites have an entry of this field. Each note costs a write of the shard. */
  confirms?(field: string): boolean;
  /** Yields all subjects from memory. That may be stale, so it only suggests which to `read`. Null: unreadable. */
  scan(): AsyncIterable<readonly [subject: string, hashes: Hashes | null]>;
  /** Reads from the drives. It must throw for a damaged subject: no values would be replicated as a removal. */
  read(subject: string): Promise<Content>;
  /** Returns the rank of a change. Changes with a lower rank are applied first. */
  rank(subject: string, isRemoval: boolean): number;
  /**
   * Returns the errors by subject; these writes are retried. A write may also be declined without an error. The value
   * that this site has then wins on all sites.
   */
  write(writes: readonly SubjectWrite[]): Promise<ReadonlyMap<string, unknown>>;
}

/** The hash of a value, 22 characters. */
export function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url").slice(0, 22);
}

/** The hash of each value. */
export function hashesOf({ values }: Content): Hashes {
  return new Map([...values].map(([field, value]) => [field, hashOf(value)]));
}

/** Returns a subject's shard, from 0 to SHARDS - 1. The result is the same on every site. */
export function shardOf(subject: string): number {
  return Bun.hash.crc32(subject) % SHARDS;
}

/** Whether `one` wins over `other`. It is a total order. */
export function outranks(one: RecordEntry, other: RecordEntry | undefined): boolean {
  if (other === undefined) return true;
  if (revokedMsOf(one) !== revokedMsOf(other)) return revokedMsOf(one) > revokedMsOf(other);
  if (one.timeMs !== other.timeMs) return one.timeMs > other.timeMs;
  return one.site === other.site ? (one.hash ?? "") > (other.hash ?? "") : one.site > other.site;
}

/** The time of the last revocation that an entry contains, or 0. */
export function revokedMsOf(entry: RecordEntry | undefined): number {
  return entry?.revocation?.timeMs ?? 0;
}

/** The hashes of the fields that are set. */
export function liveHashes({ fields }: SubjectState): Hashes {
  return new Map(Object.entries(fields).flatMap(([field, { hash }]) => (hash === null ? [] : [[field, hash]])));
}

/** Whether both have the same fields with the same hashes. */
export function areEqual(one: Hashes, other: Hashes): boolean {
  return one.size === other.size && [...one].every(([field, hash]) => other.get(field) === hash);
}

export interface Observer {
  readonly site: string;
  readonly nowMs: number;
  /** Entries that this site has declined to apply, by field. Its own value gets a time above them. */
  readonly declined?: ReadonlyMap<string, RecordEntry> | undefined;
  /** Whether a value without any record gets the time at which it was stored. Otherwise it counts as made now. */
  readonly backdates?: boolean | undefined;
}

/**
 * Brings the state of a subject in line with what is stored. A value that is neither the known one nor a pending one
 * is a local change. Its time is above all that this site has seen of the field, whatever the clocks say.
 */
export function observed(state: SubjectState, content: Content, observer: Observer): SubjectState {
  const { site, nowMs, declined, backdates } = observer;
  const hashes = hashesOf(content);
  const fields = { ...state.fields };
  const pending: Record<string, RecordEntry[]> = {};

  for (const field of new Set([...Object.keys({ ...fields, ...state.pending }), ...hashes.keys()])) {
    const hash = hashes.get(field) ?? null;
    const known = fields[field];
    const coming = state.pending?.[field] ?? [];
    const refused = declined?.get(field);
    const arrived = coming.find((entry) => entry.hash === hash);

    if (arrived !== undefined) {
      fields[field] = arrived;
    } else if (backdates === true && known === undefined && hash !== null) {
      fields[field] = backdated(content, field, { hash, timeMs: nowMs, site });
    } else if (hash !== (known?.hash ?? null) || (refused !== undefined && outranks(refused, known))) {
      const seen = [known, refused, ...coming].filter((entry) => entry !== undefined);
      const timeMs = Math.max(nowMs, ...seen.map((entry) => entry.timeMs + 1));
      const revocation = revocationOf(revocationIdOf(content, field), { hash, timeMs, site }, seen);
      fields[field] = revocation === undefined ? { hash, timeMs, site } : { hash, timeMs, site, revocation };
    }

    const left = coming.filter((entry) => outranks(entry, fields[field]));
    if (left.length > 0) pending[field] = left;
  }

  return stateOf(fields, pending, content.expiresMs ?? state.expiresMs);
}

/** Returns the revocation id of a field, or undefined if the field's changes are ordered by their times alone. */
function revocationIdOf({ revocationId, revocableField }: Content, field: string): string | undefined {
  if (revocableField === undefined) return revocationId;
  return field === revocableField && revocationId !== "" ? revocationId : undefined;
}

/**
 * Dates an entry back to when its value was written. A document of MinIO has no revocation id. It ranks below every
 * revocation, whatever their times are.
 */
function backdated(content: Content, field: string, now: RecordEntry): RecordEntry {
  const id = revocationIdOf(content, field);
  const timeMs = Math.min(now.timeMs, Math.max(0, content.writtenMs?.get(field) ?? now.timeMs));
  if (id === undefined) return { ...now, timeMs };
  return { ...now, timeMs, revocation: { id, timeMs: id === "" ? 0 : timeMs } };
}

/**
 * The revocation in a local change. A value that keeps the id of a seen entry was made from that one, and ranks with
 * it: below a revocation that is pending here, or that has not even arrived. A restriction ranks just above its
 * origin, and so below every concurrent lockout, which ranks by its time. A removal is always a lockout.
 */
function revocationOf(
  id: string | undefined,
  change: RecordEntry,
  seen: readonly RecordEntry[],
): Revocation | undefined {
  if (id === undefined) return undefined;

  const values = seen.filter((entry) => change.hash !== null && entry.hash !== null);
  const idOf = (entry: RecordEntry): string => entry.revocation?.id ?? "";
  const same = values.filter((entry) => idOf(entry) === id);
  if (same.length > 0) return { id, timeMs: Math.max(...same.map(revokedMsOf)), follows: same[0]?.revocation?.follows };

  const restricted = values.filter((entry) => lockoutIdOf(idOf(entry)) === lockoutIdOf(id));
  const timeMs = restricted.length === 0 ? change.timeMs : Math.max(...restricted.map(revokedMsOf)) + 1;
  // A site that joins with a document has not revoked anything.
  if (seen.length === 0) return { id, timeMs, follows: {} };
  return { id, timeMs, follows: { ...seen[0]?.revocation?.follows, [change.site]: change.timeMs } };
}

/**
 * Whether `theirs` sets another value without knowing of a revocation that `site` has made in `own`. False if that
 * cannot be told, as for an entry that `backdated` has made.
 */
export function undoes(theirs: RecordEntry, own: RecordEntry | undefined, site: string): boolean {
  const follows = theirs.revocation?.follows;
  if (follows === undefined || theirs.hash === null || theirs.hash === own?.hash) return false;
  return (follows[site] ?? 0) < (own?.revocation?.follows?.[site] ?? 0);
}

/** Adds entries of another site as pending. The next `observed` adopts those whose value is stored. */
export function expecting(
  state: SubjectState,
  entries: ReadonlyMap<string, RecordEntry>,
  expiresMs?: number,
): SubjectState {
  const pending = { ...state.pending };
  for (const [field, entry] of entries) {
    const same = pending[field]?.find(({ hash }) => hash === entry.hash);
    const others = (pending[field] ?? []).filter((one) => one !== same);
    pending[field] = [outranks(entry, same) ? entry : (same as RecordEntry), ...others].slice(0, PENDING_MAX);
  }
  return stateOf(state.fields, pending, state.expiresMs ?? expiresMs);
}

function stateOf(
  fields: SubjectState["fields"],
  pending: Record<string, RecordEntry[]>,
  expiresMs?: number,
): SubjectState {
  return {
    fields,
    ...(Object.keys(pending).length === 0 ? {} : { pending }),
    ...(expiresMs === undefined ? {} : { expiresMs }),
  };
}

/** The entries of another site that win over this site's. An old removal of something unknown is not worth keeping. */
export function newerEntries(own: SubjectState, theirs: SubjectState, nowMs: number): Map<string, RecordEntry> {
  if (isExpired(theirs, nowMs)) return new Map();

  return new Map(
    Object.entries(theirs.fields).filter(([field, entry]) => {
      if (Math.max(entry.timeMs, revokedMsOf(entry)) > nowMs + AHEAD_MS_MAX) return false;

      const known = own.fields[field];
      return outranks(entry, known) && !(known === undefined && isOldRemoval(entry, nowMs));
    }),
  );
}

/**
 * Whether this site has had one of the `newer` entries before. `own` are its entries of the fields that are confirmed.
 * A site that has just joined lacks confirmed entries too, but what it has made itself is later than those.
 */
export function hasGoneBack(own: readonly RecordEntry[], newer: readonly RecordEntry[]): boolean {
  const values = own.filter(({ hash }) => hash !== null);
  return newer.some((entry) => entry.isConfirmed === true && values.some(({ timeMs }) => timeMs < entry.timeMs));
}

/** Whether the subject is a session that has ended. */
export function isExpired({ expiresMs }: SubjectState, nowMs: number): boolean {
  return expiresMs !== undefined && expiresMs <= nowMs;
}

function isOldRemoval({ hash, timeMs }: RecordEntry, nowMs: number): boolean {
  return hash === null && timeMs + REMOVAL_KEPT_MS <= nowMs;
}

/**
 * Drops the old removals of a shard beyond OLD_REMOVALS_KEPT. Call it only while all sites have this shard's digest, so
 * that none of them still has what was removed.
 */
export function dropOldestRemovals(subjects: Map<string, SubjectState>, nowMs: number): void {
  const entries = [...subjects.values()].flatMap(({ fields }) => Object.values(fields));
  const latestFirst = entries.filter((entry) => isOldRemoval(entry, nowMs)).sort((a, b) => b.timeMs - a.timeMs);
  const oldest = new Set(latestFirst.slice(OLD_REMOVALS_KEPT));

  for (const [subject, state] of subjects) {
    const fields = Object.entries(state.fields).filter(([, entry]) => !oldest.has(entry));
    subjects.set(subject, { ...state, fields: Object.fromEntries(fields) });
  }
}

export interface ShardDigest {
  readonly hash: string;
  /** The digest changes at this time, because a session ends or a removal becomes old. */
  readonly validUntilMs: number;
  /** Whether the shard has ended sessions, or more old removals than it keeps. */
  readonly hasGarbage: boolean;
}

/** A hash of a shard's records that does not depend on their order. */
export function digestOf(subjects: Subjects, nowMs: number): ShardDigest {
  const lines: string[] = [];
  let validUntilMs = Number.POSITIVE_INFINITY;
  let hasEndedSession = false;
  let oldRemovals = 0;

  for (const [subject, { fields, expiresMs = Number.POSITIVE_INFINITY }] of subjects) {
    for (const [field, { hash, timeMs, site }] of Object.entries(fields)) {
      const untilMs = hash === null ? Math.min(expiresMs, timeMs + REMOVAL_KEPT_MS) : expiresMs;
      if (expiresMs <= nowMs) hasEndedSession = true;
      else if (untilMs <= nowMs) oldRemovals++;
      if (untilMs <= nowMs) continue;

      validUntilMs = Math.min(validUntilMs, untilMs);
      lines.push(JSON.stringify([subject, field, hash, timeMs, site]));
    }
  }

  const hasGarbage = hasEndedSession || oldRemovals > OLD_REMOVALS_KEPT;
  return { hash: hashOf(lines.sort().join()), validUntilMs, hasGarbage };
}
