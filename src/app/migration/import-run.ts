/**
 * Import moves identities, buckets and versions from a running server to sherd, as a client of both (ADR 0084). It
 * only reads at the source.
 *
 * bucket-sync.ts copies the versions in which the listings of the two sides differ.
 */
import { z } from "zod";
import { hasBucket, listBuckets, type RemotePrefix } from "#base/remote/copy/server.ts";
import { uploadSlots } from "#base/remote/copy/version-copy.ts";
import { isRefusal, RemoteError } from "#base/remote/errors.ts";
import { copyBucketSettings, copyObjectLock, createBucket, removeRevokedPolicy } from "./bucket-settings.ts";
import { BucketSync, type SyncRules } from "./bucket-sync.ts";
import { ChangeFeed } from "./change-feed.ts";
import { MigrationError } from "./errors.ts";
import { copyIdentities } from "./identities.ts";
import type { ImportTally } from "./report.ts";

const USAGE = z.object({
  bucketsUsageInfo: z.record(z.string(), z.object({ objectsCount: z.number(), versionsCount: z.number().default(0) })),
});

export class Import {
  private readonly rules: SyncRules;
  /** By the bucket's name at the source. A bucket is here once it exists at the target with its settings. */
  private readonly buckets = new Map<string, BucketSync>();
  private readonly feed: ChangeFeed;

  /** The buckets of both sides are empty for an import of the whole server. */
  constructor(
    private readonly from: RemotePrefix,
    private readonly to: RemotePrefix,
    rules: Omit<SyncRules, "uploads">,
  ) {
    if (to.kind === "s3") throw new MigrationError("WrongTarget", `${to.name} is not a sherd server`);
    this.rules = { ...rules, uploads: uploadSlots() };
    this.feed = new ChangeFeed(from);
  }

  /** Whether changes at the source are copied as they happen. */
  get hasEvents(): boolean {
    return this.feed.isLive;
  }

  /** Copies everything that differs. Throws RemoteError or MigrationError if a server stays offline. */
  async pass(tally: ImportTally): Promise<void> {
    const { from, to } = this;
    if (from.bucket !== "" && !(await hasBucket(from))) {
      throw new MigrationError("NoSuchBucket", `${from.name} has no bucket ${from.bucket}`);
    }

    const how = { onlyNew: this.rules.sinceMs !== null, revokes: this.revokes };
    if (from.bucket === "" && from.kind !== "s3") {
      await reported("identities", tally, () => copyIdentities(from, to, how, tally));
    }

    const names = from.bucket === "" ? await listBuckets(from) : [from.bucket];
    const listed = new Set(names);
    for (const name of this.buckets.keys()) if (!listed.has(name)) this.buckets.delete(name);

    for (const name of names) {
      await reported(`bucket ${name}`, tally, async () => {
        const sync = await this.prepare(name, tally);
        await sync.pass(tally);
        tally.add("buckets");
      });
    }

    if (from.bucket !== "" || !this.rules.removes) return;
    for (const name of await listBuckets(to)) {
      if (!listed.has(name)) tally.note(`bucket ${name}`, `only ${to.name} has it`);
    }
  }

  /** Copies the settings that had to wait for the end of the move. Call it after `pass`. */
  async finish(tally: ImportTally): Promise<void> {
    if (!this.copiesSettings) return;
    for (const { from, to } of this.buckets.values()) await copyBucketSettings(from, to, "late", tally);
  }

  /** Copies keys as the source reports their changes, until the signal aborts. */
  followEvents(tally: ImportTally): Promise<void> {
    if (this.from.kind === "s3") return Promise.resolve();
    return this.feed.run(this.rules.workers, async (bucket, key) => {
      try {
        await this.buckets.get(bucket)?.syncKey(key, tally);
      } catch (error) {
        if (!(error instanceof MigrationError)) throw error;
        tally.problem(`${bucket}/${key}`, error.message);
      }
    });
  }

  /**
   * Returns the number of versions by the source's last scan, for a progress bar. Null if the source does not report
   * it.
   */
  async estimateVersions(): Promise<number | null> {
    const { client, bucket, prefix, kind, signal } = this.from;
    if (kind === "s3" || prefix !== "") return null;

    try {
      const { body } = await client.call({
        method: "GET",
        path: "/minio/admin/v3/datausageinfo",
        signal,
        timeoutMs: 5_000,
      });

      const usages = Object.entries(USAGE.parse(JSON.parse(body.toString())).bucketsUsageInfo);
      const counts = usages.map(([name, usage]) =>
        bucket === "" || name === bucket ? Math.max(usage.objectsCount, usage.versionsCount) : 0,
      );
      return counts.reduce((sum, count) => sum + count, 0);
    } catch {
      return null;
    }
  }

  /** Settings concern a whole bucket, and those of other vendors name their own users and keys. */
  private get copiesSettings(): boolean {
    return this.from.kind !== "s3" && this.from.prefix === "";
  }

  /** Rights that the source does not grant are withdrawn, unless clients use the target already. */
  private get revokes(): boolean {
    return this.rules.removes && this.rules.sinceMs === null;
  }

  private async prepare(name: string, tally: ImportTally): Promise<BucketSync> {
    const from = { ...this.from, bucket: name };
    const to = { ...this.to, bucket: this.to.bucket || name };
    const isNew = await createBucket(from, to);

    if (this.revokes && this.copiesSettings) await removeRevokedPolicy(from, to, tally);
    if (from.kind === "s3") {
      await copyObjectLock(from, to);
    } else if (isNew || (this.copiesSettings && this.rules.sinceMs === null)) {
      await copyBucketSettings(from, to, "early", tally);
    }

    const sync = this.buckets.get(name) ?? new BucketSync(from, to, this.rules);
    this.buckets.set(name, sync);
    return sync;
  }
}

/** A refusal concerns one subject, and the import continues with the next. An outage ends the pass. */
async function reported(subject: string, tally: ImportTally, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof RemoteError) || (error.isRetryable && !isRefusal(error, 500, 503))) throw error;
    tally.problem(subject, error.message);
  }
}
