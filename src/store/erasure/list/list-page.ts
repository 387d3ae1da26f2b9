/**
 * One page of a listing from the drives' key indexes. Keys are grouped by the delimiter and counted up to the limit.
 * While too few drives have an index, walk-page.ts builds the page instead. Source: docs/reference/s3.md §4.3.
 *
 * Each set queries enough drives to overlap every write quorum, and merges their entries in order. An entry on which
 * they all agree, with nothing in doubt, is current, because any later committed write would be on one of them
 * (docs/internals/protocol.md). For any other ("doubtful") entry, the key is read from the set.
 *
 * A set is asked only for its share of the page. If that is not enough, all sets that are short are refilled together.
 */

import { present } from "#base/core/assert.ts";
import { good } from "#base/core/fan-out.ts";
import { compareKeys, endOfPrefix } from "#base/core/key-order.ts";
import type { Drive, DriveOutcome, ObjectPath } from "#store/storage/drive/drive.ts";
import { groupOf, type IndexEntry, type IndexListRequest, type IndexPage } from "#store/storage/drive/index-page.ts";
import { type IndexedKey, olderVersions, parseIndexed } from "#store/storage/index/index-row.ts";
import type { VersionSummary } from "#store/storage/xl-meta/version-summary.ts";
import { UndecidedVersion } from "../protocol/reconcile-key.ts";
import { listedVersions, locateKey, placeOf } from "../read/locate.ts";
import { isCorruptMetaError, isUnrecoverable, PLACEHOLDER } from "../repair/clear-damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { listersOf, queryDrives } from "../set/query-drives.ts";
import { readQuorum } from "../set/quorum.ts";
import type { ListedKey, ListPage, ListRequest } from "../store.ts";
import { type WalkOptions, walkPage } from "./walk-page.ts";

/** The most keys that are read at the same time because their drives differ. */
const READS_AT_ONCE = 32;
/** Maximum attempts per page if one drive after another hangs. */
const ATTEMPTS_MAX = 4;
const GROWN_PAGE_MAX = 1000;

interface SetItem {
  /** The key or common prefix, by which items are ordered. */
  readonly sort: string;
  readonly isGroup: boolean;
  /** The key, or the first key below the common prefix. */
  readonly key: string;
  /** The entry on which all queried drives agree; null = doubtful. */
  readonly agreed: IndexedKey | null;
  readonly extra: string | null;
}

/** Thrown when too few drives of a set have an index. The directories are walked instead. */
class NoIndex extends Error {}
/** Thrown when a drive hangs. The listing restarts, and queries that drive last. */
class SlowIndex extends Error {}

/** Returns up to `request.limit` keys and common prefixes in byte order. Throws QuorumError, and on abort. */
export async function listPage(options: WalkOptions, request: ListRequest): Promise<ListPage> {
  if (request.limit <= 0) return { entries: [], commonPrefixes: [], isTruncated: false, next: request.after };

  for (let attempt = 1; ; attempt++) {
    try {
      return await new IndexedPage(options, request).make();
    } catch (error) {
      if (error instanceof SlowIndex && attempt < ATTEMPTS_MAX) continue;
      if (!(error instanceof NoIndex || error instanceof SlowIndex)) throw error;
      return await walkPage(options, request);
    }
  }
}

/** A candidate for the page. If the drives disagree on it, it must be read first. */
type Candidate =
  | { readonly kind: "group"; readonly group: string }
  | { readonly kind: "key"; readonly entry: ListedKey }
  | { readonly kind: "doubtful"; readonly item: SetItem };

/** Fills one page: groups and counts the items, and reads the doubtful ones. */
class IndexedPage {
  private readonly entries: ListedKey[] = [];
  private readonly commonPrefixes: string[] = [];
  private readonly hasSeveralPools: boolean;
  private next: string;

  constructor(
    private readonly options: WalkOptions,
    private readonly request: ListRequest,
  ) {
    this.next = request.after;
    this.hasSeveralPools = options.setsOf({ bucket: request.bucket, path: "" }).length > 1;
  }

  async make(): Promise<ListPage> {
    const { limit, signal } = this.request;
    const start = this.start();
    if (start === null) return this.page(false);

    const keys = await this.open(start);
    for (;;) {
      signal.throwIfAborted();
      const capacity = limit - this.entries.length - this.commonPrefixes.length;
      const candidates = await this.gather(keys, capacity + 1);
      if (candidates.length === 0) return this.page(false);

      const resolved = await this.resolve(candidates);
      for (const candidate of resolved) {
        if (candidate === null) continue;
        if (this.entries.length + this.commonPrefixes.length >= limit) return this.page(true);
        this.add(candidate);
      }
    }
  }

