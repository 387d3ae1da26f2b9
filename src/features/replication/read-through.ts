/**
 * ReadThrough queries the targets of a bucket for a version that has not arrived here yet. It must not bring back what
 * was deleted here, and a target that is down must not slow down the reads of missing keys.
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import { ConnectionShares } from "#base/core/connection-shares.ts";
import { type ByteSource, sourceOf } from "#base/core/streams/byte-stream.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { isRefusal, RemoteError } from "#base/remote/errors.ts";
import { BUCKET_GENERATION, isAmbiguousKey } from "#base/remote/replica.ts";
import { RESPONSE_BUFFER_BYTES, type Transport } from "#base/sys/net/transport.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { UnreadableBucket } from "#domain/bucket/catalog.ts";
import { applies, dueAfter, expiryOf } from "#domain/bucket/lifecycle.ts";
import { generationOf } from "#domain/bucket/metadata-format.ts";
import type { ReplicationRule } from "#domain/bucket/replication-rules.ts";
import { knownBucket, type ObjectContext } from "#domain/object/context/context.ts";
import { expiryOfVersion, isExpired } from "#domain/object/context/expiry.ts";
import type { RuleCache } from "./rule-cache.ts";
import { addProxiedReads, type ProxiedReads } from "./target-stats.ts";
import type { RemoteTarget } from "./targets.ts";

const LOOKUP_TIMEOUT_MS = 2_000;
/** After a failure a server is skipped for this long. Then a single read tries it. */
const PAUSE_MS = 5_000;
/** Further reads are served from local data, unless they displace the lookup of a user who has far more. */
const LOOKUPS_AT_ONCE = 64;
const PROXY_REQUEST = { "x-minio-source-proxy-request": "true" };

export interface ProxiedRead {
  readonly bucket: string;
  readonly key: string;
  readonly kind: "GET" | "HEAD" | "tagging";
  readonly versionId: string | undefined;
  readonly partNumber: string | undefined;
  /** The client's range, conditions and customer key, with lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
}

export interface ProxiedResponse extends Disposable {
  readonly status: number;
  /** The S3 error code if the target has the version but refuses the read, such as "InvalidRange". */
  readonly errorCode: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: ByteSource;
}

export class ReadThrough {
  /** By origin; only servers whose last request failed. */
  private readonly pausedUntilMs = new Map<string, number>();
  private readonly clients = new WeakMap<RemoteTarget, RemoteClient>();
  private readonly lookups = new ConnectionShares(LOOKUPS_AT_ONCE);

  constructor(
    private readonly objects: ObjectContext,
    private readonly ruleCache: RuleCache,
    private readonly transport: Transport,
    /** By bucket. */
    private readonly counts: Map<string, ProxiedReads>,
  ) {}

  /** Whether a rule may match the key. It is called for every missing key, so it must be cheap. */
  mayHave(name: string, key: string): boolean {
    const bucket = knownBucket(this.objects, name);
    return bucket === null || this.ruleCache.match(bucket, key, null).length > 0;
  }

  /**
   * Reads a version from the bucket's replication targets. Returns null if no target has the version or responds in
   * time.
   */
  async read(wanted: ProxiedRead, by: Cancellation): Promise<ProxiedResponse | null> {
    // Its settings may have left the cache since the local read. That must not turn the response into a 404.
    const bucket = await this.objects.buckets.get(wanted.bucket).catch(nullIfUnreadable);
    if (bucket === null) return null;

    const displacing = new AbortController();
    const { signal } = displacing;
    const close = (): void => {
      this.lookups.remove(lookup);
      displacing.abort();
    };
    const lookup = { network: by.client?.user ?? "", isBusy: true, close };
    this.lookups.add(lookup);

    try {
      if (this.lookups.isRefused(lookup) || signal.aborted) return null;

      const found = await this.queryTargets(bucket, wanted, signal);
      // A client that reads slowly holds no lookup, only memory. That counts against its share.
      const bodyBytes = Number(found?.headers.get("content-length")) || RESPONSE_BUFFER_BYTES;
      if (found !== null && wanted.kind !== "HEAD") by.holds?.(Math.min(bodyBytes, RESPONSE_BUFFER_BYTES));
      return found;
    } catch (error) {
      if (signal.aborted && error === signal.reason) return null;
      throw error;
    } finally {
      this.lookups.remove(lookup);
    }
  }

