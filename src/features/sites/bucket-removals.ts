/**
 * BucketRemovals makes the removal of a bucket hold on all sites without deleting any data (ADR 0079). The removing
 * site refuses while another one may keep a version that it has seen. So what another site still has once the deletes
 * have arrived is a write that the removing site never saw, and that site keeps it.
 */

import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { removeBucket } from "#domain/object/buckets.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { checkBucketName } from "#domain/object/context/names.ts";
import { replicationStatusOf, STATUS_KEY, statusesOf } from "#domain/object/context/replication-meta.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import type { Node } from "#features/node.ts";
import { owesPurges, removeTombstonesOf, requirePurgesSent } from "#features/replication/bucket-removal.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import { startResync } from "#features/replication/resync.ts";
import type { ListedKey } from "#store/erasure/store.ts";
import { SiteError } from "./errors.ts";
import type { PeerSite } from "./membership.ts";
import type { PeerClient, ResponseOf } from "./peer-protocol.ts";
import { arnOf, isSiteArn } from "./site-rules.ts";

/** A client waits for the responses of the other sites. */
export const ASK_TIMEOUT_MS = 5_000;
const PAGE_KEYS = 250;
const KEYS_AT_ONCE = 16;

interface Peer {
  readonly site: PeerSite;
  readonly client: PeerClient;
}

type Answer =
  | ({ readonly kind: "answered"; readonly site: PeerSite } & ResponseOf<"bucket">)
  | { readonly kind: "offline"; readonly site: PeerSite; readonly reason: string };

/** A replica does not say which site has sent it. */
type Holder = PeerSite | "some site";

export type RemovalOutcome =
  { readonly kind: "removed" } | { readonly kind: "purges-pending"; readonly message: string };

interface RemovalsDeps extends Pick<Node, "objects" | "pools" | "log"> {
  readonly replicator: Replicator;
}

export class BucketRemovals {
  private readonly objects: ObjectContext;

  constructor(
    private readonly deps: RemovalsDeps,
    private readonly peers: readonly Peer[],
    private readonly signal: AbortSignal,
  ) {
    this.objects = deps.objects;
  }

  /**
   * Checks with the other sites that a client may remove the bucket. Throws BucketNotEmpty if another site would bring
   * the bucket back with known versions.
   */
  async check(bucket: Bucket): Promise<void> {
    const { name } = bucket;
    const firstPage = await this.pages(name).next();
    // The removal itself reports a bucket that is not empty here.
    if (firstPage.value?.length !== 0) return;

    const { objects, pools, replicator } = this.deps;
    await requirePurgesSent(bucket, { objects, pools, ruleCache: replicator.ruleCache });

    for (const answer of await this.ask(name)) {
      const site = `the site "${answer.site.name}"`;
      if (answer.kind === "answered" && answer.hasData) {
        throw notEmpty(name, `The bucket is not empty on ${site}. Delete its versions there too.`);
      }
      if (answer.kind === "offline" && mayHaveDeletedAlone(bucket)) {
        throw notEmpty(name, `The bucket may have versions on ${site} that have expired here. That site is offline.`);
      }
    }
  }

  /** The response to a peer that removes the bucket, or applies its removal. */
  async describe(name: string, caller: PeerSite | undefined): Promise<ResponseOf<"bucket">> {
    checkBucketName(name);
    if ((await this.objects.buckets.get(name)) === null) return { exists: false, hasData: false, owesPurges: false };

    const hasData = await this.hasData(name);
    return { exists: true, hasData, owesPurges: caller !== undefined && (await this.owesPurges(name, caller)) };
  }

  /**
   * Returns whether a bucket that another site has removed has versions here that no site has deleted. Throws SiteError
   * while their deletes may be on the way from a third site, and if this site has deleted versions again from a backup.
   */
  async hasUnseenData(bucket: Bucket): Promise<boolean> {
    if (!(await this.hasData(bucket.name))) return false;

    // A write that has not left this site must not wait for one that is offline.
    const { targets } = await this.deps.replicator.status.lag(bucket.name);
    const hasUnsent = targets.some(({ arn }) => isSiteArn(arn, bucket.name, this.peers));
    const holders = await this.formerHolders(bucket);
    const answers = await this.ask(bucket.name);
    for (const answer of answers) {
      const mustWait = answer.kind === "answered" ? answer.owesPurges : !hasUnsent;
      if (mustWait) {
        throw new SiteError("Waiting", `the site ${answer.site.name} may have deletes for the removed bucket`);
      }
    }

    // The last of them may have arrived since the first look.
    const stillHeld = await this.formerHolders(bucket);
    const hadVersion = (holder: Holder): boolean => holders.has(holder) && stillHeld.has(holder);
    const empty = answers.filter((answer) => answer.kind === "answered" && !answer.hasData);

    if (empty.some(({ site }) => hadVersion(site))) throw fromBackup();
    if (empty.length > 0 && empty.length === answers.length && hadVersion("some site")) throw fromBackup();

    return await this.hasData(bucket.name);
  }

  /** The sites that are known to have had one of the first versions that the bucket has here. */
  private async formerHolders({ name }: Bucket): Promise<ReadonlySet<Holder>> {
    const holders = new Set<Holder>();
    const firstPage = await this.pages(name).next();

    await forEachLimit(firstPage.value ?? [], KEYS_AT_ONCE, async ({ key }) => {
      for (const version of await this.objects.store.readAllVersions(name, key)) {
        if (version.isDeleteMarker || version.isPurged) continue;

        const statuses = statusesOf(version.metaSys, STATUS_KEY);
        for (const { site } of this.peers) {
          const status = statuses.get(arnOf(site, name));
          if (status === "COMPLETED") holders.add(site);
          if (status === undefined && replicationStatusOf(version.metaSys) === "REPLICA") holders.add("some site");
        }
      }
    });
    return holders;
  }

