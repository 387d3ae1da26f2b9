/**
 * MinioSites takes a site that MinIO had joined from the takeover to its new group (ADR 0079). Until it joins, MinIO's
 * rules carry the objects, and this records every change of identities and settings, above all the removals. When a
 * former peer has joined, it removes what MinIO had for that peer. A store without MinIO's list pays one read.
 */
import { z } from "zod";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { allChildren, contentOf, parseXmlDocument, textOf } from "#base/core/formats/xml.ts";
import { messageOf } from "#base/core/message-of.ts";
import { LogLimiter, ONCE_A_MINUTE } from "#base/observe/log-limiter.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { targetEntries } from "#domain/bucket/replication.ts";
import { storedDocument } from "#domain/bucket/stored-document.ts";
import { MINIO_SITE_KEY } from "#domain/iam/key-parent.ts";
import { openTargets, sealTargets } from "#domain/object/coding/sealed-targets.ts";
import { BUCKET_PREFIX, fieldsOfSettings } from "./bucket-fields.ts";
import { BucketRecords } from "./bucket-records.ts";
import { BucketRemovals } from "./bucket-removals.ts";
import type { DatedRecord, TakeoverHistory } from "./drift.ts";
import { SiteError } from "./errors.ts";
import { IamRecords } from "./iam-records.ts";
import { ALL_SHARDS, RecordLedger, TAKEOVER_TOKEN } from "./ledger.ts";
import { meaningOfSetting } from "./meaning.ts";
import { type Inheritance, MEMBERSHIP_PATH } from "./membership.ts";
import {
  MINIO_RULE_PREFIX,
  MINIO_STATE_PATH,
  type MinioPeer,
  minioArnOf,
  minioPeersIn,
  withoutMinioPeers,
} from "./minio-state.ts";
import { RecordSync } from "./record-sync.ts";
import type { SiteDeps, SiteGroup } from "./site-group.ts";

const SINCE_PATH = "config/sherd-sites/takeover.json";
const POLL_MS = 60_000;
const RETRY: Backoff = { firstMs: 1_000, maxMs: POLL_MS };
/** A pass is followed by a pause of this many times its duration, which bounds its share of the processor. */
const PAUSE_FACTOR = 2;
const PAUSE_MS_MAX = 1_000;
const EMPTY = new Uint8Array(0);

/** @storedFormat */
export const SINCE = documentType({
  name: SINCE_PATH,
  version: 1,
  schema: z.object({ sinceMs: z.int() }),
  ifDamaged: "throw",
});

export class MinioSites {
  /** Records the changes while the site belongs to no group. */
  readonly sync: RecordSync;
  /** False once MinIO's list is known to have no other site. */
  mayHavePeers = true;
  /** Ends by itself when no site of MinIO is left. */
  readonly loop: Loop;
  /** Passes in a row that have not done all their work. */
  private unfinished = 0;
  private readonly limiter: LogLimiter;

  /**
   * Sets up the recording of changes on a site that was taken over from MinIO. `groupOf` throws while it is not known
   * whether the site belongs to a group.
   */
  constructor(
    private readonly deps: SiteDeps,
    private readonly groupOf: () => SiteGroup | null,
    signal: AbortSignal,
  ) {
    const { id, iam, objects, documents, register, loops } = deps;
    const { clock } = objects;
    this.limiter = new LogLimiter(clock, ONCE_A_MINUTE);

    this.loop = loops.add({
      name: "site-takeover",
      everyMs: () => (this.unfinished === 0 ? POLL_MS : delayAfter(RETRY, this.unfinished)),
      minGapMs: (tookMs) => Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * tookMs),
      hasLongRounds: true,
      round: () => this.round(),
      onFailure: (error) => this.warn(error),
    });

