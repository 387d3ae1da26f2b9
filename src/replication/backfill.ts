/**
 * Backfill queues versions that no commit has marked: those older than their rule, those written while a node did not
 * know the rule yet, and all of them for a resync (ADR 0081). Every change of a bucket's rules starts one scan for each
 * target. All nodes watch the open scans, and the holder of the bucket's lane advances them, a page at a time.
 */
import type { Bucket } from "../bucket/catalog.ts";
import { Emitter } from "../core/emitter.ts";
import { messageOf } from "../core/message-of.ts";
import { listQueues } from "../erasure/list/outbox-queues.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import type { StoredVersion } from "../erasure/store.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { Log } from "../observe/log.ts";
import { queueName } from "../storage/xl-meta/outbox-queue.ts";
import { needsMark, scanPage } from "./backfill-scan.ts";
import { changeScans, newScan, readScans, type Scan, scansPath } from "./backfill-state.ts";
import type { Lanes } from "./lanes.ts";
import type { Links } from "./links.ts";
import type { RuleCache } from "./rule-cache.ts";
import { Wakeup } from "./wakeup.ts";

/** By then every node marks its commits by a new rule. A pass that began earlier is repeated. */
const RULES_SETTLED_MS = 30_000;
/** A scan pauses while its target has this many pending versions, so that new changes do not wait behind it. */
const PENDING_MAX = 10_000;
const RECHECK_MS = 1_000;
const RECHECK_MS_PER_BUCKET = 10;
const IDLE_MS = 3_600_000;
const LOG_EVERY_MS = 60_000;

export interface BackfillDeps {
  readonly objects: ObjectContext;
  readonly pools: Pick<Pools, "allSets">;
  readonly book: RuleCache;
  readonly links: Links;
  readonly lanes: Lanes;
  readonly log: Log;
  readonly stopping: AbortSignal;
  /** Called with the name of a queue that has new entries. */
  readonly onQueued: (queue: string) => void;
}

/** True until a pass has visited every key. */
export function isScanning({ endedMs, skippedKeys }: Scan): boolean {
  return endedMs === null || skippedKeys > 0;
}

export class Backfill {
  /** Emits the name of a bucket when this node has found all its scans finished. */
  readonly finished = new Emitter<string>();
  /** Buckets that have changed or have an open scan, with the elapsed time at which to visit them. */
  private readonly watched = new Map<string, number>();
  /** Buckets that are known to have had rules, and so may have a document. */
  private readonly replicated = new Map<string, { readonly scans: readonly Scan[] }>();
  private readonly wakeup: Wakeup;
  private mustListBuckets = true;
  private nextLogMs = 0;

  constructor(private readonly deps: BackfillDeps) {
    this.wakeup = new Wakeup(deps.objects.clock, deps.stopping);
  }

  /** Notes that the rules or scans of a bucket may have changed. Null means all buckets. */
  changed(bucket: string | null): void {
    if (bucket === null) this.mustListBuckets = true;
    else this.watched.set(bucket, 0);
    this.wakeup.wake();
  }

  /** The scans of a bucket, including those that its rules call for and that have not been stored yet. */
  async scans(bucket: Bucket): Promise<readonly Scan[]> {
    return this.reconciled(bucket, await readScans(this.deps.objects.store, bucket));
  }

  /** As of this node's last visit to the bucket. */
  isScanning(bucket: string): boolean {
    return this.replicated.get(bucket)?.scans.some(isScanning) === true;
  }

  /** As of this node's last visit to the bucket. */
  knownScans(bucket: string): readonly Scan[] {
    return this.replicated.get(bucket)?.scans ?? [];
  }

  /** Whether a scan may still queue the version. A scan that this node has not seen finished counts as open. */
  willQueue(bucket: Bucket, key: string, version: StoredVersion): boolean {
    const { book } = this.deps;
    if (book.rules(bucket).length === 0) return false;
    return this.reconciled(bucket, this.replicated.get(bucket.name)?.scans ?? []).some(
      (scan) => (isScanning(scan) || scan.restartMs !== null) && needsMark({ book, bucket }, scan, key, version),
    );
  }

  /** Resolves when the server stops. */
  async run(): Promise<void> {
    const { clock } = this.deps.objects;
    while (!this.deps.stopping.aborted) {
      if (this.mustListBuckets) await this.listBuckets();
      for (const [name, atMs] of [...this.watched]) if (atMs <= clock.elapsedMs()) await this.visitSafely(name);
      let nextMs = clock.elapsedMs() + (this.mustListBuckets ? RECHECK_MS : IDLE_MS);
      for (const atMs of this.watched.values()) nextMs = Math.min(nextMs, atMs);
      await this.wakeup.wait(0, nextMs - clock.elapsedMs());
    }
  }

  private async listBuckets(): Promise<void> {
    const { objects, book, stopping } = this.deps;
    this.mustListBuckets = false;
    try {
      for await (const { name, settings } of objects.buckets.list()) {
        if (stopping.aborted) return;
        if (settings === null || book.rules(settings).length > 0) this.watched.set(name, 0);
      }
      for (const name of this.replicated.keys()) this.watched.set(name, 0);
    } catch (error) {
      this.mustListBuckets = true;
      this.report("", error);
    }
  }