  /**
   * Where the page starts. If the marker is a common prefix, an earlier page returned that prefix, and all keys below
   * it are skipped. Null: nothing is left after it.
   */
  private start(): { readonly after: string; readonly inclusive: boolean } | null {
    const { prefix, delimiter, after, inclusive } = this.request;
    const isGroup =
      delimiter !== "" && after !== prefix && after.startsWith(prefix) && groupOf(after, this.request) === after;
    if (!isGroup) return { after, inclusive };

    const end = endOfPrefix(after);
    return end === null ? null : { after: end, inclusive: true };
  }

  private async open(start: { readonly after: string; readonly inclusive: boolean }): Promise<IndexedKeys> {
    const { bucket, prefix, delimiter, allVersions, limit } = this.request;
    const request = { bucket, prefix, delimiter, allVersions, ...start, limit: limit + 1 };
    return await IndexedKeys.open(this.options.activeSets, request);
  }

  private page(isTruncated: boolean): ListPage {
    return { entries: this.entries, commonPrefixes: this.commonPrefixes, isTruncated, next: this.next };
  }

  private add(candidate: Candidate): void {
    if (candidate.kind === "group") {
      this.commonPrefixes.push(candidate.group);
      this.next = candidate.group;
    } else if (candidate.kind === "key") {
      this.entries.push(candidate.entry);
      this.next = candidate.entry.key;
    }
  }

  private async gather(keys: IndexedKeys, count: number): Promise<Candidate[]> {
    const out: Candidate[] = [];
    while (out.length < count) {
      let items = keys.nextNow();
      if (items === null) {
        this.request.signal.throwIfAborted(); // a page may skip most of the bucket
        items = await keys.next(count - out.length);
      }

      const [first] = items;
      if (first === undefined) break;
      const candidate = this.candidate(first, items);
      if (candidate !== null) out.push(candidate);
    }
    return out;
  }

  /** The candidate for an item; null = there is nothing to show. */
  private candidate(first: SetItem, items: readonly SetItem[]): Candidate | null {
    if (first.isGroup) {
      // Within a pool a key is in exactly one set. With several pools, another pool may hide what this one shows.
      const isProven = !this.hasSeveralPools && items.some((item) => item.agreed !== null);
      if (isProven) return { kind: "group", group: first.sort };
      return { kind: "doubtful", item: first };
    }

    if (items.length > 1 || first.agreed === null) return { kind: "doubtful", item: first };
    const { agreed } = first;
    const { latest } = agreed;
    if (latest === null || (latest.isDeleteMarker && !this.request.allVersions)) return null;

    const versions = this.shown(agreed, latest, first.extra);
    return versions === null ? { kind: "doubtful", item: first } : { kind: "key", entry: { key: first.key, versions } };
  }

  private shown(agreed: IndexedKey, latest: VersionSummary, extra: string | null): readonly VersionSummary[] | null {
    if (!this.request.allVersions) return [latest];
    const older = olderVersions(agreed, extra);
    return older === null ? null : [latest, ...older];
  }

  /** Reads the doubtful candidates, and keeps the order; null = the key is not there. */
  private async resolve(candidates: readonly Candidate[]): Promise<readonly (Candidate | null)[]> {
    const doubtful: { readonly item: SetItem; readonly i: number }[] = [];
    for (const [i, candidate] of candidates.entries()) {
      if (candidate.kind === "doubtful") doubtful.push({ item: candidate.item, i });
    }
    if (doubtful.length === 0) return candidates;

    const out: (Candidate | null)[] = [...candidates];
    for (let at = 0; at < doubtful.length; at += READS_AT_ONCE) {
      await Promise.all(
        doubtful.slice(at, at + READS_AT_ONCE).map(async ({ item, i }) => {
          out[i] = item.isGroup ? await this.readGroup(item.sort) : await this.readKey(item.key);
        }),
      );
    }
    return out;
  }

  private async readKey(key: string): Promise<Candidate | null> {
    const versions = await this.versionsOf(await placeOf(this.options, this.request.bucket, key));
    const [latest] = versions;
    if (latest === undefined || (latest.isDeleteMarker && !this.request.allVersions)) return null;
    return { kind: "key", entry: { key, versions: this.request.allVersions ? versions : [latest] } };
  }

