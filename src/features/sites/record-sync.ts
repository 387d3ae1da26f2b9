/**
 * RecordSync keeps the ledger in line with what this site stores, and applies the newer records of another site
 * (ADR 0079). Any number of nodes may do both at once: every decision is made on values that were read from the drives
 * within the compare-and-swap of the ledger's shard.
 */
import { assert, present } from "#base/core/assert.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { processLocks } from "#base/core/process-locks.ts";
import type { Clock } from "#base/sys/clock.ts";
import { asUnreadable } from "./errors.ts";
import { ALL_SHARDS, type RecordLedger } from "./ledger.ts";
import {
  areEqual,
  type Content,
  digestOf,
  dropOldestRemovals,
  expecting,
  type Hashes,
  hasGoneBack,
  hashesOf,
  hashOf,
  isExpired,
  liveHashes,
  NO_STATE,
  newerEntries,
  type Observer,
  observed,
  type RecordEntry,
  type RecordSource,
  revokedMsOf,
  type SubjectState,
  type Subjects,
  type SubjectWrite,
  shardOf,
  undoes,
} from "./records.ts";

/** Subjects in one request, and in one change of a shard. */
export const SUBJECTS_AT_ONCE = 200;
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024;
/** For the entries of one subject. With RESPONSE_BYTES_MAX, it keeps a response below what a peer accepts. */
const ENTRY_BYTES_MAX = 16 * 1024 * 1024;
const READS_AT_ONCE = 16;

/**
 * A subject's values by field, with the entries that describe exactly these values. The entries of an earlier response
 * would not do: a user who changes the subject faster than a pull takes could keep all its fields from arriving.
 */
interface SentSubject {
  readonly state: SubjectState;
  readonly values: ReadonlyMap<string, string>;
}
export type RecordValues = ReadonlyMap<string, SentSubject>;

/** Read access to a peer's records. */
export interface RemoteRecords {
  shard(shard: number): Promise<Subjects>;
  /** Fetches the current values of subjects, with their entries. The response may leave subjects out. */
  values(subjects: readonly string[]): Promise<RecordValues>;
}

export interface SyncResult {
  /** Whether this site has made records that the others need. */
  hasNews: boolean;
  /** Read and apply errors, by subject. A source that failed as a whole is named by its prefix. */
  readonly errors: Map<string, unknown>;
}

/** Returns the result of a pass that has done nothing yet. */
export function noResult(): SyncResult {
  return { hasNews: false, errors: new Map() };
}

interface SyncOptions extends Pick<Observer, "backdates"> {
  /** Called when a concurrent revocation of another site has replaced one that was made here. */
  readonly onUndone?: (subject: string) => void;
}

interface Incoming {
  readonly subject: string;
  readonly theirs: SubjectState;
  readonly rank: number;
}

export class RecordSync {
  private readonly locks = processLocks();
  /** The cached shards in which nothing is left to confirm. */
  private readonly confirmed = new WeakSet<Subjects>();

  constructor(
    readonly ledger: RecordLedger,
    private readonly sources: readonly RecordSource[],
    private readonly site: string,
    private readonly clock: Clock,
    private readonly options: SyncOptions = {},
  ) {}

  /** Records the local changes. Throws if the ledger cannot be read. */
  async observe(): Promise<SyncResult> {
    const result = noResult();
    const suspects: string[] = [];
    for (const source of this.sources) {
      await this.findChanged(source, suspects).catch((error: unknown) => result.errors.set(source.prefix, error));
    }

    for (const [shard, subjects] of Map.groupBy(suspects, shardOf)) {
      for (const some of chunksOf(subjects)) {
        using _ = await this.locks.acquire(`${shard}`);
        await this.reconcile(shard, some, result, (state) => state);
      }
    }
    return result;
  }

  /** Records the local changes of one subject. Throws if it or the ledger cannot be read. */
  async observeOne(subject: string): Promise<void> {
    const result = noResult();
    await this.reconcile(shardOf(subject), [subject], result, (state) => state);
    if (result.errors.has(subject)) throw result.errors.get(subject);
  }