  private async queryTargets(
    bucket: Bucket,
    wanted: ProxiedRead,
    signal: AbortSignal,
  ): Promise<ProxiedResponse | null> {
    const { clock } = this.objects;
    // Without its targets, as while the KMS is down, the bucket is served from local data.
    const targets = await this.ruleCache.targets(bucket).catch(() => []);
    const hasKey = Object.keys(wanted.headers).some(isCustomerKey);

    for (const rule of this.ruleCache.match(bucket, wanted.key, null)) {
      const target = targets.find(({ arn }) => arn === rule.arn);
      if (target === undefined || !target.allowsReadThrough || target.kind === "s3") continue;
      if (target.kind !== "sherd" && isAmbiguousKey(wanted.key)) continue;

      const { origin } = target.endpoint;
      if (hasKey && !origin.startsWith("https:")) continue;
      if ((this.pausedUntilMs.get(origin) ?? 0) > clock.elapsedMs()) continue;
      if (this.pausedUntilMs.has(origin)) this.pausedUntilMs.set(origin, clock.elapsedMs() + PAUSE_MS);

      const counts = this.counts.getOrInsertComputed(bucket.name, () => addProxiedReads([]))[wanted.kind];
      counts.total++;
      try {
        const response = await this.fetchFrom(bucket, rule, target, wanted, signal);
        this.pausedUntilMs.delete(origin);
        if (response !== null) return response;
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;

        if (error.status !== 404 && error.status !== 405) counts.failed++;
        if (error.isRetryable && error.code !== "Refused") this.pausedUntilMs.set(origin, clock.elapsedMs() + PAUSE_MS);
        else this.pausedUntilMs.delete(origin);
      }
    }
    return null;
  }

  private async fetchFrom(
    bucket: Bucket,
    rule: ReplicationRule,
    target: RemoteTarget,
    wanted: ProxiedRead,
    signal: AbortSignal,
  ): Promise<ProxiedResponse | null> {
    const client =
      this.clients.get(target) ??
      new RemoteClient(target.endpoint, { transport: this.transport, clock: this.objects.clock });
    this.clients.set(target, client);

    const { key, kind, partNumber } = wanted;
    const place = { bucket: target.bucket, key, signal };
    const head = await client.call({
      ...place,
      method: "HEAD",
      query: { versionId: wanted.versionId },
      headers: {
        ...PROXY_REQUEST,
        [BUCKET_GENERATION]: `${generationOf(bucket.metadata)}`,
        ...Object.fromEntries(Object.entries(wanted.headers).filter(([name]) => isCustomerKey(name))),
      },
      timeoutMs: LOOKUP_TIMEOUT_MS,
    });

    const versionId = head.headers.get("x-amz-version-id") ?? "null";
    if (await this.mayBeDeleted(bucket, rule, wanted, versionId, head.headers)) return null;

    try {
      const response = await client.send({
        ...place,
        method: kind === "HEAD" ? "HEAD" : "GET",
        query: kind === "tagging" ? { tagging: "", versionId } : { versionId, partNumber },
        headers: { ...wanted.headers, ...PROXY_REQUEST },
      });
      return { ...response, errorCode: "" };
    } catch (error) {
      if (!isRefusal(error, 304, 400, 412, 416)) throw error;

      const { status, headers } = error;
      const errorCode = error.s3Code || (status === 412 ? "PreconditionFailed" : "InvalidRange");
      return { status, errorCode, headers, body: sourceOf(new Uint8Array(0)), [Symbol.dispose]: () => undefined };
    }
  }