    const removals = new BucketRemovals(deps, [], signal);
    const options = { replicatesExpiry: false, enablesVersioning: false, hasAccounts: deps.hasAccounts };
    const buckets = new BucketRecords(objects, removals, options);
    const ledger = new RecordLedger({ documents, register, clock }, TAKEOVER_TOKEN);
    this.sync = new RecordSync(ledger, [new IamRecords(iam), buckets], id, clock, { backdates: true });
  }

  /** Schedules a pass, because a bucket, an identity or the list of sites may have changed. */
  changed(): void {
    this.loop.wake();
  }

  /** The sites in MinIO's list that have neither joined again nor been removed. */
  async peers(): Promise<MinioPeer[]> {
    return minioPeersIn(await this.deps.documents.read(MINIO_STATE_PATH));
  }

  /**
   * Returns this site's history with MinIO sites for the checks before a join, or null if there is none. Throws
   * SiteError if a change cannot be recorded.
   */
  async describe(): Promise<TakeoverHistory | null> {
    const group = this.groupOf();
    const peers = await this.peers();
    if (peers.length === 0 || (group !== null && group.stored.keepsLedger !== true)) return null;

    const sinceMs = await this.sinceMs();
    const { errors } = await (group ?? this.sync).observe();
    for (const [subject, error] of errors) throw new SiteError("Invalid", `${subject}: ${messageOf(error)}`);

    const all = await this.buckets();
    const buckets = all.map((bucket) => {
      const sharing = peers.filter(({ id }) => minioArnOf(bucket, id) !== undefined);
      return { name: bucket.name, sharedWith: sharing.map(({ id }) => id) };
    });
    return { sinceMs, peers, buckets, records: await this.recordsIn((group ?? this).sync.ledger, all) };
  }

  /** What the site takes into its group. Null if MinIO's list has no other site. */
  async inheritance(): Promise<Inheritance | null> {
    const peers = await this.peers();
    if (peers.length === 0) return null;

    const buckets = await this.buckets();
    const arnsOf = (siteId: string) =>
      buckets.flatMap((bucket): [string, string][] => {
        const arn = minioArnOf(bucket, siteId);
        return arn === undefined ? [] : [[bucket.name, arn]];
      });
    return new Map(peers.map(({ id }) => [id, arnsOf(id)]));
  }

  /** Restarts the recording after the ledger was cleared. Changes are then recorded from the next pass on. */
  async forgetRecords(): Promise<void> {
    if (!this.mayHavePeers) return;

    await this.deps.documents.remove(SINCE_PATH);
    this.sync.ledger.invalidate(null);
    this.changed();
  }

  /**
   * Removes MinIO's rules and targets for these sites, and with the last site its access key. The list is changed last,
   * so that interrupted work is repeated.
   */
  async retire(ids: readonly string[]): Promise<void> {
    const { iam, objects, documents, register, log } = this.deps;
    const { store, buckets } = objects;

    // A node that knew neither the new list of sites nor MinIO's targets would discard their backlog.
    await register.announce([MEMBERSHIP_PATH]);

    for (const bucket of await this.buckets()) {
      if (ids.some((id) => minioArnOf(bucket, id) !== undefined)) {
        await buckets.changeDocuments({ name: bucket.name }, (current) => this.withoutRules(current, ids));
      }
    }

    const peers = await this.peers();
    if (peers.every(({ id }) => ids.includes(id))) {
      await iam.change((change) => change.dropIdentity("service", MINIO_SITE_KEY));
      await documents.remove(SINCE_PATH);
    }

    // MinIO does not seal this document.
    await store.changeDocument(MINIO_STATE_PATH, (stored) => stored && withoutMinioPeers(stored, ids));
    for (const { id, name } of peers) {
      if (ids.includes(id)) log.info("site rules of MinIO removed", { site: name });
    }
    this.changed();
  }

  private async round(): Promise<void> {
    this.unfinished++;
    if (await this.pass()) this.unfinished = 0;
    if (!this.mayHavePeers) this.loop.cancel();
  }

  /** Returns whether it has done all its work. */
  private async pass(): Promise<boolean> {
    const peers = await this.peers();
    this.mayHavePeers = peers.length > 0;
    if (!this.mayHavePeers) return true;

    const group = this.groupOf();
    if (group === null) {
      await this.sinceMs();
      const { errors } = await this.sync.observe();
      return errors.size === 0;
    }

    // A peer that has missed its join still sends with MinIO's key, and the next attempt needs MinIO's rules.
    const joining = group.peers.filter(({ site }) => peers.some(({ id }) => id === site.id));
    const joined = joining.filter(({ lastOnlineMs }) => lastOnlineMs !== null).map(({ site }) => site.id);
    if (joined.length > 0) await this.retire(joined);
    return joined.length === joining.length;
  }

  /** When the site began to record its changes. The first call stores the time. */
  private async sinceMs(): Promise<number> {
    const { documents, clock } = this.deps;
    const document = SINCE.at(documents, SINCE_PATH);
    const stored = await document.read();
    if (stored !== null) return stored.sinceMs;

    const now = { sinceMs: clock.nowMs() };
    await document.change((current) => current ?? now);
    return ((await document.read()) ?? now).sinceMs;
  }

  /** Returns all buckets. Throws UnreadableBucket if the settings of a bucket cannot be read. */
  private async buckets(): Promise<Bucket[]> {
    const { buckets } = this.deps.objects;
    const all: Bucket[] = [];
    for await (const { name, settings } of buckets.list()) {
      const bucket = settings ?? (await buckets.get(name));
      if (bucket !== null) all.push(bucket);
    }
    return all;
  }

  private async recordsIn(ledger: RecordLedger, buckets: readonly Bucket[]): Promise<DatedRecord[]> {
    const identities = new Map(await new IamRecords(this.deps.iam).fingerprints());
    const settings = new Map(buckets.map((bucket) => [BUCKET_PREFIX + bucket.name, fieldsOfSettings(bucket)]));

    const records: DatedRecord[] = [];
    for (const shard of ALL_SHARDS) {
      for (const [subject, { fields, expiresMs }] of await ledger.readCurrent(shard)) {
        const isSession = expiresMs !== undefined;
        if (isSession) continue;

        for (const [field, entry] of Object.entries(fields)) {
          const value = settings.get(subject)?.get(field);
          const meaning = value === undefined ? identities.get(subject) : meaningOfSetting(value);
          records.push({ subject, field, entry, meaning: meaning ?? null });
        }
      }
    }
    return records;
  }

  private async withoutRules(bucket: Bucket, ids: readonly string[]) {
    const { transforms } = this.deps.objects;
    const { name, metadata } = bucket;
    const arns = new Set<unknown>(ids.flatMap((id) => minioArnOf(bucket, id) ?? []));
    if (arns.size === 0) return {};

    const root = parseXmlDocument(metadata.documents.replication, "ReplicationConfiguration");
    const rules = allChildren(root, "Rule").filter(
      (rule) => !ids.some((id) => textOf(rule, "ID") === MINIO_RULE_PREFIX + id),
    );
    const replication = rules.length === 0 ? EMPTY : storedDocument("ReplicationConfiguration", rules.map(contentOf));

    const entries = targetEntries(await openTargets(transforms, name, metadata.documents));
    const targets = entries.filter(({ arn }) => !arns.has(arn));
    const json = targets.length === 0 ? EMPTY : Buffer.from(JSON.stringify({ targets }));
    return { replication, ...(await sealTargets(transforms, name, json)) };
  }

  private warn(error: unknown): void {
    const { log } = this.deps;
    if (!this.limiter.shouldLog()) return;
    log.warn("site replication delayed", { subject: MINIO_STATE_PATH, message: messageOf(error) });
  }
}