  private async findChanged(source: RecordSource, suspects: string[]): Promise<void> {
    await this.ledger.digests(); // reads the shards in parallel
    const shards = await Promise.all(ALL_SHARDS.map((shard) => this.ledger.shard(shard)));

    const seen = new Set<string>();
    for await (const [subject, hashes] of source.scan()) {
      seen.add(subject);
      const state = shards[shardOf(subject)]?.get(subject) ?? NO_STATE;
      if (hashes === null || !areEqual(hashes, liveHashes(state))) suspects.push(subject);
    }

    const nowMs = this.clock.nowMs();
    for (const subjects of shards) {
      for (const [subject, state] of subjects) {
        const isGone = subject.startsWith(source.prefix) && !seen.has(subject) && !isExpired(state, nowMs);
        if (isGone && liveHashes(state).size > 0) suspects.push(subject);
      }
    }
  }

  /**
   * Reads subjects of one shard from the drives, records what has changed, and then lets `more` change their state.
   * `declined` has the entries that this site did not apply.
   */
  private async reconcile(
    shard: number,
    subjects: readonly string[],
    result: SyncResult,
    more: (state: SubjectState, subject: string, content: Content) => SubjectState,
    declined?: ReadonlyMap<string, ReadonlyMap<string, RecordEntry>>,
  ): Promise<void> {
    const isInShard = (subject: string): boolean => shardOf(subject) === shard;
    assert(subjects.every(isInShard), "a subject is decided within the compare-and-swap of its own shard");

    const { site } = this;
    await this.ledger.change(shard, (states) =>
      forEachLimit(subjects, READS_AT_ONCE, async (subject) => {
        try {
          const content = await this.sourceOf(subject).read(subject);
          const before = states.get(subject) ?? NO_STATE;
          const state = observed(before, content, {
            site,
            nowMs: this.clock.nowMs(),
            declined: declined?.get(subject),
            backdates: this.options.backdates,
          });

          const isUnseen = ([field, entry]: [string, RecordEntry]): boolean =>
            entry.site === site && entry !== before.fields[field];
          result.hasNews ||= Object.entries(state.fields).some(isUnseen);

          states.set(subject, more(state, subject, content));
        } catch (error) {
          result.errors.set(subject, error);
        }
      }),
    );
  }

  /** Applies what a peer has newer in these shards, in their order. Throws if the peer or the ledger cannot be read. */
  async pull(remote: RemoteRecords, shards: readonly number[]): Promise<SyncResult> {
    const result = noResult();
    const incoming: Incoming[] = [];
    for (const shard of shards) {
      const all = await remote.shard(shard);
      const own = await this.ledger.shard(shard);
      for (const [subject, theirs] of all) {
        const newer = this.newer(subject, own.get(subject) ?? NO_STATE, theirs);
        if (newer.size === 0) continue;

        const isRemoval = liveHashes(theirs).size === 0;
        incoming.push({ subject, theirs, rank: this.sourceOf(subject).rank(subject, isRemoval) });
      }
    }

    incoming.sort((a, b) => a.rank - b.rank);
    const batches = Map.groupBy(incoming, ({ rank, subject }) => `${rank} ${shardOf(subject)}`);
    for (const batch of batches.values()) {
      for (let left of chunksOf(batch)) {
        while (left.length > 0) left = await this.apply(remote, left, result);
      }
    }
    return result;
  }

  private newer(subject: string, own: SubjectState, theirs: SubjectState): Map<string, RecordEntry> {
    const source = this.findSource(subject);
    const entries = [...newerEntries(own, theirs, this.clock.nowMs())];
    return new Map(entries.filter(([field]) => source?.knows(subject, field) === true));
  }

