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
import {
  copyBucketSettings,
  copyObjectLock,
  createBucket,
  noteMissingPrerequisites,
  removeRevokedPolicy,
} from "./bucket-settings.ts";
import { BucketSync, type SyncRules } from "./bucket-sync.ts";
import { ChangeFeed } from "./change-feed.ts";
import { MigrationError } from "./errors.ts";
import { copyIdentities } from "./identities.ts";
import type { ImportTally } from "./report.ts";

const USAGE = z.object({
  bucketsUsageInfo: z.record(z.string(), z.object({ objectsCount: z.number(), versionsCount: z.number().default(0) })),
});

const USER_AGENT = "sherd-import";
/** The agents in the target's events that are no clients: an import, and the server's own lifecycle. */
const NO_CLIENT = new RegExp(`^(?:${USER_AGENT}|Internal)`);

export class Import {
  private readonly to: RemotePrefix;
  private readonly rules: SyncRules;
  /** By the bucket's name at the source. A bucket is here once it exists at the target with its settings. */
  private readonly buckets = new Map<string, BucketSync>();
  private readonly feed: ChangeFeed;

  /**
   * Prepares an import. The buckets of both sides are empty for an import of the whole server. Throws MigrationError if
   * the target is not a sherd server.
   */
  constructor(
    private readonly from: RemotePrefix,
    to: RemotePrefix,
    rules: Omit<SyncRules, "uploads">,
  ) {
    if (to.kind !== "sherd") {
      throw new MigrationError(
        "WrongTarget",
        `${to.name} is not a sherd server: name the source first, and sherd second`,
      );
    }

    this.to = { ...to, client: to.client.withHeaders({ "user-agent": USER_AGENT }) };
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

    const how = { isInUse: this.isInUse, revokes: this.rules.removes };
    if (from.bucket === "" && from.kind !== "s3") {
      await reported("identities", tally, () => copyIdentities(from, to, how, tally));
    }

    const names = from.bucket === "" ? await listBuckets(from) : [from.bucket];
    const listed = new Set(names);
    for (const name of this.buckets.keys()) if (!listed.has(name)) this.buckets.delete(name);

    for (const name of names) {
      await reported(`bucket ${name}`, tally, async () => {
        const sync = await this.prepare(name, tally);
        if (sync === null) return;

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

    const how = { stage: "late", isInUse: this.isInUse } as const;
    for (const { from, to } of this.buckets.values()) await copyBucketSettings(from, to, how, tally);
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

  /** Reports each key that a client changes in an imported bucket at the target, until the signal aborts. */
  watchTarget(onChange: (name: string) => void): Promise<void> {
    // The stream of the whole server, because the bucket may not exist yet.
    const feed = new ChangeFeed({ ...this.to, bucket: "" });
    const report = (bucket: string, key: string): Promise<void> => {
      const isImported = this.to.bucket === "" ? this.buckets.has(bucket) : bucket === this.to.bucket;
      if (isImported) onChange(`${bucket}/${key}`);
      return Promise.resolve();
    };
    return feed.run(1, report, NO_CLIENT);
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

  /**
   * Whether the import copies bucket settings. Settings concern a whole bucket, and those of other vendors name their
   * own users and keys.
   */
  private get copiesSettings(): boolean {
    return this.from.kind !== "s3" && this.from.prefix === "";
  }

  /** Whether clients use the target already. */
  private get isInUse(): boolean {
    return this.rules.sinceMs !== null;
  }

  /** Sets up a bucket at the target, and returns its BucketSync. Returns null if the bucket is left out. */
  private async prepare(name: string, tally: ImportTally): Promise<BucketSync | null> {
    const from = { ...this.from, bucket: name };
    const to = { ...this.to, bucket: this.to.bucket || name };
    const { isInUse, copiesSettings } = this;

    if (isInUse && !(await hasBucket(to))) {
      const command = `sherd import ${from.name}/${name} ${to.name}/${to.bucket}`;
      tally.problem(`bucket ${name}`, `only ${from.name} has it. Unless it was removed at ${to.name}, run ${command}`);
      this.buckets.delete(name);
      return null;
    }

    const isNew = !isInUse && (await createBucket(from, to));
    if (this.rules.removes && !isInUse && copiesSettings) await removeRevokedPolicy(from, to, tally);
    if (from.kind === "s3" && !isInUse) await copyObjectLock(from, to);
    if (copiesSettings || (isNew && from.kind !== "s3")) {
      await copyBucketSettings(from, to, { stage: "early", isInUse }, tally);
    }

    if (copiesSettings && !this.buckets.has(name)) await noteMissingPrerequisites(from, to, tally);

    const sync = this.buckets.get(name) ?? new BucketSync(from, to, this.rules);
    this.buckets.set(name, sync);
    return sync;
  }
}

/**
 * Runs `work`, and records a refusal as a problem. A refusal concerns one subject, and the import continues with the
 * next. An outage ends the pass.
 */
async function reported(subject: string, tally: ImportTally, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof RemoteError) || (error.isRetryable && !isRefusal(error, 500, 503))) throw error;
    tally.problem(subject, error.message);
  }
}
