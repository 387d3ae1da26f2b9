/**
 * BucketSync makes the versions of a bucket at the target equal to those at the source (ADR 0084). It keeps no state:
 * a pass merges the listings of both sides and acts on the differences, so it can be interrupted and run again.
 */
import { forEachLimit } from "#base/core/map-limit.ts";
import type { Semaphore } from "#base/core/semaphore.ts";
import {
  hasSameContent,
  isEmpty,
  type KeyPair,
  listKey,
  listKeys,
  mergeKeys,
  type RemoteListedVersion,
} from "#base/remote/copy/listing.ts";
import { type RemotePrefix, withRetries } from "#base/remote/copy/server.ts";
import { VersionCopy } from "#base/remote/copy/version-copy.ts";
import { type Headers, headVersion, isLocked, needsCustomerKey } from "#base/remote/copy/version-details.ts";
import { isRefusal, RemoteError } from "#base/remote/errors.ts";
import type { ListScope } from "#base/remote/list-page.ts";
import { MigrationError } from "./errors.ts";
import type { ImportTally } from "./report.ts";

/** A key that changes while it is copied is listed and copied again this many times in all. */
const ROUNDS_MAX = 3;
/** Sources other than MinIO list whole seconds. */
const TIME_GRAIN_MS = 1_000;
const NS_PER_MS = 1_000_000n;

export interface SyncRules {
  /** Whether imported versions that the source no longer has are removed. */
  readonly removes: boolean;
  /**
   * Clients use the target already, so a difference may be their change. Only versions from this time on are copied.
   * Locks are added and never lifted, and other differences are reported.
   */
  readonly sinceMs: number | null;
  readonly workers: number;
  readonly uploads: Semaphore;
}

export class BucketSync {
  private readonly copier: VersionCopy;
  private readonly scope: ListScope;
  /** Requests in a row that found no server, each after its retries. */
  private unanswered = 0;
  /** An empty source more likely means a wrong address or a teardown than an intent to delete everything. */
  private isSourceEmpty = false;
  /**
   * With `sinceMs`: the source's later versions that the target has had, or had replaced, in this run. If it lacks one
   * in a later pass, a client has deleted it there.
   */
  private readonly delivered = new Set<string>();

  constructor(
    readonly from: RemotePrefix,
    readonly to: RemotePrefix,
    private readonly rules: SyncRules,
  ) {
    this.copier = new VersionCopy(from, to, rules.uploads);
    this.scope = from.kind === "s3" ? "current" : "versions";
  }

  /**
   * Lists the source and the target, and synchronizes each key once. Throws RemoteError if a listing fails, and
   * MigrationError if a server stays offline.
   */
  async pass(tally: ImportTally): Promise<void> {
    this.isSourceEmpty = await isEmpty(this.from, this.scope);

    const pairs = mergeKeys(listKeys(this.from, this.scope), listKeys(this.to, "versions"));
    const before = tally.counts.onlyAtTarget;
    await forEachLimit(pairs, this.rules.workers, (pair) => this.visit(pair, tally));

    if (this.isSourceEmpty && this.rules.removes && tally.counts.onlyAtTarget > before) {
      tally.note(`bucket ${this.to.bucket}`, `it is empty at ${this.from.name}, so as a precaution nothing is removed`);
    }
  }

  /** Synchronizes one key that is known to have changed. */
  async syncKey(key: string, tally: ImportTally): Promise<void> {
    const pair = await this.guarded(key, undefined, tally, () => this.relist(key));
    if (pair !== null) await this.syncUntilStable(pair, tally);
  }

  private async visit(pair: KeyPair, tally: ImportTally): Promise<void> {
    const isEqual = (version: RemoteListedVersion, index: number): boolean => {
      const copy = pair.b[index];
      return copy !== undefined && isCopyOf(version, copy) && hasSameSettings(version, copy);
    };
    if (pair.a.length !== pair.b.length || !pair.a.every(isEqual)) return await this.syncUntilStable(pair, tally);

    for (const version of pair.a) this.noteDelivered(pair.key, version);
    tally.add("equal", pair.a.length);
    tally.add("versions", pair.a.length);
  }

  private async syncUntilStable(listed: KeyPair, tally: ImportTally): Promise<void> {
    const { key } = listed;
    const done = new Set<string>();
    let pair = listed;
    for (let round = 1; !(await this.syncVersions(pair, round === ROUNDS_MAX, done, tally)); round++) {
      const fresh = await this.guarded(key, undefined, tally, () => this.relist(key));
      if (fresh === null) return;
      pair = fresh;
    }
  }

