/**
 * RangeComparer compares a bucket with one target, a range of keys at a time, and repairs what is safe to repair
 * (ADR 0080). It looks only for what the target lacks. The opposite direction is the target's own comparison.
 */

import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import type { RemoteClient } from "#base/remote/client.ts";
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { readStoredLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { retentionOf } from "#domain/bucket/object-lock.ts";
import { REPLICA_KEY } from "#domain/object/context/replication-meta.ts";
import { TAGGING_KEY } from "#domain/object/context/version-info.ts";
import type { ListedKey, ListedVersion, StoredVersion } from "#store/erasure/store.ts";
import type { TaskPass } from "#store/jobs/task.ts";
import { isOutstanding } from "#store/storage/xl-meta/replication-status.ts";
import { commonPrefix, needsStatus, type ScanContext } from "../backfill-scan.ts";
import type { Scan } from "../backfill-state.ts";
import { editStatus, noteOf, RESYNC_KEY, statusesOf } from "../status-edits.ts";
import type { RemoteTarget } from "../targets.ts";
import type { Difference } from "./comparison-state.ts";
import { type Gap, gapsOf } from "./gaps.ts";
import { hashOf, listRange, type RangeResponse, requestRange } from "./key-range.ts";

/** For the throttle: listing and hashing a range on both sides costs about as much as reading this many keys. */
const RANGE_OPERATIONS = 25;
const KEYS_AT_ONCE = 8;
/** Lets a change arrive that the target, or a third site, was sending while the range was compared. */
const RECHECK_MS = 2_000;
/** Under RESYNC_KEY: a comparison has queued the version. If it is missing again, it is named instead. */
const REPAIRED = "comparison";

export interface ComparerContext extends ScanContext, Pick<TaskPass, "pace" | "timed"> {
  readonly target: RemoteTarget;
  readonly client: RemoteClient;
  /** The target's finished backfill. It knows which of the versions without a status the rules select. */
  readonly backfill: Scan;
}

export interface RangeOutcome {
  /** The last key that was compared. Null at the end of the bucket. */
  readonly next: string | null;
  /** Versions that the rules select, and those of them that the target's lifecycle rules have removed. */
  readonly versions: number;
  readonly expired: number;
  readonly differences: readonly Difference[];
}

/** A gap that neither the rules nor the backlog explain. */
interface Fault {
  readonly gap: Gap;
  readonly action: "repair" | "name" | "unreadable";
}

export class RangeComparer {
  private readonly prefix: string;
  private lifecycle: readonly LifecycleRule[] | null = null;
  private targetNowMs = 0;

  constructor(private readonly context: ComparerContext) {
    this.prefix = commonPrefix(context, context.target.arn);
  }

  /** The target's time in ms since 1970. It also shows that the target can compare. Throws RemoteError. */
  async targetTimeMs(): Promise<number> {
    return (await this.request("", "", "")).nowMs;
  }

  /** Compares the range that begins after a key; "" is the beginning. Throws RemoteError and QuorumError. */
  async compareAfter(after: string): Promise<RangeOutcome> {
    const { objects, bucket, signal, pace, timed } = this.context;
    await pace(RANGE_OPERATIONS);

    const page = await timed(listRange(objects, { bucket: bucket.name, prefix: this.prefix, after, signal }));
    const pageEnd = page.isTruncated ? page.next : null;
    const ours = page.entries.flatMap((entry) => this.selected(entry));
    const last = ours.at(-1)?.key;
    if (last === undefined) return { next: pageEnd, versions: 0, expired: 0, differences: [] };

    const hash = hashOf(ours);
    let response = await this.request(after, last, hash);
    let gaps = this.gapsIn(ours, response);
    let faults = await this.faultsAmong(gaps);

    // A version that was delivered after the target's listing and before the read of its status looks lost. So does one
    // whose purge is on its way here. Only a fault that was there before and after a second listing counts.
    if (faults.length > 0) {
      const suspects = new Set(faults.map(({ gap }) => gap.version));
      await objects.clock.sleep(RECHECK_MS, signal);
      response = await this.request(after, response.last, hash);
      gaps = this.gapsIn(ours, response);
      faults = await this.faultsAmong(gaps.filter(({ version }) => suspects.has(version)));
    }

    return {
      next: response.last === last ? pageEnd : response.last,
      versions: coveredBy(response, ours).reduce((sum, { versions }) => sum + versions.length, 0),
      expired: gaps.filter(({ kind }) => kind === "expired").length,
      differences: await mapLimit(faults, KEYS_AT_ONCE, (fault) => this.resolve(fault)),
    };
  }

  /** The key with those of its versions that the filters of the rules select. Empty if there are none. */
  private selected({ key, versions }: ListedKey): ListedKey[] {
    const { ruleCache, bucket, target } = this.context;
    const isSelected = ({ tagging, isDeleteMarker }: ListedVersion): boolean =>
      ruleCache
        .match(bucket, key, tagging)
        .some((rule) => rule.arn === target.arn && (rule.deleteMarkers || !isDeleteMarker));

    const selected = versions.filter(isSelected);
    return selected.length === 0 ? [] : [{ key, versions: selected }];
  }

  private async request(after: string, last: string, hash: string): Promise<RangeResponse> {
    const { objects, client, target, signal } = this.context;
    const range = { prefix: this.prefix, after, last, hash, wantsLifecycle: this.lifecycle === null, signal };
    const response = await requestRange(client, target.bucket, range);

    this.targetNowMs = response.nowMs;
    if (response.lifecycle !== null) {
      this.lifecycle = await readStoredLifecycle(Buffer.from(response.lifecycle), () => objects.clock.yieldNow());
    }
    return response;
  }

  private gapsIn(ours: readonly ListedKey[], response: RangeResponse): Gap[] {
    if (response.keys === null) return [];

    const theirs = new Map(response.keys.map(({ key, rows }) => [key, rows]));
    const rules = { lifecycle: this.lifecycle ?? [], nowMs: response.nowMs };
    return coveredBy(response, ours).flatMap((entry) => gapsOf(entry, theirs.get(entry.key) ?? [], rules));
  }

  /** Reads the keys of the gaps, because the key index has no replication status. */
  private async faultsAmong(gaps: readonly Gap[]): Promise<Fault[]> {
    const unexplained = gaps.filter(({ kind }) => kind !== "expired");
    const byKey = Map.groupBy(unexplained, ({ key }) => key);
    const faults = await mapLimit([...byKey], KEYS_AT_ONCE, ([key, ofKey]) => this.faultsOfKey(key, ofKey));
    return faults.flat();
  }

  private async faultsOfKey(key: string, gaps: readonly Gap[]): Promise<Fault[]> {
    const { objects, bucket, pace } = this.context;
    await pace(1);

    try {
      const versions = await objects.store.readAllVersions(bucket.name, key);
      const stored = new Map(versions.map((version) => [version.versionId, version]));
      return gaps.flatMap((gap) => {
        const action = this.actionFor(gap, stored.get(gap.version.versionId));
        return action === "none" ? [] : [{ gap, action }];
      });
    } catch (error) {
      if (!(error instanceof OperatingError || error instanceof FormatError)) throw error;
      return gaps.map((gap) => ({ gap, action: "unreadable" }));
    }
  }

  /**
   * Decides whether to ignore, repair or report a gap. A version that the target once had may have been lost there, or
   * deleted there, or deleted everywhere while this site was restored from a backup. These look the same. So only two
   * kinds are sent: a version that was never sent, and one that nobody can have deleted.
   */
  private actionFor(
    { key, kind, version: listed }: Gap,
    version: StoredVersion | undefined,
  ): "none" | "repair" | "name" {
    const { ruleCache, bucket, target, backfill } = this.context;
    if (version === undefined || !isUnchanged(version, listed)) return "none";

    const status = statusesOf(version).get(target.arn);
    if (isOutstanding(status)) return "none";

    const rules = ruleCache.match(bucket, key, listed.tagging);
    const isSite = rules.some(({ arn, forwardsReplicas }) => arn === target.arn && forwardsReplicas === true);
    const isExpected = status !== undefined || (isSite && version.metaSys.has(REPLICA_KEY));
    if (!isExpected) {
      // A delete marker without a status is the work of lifecycle, here or under MinIO.
      return !version.isDeleteMarker && needsStatus(this.context, backfill, key, version) ? "repair" : "none";
    }

    const mayRepair = kind === "missing" && noteOf(version, RESYNC_KEY, target.arn) !== REPAIRED;
    return mayRepair && this.isUndeletable(version) ? "repair" : "name";
  }

  private isUndeletable({ metaUsr }: StoredVersion): boolean {
    const retention = retentionOf(metaUsr);
    const nowMs = Math.max(this.context.objects.clock.nowMs(), this.targetNowMs);
    return retention?.mode === "COMPLIANCE" && Date.parse(retention.until) > nowMs;
  }

  private async resolve({ gap, action }: Fault): Promise<Difference> {
    const { objects, target, pace } = this.context;
    const { key } = gap;
    const { versionId } = gap.version;
    if (action === "unreadable") return { key, versionId, kind: "unreadable" };
    if (action === "name") return { key, versionId, kind: gap.kind === "tags" ? "tags" : "missing" };

    await pace(1);
    await editStatus({ ...this.context, key }, versionId, (statuses, version) => {
      if (this.actionFor(gap, version) !== "repair") return;
      statuses.pending(target.arn, objects.clock.nowNs()).note(RESYNC_KEY, target.arn, REPAIRED);
    });
    return { key, versionId, kind: "queued" };
  }
}

function coveredBy({ last }: RangeResponse, entries: readonly ListedKey[]): ListedKey[] {
  return entries.filter(({ key }) => compareKeys(key, last) <= 0);
}

/**
 * Returns whether a version is still as it was listed. A version that has changed since the listing is the backlog's
 * concern.
 */
function isUnchanged(version: StoredVersion, listed: ListedVersion): boolean {
  const isSame = !version.isPurged && Number(version.modTimeNs / 1_000_000n) === listed.modTimeMs;
  return isSame && (version.metaUsr.get(TAGGING_KEY) ?? "") === listed.tagging;
}