  private async versionsOf(path: ObjectPath, isRetry = false): Promise<readonly VersionSummary[]> {
    const sets = this.options.setsOf(path);
    try {
      return listedVersions(await locateKey(sets, path), this.request.allVersions);
    } catch (error) {
      if (isCorruptMetaError(error) && (await isUnrecoverable(sets, path))) return PLACEHOLDER;
      if (isRetry || !(error instanceof UndecidedVersion)) throw error;
      // `whenDecided` would do this too, but one key at a time, and with a new page for each.
      await this.options.replayRemovals?.(path);
      return await this.versionsOf(path, true);
    }
  }

  /** Returns the group if a key below the prefix is to be shown, else null. */
  private async readGroup(group: string): Promise<Candidate | null> {
    const request = { ...this.request, prefix: group, delimiter: "", after: "", inclusive: false, limit: 1 };
    const page = await new IndexedPage({ ...this.options, prefix: group }, request).make();
    return page.entries.length === 0 ? null : { kind: "group", group };
  }
}

/** Merges the items of all sets into one order. An item of several sets comes once for each of them. */
class IndexedKeys {
  /** The positions in the order that have been taken. */
  private positions = 0;
  private needsFill = false;

  private constructor(
    private readonly sets: readonly SetListing[],
    private readonly limit: number,
  ) {}

  /**
   * Opens a listing of each set's index, sized for the set's expected share of the page. Keys are spread evenly over
   * the sets of a pool, but any one pool may have the whole page.
   */
  static async open(sets: readonly ErasureSet[], request: IndexListRequest): Promise<IndexedKeys> {
    const pools = Map.groupBy(sets, ({ poolIndex }) => poolIndex);
    const opening = sets.map((set) => {
      const expected = request.limit / present(pools.get(set.poolIndex), "the sets of a pool").length;
      return SetListing.open(set, request, expected);
    });
    return new IndexedKeys(await Promise.all(opening), request.limit);
  }

  /**
   * Reads more entries, and returns the items of all sets at the next position in the order; empty = the end.
   * `wanted`: how many more positions the caller expects to take.
   */
  async next(wanted: number): Promise<readonly SetItem[]> {
    // Positions beyond the limit had nothing to show, and as many more may follow.
    const ahead = Math.max(wanted, this.positions - this.limit);

    // A set's share so far is the best guess. It is far from even if common prefixes have keys in every set.
    await Promise.all(this.sets.map((set) => set.fill((ahead * set.taken) / this.positions)));
    this.needsFill = false;
    return this.take();
  }

  /** Like `next`, without waiting. Null: a page must be read, so call `next`. */
  nextNow(): readonly SetItem[] | null {
    return this.needsFill ? null : this.take();
  }

  private take(): readonly SetItem[] {
    this.positions++;
    if (this.sets.length === 1) {
      const item = this.takeFrom(this.sets[0] as SetListing);
      return item === null ? [] : [item];
    }

    let least: SetItem | null = null;
    for (const set of this.sets) {
      const head = set.head();
      if (head !== null && (least === null || compareKeys(head.sort, least.sort) < 0)) least = head;
    }
    if (least === null) return [];

    const items: SetItem[] = [];
    for (const set of this.sets) if (set.head()?.sort === least.sort) items.push(this.takeFrom(set) as SetItem);
    return items;
  }

  private takeFrom(set: SetListing): SetItem | null {
    const item = set.take();
    this.needsFill ||= set.needsFill;
    return item;
  }
}

/** Merges the entries of one set's queried drives, and checks whether they agree. */
class SetListing {
  /** The number of items that have been taken. */
  taken = 0;
  /** The next item; undefined = it has not been determined yet. */
  private held: SetItem | null | undefined;
  /** True if the held item is the head of every drive. */
  private isSame = false;

  private constructor(
    private readonly set: ErasureSet,
    private readonly drives: readonly DriveEntries[],
  ) {}

  /** Fetches enough for about `expected` items. Throws NoIndex if too few drives have an index. */
  static async open(set: ErasureSet, request: IndexListRequest, expected: number): Promise<SetListing> {
    const needed = readQuorum(set.size);
    const chosen = await queryDrives(set, {
      needed: listersOf(set),
      ofAll: false,
      call: (drive) => new DriveEntries(drive, request).fill(expected),
      extract: (outcome) => (outcome.ok ? outcome.value : null),
    });
    if (chosen.length < needed) throw new NoIndex(`${chosen.length} of ${needed} needed drives have a key index`);
    return new SetListing(set, chosen);
  }

