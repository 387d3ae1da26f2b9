/**
 * listPage: one page of a listing. Keys are grouped by the delimiter and counted, and the page ends at the limit. They
 * come from the key indexes of drives, or from a walk over the directories while too few drives have an index. Source:
 * docs/s3.md §4.3.
 */
import { endOfPrefix } from "../../core/key-order.ts";
import type { ObjectPath } from "../../storage/drive/drive.ts";
import { groupOf } from "../../storage/drive/index-page.ts";
import { type IndexedKey, olderVersions } from "../../storage/index/index-row.ts";
import type { VersionSummary } from "../../storage/xl-meta/version-summary.ts";
import { locateKey, placeOf } from "../read/locate.ts";
import type { ListedKey, ListPage, ListRequest } from "../read/store.ts";
import { listedVersions } from "../read/stored-version.ts";
import { isBeyondReading, isOfDamage, REMAINS } from "../repair/clear-damage.ts";
import { IndexedKeys, NoIndex, type SetItem, SlowIndex } from "./list-index.ts";
import type { WalkOptions } from "./list-keys.ts";
import { walkPage } from "./walk-page.ts";

/** The most keys that are read at the same time because their drives differ. */
const READS_AT_ONCE = 32;
/** The most attempts for a page if one drive after the other hangs. */
const TRIES_MAX = 4;

export async function listPage(options: WalkOptions, request: ListRequest): Promise<ListPage> {
  if (request.limit <= 0) return { entries: [], commonPrefixes: [], isTruncated: false, next: request.after };
  for (let tries = 1; ; tries++) {
    try {
      return await new IndexedPage(options, request).make();
    } catch (error) {
      if (error instanceof SlowIndex && tries < TRIES_MAX) continue;
      if (!(error instanceof NoIndex || error instanceof SlowIndex)) throw error;
      return await walkPage(options, request);
    }
  }
}

/** An item that may come into the page. A doubtful one must be read first. */
type Candidate =
  | { readonly kind: "group"; readonly group: string }
  | { readonly kind: "key"; readonly entry: ListedKey }
  | { readonly kind: "doubtful"; readonly item: SetItem };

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
      const room = limit - this.entries.length - this.commonPrefixes.length;
      const candidates = await this.gather(keys, room + 1);
      if (candidates.length === 0) return this.page(false);
      const sure = await this.resolve(candidates);
      for (const candidate of sure) {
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
    return await IndexedKeys.open(this.options.allSets, request);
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
        items = await keys.next();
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
      // In one pool a key lies in one set. With several pools, another pool may hide what this one shows.
      if (!this.hasSeveralPools && items.some((item) => item.agreed !== null))
        return { kind: "group", group: first.sort };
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
    for (const [i, c] of candidates.entries()) if (c.kind === "doubtful") doubtful.push({ item: c.item, i });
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

  private async versionsOf(path: ObjectPath): Promise<readonly VersionSummary[]> {
    const sets = this.options.setsOf(path);
    try {
      return listedVersions(await locateKey(sets, path), this.request.allVersions);
    } catch (error) {
      if (isOfDamage(error) && (await isBeyondReading(sets, path))) return REMAINS;
      throw error;
    }
  }

  /** Returns the group if a key below the prefix is to be shown, else null. */
  private async readGroup(group: string): Promise<Candidate | null> {
    const request = { ...this.request, prefix: group, delimiter: "", after: "", inclusive: false, limit: 1 };
    const page = await new IndexedPage({ ...this.options, prefix: group }, request).make();
    return page.entries.length === 0 ? null : { kind: "group", group };
  }
}