  /**
   * Synchronizes the versions of one key. Returns false if the listings were out of date. `done` has the ids that
   * earlier rounds have counted.
   */
  private async syncVersions(
    { key, a, b }: KeyPair,
    isLast: boolean,
    done: Set<string>,
    tally: ImportTally,
  ): Promise<boolean> {
    const copies = new Map(b.map((version) => [version.versionId, version]));
    let isStable = true;
    let sameMs = 0n;

    // Oldest first: an interrupted import then shows an older state of the key, and never a marker without its object.
    for (const [index, version] of [...a.entries()].reverse()) {
      const { versionId } = version;
      // Listings show milliseconds. Versions that share one get nanoseconds that keep their order.
      sameMs = a[index + 1]?.modTimeMs === version.modTimeMs ? sameMs + 1n : 0n;

      const copy = copies.get(versionId);
      copies.delete(versionId);
      if (done.has(versionId)) continue;
      done.add(versionId);

      await this.guarded(key, versionId, tally, async () => {
        const outcome = await this.syncVersion(key, version, copy, sameMs, tally);
        if (outcome !== "present" && outcome !== "changed") {
          tally.add(outcome);
          this.noteDelivered(key, version);
        } else if (isLast) {
          tally.problem(this.nameOf(key), this.reasonOf(outcome), versionId);
        } else {
          done.delete(versionId);
        }

        // A versioned target has kept the older null version under another id, which the next round removes.
        if (outcome === "copied" && copy !== undefined && this.rules.removes && !isLast) isStable = false;
      });

      if (done.has(versionId)) tally.add("versions");
      else isStable = false;
    }

    for (const copy of copies.values()) {
      if (done.has(copy.versionId)) continue;
      done.add(copy.versionId);
      await this.guarded(key, copy.versionId, tally, () => this.removeIfImported(key, copy, tally));
    }
    return isStable;
  }

  private async syncVersion(
    key: string,
    version: RemoteListedVersion,
    copy: RemoteListedVersion | undefined,
    extraNs: bigint,
    tally: ImportTally,
  ): Promise<"equal" | "copied" | "updated" | "skipped" | "present" | "changed"> {
    const { sinceMs } = this.rules;
    if (copy !== undefined && isCopyOf(version, copy)) {
      if (hasSameSettings(version, copy)) return "equal";
      if (sinceMs !== null) return await this.addLocks(key, version, tally);
      return (await this.copier.copySettings(key, version)) ? "updated" : "equal";
    }

    const wasDelivered = version.modTimeMs < (sinceMs ?? 0) || this.delivered.has(writeOf(key, version));
    if (wasDelivered) return await this.skipDeleted(key, version, tally);
    if (copy !== undefined && version.versionId !== "null") {
      throw new RemoteError("BadResponse", `${this.to.name} has other content under this version id`);
    }

    let modTimeNs = BigInt(version.modTimeMs) * NS_PER_MS + extraNs;
    if (copy !== undefined && copy.modTimeMs >= version.modTimeMs) {
      // The target keeps the newer of two null versions. If it got its own from the source within the resolution of the
      // source's times, the source's is the newer one all the same.
      const isClose = copy.modTimeMs < version.modTimeMs + TIME_GRAIN_MS;
      if (!isClose || !isReplica(await withRetries(this.to, () => headVersion(this.to, key, "null")))) {
        tally.note(this.nameOf(key), `${this.to.name} has a newer object, which is kept`);
        return "skipped";
      }
      modTimeNs = BigInt(copy.modTimeMs + 1) * NS_PER_MS;
    }

    const outcome = await this.copier.copy(key, version, modTimeNs, {
      sent: (bytes) => tally.add("bytes", bytes),
      etagIsNoDigest: () =>
        tally.note(this.nameOf(key), "copied, but its ETag is not the MD5 of its content", version.versionId),
    });
    if (outcome !== "stored") return outcome;

    // The target cannot tell a version that has not arrived from one that --follow has copied and a client deleted.
    if (sinceMs !== null) {
      tally.note(
        this.nameOf(key),
        `copied; delete it again if a client had done so at ${this.to.name}`,
        version.versionId,
      );
    }
    return "copied";
  }

  private async addLocks(
    key: string,
    version: RemoteListedVersion,
    tally: ImportTally,
  ): Promise<"equal" | "updated" | "skipped"> {
    const outcome = await this.copier.addLocks(key, version);
    if (outcome === "equal") return "equal";

    const isAdded = outcome === "added";
    const reason = isAdded ? `locked as at ${this.from.name}` : `skipped: ${this.to.name} keeps its stronger lock`;
    tally.note(this.nameOf(key), reason, version.versionId);
    return isAdded ? "updated" : "skipped";
  }

  /** Reports a version that a client has deleted or replaced at the target. Throws if the source protects it. */
  private async skipDeleted(key: string, version: RemoteListedVersion, tally: ImportTally): Promise<"skipped"> {
    const { from, to } = this;
    const reason = `it was deleted or replaced at ${to.name}`;

    const head = () => headVersion(from, key, this.copier.idAtSource(version));
    const headers = version.settings === "" ? null : await withRetries(from, head);
    if (headers !== null && isLocked(headers, to.client.clock.nowMs())) {
      throw new RemoteError("BadResponse", `${reason}, but is locked at ${from.name}`);
    }

    tally.note(this.nameOf(key), `skipped: ${reason}`, version.versionId);
    return "skipped";
  }