  /**
   * Reads the pages that `head` needs, or that about `expected` more items would. Throws NoIndex if a drive no longer
   * has its index, SlowIndex if one hangs.
   */
  async fill(expected: number): Promise<void> {
    const short = this.drives.filter((entries) => entries.runsOutWithin(expected));
    if (short.length === 0) return;

    const positions = short.map(({ drive }) => this.set.drives.indexOf(drive));
    const responses = await this.set.readTimeout.wait(
      positions,
      short.map((entries) => entries.fill(expected)),
    );

    for (const response of responses) {
      if (response === null) throw new SlowIndex("a drive timed out while listing");
      if (!response.ok || response.value === null) throw new NoIndex("a drive lost its key index");
    }
  }

  get needsFill(): boolean {
    for (const drive of this.drives) if (drive.needsFill) return true;
    return false;
  }

  /** Removes and returns the next item; null = the end. Must not be called while `needsFill`. */
  take(): SetItem | null {
    const item = this.head();
    if (item === null) return null;

    for (const drive of this.drives) {
      const { head } = drive;
      if (this.isSame || (head !== undefined && sortOf(head) === item.sort)) drive.step();
    }
    this.held = undefined;
    this.taken++;
    return item;
  }

  head(): SetItem | null {
    if (this.held === undefined) this.held = this.evaluate();
    return this.held;
  }

  private evaluate(): SetItem | null {
    const first = this.drives[0]?.head;
    let least = first;
    let isSame = first !== undefined && !first.inDoubt;
    for (let i = 1; i < this.drives.length; i++) {
      const head = this.drives[i]?.head;
      if (isSame && head !== undefined && sameEntry(first as IndexEntry, head)) continue;
      isSame = false;
      if (head !== undefined && (least === undefined || compareKeys(sortOf(head), sortOf(least)) < 0)) least = head;
    }

    this.isSame = isSame;
    if (least === undefined) return null;
    const agreed = isSame ? parseIndexed(least.value) : null;
    return { sort: sortOf(least), isGroup: least.group !== null, key: least.key, agreed, extra: least.extra };
  }
}

function sortOf(entry: IndexEntry): string {
  return entry.group ?? entry.key;
}

function sameEntry(a: IndexEntry, b: IndexEntry): boolean {
  return a.key === b.key && a.value === b.value && a.group === b.group && !b.inDoubt;
}

/**
 * Adds a margin to the number of keys that a set is expected to contribute. Hashing gives a set more keys than this in
 * about one page of 10,000.
 */
function withMargin(expected: number): number {
  return Math.ceil(expected + 4 * Math.sqrt(expected)) + 1;
}

/** The entries of one drive, read a page at a time. */
class DriveEntries {
  private entries: readonly IndexEntry[] = [];
  private at = 0;
  private lastLimit = 0;
  private next: { readonly after: string; readonly inclusive: boolean } | null;

  constructor(
    readonly drive: Drive,
    private readonly request: IndexListRequest,
  ) {
    this.next = { after: request.after, inclusive: request.inclusive };
  }

  get head(): IndexEntry | undefined {
    return this.entries[this.at];
  }

  /** True if the next page must be read before `head` is known. */
  get needsFill(): boolean {
    return this.runsOutWithin(0);
  }

  runsOutWithin(steps: number): boolean {
    return this.at + steps >= this.entries.length && this.next !== null;
  }

  step(): void {
    this.at++;
  }

  /**
   * Reads a page for about `expected` entries, and more until `head` is known; null = the drive has no index. A page
   * may be short, or even empty, before the end.
   */
  async fill(expected: number): Promise<DriveOutcome<DriveEntries | null>> {
    const { bucket, prefix, delimiter, allVersions } = this.request;
    const share = Math.min(withMargin(expected), this.request.limit);

    while (this.next !== null) {
      // Further pages may mean that entries are hidden, such as deleted keys. Small pages would cross them slowly.
      const limit = Math.max(share, Math.min(4 * this.lastLimit, GROWN_PAGE_MAX));
      this.lastLimit = limit;

      const response = await this.drive.list({ bucket, prefix, delimiter, limit, allVersions, ...this.next });
      if (!response.ok) return response;
      if (response.value === null) return good(null);

      this.take(response.value);
      if (!this.needsFill) break;
    }
    return good(this);
  }

  private take(page: IndexPage): void {
    this.entries = this.head === undefined ? page.entries : this.entries.slice(this.at).concat(page.entries);
    this.at = 0;
    this.next = page.resume === null ? null : { after: page.resume, inclusive: page.resumeInclusive };
  }
}