  private async visitSafely(name: string): Promise<void> {
    if (this.deps.stopping.aborted) return;
    const recheckMs = Math.max(RECHECK_MS, this.watched.size * RECHECK_MS_PER_BUCKET);
    this.watched.delete(name);
    const waitMs = await this.visit(name, recheckMs).catch((error: unknown) => {
      this.report(name, error);
      return 5 * recheckMs;
    });
    // A change that arrived during the visit has put the bucket back already.
    if (waitMs !== null && !this.watched.has(name))
      this.watched.set(name, this.deps.objects.clock.elapsedMs() + waitMs);
  }

  /** Returns the time until the next visit, or null if the bucket has no open scan. */
  private async visit(name: string, recheckMs: number): Promise<number | null> {
    const { objects, book, links, lanes } = this.deps;
    const bucket = await objects.buckets.get(name);
    if (bucket === null || book.rules(bucket).length === 0) {
      links.forget(name);
      if (this.replicated.has(name)) await objects.store.changeDocument(scansPath(name), () => null);
      this.replicated.delete(name);
      return null;
    }
    const scans = await this.scans(bucket);
    this.replicated.set(name, { scans });
    await links.of(bucket); // so that the metrics know its targets
    if (!scans.some(isScanning)) this.finished.emit(name);
    const waitMs = (scan: Scan): number =>
      scan.endedMs === null ? 0 : Math.max(0, (scan.restartMs ?? Number.POSITIVE_INFINITY) - objects.clock.nowMs());
    const soonestMs = Math.min(...scans.map(waitMs));
    if (soonestMs > 0) return Number.isFinite(soonestMs) ? soonestMs : null;
    using _ = lanes.use();
    const signal = lanes.leaseFor(name);
    if (signal === null) return recheckMs;
    let isPaused = true;
    for (const scan of await changeScans(objects.store, bucket, (stored) => this.reconciled(bucket, stored)))
      if (waitMs(scan) === 0 && (await this.advance(bucket, scan, signal))) isPaused = false;
    return isPaused ? recheckMs : 0;
  }

  /** Drops the scans of targets without a rule, and starts a backfill for each target whose rules have changed. */
  private reconciled(bucket: Bucket, stored: readonly Scan[]): readonly Scan[] {
    const nowMs = this.deps.objects.clock.nowMs();
    return this.deps.book.ruleSets(bucket).flatMap(({ rules, sinceNs }) =>
      [...new Set(rules.map(({ arn }) => arn))].flatMap((arn) => {
        const own = stored.filter((scan) => scan.arn === arn);
        const before = own.find(({ kind }) => kind === "backfill");
        // A node with stale settings must not undo the scan of newer rules.
        if (before !== undefined && BigInt(before.id) >= sinceNs) return own;
        const sinceMs = Number(sinceNs / 1_000_000n);
        const settledMs = Math.min(sinceMs, nowMs) + RULES_SETTLED_MS;
        const backfill = newScan({
          ...{ arn, kind: "backfill", id: `${sinceNs}`, startedMs: nowMs },
          // Versions imported or received before the target existed count as existing objects. Later replicas are not
          // forwarded.
          replicasBeforeMs: before?.replicasBeforeMs ?? sinceMs,
          restartMs: nowMs < settledMs ? settledMs : null,
        });
        return [backfill, ...own.filter((scan) => scan !== before)];
      }),
    );
  }

  /** Scans one page and saves the progress. Returns false if the scan has to pause. */
  private async advance(bucket: Bucket, stored: Scan, signal: AbortSignal): Promise<boolean> {
    const { objects, book, pools, log, onQueued } = this.deps;
    const queue = queueName({ bucket: bucket.name, state: "pending", arn: stored.arn });
    const { queues } = await listQueues(pools.allSets, queue);
    if ((queues.find(({ name }) => name === queue)?.versions ?? 0) >= PENDING_MAX) return false;
    const restarts = stored.restartMs !== null && stored.restartMs <= objects.clock.nowMs();
    const from = restarts ? { ...stored, cursor: "", endedMs: null, restartMs: null, skippedKeys: 0 } : stored;
    const isEnabled = book.rules(bucket).some((rule) => rule.arn === stored.arn && rule.isEnabled);
    if (!isEnabled && stored.kind === "resync") return false;
    const next = isEnabled
      ? await scanPage({ objects, book, bucket, signal }, from)
      : { ...from, endedMs: objects.clock.nowMs(), restartMs: null };
    await changeScans(objects.store, bucket, (scans) => scans.map((one) => (Bun.deepEquals(one, stored) ? next : one)));
    if (next.queued.count > stored.queued.count) onQueued(queue);
    const { arn: target, kind, queued, skippedKeys } = next;
    if (next.endedMs !== null && (skippedKeys > 0 || (next.restartMs === null && queued.count > 0)))
      log.info("replication scan finished", { bucket: bucket.name, target, kind, queued: queued.count, skippedKeys });
    return true;
  }

  private report(bucket: string, error: unknown): void {
    const { objects, log, stopping } = this.deps;
    if (stopping.aborted || objects.clock.elapsedMs() < this.nextLogMs) return;
    this.nextLogMs = objects.clock.elapsedMs() + LOG_EVERY_MS;
    log.warn("replication scan delayed", { bucket, message: messageOf(error) });
  }
}
