/**
 * One drive of the model, with one key (docs/internals/protocol.md §1, §2). Each method is one durable step. The code
 * has these rules in src/storage/commit/commit-rules.ts and src/storage/drive/key-memory.ts.
 */
import type { Plant } from "./plants.ts";

export type Stamp = number;

/** The entries of a version's metadata. Each can be changed without the other. */
export interface Labels {
  readonly tag: number;
  readonly note: number;
}

/** A version as one drive has it. A drive that has a version has its shard. */
export interface Version extends Labels {
  readonly id: string;
  /** The stamp of the put. */
  readonly writeStamp: Stamp;
  /**
   * The modification time, which orders different ids. It equals the write stamp unless the version was given a time.
   */
  readonly time: Stamp;
  /** The stamp of the last change of metadata, or that of the put. */
  readonly changed: Stamp;
  /** 0 = a delete marker. */
  readonly content: number;
  /** Data shards; 0 for a delete marker. */
  readonly k: number;
}
export type Versions = readonly Version[];

export interface Patch {
  readonly id: string;
  readonly writeStamp: Stamp;
  readonly set: Partial<Version>;
}

export type Change =
  | { readonly kind: "put"; readonly version: Version }
  | { readonly kind: "remove"; readonly ids: readonly string[] }
  | { readonly kind: "patch"; readonly patches: readonly Patch[] }
  | { readonly kind: "replace"; readonly versions: Versions };

export interface Held {
  readonly stamp: Stamp;
  readonly versions: Versions;
}
/** A drive's visible state. `prev` is null unless the operation `stamp` is in doubt. */
export interface State extends Held {
  readonly prev: Held | null;
  readonly promised: Stamp;
  /** For the operation in doubt: the fast quorum that its writer named, 0 if it named none, or PRECOMMITTED. */
  readonly fastQuorum: number;
  /** Of the operation in doubt: what its writer read in the other pool. Undefined after a roll-forward. */
  readonly basis: Versions | undefined;
}
export const PRECOMMITTED = 255;

export interface Terms {
  readonly stamp: Stamp;
  readonly fastQuorum?: number;
  readonly basis?: Versions | undefined;
  /** The stamp and the promise that the drive must still have. Null = no condition. */
  readonly prior: Stamp | null;
  readonly promised: Stamp | null;
  readonly settles: readonly Stamp[];
}
export interface CommitResponse {
  readonly vote: "accepted" | "doubt" | "stale" | "prior" | "missing";
  readonly highest: Stamp;
}
export interface Fenced {
  readonly hasPromised: boolean;
  readonly state: State;
}

/** The code remembers sixteen. With fewer, short runs exceed the limit. */
const ACCEPTED_MAX = 4;

/** Null: no version that a removal names is there, or not every version that a patch names. */
function applied(versions: Versions, change: Change, plant: Plant | null): Versions | null {
  if (change.kind === "replace") return change.versions;
  if (change.kind === "put") return [change.version, ...versions.filter(({ id }) => id !== change.version.id)];
  if (change.kind === "remove") {
    const left = versions.filter(({ id }) => !change.ids.includes(id));
    return left.length === versions.length ? null : left;
  }
  const patchOf = (version: Version): Patch | undefined =>
    change.patches.find(({ id, writeStamp }) => id === version.id && writeStamp === version.writeStamp);
  if (versions.filter(patchOf).length < (plant === "patch-of-some" ? 1 : change.patches.length)) return null;
  return versions.map((version) => ({ ...version, ...patchOf(version)?.set }));
}

export class Drive {
  isOffline = false;
  /** Every commit that arrived. Only the final check of a run reads it. */
  readonly asked: { readonly stamp: Stamp; readonly change: Change }[] = [];
  private cur: Held = { stamp: 0, versions: [] };
  private prev: Held | null = null;
  private fastQuorum = 0;
  private basis: Versions | undefined;
  private promised: Stamp = 0;
  private fenced: Stamp = 0;
  private last: Stamp = 0;
  private accepted: Stamp[] = [];
  /** The drive may have accepted stamps up to this one that are not in `accepted`. */
  private forgotten: Stamp = 0;

  constructor(private readonly plant: Plant | null) {}

  read(): State {
    const { cur, prev, promised, fastQuorum, basis } = this;
    return { stamp: cur.stamp, versions: cur.versions, prev, promised, fastQuorum, basis };
  }

  commit(change: Change, terms: Terms): CommitResponse {
    const highest = Math.max(this.promised, this.cur.stamp);
    this.asked.push({ stamp: terms.stamp, change });
    if (this.accepted.includes(terms.stamp)) return { vote: "accepted", highest };
    if (terms.settles.includes(this.cur.stamp)) this.prev = null;
    const refusal = this.refusal(terms, highest) ?? (this.hasOnlySome(change) ? "prior" : null);
    const versions = refusal === null ? applied(this.cur.versions, change, this.plant) : null;
    if (versions !== null) this.accept({ stamp: terms.stamp, versions }, terms);
    else if (this.plant !== "refusal-not-kept") this.promised = Math.max(this.promised, terms.stamp);
    return { vote: refusal ?? (versions === null ? "missing" : "accepted"), highest };
  }