  /**
   * Fetches and applies another site's newer values. All of `batch` belongs to one shard and one source. Returns the
   * subjects to ask for again. Left to the next pull, they would wait for as long as large ones before them change.
   */
  private async apply(remote: RemoteRecords, batch: readonly Incoming[], result: SyncResult): Promise<Incoming[]> {
    // Another node may have applied them since they were listed.
    const own = await this.ledger.shard(shardOf(batch[0]?.subject ?? ""));
    const left = batch.filter(
      ({ subject, theirs }) => this.newer(subject, own.get(subject) ?? NO_STATE, theirs).size > 0,
    );
    if (left.length === 0) return [];

    const asked = left.map(({ subject }) => subject);
    const sent = await remote.values(asked);
    const subjects = asked.filter((subject) => sent.has(subject));
    if (subjects.length === 0) return [];

    await this.applySent(subjects, sent, result);
    return left.filter(({ subject }) => !sent.has(subject));
  }

  private async applySent(subjects: readonly string[], sent: RecordValues, result: SyncResult): Promise<void> {
    const first = present(subjects[0], "a subject");
    const shard = shardOf(first);

    using _ = await this.locks.acquire(`${shard}`);
    const writes = new Map<string, SubjectWrite>();
    const wanted = new Map<string, ReadonlyMap<string, RecordEntry>>();
    const undone = new Set<string>();
    await this.reconcile(shard, subjects, result, (state, subject, content) => {
      const { state: theirs, values } = present(sent.get(subject), "a subject that was sent");
      const entries = this.newer(subject, state, theirs);
      const write = writeOf(subject, entries, hashesOf(content), values);
      writes.delete(subject);
      if (write === null) return state;

      const revokes = [...entries].some(([field, entry]) => revokedMsOf(entry) > revokedMsOf(state.fields[field]));
      const overrides = revokes ? content.revocationId : undefined;
      const isRepeated = hasGoneBack(this.confirmable(subject, state), [...entries.values()]);
      if (write.values.size > 0) writes.set(subject, { ...write, overrides, isRepeated });
      wanted.set(subject, entries);
      if ([...entries].some(([field, entry]) => undoes(entry, state.fields[field], this.site))) undone.add(subject);

      const observer = { site: this.site, nowMs: this.clock.nowMs() };
      return observed(expecting(state, entries, theirs.expiresMs), content, observer);
    });

    const due = [...writes.values()].filter(({ subject }) => !result.errors.has(subject));
    if (due.length === 0) return;

    // Otherwise a crash after the write would make it look like a local change, which overrides later ones.
    const isPending = ({ subject }: SubjectWrite): boolean => wanted.has(subject);
    assert(due.every(isPending), "a peer's entries are stored as pending before their values are written");
    for (const [subject, error] of await this.sourceOf(first).write(due)) result.errors.set(subject, error);

    const written = due.map(({ subject }) => subject).filter((subject) => !result.errors.has(subject));
    for (const subject of undone.intersection(new Set(written))) this.options.onUndone?.(subject);
    await this.reconcile(shard, written, result, (state) => state, wanted);
  }

  /**
   * Returns the current values of subjects with their entries, for a peer. It first records the local changes that the
   * ledger lacks, and notes that in `result`. Unreadable subjects are left out, and so is the rest of a long list.
   */
  async values(subjects: readonly string[], result = noResult()): Promise<RecordValues> {
    const found = new Map<string, SentSubject>();
    const changed: string[] = [];
    let bytes = 0;
    await forEachLimit(subjects, READS_AT_ONCE, async (subject) => {
      const state = (await this.ledger.shard(shardOf(subject))).get(subject);
      if (bytes > RESPONSE_BYTES_MAX || state === undefined) return;
      bytes += JSON.stringify(state).length;

      const content = await this.sourceOf(subject).read(subject).catch(asUnreadable);
      if (content === null) return;

      if (areEqual(hashesOf(content), liveHashes(state))) found.set(subject, { state, values: content.values });
      else changed.push(subject);
      for (const value of content.values.values()) bytes += value.length;
    });

    for (const [shard, some] of Map.groupBy(changed, shardOf)) {
      for (const [subject, sent] of await this.recorded(shard, some, result)) found.set(subject, sent);
    }
    return new Map([...found].map(([subject, sent]) => [subject, { ...sent, state: sendable(sent.state) }]));
  }

