/**
 * GroupRun is the state of one random run over whole deployments: a group of sites, perhaps an archive, and what the
 * oracle knows. `actions.ts` changes it step by step. At the end all faults stop, and the promises must hold.
 */
import { expect } from "bun:test";
import { RemoteError } from "#base/remote/errors.ts";
import type { Rng } from "#base/sys/rng.ts";
import { groupStatus } from "#features/sites/site-status.ts";
import { seededRng } from "../../support/seeded.ts";
import type { ClusterShape } from "../cluster/simulated-cluster.ts";
import type { SimulatedDisk } from "../simulated-disk.ts";
import type { Deployment, ListedVersion, User } from "./deployment.ts";
import { leaksOf } from "./leaks.ts";
import { Promises, type Write } from "./promises.ts";
import type { Middlebox } from "./site-network.ts";
import { FOUR_NODES, HOUR_MS } from "./sites.ts";
import { World } from "./world.ts";

/** Sites refuse to join if their clocks differ by 5 s. */
const SKEW_MS = 2_000;
const LATE_MS = 15_000;
const CALM_MS_MAX = 400_000;
const ONE_DRIVE = { drivesEach: 1, parity: 0 } as const;
const TWO_POOLS = { drivesEach: 4, pools: 2 } as const;

/** A bucket outside of the group, to which one site replicates. */
export interface Archive {
  readonly site: Deployment;
  /** The site that has the rule; null if none has. */
  source: Deployment | null;
  /** The source's name for the target. */
  arn: string;
  /** What clients wrote at the source. */
  owed: Write[];
}

export interface Account {
  readonly accessKey: string;
  /** Every secret key that it has had. */
  readonly secretKeys: string[];
  /** The access keys that the user has made for himself. */
  readonly ownKeys: User[];
  /** Where root has disabled or removed it. Null also if that was lost with the site. */
  revokedAt: Deployment | null;
}

/** The settings with which the bucket was made. */
export interface BucketSettings {
  readonly hasLock: boolean;
  readonly hasDefaultRetention: boolean;
  readonly hasTags: boolean;
}

export interface Backup {
  readonly site: Deployment;
  readonly disks: readonly SimulatedDisk[];
  readonly tierObjects: readonly (readonly [string, Uint8Array])[];
  /** What the site listed. */
  readonly listing: readonly ListedVersion[];
}

export class GroupRun {
  readonly world: World;
  readonly story: string[] = [];
  members: Deployment[] = [];
  archive: Archive | null = null;
  promises = new Promises();
  readonly accounts: Account[] = [];
  bucket: BucketSettings = { hasLock: false, hasDefaultRetention: false, hasTags: false };
  backup: Backup | null = null;
  /** Resyncs that the operator owes, after the loss or the restore of a site. */
  resyncs: { readonly from: Deployment; readonly to: Deployment }[] = [];
  private readonly rng: Rng;

  constructor(readonly seed: number) {
    this.world = new World(seed);
    this.rng = seededRng(seed);
  }

  // ---- chance