  private refusal({ stamp, prior, promised }: Terms, highest: Stamp): CommitResponse["vote"] | null {
    if (this.prev !== null && this.plant !== "commit-over-doubt") return "doubt";
    if (stamp <= highest) return "stale";
    if (prior !== null && prior !== this.cur.stamp) return "prior";
    return promised !== null && promised !== this.promised ? "prior" : null;
  }

  /**
   * A resolver learns what a removal names from what one holder lost. If a drive removed only some of the versions, the
   * others would stay on the drives that are rolled forward from it.
   */
  private hasOnlySome(change: Change): boolean {
    if (change.kind !== "remove" || this.plant === "removal-of-some") return false;
    const held = this.cur.versions.filter(({ id }) => change.ids.includes(id)).length;
    return held > 0 && held < change.ids.length;
  }

  private accept(next: Held, { fastQuorum = 0, basis }: Pick<Terms, "fastQuorum" | "basis"> = {}): void {
    this.fastQuorum = fastQuorum;
    this.basis = basis;
    this.prev = this.cur;
    this.cur = next;
    this.accepted.push(next.stamp);
    if (this.accepted.length > ACCEPTED_MAX) this.forgotten = Math.max(this.forgotten, this.accepted.shift() as Stamp);
    this.last = Math.max(this.last, next.stamp);
    this.promised = Math.max(this.promised, next.stamp);
  }

  settle(stamp: Stamp): true {
    if (this.cur.stamp === stamp) this.prev = null;
    return true;
  }

  fence(stamp: Stamp): Fenced {
    const hasPromised = stamp > this.fenced && stamp > this.last;
    if (hasPromised) {
      this.fenced = stamp;
      this.promised = Math.max(this.promised, stamp);
    }
    return { hasPromised, state: this.read() };
  }

  /** Rolls back the operation `expect`. True: the drive does not have it, and has not kept it. */
  rollBack(fence: Stamp, expect: Stamp): boolean {
    if (this.plant !== "undo-overtakes-commit") this.promised = Math.max(this.promised, expect);
    if (this.cur.stamp !== expect) return !this.accepted.includes(expect) && expect > this.forgotten;
    if (this.prev === null || (fence < this.fenced && this.plant !== "undo-not-fenced")) return false;
    this.cur = this.prev;
    this.prev = null;
    this.accepted = this.accepted.filter((stamp) => stamp !== expect);
    return true;
  }

  /** Records that the operation may be committed without its fast quorum. True: the drive has it, and has done so. */
  precommit(fence: Stamp, stamp: Stamp): boolean {
    if (this.cur.stamp !== stamp) return false;
    if (this.prev === null) return true;
    if (this.fenced !== fence && this.plant !== "precommit-not-fenced") return false;
    if (this.plant !== "precommit-not-kept") this.fastQuorum = PRECOMMITTED;
    return true;
  }

  /** True: the drive has the operation now. */
  rollForward(fence: Stamp, stamp: Stamp, change: Change): boolean {
    if (this.cur.stamp === stamp) return true;
    const newest = this.plant === "help-passes-removal" ? this.last : this.promised;
    if ((this.fenced !== fence || newest > fence) && this.plant !== "help-late") return false;
    if (this.cur.stamp > stamp || this.prev !== null || this.hasOnlySome(change)) return false;
    const versions = applied(this.cur.versions, change, this.plant);
    if (versions !== null) this.accept({ stamp, versions });
    return versions !== null;
  }

  /**
   * The key leaves the drive's memory, by a restart or because other keys were used. One floor for all keys remains,
   * which other keys may have raised to `others`. `isApplied`: the log has no record of the key any more, so that its
   * stamp is the time of its newest version.
   *
   * The floor is above the key's promise. A roll-forward raises no promise, so once its stamp is forgotten, the drive
   * would otherwise meet the condition of a writer that read it before.
   */
  forget(others: Stamp, isApplied: boolean): void {
    const highest = Math.max(this.promised, this.last);
    const floor = Math.max(others, this.plant === "floor-at-promise" ? highest : highest + 1);
    this.promised = floor;
    this.last = floor;
    this.accepted = [];
    this.fenced = this.plant === "fence-forgotten" ? 0 : floor;
    this.forgotten = this.plant === "forgotten-is-gone" ? 0 : floor;
    if (!isApplied || this.prev !== null) return;
    const { versions } = this.cur;
    this.cur = { versions, stamp: Math.max(0, ...versions.map(({ writeStamp }) => writeStamp)) };
  }
}
