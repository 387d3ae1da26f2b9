/**
 * SiteReplication keeps this node in step with the stored list of sites (ADR 0079). While the site belongs to a group,
 * it runs a SiteGroup for buckets and identities, and supplies the rules by which the Replicator sends the objects.
 */

import { counted } from "#base/core/formats/counted.ts";
import { messageOf } from "#base/core/message-of.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { RuleSet, RuleSource } from "#features/replication/rule-cache.ts";
import type { RemoteTarget } from "#features/replication/targets.ts";
import { invalid, SiteError } from "./errors.ts";
import { noteGroup } from "./former-groups.ts";
import { RecordLedger } from "./ledger.ts";
import {
  adopted,
  changeMembership,
  isFromFarFuture,
  MEMBERSHIP_PATH,
  type Membership,
  merged,
  type PairSecrets,
  readMembership,
  type StoredMembership,
} from "./membership.ts";
import type { SiteFacts } from "./metrics.ts";
import { MinioSites } from "./minio-sites.ts";
import { type GroupHost, type SiteDeps, SiteGroup } from "./site-group.ts";
import { accessKeyOf, ensureSiteKeys } from "./site-keys.ts";
import { arnOf } from "./site-rules.ts";

const RETRY_MS = 5_000;
/** Finds a change whose node died before it could announce it. */
const RELOAD_MS = 60_000;

export class SiteReplication implements RuleSource, GroupHost {
  readonly minio: MinioSites;
  /** Null: this site belongs to no group. Undefined: the list of sites could not be read yet. */
  private current: SiteGroup | null | undefined;
  /** How many new lists of sites were announced, and how many of them before the last successful read. */
  private readonly announcements = { heard: 0, read: 0 };
  private isRunning = false;
  private readonly stopping = new AbortController();
  private readonly reloading: Loop;
  private readonly locks = processLocks();
  private background: Promise<unknown> = Promise.resolve();
  private lastFailure = "";

  constructor(readonly deps: SiteDeps) {
    const { iam, objects, register, loops } = deps;
    this.reloading = loops.add({
      name: "site-list",
      everyMs: RELOAD_MS,
      minGapMs: RETRY_MS,
      round: () => this.round(),
      onFailure: (error) => this.failed(error),
    });
    this.minio = new MinioSites(deps, () => this.group, this.stopping.signal);

    register.listen((paths) => {
      this.minio.sync.ledger.invalidate(paths);
      this.current?.sync.ledger.invalidate(paths);
      if (paths?.includes(MEMBERSHIP_PATH) === true) this.announcements.heard++;
      // A failure must not delay the ChangeRegister, on which every sign-in depends.
      return paths === null || paths.includes(MEMBERSHIP_PATH) ? this.tryReload() : undefined;
    });
    iam.changes.listen(() => this.changed("identity"));
    objects.buckets.changes.listen(() => this.changed("bucket"));

    objects.hooks.add({
      requiresVersioning: () => this.current != null,
      hasOtherSites: () => this.current != null,
      // While the list of sites is unknown, any version may be one that another site lacks.
      holds: () => this.current === undefined,
      rewritesRemovals: (bucket) => this.lacksRulesOf(bucket),
      beforeCommit: ({ bucket, origin, change }) => {
        if (origin !== "server" && this.lacksRulesOf(bucket)) throw this.unreadable();
        return change;
      },
      nextGeneration: async (name) => (await this.group?.nextGeneration(name)) ?? 0,
      checkBucketRemoval: async (bucket) => {
        // Root can remove a bucket with damaged settings. The other sites then bring it back with theirs.
        if (bucket.unreadable === undefined) await this.group?.checkRemoval(bucket);
      },
    });
  }

  /** Reads the list of sites. Call it before requests are served. It does not throw; `start` retries. */
  async open(): Promise<void> {
    await this.tryReload();
    this.deps.replicator.addRuleSource(this);
  }

  start(): void {
    this.isRunning = true;
    this.current?.start();
    this.reloading.start(this.lastFailure === "" ? RELOAD_MS : RETRY_MS);
    this.minio.loop.start();
  }

  async stop(): Promise<void> {
    this.isRunning = false;
    this.stopping.abort(new Error("the server stops"));
    await Promise.all([this.current?.stop(), this.reloading.stop(), this.minio.loop.stop(), this.background]);
  }

  /** A signal that aborts when the server stops. */
  get signal(): AbortSignal {
    return this.stopping.signal;
  }

  /** This site's group, or null if the site belongs to none. Throws QuorumError while that is not known. */
  get group(): SiteGroup | null {
    if (this.current === undefined) throw this.unreadable();
    return this.current;
  }

  /** Returns this site's group. Throws SiteError if this site belongs to no group. */
  requireGroup(): SiteGroup {
    const { group } = this;
    if (group === null) throw new SiteError("NotMember", "Site replication is not enabled on this site.");
    return group;
  }

  /** Whether a peer signs its requests with this access key. */
  isPeerKey(accessKey: string): boolean {
    return this.current?.peers.some(({ site }) => accessKeyOf(site) === accessKey) === true;
  }

  rulesOf(bucket: Bucket): RuleSet | null {
    return this.current?.rules.rulesOf(bucket) ?? null;
  }

  async targetsOf(bucket: Bucket): Promise<readonly RemoteTarget[]> {
    if (this.current === undefined) {
      // A bucket's own rules stay active, unless the backlog of a site would be discarded as that of a removed target.
      const { targets } = await this.deps.replicator.status.lag(bucket.name);
      const isAllOwn = targets.every(({ arn }) => bucket.replication.some((rule) => rule.arn === arn));
      if (targets.length > 0 && isAllOwn) return [];
    }
    return this.group?.rules.targetsOf(bucket) ?? [];
  }

