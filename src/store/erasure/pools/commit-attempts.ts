/**
 * CommitAttempts: the store's one loop around a commit. It holds the key's locks, and after a failed attempt it reads
 * the key again, heals it, or re-encodes the version. The loop below it, in commit-version.ts, only repeats one change
 * with a higher stamp.
 */
import type { Locks } from "#base/core/locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { Rereads, WriteConflict } from "../protocol/write-on-read.ts";
import type { LocatedKey } from "../read/locate.ts";
import { healKey } from "../repair/heal-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { CommitRequest, Committed } from "../store.ts";
import { Underreplicated } from "../write/change-version.ts";
import { recommitOf } from "../write/recommit.ts";

/** The second one is for a further drive that fails during the first. */
const REENCODINGS_MAX = 2;

export interface CommitHost {
  readonly locks: Locks;
  /** One attempt, under the key's lock. `guess`: used instead of reading the key. */
  commitLocked(request: CommitRequest, path: ObjectPath, guess: LocatedKey | null): Promise<Committed | null>;
}

/** What follows a failed attempt. */
type NextAttempt =
  | { readonly kind: "reread" }
  | { readonly kind: "heal" }
  | { readonly kind: "re-encode"; readonly written: Underreplicated }
  | { readonly kind: "fail"; readonly error: unknown };

export class CommitAttempts implements Disposable {
  private readonly rereads: Rereads;
  private hasHealed = false;
  private reencodings = 0;
  /** The request's version, once it is committed with too few spare shards. */
  private written: Underreplicated | null = null;

  /**
   * Prepares the attempts of one commit. `sets` are the key's sets. `lock` is the key's lock in this process, which is
   * released on disposal.
   */
  constructor(
    private readonly host: CommitHost,
    private readonly path: ObjectPath,
    private readonly sets: readonly ErasureSet[],
    private lock: Disposable | null,
  ) {
    this.rereads = new Rereads(sets, nameOf(path));
  }

  /** Attempts the commit until it succeeds or cannot be retried. Returns and throws as Store.commit. */
  async run(first: CommitRequest): Promise<Committed | null> {
    for (let request = first; ; ) {
      if (this.rereads.mustQueue()) await this.rereads.queue();

      let next: NextAttempt;
      try {
        return (await this.host.commitLocked(request, this.path, null)) ?? this.written?.committed ?? null;
      } catch (error) {
        next = await this.after(error);
      }

      if (next.kind === "fail") {
        const written = next.error instanceof Underreplicated ? next.error : this.written;
        written?.reencodeLater(this.path);
        throw next.error;
      }
      if (next.kind === "heal") await this.heal();
      if (next.kind === "re-encode") request = await this.reencode(request, next.written);
    }
  }

  private async after(error: unknown): Promise<NextAttempt> {
    if (!(error instanceof QuorumError)) return { kind: "fail", error };
    if (error instanceof WriteConflict && (await this.rereads.mayRetry(error))) return { kind: "reread" };

    if (error instanceof Underreplicated) {
      const isFinal = error === this.written || this.reencodings === REENCODINGS_MAX;
      return isFinal ? { kind: "fail", error } : { kind: "re-encode", written: error };
    }

    if (this.written !== null) {
      const explanation = `${this.written.message}: ${error.message}`;
      return { kind: "fail", error: new QuorumError("OutcomeUnknown", explanation, error.detail) };
    }

    const lacksVersion = error.code === "WriteQuorum" && error.detail.lacksVersion === true;
    return lacksVersion && !this.hasHealed ? { kind: "heal" } : { kind: "fail", error };
  }

  /**
   * Heals the key between two attempts. A drive that missed a version refuses to patch it, and while another drive is
   * away that costs the quorum. The heal queue would get to the key only after its cooldown, so the writer heals it. A
   * heal takes the key's lock itself.
   */
  private async heal(): Promise<void> {
    const { locks } = this.host;
    this.hasHealed = true;

    this.unlock();
    await Promise.allSettled(this.sets.map((set) => healKey(set, this.path, locks, { deep: false })));
    this.lock = await locks.acquire(nameOf(this.path));
  }

  private reencode(request: CommitRequest, written: Underreplicated): Promise<CommitRequest> {
    this.written = written;
    this.reencodings++;
    return recommitOf(request, written);
  }

  private unlock(): void {
    this.rereads.leave();
    this.lock?.[Symbol.dispose]();
    this.lock = null;
  }

  [Symbol.dispose](): void {
    this.unlock();
  }
}