  /** Records the local changes of subjects, and returns what it has recorded: nothing if the ledger is unavailable. */
  private async recorded(shard: number, subjects: readonly string[], result: SyncResult): Promise<RecordValues> {
    const found = new Map<string, SentSubject>();
    const note = (state: SubjectState, subject: string, { values }: Content): SubjectState => {
      found.set(subject, { state, values });
      return state;
    };

    const outcome = await this.reconcile(shard, subjects, result, note).catch(asUnreadable);
    // A peer must not get an entry that is not stored here. After a retry, `found` may have one of an earlier attempt.
    return new Map([...found].filter(([subject]) => outcome !== null && !result.errors.has(subject)));
  }

  /** Drops ended sessions and the oldest removals from a shard. All sites must have its digest. */
  async prune(shard: number): Promise<void> {
    await this.ledger.change(shard, (states) => dropOldestRemovals(states, this.clock.nowMs()));
  }

  /** Notes that all sites have the entries of a shard. `hash` is the digest that all of them have shown. */
  async confirm(shard: number, hash: string): Promise<void> {
    const cached = await this.ledger.shard(shard);
    if (this.confirmed.has(cached)) return;
    if (this.unconfirmed(cached).length === 0) {
      this.confirmed.add(cached);
      return;
    }

    await this.ledger.change(shard, (states) => {
      // An entry may have been added since the sites were compared.
      if (digestOf(states, this.clock.nowMs()).hash !== hash) return;
      for (const entry of this.unconfirmed(states)) entry.isConfirmed = true;
    });
  }

  private unconfirmed(subjects: Subjects): RecordEntry[] {
    const entries = [...subjects].flatMap(([subject, state]) => this.confirmable(subject, state));
    return entries.filter(({ isConfirmed }) => isConfirmed !== true);
  }

  private confirmable(subject: string, { fields }: SubjectState): RecordEntry[] {
    const source = this.findSource(subject);
    return Object.entries(fields).flatMap(([field, entry]) => (source?.confirms?.(field) === true ? [entry] : []));
  }

  /** Returns the source that owns a subject, or undefined for a subject of a newer release. */
  private findSource(subject: string): RecordSource | undefined {
    return this.sources.find(({ prefix }) => subject.startsWith(prefix));
  }

  private sourceOf(subject: string): RecordSource {
    return present(this.findSource(subject), "the source of a subject");
  }
}

/**
 * The write that gives a subject the values of these entries. Null if the peer has sent other values.
 */
function writeOf(
  subject: string,
  entries: ReadonlyMap<string, RecordEntry>,
  expected: Hashes,
  sent: ReadonlyMap<string, string>,
): SubjectWrite | null {
  const values = new Map<string, string | null>();
  for (const [field, { hash }] of entries) {
    if (hash === (expected.get(field) ?? null)) continue;

    const value = sent.get(field) ?? null;
    const sentHash = value === null ? null : hashOf(value);
    if (sentHash !== hash) return null;

    values.set(field, value);
  }
  return { subject, values, expected };
}

/**
 * Returns the state, or only its revocations if it is too large to send. A bucket keeps an entry for each expiry rule
 * that it has had, so whoever may set its rules could otherwise keep a new policy from arriving.
 */
function sendable(state: SubjectState): SubjectState {
  if (JSON.stringify(state).length <= ENTRY_BYTES_MAX) return state;

  const revocations = Object.entries(state.fields).filter(([, { revocation }]) => revocation !== undefined);
  return { fields: Object.fromEntries(revocations) };
}

function* chunksOf<T>(items: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += SUBJECTS_AT_ONCE) yield items.slice(at, at + SUBJECTS_AT_ONCE);
}
