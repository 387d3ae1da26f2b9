/**
 * SiteGroup is the work of one node under one list of sites. One loop records local changes, and one loop for each peer
 * pulls its records, so a peer that is down delays no other. Every node runs them; they need no leader.
 */

import { delayAfter } from "#base/core/backoff.ts";
import { messageOf } from "#base/core/message-of.ts";
import { LogLimiter, ONCE_A_MINUTE } from "#base/observe/log-limiter.ts";
import type { Loop } from "#base/observe/loops.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { identityPath } from "#domain/iam/iam-state.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import type { Node } from "#features/node.ts";
import { retryFailed } from "#features/replication/backlog.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import { BUCKET_PREFIX, generationAfter, isRecorded } from "./bucket-fields.ts";
import { BucketRecords } from "./bucket-records.ts";
import { ASK_TIMEOUT_MS, BucketRemovals } from "./bucket-removals.ts";
import { subjectText } from "./drift.ts";
import { invalid, SiteError } from "./errors.ts";
import { IamRecords } from "./iam-records.ts";
import { ALL_SHARDS, RecordLedger, TAKEOVER_TOKEN } from "./ledger.ts";
import { type Membership, type PeerSite, peersOf, type Site, type StoredMembership } from "./membership.ts";
import { PeerBacklog } from "./peer-backlog.ts";
import { PeerClient, type ResponseOf } from "./peer-protocol.ts";
import { noResult, RecordSync, type RecordValues, type SyncResult } from "./record-sync.ts";
import { NO_STATE, type SubjectState, shardOf } from "./records.ts";
import { ensureSiteKeys } from "./site-keys.ts";
import { arnOf, endpointOf, SiteRules } from "./site-rules.ts";

/** For up to four nodes. More nodes poll less often each, so that a site's total stays the same. */
const POLL_MS = 10_000;
const RETRY_MS = 1_000;
/** A pass is followed by a pause of this many times its duration, which bounds its share of the processor. */
const PAUSE_FACTOR = 2;
const PAUSE_MS_MAX = 5_000;
const RESENDS = 2;

export interface SiteDeps
  extends Pick<Node, "objects" | "pools" | "documents" | "register" | "peers" | "envelope" | "transport">,
    Pick<Node, "clock" | "rng" | "log" | "loops"> {
  /** The deployment id of this site. */
  readonly id: string;
  readonly iam: IamStore;
  readonly replicator: Replicator;
  /** Whether each user is an account of its own. Only then does the owner of a bucket count. */
  readonly hasAccounts: () => boolean;
}

export interface GroupHost {
  /** Receives every list of sites that a peer shows. */
  adopt(membership: Membership): Promise<void>;
  /** Whether a site of MinIO may still join, which must then learn of every removal since the takeover. */
  keepsRemovals(): boolean;
}

/** This node's view of a peer. Times are in ms since 1970. */
export interface PeerState {
  readonly site: PeerSite;
  readonly client: PeerClient;
  /** Compares the records with those of the peer, and pulls what differs. */
  readonly loop: Loop;
  readonly backlog: PeerBacklog;
  /** Whether the peer has to be notified that this site has new records. */
  hasNews: boolean;
  /** Null before the first attempt. */
  isOnline: boolean | null;
  lastOnlineMs: number | null;
  /** When both sites last had the same records, or when this node began to compare. */
  lastEqualMs: number;
  /** The peer's digests at the last comparison; null if that failed. */
  digests: readonly string[] | null;
  /** Subjects of the last pull that could not be applied. */
  failures: number;
  /** This many more comparisons resend what the peer has refused. */
  resends: number;
}

export class SiteGroup {
  readonly membership: Membership;
  readonly peers: readonly PeerState[];
  readonly rules: SiteRules;
  readonly identities: IamRecords;
  readonly removals: BucketRemovals;
  readonly sync: RecordSync;
  private readonly stopping = new AbortController();
  private readonly observing: Loop;
  private readonly limiter: LogLimiter;