  siteOf(bucket: string, arn: string): string | undefined {
    return this.current?.peers.find(({ site }) => arnOf(site, bucket) === arn)?.site.name;
  }

  receivedUntilMs(bucket: string): number {
    if (this.current === undefined) return 0;
    return Math.min(...(this.current?.peers ?? []).map(({ backlog }) => backlog.sentUntilMs(bucket)));
  }

  /**
   * Merges a list of sites with the stored one. The site leaves its group if the result lacks it or has no other site.
   * `secrets` is null for a list from a peer. Root hands over the new ones with its list, which is then also taken by a
   * site without a group. Throws SiteError for a list of another group, or from the far future.
   */
  async adopt(membership: Membership, secrets: PairSecrets | null = null): Promise<void> {
    const { id, iam, objects, documents, register } = this.deps;
    const known = this.current?.membership;
    const isKnown = known?.group === membership.group && Bun.deepEquals(merged(known, membership), known);
    if (isKnown && secrets === null) return;

    const nowMs = objects.clock.nowMs();
    const before = await readMembership(documents);
    if (isFromFarFuture(membership, before?.membership, nowMs)) {
      throw invalid("The list of sites is dated more than a year ahead. Check the clocks of all sites.");
    }
    if (before !== null) await noteGroup(documents, before.membership, id, nowMs);

    const inheritance = secrets === null ? null : await this.minio.inheritance();
    let leftAs: string | undefined;
    await changeMembership(documents, (stored) => {
      const isForeign = stored === null ? secrets === null : stored.membership.group !== membership.group;
      if (isForeign) throw new SiteError("NotMember", "The sites do not belong to the same group of replicated sites.");

      const next = adopted(stored, { membership, secrets: secrets ?? {}, inheritance }, id, nowMs);
      leftAs = next === null ? stored?.membership.sites.find((site) => site.id === id)?.token : undefined;
      return next;
    });

    try {
      // First, or it would queue behind the identities that the new group begins to pull.
      await ensureSiteKeys(iam, await readMembership(documents));
    } finally {
      await this.reload();
      await register.announce([MEMBERSHIP_PATH]);
    }
    if (leftAs === undefined) return;

    await new RecordLedger(this.deps, leftAs).clear();
    await this.minio.forgetRecords();
  }

  keepsRemovals(): boolean {
    return this.minio.mayHavePeers;
  }

  /** Reports what other sites have found missing here. This site's own comparisons cover only the other direction. */
  findings(): Finding[] {
    if (this.current == null) return [];

    const { own, peers } = this.current;
    const differing = peers.filter(({ backlog }) => backlog.differences > 0);
    return differing.map(({ site, backlog }) => ({
      state: "safe",
      headline: "Another site has versions that are missing or different here.",
      text: `The site ${site.name} has found ${counted(backlog.differences, "version")} missing or different here.`,
      action:
        `sherd replicate status ${site.name} lists the versions. ` +
        `If this site has lost data, run: mc admin replicate resync start ${site.name} ${own.name}`,
    }));
  }

  /** Returns the state of each peer, for the metrics. */
  facts(): readonly SiteFacts[] {
    const nowMs = this.deps.clock.nowMs();
    return (this.current?.peers ?? []).map(({ site, isOnline, lastEqualMs, failures }) => ({
      name: site.name,
      isOnline: isOnline === true,
      sinceEqualMs: Math.max(0, nowMs - lastEqualMs),
      failures,
    }));
  }

  /**
   * Whether a change in the bucket would be committed without its marks for other sites, and so never be sent. A bucket
   * that never had versioning belongs to no group yet, and gets a backfill when it does.
   */
  private lacksRulesOf(bucket: Bucket): boolean {
    const { heard, read } = this.announcements;
    const isUnknown = this.current === undefined || (read < heard && this.lastFailure !== "");
    return isUnknown && bucket.versioning.status !== "";
  }

  private unreadable(): QuorumError {
    return new QuorumError("ReadQuorum", `the list of replicated sites cannot be read: ${this.lastFailure}`);
  }

  private changed(what: "bucket" | "identity"): void {
    this.current?.changed(what);
    this.minio.changed();
  }

  private async round(): Promise<void> {
    await this.reload();
    await this.repair();
    this.lastFailure = "";
  }

  /** Completes work that a crash or a lost quorum interrupted. */
  private async repair(): Promise<void> {
    const { iam } = this.deps;
    if (this.current === null && iam.isLoaded) await ensureSiteKeys(iam, null);
  }

  private async tryReload(): Promise<void> {
    try {
      await this.reload();
      this.lastFailure = "";
    } catch (error) {
      this.failed(error);
    }
  }

  /** Logs the first failure of a series, and has the loop retry. */
  private failed(error: unknown): void {
    const message = messageOf(error);
    if (this.lastFailure === "") this.deps.log.warn("cannot read the list of sites", { message });

    this.lastFailure = message;
    this.reloading.wake();
  }

  private async reload(): Promise<void> {
    using _ = await this.locks.acquire(MEMBERSHIP_PATH);
    const { heard } = this.announcements;
    const stored = await readMembership(this.deps.documents);
    this.announcements.read = heard;

    if (this.current !== undefined && Bun.deepEquals(stored, this.current?.stored ?? null)) return;
    this.use(stored);
  }

  private use(stored: StoredMembership | null): void {
    const own = stored?.membership.sites.find(({ id }) => id === this.deps.id);

    // Not awaited: one of its loops may be the caller.
    this.background = Promise.all([this.background, this.current?.stop()]);
    this.current = stored === null || own === undefined ? null : new SiteGroup(this.deps, stored, own, this);
    if (this.isRunning) this.current?.start();
    this.minio.changed();
    this.deps.replicator.rulesChanged(null);
  }
}