  /** Whether the target's version may be missing here because it was deleted here. */
  private async mayBeDeleted(
    bucket: Bucket,
    rule: ReplicationRule,
    wanted: ProxiedRead,
    versionId: string,
    headers: ReadonlyMap<string, string>,
  ): Promise<boolean> {
    const { objects } = this;
    const { key } = wanted;
    const status = headers.get("x-amz-replication-status");
    const hasLifecycle = bucket.metadata.documents.lifecycle.length > 0;

    const stored = await objects.store.readAllVersions(bucket.name, key);
    const own = stored.find((one) => one.versionId === versionId);

    // The local read may have found the key expired. Lifecycle can have put its marker on top since then.
    const latest = wanted.versionId === undefined ? stored.find(({ isLatest }) => isLatest) : undefined;
    if (latest?.isDeleteMarker === true && !latest.isPurged) return true;
    if (latest !== undefined && isExpired(objects, expiryOfVersion(objects, bucket, key, latest))) return true;

    // It has arrived since the local read, unless that found it deleted.
    if (own !== undefined) return own.isPurged;

    // Not even PENDING rules this out: it can be the status for a third site.
    if (mayHaveExpired(bucket, wanted, headers, objects.time.nowMs())) return true;

    // A version that has been replicated was probably here once. If every delete reaches the target, this site must
    // have lost it, and is being filled again. Otherwise the target keeps deleted versions on purpose.
    const sendsAllDeletes = rule.purges && rule.tags.length === 0 && !hasLifecycle;
    const mayBeKept = !sendsAllDeletes || this.hasSeenOtherRules(bucket, headers.get("last-modified") ?? "");
    // FAILED can be the status for a third site.
    return mayBeKept && status !== undefined && status !== "PENDING";
  }

  /** Whether a version is older than the rules. Earlier rules may have been paused, or have left out deletes. */
  private hasSeenOtherRules(bucket: Bucket, lastModified: string): boolean {
    const secondNs = BigInt(Date.parse(lastModified) || 0) * 1_000_000n;
    return this.ruleCache.ruleSets(bucket).some(({ sinceNs }) => secondNs <= sinceNs);
  }
}

/** Whether the bucket's lifecycle may have removed the version that a target describes with these headers. */
function mayHaveExpired(
  bucket: Bucket,
  { key, versionId }: ProxiedRead,
  headers: ReadonlyMap<string, string>,
  nowMs: number,
): boolean {
  const modTimeMs = Date.parse(headers.get("last-modified") ?? "") || 0;
  // Nothing is known of the rules that the bucket had before. The header has whole seconds.
  if (bucket.metadata.updatedAt.lifecycle >= BigInt(modTimeMs + 1_000) * 1_000_000n) return true;

  // The headers count the tags without showing them, so any tag matches.
  const hasTags = Number(headers.get("x-amz-tagging-count") ?? 0) > 0;
  const subject = { key, modTimeMs, sizeBytes: Number(headers.get("content-length") ?? 0), tags: null };
  const rules = bucket.lifecycle
    .map((rule) => (hasTags ? { ...rule, filter: { ...rule.filter, tags: [] } } : rule))
    .filter(({ isEnabled, filter }) => isEnabled && applies(filter, subject));
  if ((expiryOf(rules, subject)?.atMs ?? Number.POSITIVE_INFINITY) <= nowMs) return true;

  const isOldEnough = (days: number | null): boolean => days === null || dueAfter(modTimeMs, days) <= nowMs;
  return versionId !== undefined && rules.some(({ noncurrent }) => noncurrent !== null && isOldEnough(noncurrent.days));
}

function isCustomerKey(header: string): boolean {
  return header.startsWith("x-amz-server-side-encryption-customer-");
}

/** Turns UnreadableBucket into null. A bucket whose settings cannot be read is served from local data. */
function nullIfUnreadable(error: unknown): null {
  if (error instanceof UnreadableBucket) return null;
  throw error;
}