  /** Sends the versions that outlive their bucket's removal to all sites. */
  async resend(bucket: Bucket): Promise<void> {
    const { replicator, log } = this.deps;
    log.warn("bucket kept for all sites", { bucket: bucket.name, message: "it is not empty here" });

    const id = this.objects.rng.uuid();
    for (const { site } of this.peers) {
      await startResync(replicator, bucket, { arn: arnOf(site, bucket.name), id, minAgeMs: 0 });
    }
  }

  /**
   * Applies another site's removal to a bucket without data. The bucket stays while a purge is pending for a site or
   * a target, which would otherwise keep the version. Throws BucketNotEmpty if a version arrives meanwhile.
   */
  async remove(bucket: Bucket): Promise<RemovalOutcome> {
    const { objects, pools, replicator } = this.deps;
    await this.dropLoneMarkers(bucket);

    const { targets } = await replicator.status.lag(bucket.name);
    const waiting = this.peers.filter(({ site }) => targets.some(({ arn }) => arn === arnOf(site, bucket.name)));
    const gone = new Set<string>();
    for (const answer of await this.ask(bucket.name, waiting)) {
      const { site } = answer;
      if (answer.kind === "offline") {
        const message = `deletes are still pending for the site ${site.name}: ${answer.reason}`;
        return { kind: "purges-pending", message };
      }
      if (!answer.exists) gone.add(arnOf(site, bucket.name));
    }

    const rules = replicator.ruleCache.rules(bucket).filter(({ arn }) => !gone.has(arn));
    const siteOf = (name: string, arn: string) => replicator.ruleCache.siteOf(name, arn);
    try {
      await removeTombstonesOf(bucket, { objects, pools, ruleCache: { rules: () => rules, siteOf } });
    } catch (error) {
      if (!(error instanceof ObjectError) || error.code !== "BucketNotEmpty") throw error;
      return { kind: "purges-pending", message: error.message };
    }

    await removeBucket(this.objects, bucket);
    return { kind: "removed" };
  }

  /**
   * Returns whether a bucket has any versions. Delete markers do not count: each site's lifecycle makes its own, which
   * outlast the versions below them.
   */
  async hasData(name: string): Promise<boolean> {
    for await (const entries of this.pages(name)) {
      if (entries.some(({ versions }) => versions.some(({ isDeleteMarker }) => !isDeleteMarker))) return true;
    }
    return false;
  }

  private ask(name: string, peers = this.peers): Promise<Answer[]> {
    const answers = peers.map(async ({ site, client }): Promise<Answer> => {
      try {
        return { kind: "answered", site, ...(await client.call("bucket", { name }, ASK_TIMEOUT_MS)) };
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;
        return { kind: "offline", site, reason: error.message };
      }
    });
    return Promise.all(answers);
  }

  private owesPurges(bucket: string, site: PeerSite): Promise<boolean> {
    return owesPurges(bucket, arnOf(site, bucket), this.deps);
  }

  private async dropLoneMarkers(bucket: Bucket): Promise<void> {
    const by = { accessKey: null, signal: this.signal };
    for await (const entries of this.pages(bucket.name)) {
      await forEachLimit(entries, KEYS_AT_ONCE, async ({ key, versions }) => {
        for (const { versionId } of versions) {
          const write = new VersionWrite(this.objects, bucket, { bucket: bucket.name, key, by, origin: "server" });
          // A version may have arrived below the marker since the listing, and must stay hidden.
          await write.commit("latest", (_, versionOf) => {
            const isLone = versionOf.all().every(({ isDeleteMarker, isPurged }) => isDeleteMarker || isPurged);
            return versionOf(versionId) !== null && isLone ? { kind: "delete-version", versionId } : null;
          });
        }
      });
    }
  }

  /** Yields at least one page. */
  private async *pages(bucket: string): AsyncGenerator<readonly ListedKey[], undefined> {
    const all = { bucket, prefix: "", delimiter: "", inclusive: false, allVersions: true, limit: PAGE_KEYS };
    let after = "";
    for (;;) {
      const page = await this.objects.store.list({ ...all, after, signal: this.signal });
      yield page.entries;
      if (!page.isTruncated) return;
      after = page.next;
    }
  }
}

/** Whether versions may have left the bucket without a purge for the other sites. Removed rules leave their time. */
function mayHaveDeletedAlone({ metadata, versioning }: Bucket): boolean {
  const hadLifecycle = metadata.documents.lifecycle.length > 0 || metadata.updatedAt.lifecycle !== GO_ZERO_TIME;
  return hadLifecycle || versioning.excludeFolders || versioning.excludedPrefixes.length > 0;
}

function notEmpty(bucket: string, message: string): ObjectError {
  return new ObjectError("BucketNotEmpty", message, { bucket });
}

/**
 * Returns the error for a removed bucket whose versions came back from a backup. These versions are no unseen writes:
 * this site or another one has deleted them before. Sending them would undo their deletes on all sites. They are not
 * deleted either, because clients may have written here since the restore.
 */
export function fromBackup(): SiteError {
  return new SiteError(
    "Waiting",
    "the bucket was removed on all sites, and this site has it from a backup. Copy what you need, and delete its " +
      "versions here: mc rm --recursive --versions --force",
  );
}