  constructor(
    private readonly deps: SiteDeps,
    readonly stored: StoredMembership,
    readonly own: Site,
    private readonly host: GroupHost,
  ) {
    const { iam, objects, documents, register, envelope, transport, hasAccounts } = deps;
    const { clock } = objects;
    const { signal } = this.stopping;
    this.limiter = new LogLimiter(clock, ONCE_A_MINUTE);
    this.membership = stored.membership;

    const peers = peersOf(stored);
    this.peers = peers.map((site, i) => ({
      site,
      client: new PeerClient(endpointOf(own, site), { transport, clock, envelope, signal }),
      loop: this.loopOf("site-compare", site.name, () => this.compare(this.peers[i] as PeerState)),
      backlog: new PeerBacklog(clock),
      hasNews: true,
      isOnline: null,
      lastOnlineMs: null,
      lastEqualMs: clock.nowMs(),
      digests: null,
      failures: 0,
      resends: RESENDS,
    }));
    this.rules = new SiteRules(own, peers, stored.sinceMs);
    this.observing = this.loopOf("site-records", own.name, () => this.maintain());

    this.identities = new IamRecords(iam);
    this.removals = new BucketRemovals(deps, this.peers, signal);
    const replicatesExpiry = this.membership.replicatesExpiry === true;
    const options = { replicatesExpiry, enablesVersioning: true, hasAccounts };
    const buckets = new BucketRecords(objects, this.removals, options);

    const token = stored.keepsLedger === true ? TAKEOVER_TOKEN : own.token;
    const ledger = new RecordLedger({ documents, register, clock }, token);
    const onUndone = (subject: string): void =>
      deps.log.warn("revocation replaced by another site", { subject: subjectText(subject) });
    this.sync = new RecordSync(ledger, [this.identities, buckets], own.id, clock, { onUndone });
  }

  start(): void {
    for (const { loop } of this.peers) loop.start();
    this.observing.start();
  }

  /** Aborts the requests in flight, and resolves when the loops have ended. */
  async stop(): Promise<void> {
    this.stopping.abort(new Error("site replication stops"));
    await Promise.all([this.observing.stop(), ...this.peers.map(({ loop }) => loop.stop())]);
  }

  /** The listed sites for which this one has no secret, because it has missed the `add` that joined them. */
  get unpaired(): readonly Site[] {
    const { sites } = this.membership;
    return sites.filter(({ id, token }) => id !== this.own.id && this.stored.secrets[token] === undefined);
  }

  /** Schedules a pass, because a bucket or an identity may have changed. */
  changed(what: "bucket" | "identity"): void {
    if (what === "bucket") {
      for (const peer of this.peers) peer.resends = RESENDS;
    }
    this.observing.wake();
  }

  /** Records the local changes, and notifies the peers if there are any. */
  async observe(): Promise<SyncResult> {
    return this.announced(await this.sync.observe());
  }

  /** The response to a peer that pulls these subjects. */
  async values(subjects: readonly string[]): Promise<RecordValues> {
    const result = noResult();
    const values = await this.sync.values(subjects, result);
    this.announced(result);
    return values;
  }

  /** The generation of a bucket that is made now: above that of every bucket of this name that this site has known. */
  async nextGeneration(name: string): Promise<number> {
    return generationAfter(await this.recordsOf(BUCKET_PREFIX + name));
  }

  /** Checks that a client may remove the bucket. Throws BucketNotEmpty otherwise. */
  async checkRemoval(bucket: Bucket): Promise<void> {
    await this.removals.check(bucket);

    // A bucket that has only just arrived may not be in the ledger. Its successor would get the same generation.
    const subject = BUCKET_PREFIX + bucket.name;
    if (!isRecorded(bucket, await this.recordsOf(subject))) await this.sync.observeOne(subject);
  }

  /**
   * Checks that an access key may be created. Throws SiteError if the access key has existed before, and a site does
   * not respond. That site may have revoked it, and a key that is removed and made again here would be the later
   * record.
   */
  async checkNewKey(accessKey: string): Promise<void> {
    const { fields } = await this.recordsOf(identityPath("service", accessKey));
    if (Object.keys(fields).length === 0) return;

    const answers = this.peers.map(({ client }) => client.call("compare", { hasNews: false }, ASK_TIMEOUT_MS));
    await Promise.all(answers).catch((error: unknown) => {
      if (!(error instanceof RemoteError)) throw error;
      throw invalid(
        "The access key has been in use, and a site that may have revoked it is offline. Choose another one.",
      );
    });
  }

  private async recordsOf(subject: string): Promise<SubjectState> {
    const subjects = await this.sync.ledger.readCurrent(shardOf(subject));
    return subjects.get(subject) ?? NO_STATE;
  }

  /** The response to a peer that compares. */
  async summary(): Promise<ResponseOf<"compare">> {
    const digests = (await this.sync.ledger.digests()).map(({ hash }) => hash);
    return { site: this.own.id, membership: this.membership, digests };
  }

  private announced(result: SyncResult): SyncResult {
    if (!result.hasNews) return result;

    for (const peer of this.peers) {
      peer.hasNews = true;
      peer.loop.wake();
    }
    return result;
  }