  private noteDelivered(key: string, version: RemoteListedVersion): void {
    if (version.modTimeMs >= (this.rules.sinceMs ?? Number.POSITIVE_INFINITY)) {
      this.delivered.add(writeOf(key, version));
    }
  }

  /**
   * Removes an imported version that the source no longer has, if the rules allow that. What a client wrote at the
   * target, or at a site that replicates to it, is never touched.
   */
  private async removeIfImported(key: string, copy: RemoteListedVersion, tally: ImportTally): Promise<void> {
    const { from, to } = this;
    const { versionId, modTimeMs } = copy;
    const mayRemove = this.rules.removes && !this.isSourceEmpty && (this.scope === "versions" || versionId === "null");
    if (!mayRemove) return tally.add("onlyAtTarget");

    const there = await withRetries(to, () => headVersion(to, key, versionId));
    if (there === null) return;
    if (!isReplica(there)) return tally.add("onlyAtTarget");

    // The source's listing may be older than the copy, or incomplete. A removal cannot be undone, so query the source
    // again.
    if ((await withRetries(from, () => headVersion(from, key, this.copier.idAtSource(copy)))) !== null) return;

    // Clients rely on the locks that they see, whoever has set them.
    if (this.rules.sinceMs !== null && isLocked(there, to.client.clock.nowMs())) {
      tally.note(this.nameOf(key), `deleted at ${from.name}, but kept because it is locked`, versionId);
      return tally.add("onlyAtTarget");
    }

    // The end of the listed millisecond covers the version's exact time, and spares a null version that is newer.
    const modTimeNs = BigInt(modTimeMs + 1) * NS_PER_MS - 1n;
    // The source has deleted the version, so a hold on it has ended there. The target keeps one that was set there.
    const wasHeld = there.get("x-amz-object-lock-legal-hold") === "ON";
    const holdTimeNs = wasHeld ? BigInt(Date.parse(there.get("date") ?? "") + 1_000) * NS_PER_MS : null;

    try {
      await withRetries(to, () => this.copier.target.purge({ key, versionId, modTimeNs, holdTimeNs }, to.signal));
      tally.add("removed");
    } catch (error) {
      if (!isRefusal(error, 412)) throw error;
      tally.add("onlyAtTarget"); // a replica from another site
    }
  }

  private async relist(key: string): Promise<KeyPair> {
    const [a, b] = await Promise.all([listKey(this.from, this.scope, key), listKey(this.to, "versions", key)]);
    return { key, a, b };
  }

  /** Reports a failure of `work` as a problem of this key and returns null, unless it shows that a server is gone. */
  private async guarded<T>(
    key: string,
    versionId: string | undefined,
    tally: ImportTally,
    work: () => Promise<T>,
  ): Promise<T | null> {
    try {
      const result = await work();
      this.unanswered = 0;
      return result;
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;

      if (error.isRetryable && error.code !== "Refused") {
        this.unanswered++;
        const isOffline = this.unanswered >= this.rules.workers * 2;
        if (isOffline) throw new MigrationError("Offline", error.message, {}, { cause: error });
      }

      const reason = needsCustomerKey(error)
        ? "it is encrypted with a customer key (SSE-C); move it by bucket replication"
        : error.message;
      tally.problem(this.nameOf(key), reason, versionId);
      return null;
    }
  }

  private reasonOf(outcome: "present" | "changed"): string {
    if (outcome === "changed") return `it keeps changing at ${this.from.name}, or is listed there but cannot be read`;
    return `${this.to.name} declines it: the version was deleted or replaced there`;
  }

  private nameOf(key: string): string {
    return `${this.from.bucket}/${key}`;
  }
}

/**
 * Returns whether the target's version is an up-to-date copy. A null version that was written again with the same
 * content may have other metadata, so its time counts.
 */
function isCopyOf(version: RemoteListedVersion, copy: RemoteListedVersion): boolean {
  const isCurrent = version.versionId !== "null" || copy.modTimeMs >= version.modTimeMs;
  return version.versionId === copy.versionId && hasSameContent(version, copy) && isCurrent;
}

/** Returns whether two versions have the same settings, or false if a listing does not show the settings. */
function hasSameSettings(version: RemoteListedVersion, copy: RemoteListedVersion): boolean {
  return version.settings !== null && version.settings === copy.settings;
}

function writeOf(key: string, { versionId, modTimeMs }: RemoteListedVersion): string {
  return `${versionId} ${modTimeMs} ${key}`;
}

function isReplica(headers: Headers | null): boolean {
  return ["x-amz-replication-status", "x-minio-replication-deletemarker-status"].some(
    (name) => headers?.get(name) === "REPLICA",
  );
}