  below(limit: number): number {
    return Math.floor(this.rng.next() * limit);
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  say(line: string): void {
    this.story.push(`${(this.world.time.now / 1000).toFixed(3)} ${line}`);
  }

  // ---- the sites

  /** The members and the archive. */
  get sites(): Deployment[] {
    return [...this.members, ...(this.archive === null ? [] : [this.archive.site])];
  }

  /**
   * The first site has two drives; with every fourth seed two pools, and with every sixteenth four nodes. The others
   * have one drive, which costs least.
   */
  async newSite(name = `site-${this.world.sites.length}`): Promise<Deployment> {
    const isFirst = this.world.sites.length === 0;
    let shape: Partial<ClusterShape> = isFirst ? {} : ONE_DRIVE;
    if (isFirst && this.seed % 4 === 2) shape = TWO_POOLS;
    if (isFirst && this.seed % 16 === 0) shape = FOUR_NODES;

    const site = await this.world.add(name, shape, this.below(SKEW_MS));
    await site.addTier();
    return site;
  }

  /** Nothing more is promised about what this site sends to the archive. */
  forgetArchiveRule(source: Deployment): void {
    if (this.archive?.source !== source) return;
    this.archive.source = null;
    this.archive.owed = [];
  }

  /** Loses and delays requests between sites. One whose sender has given up can still arrive. */
  readonly faultyNetwork: Middlebox = async ({ from, to, method, target, isWrite }, deliver) => {
    const { network, tier } = this.world;
    // A client's read would fail with the tier's. Uploads and deletes are retried in the background.
    if (to === tier.name && (!isWrite || target.includes("/probe-"))) return await deliver();

    const isObject = isWrite && !target.startsWith("/minio/");
    const logged = async (): ReturnType<typeof deliver> => {
      const response = await deliver();
      if (isObject) this.say(`  ${from} -> ${to} ${method} ${target.slice(0, 36)}: ${response.status}`);
      return response;
    };

    const draw = this.below(isObject ? 16 : 100);
    if (draw === 0) throw new Error("request lost");
    if (draw === 1) {
      network.deliverLate(this.below(LATE_MS), logged);
      throw new Error("connection reset");
    }

    const response = await logged();
    if (draw === 2) throw new Error("response lost");
    return response;
  };

  /** Ends the faults of the network, and starts the sites that are down. */
  async mendAll(): Promise<void> {
    this.world.network.mendAll();
    for (const site of this.members) await site.resume();
  }

  /** Runs `work` while no request is lost. */
  async withoutLosses(work: () => Promise<void>): Promise<void> {
    const { network } = this.world;
    const { middlebox } = network;
    network.middlebox = null;
    await work();
    network.middlebox = middlebox;
  }

  /** Does what an operator would after the faults, and waits until the sites say that they are in sync. */
  calmDown(): Promise<void> {
    return this.withoutLosses(async () => {
      const { time } = this.world;
      await this.mendAll();
      await this.awaitSync();

      for (const { from, to } of this.resyncs.splice(0))
        if (this.members.includes(from) && this.members.includes(to)) await from.resync(to);
      await time.pass(200);
      await this.awaitSync();
    });
  }

  private async awaitSync(): Promise<void> {
    const { time } = this.world;
    const beganMs = time.now;

    while (!(await this.isInSync())) {
      const passedMs = time.now - beganMs;
      expect(passedMs, "the sites get in sync").toBeLessThan(CALM_MS_MAX);
      if (passedMs > 5_000) await this.releaseLocks();
      await time.pass(Math.max(1_000, passedMs / 2));
    }
  }

  private async isInSync(): Promise<boolean> {
    if (this.world.network.lateRequests > 0) return false;

    for (const site of this.members) {
      const { targets, isComplete } = await site.do(site.server.replicator.status.lag(null));
      if (targets.length > 0 || !isComplete) return false;
    }

    const [first] = this.members as [Deployment];
    const { isDelivered, views } = await first.do(groupStatus(first.parts.sites));
    return isDelivered && views.length === this.members.length;
  }

  /** A purge is refused while its version is locked at the target. Retentions end by themselves. */
  private async releaseLocks(): Promise<void> {
    const locked = this.promises.writes.filter(({ wasLocked, purgedAt }) => wasLocked && purgedAt !== null);
    for (const write of locked) write.wasReleased = true;
    for (const site of this.sites) {
      for (const { key, versionId } of locked) await site.hold(key, versionId, "OFF").catch(unlessRefused);
      if (locked.length > 0 && (await site.list()) !== null) await site.retryFailed();
    }
  }

  // ---- checks

  async checkAlways(): Promise<void> {
    for (const site of this.members) if (site.isUp) await this.promises.checkAlways(site);
    if (this.archive !== null) await this.promises.checkAlways(this.archive.site, true);
  }

  async checkAtRest(): Promise<void> {
    const { promises, archive } = this;
    for (const site of this.members) await promises.checkAtRest(site, promises.writes);
    if (archive !== null) {
      const kept = archive.owed.filter(({ purgedAt }) => purgedAt === null);
      await promises.checkAtRest(archive.site, kept);
    }

    await promises.checkSameSettings(this.members);
    for (const site of this.members)
      expect(await bucketSettingsAt(site), `the bucket of ${site.name} is as it was made`).toEqual(this.bucket);

    for (const account of this.accounts) await this.checkAccount(account);
    expect(this.world.log().filter((line) => /InternalError|background (work|task) failed/.test(line))).toEqual([]);
  }

  private async checkAccount(account: Account): Promise<void> {
    const admitted = new Set<string | null>();
    for (const site of this.members) admitted.add(await secretKeyAt(site, account));

    expect(admitted.size, `all sites admit ${account.accessKey} by the same secret key`).toBe(1);
    if (account.revokedAt === null) return;

    expect([...admitted], `${account.accessKey} stays revoked`).toEqual([null]);
    for (const site of this.members)
      for (const key of account.ownKeys) expect(await site.admits(key), `${key.accessKey} is revoked too`).toBe(false);
  }

  /** Lets every grace period end. The longest is the day for which the tier journal keeps a record. */
  async checkNothingLeaks(): Promise<void> {
    const { world } = this;
    let leaks: string[] = [];

    for (let round = 0; round === 0 || (leaks.length > 0 && round < 4); round++) {
      await world.skip(25 * HOUR_MS);
      await world.time.pass(round === 0 ? 25_000 : 65_000);
      leaks = [];
      for (const site of this.sites)
        leaks.push(...(await leaksOf(site, this.promises.keys, world.tier)).map((leak) => `${site.name}: ${leak}`));
    }
    expect(leaks, "nothing is left behind").toEqual([]);
  }
}

export async function bucketSettingsAt(site: Deployment): Promise<BucketSettings> {
  const lock = await site.setting("object-lock");
  const tags = await site.setting("tagging");
  return { hasLock: lock !== "", hasDefaultRetention: lock.includes("DefaultRetention"), hasTags: tags !== "" };
}

/** The secret key by which the site admits the user; null if it admits none. */
export async function secretKeyAt(site: Deployment, { accessKey, secretKeys }: Account): Promise<string | null> {
  for (const secretKey of secretKeys.toReversed()) if (await site.admits({ accessKey, secretKey })) return secretKey;
  return null;
}

/** For a call that needs another site, which the faults may keep from it. */
export function unlessFailed(error: unknown): undefined {
  if (!(error instanceof RemoteError) || error.status === 500) throw error;
  return undefined;
}

/** Locks refuse some requests, and a site may not know a version or a user yet. */
export function unlessRefused(error: unknown): undefined {
  if (!(error instanceof RemoteError) || error.status < 400 || error.status >= 500) throw error;
  return undefined;
}