  /**
   * Adds a background loop that runs `pass`. `pass` returns whether it has done all its work. If not, it is retried
   * with backoff.
   */
  private loopOf(name: string, site: string, pass: () => Promise<boolean>): Loop {
    const { objects, peers, loops } = this.deps;
    const pollMs = POLL_MS * Math.max(1, peers.place.count / 4);
    const retry = { firstMs: RETRY_MS, maxMs: pollMs };
    let unfinished = 0;

    return loops.add({
      name,
      everyMs: () => (unfinished === 0 ? pollMs * (0.75 + objects.rng.next() / 2) : delayAfter(retry, unfinished)),
      minGapMs: (tookMs) => Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * tookMs),
      hasLongRounds: true,
      async round() {
        unfinished++;
        if (await pass()) unfinished = 0;
      },
      onFailure: (error) => this.warn(site, "", error),
    });
  }

  private async maintain(): Promise<boolean> {
    const { errors } = await this.observe();
    for (const [subject, error] of errors) this.warn(this.own.name, subject, error);
    await ensureSiteKeys(this.deps.iam, this.stored);
    if (this.stored.keepsLedger === true && this.host.keepsRemovals()) return errors.size === 0;

    const digests = await this.sync.ledger.digests();
    for (const [shard, { hash, hasGarbage }] of digests.entries()) {
      if (hasGarbage && this.isShared(shard, hash)) await this.sync.prune(shard);
    }

    return errors.size === 0;
  }

  private async compare(peer: PeerState): Promise<boolean> {
    const { clock } = this.deps.objects;
    const { place } = this.deps.peers;
    const { hasNews } = peer;
    peer.hasNews = false;

    try {
      const { site, membership, digests } = await peer.client.call("compare", { hasNews });
      if (site !== peer.site.id) throw new RemoteError("BadResponse", `${peer.site.endpoint} is another site`);

      peer.isOnline = true;
      peer.lastOnlineMs = clock.nowMs();
      peer.digests = digests;
      await this.adoptFrom(peer, membership);

      // Each node begins at another shard, so that the nodes share a long pull instead of colliding on every subject.
      const shards = await this.differing(digests);
      const start = Math.floor((shards.length * place.number) / place.count);
      const rotated = [...shards.slice(start), ...shards.slice(0, start)];
      const { errors } = this.announced(await this.sync.pull(peer.client, rotated));
      peer.failures = errors.size;
      for (const [subject, error] of errors) this.warn(peer.site.name, subject, error);

      // A failure only keeps markers and tombstones longer.
      await peer.backlog.refresh(peer.client).catch((error: unknown) => this.warn(peer.site.name, "", error));
      if ((await this.differing(digests)).length > 0) return false;

      peer.lastEqualMs = clock.nowMs();
      await this.confirmShared();
      await this.resendRefused(peer);
      return true;
    } catch (error) {
      peer.hasNews ||= hasNews;
      peer.digests = null;
      if (error instanceof RemoteError) peer.isOnline = false;
      throw error;
    }
  }

  /** Adopts a peer's list of sites. A list that is refused must not keep the peer's revocations from arriving. */
  private async adoptFrom(peer: PeerState, membership: Membership): Promise<void> {
    try {
      await this.host.adopt(membership);
    } catch (error) {
      if (!(error instanceof SiteError) || error.code !== "Invalid") throw error;
      this.warn(peer.site.name, "", error);
    }
  }

  private async confirmShared(): Promise<void> {
    if (this.unpaired.length > 0) return;

    const digests = await this.sync.ledger.digests();
    for (const [shard, { hash }] of digests.entries()) {
      if (this.isShared(shard, hash)) await this.sync.confirm(shard, hash);
    }
  }

  /** Whether every peer had this digest of the shard at its last comparison. */
  private isShared(shard: number, hash: string): boolean {
    return this.peers.every(({ digests }) => digests?.[shard] === hash);
  }

  /** The shards in which this site has another digest. */
  async differing(digests: readonly string[]): Promise<number[]> {
    const own = await this.sync.ledger.digests();
    return ALL_SHARDS.filter((shard) => own[shard]?.hash !== digests[shard]);
  }

  /**
   * Queues the versions again that a peer has refused. A version can overtake the setting that it needs, such as object
   * lock. Now the peer has the same settings.
   */
  private async resendRefused(peer: PeerState): Promise<void> {
    const { replicator, objects } = this.deps;
    // The refusal may be recorded after the setting has arrived, so the next comparison resends too.
    if (peer.resends === 0) return;
    peer.resends--;

    const { targets } = await replicator.status.lag(null);
    for (const { bucket: name, arn, failed } of targets) {
      if (failed.count === 0 || arn !== arnOf(peer.site, name)) continue;

      const bucket = await objects.buckets.get(name);
      if (bucket !== null) await retryFailed(replicator, { bucket, prefix: "", arn, signal: this.stopping.signal });
    }
  }

  /** Logs once a minute for each site. */
  private warn(site: string, subject: string, error: unknown): void {
    const { log } = this.deps;
    const isRace = error instanceof SiteError && error.code === "Changed";
    if (isRace || this.stopping.signal.aborted || !this.limiter.shouldLog(site)) return;
    log.warn("site replication delayed", { site, subject: subject || undefined, message: messageOf(error) });
  }
}
