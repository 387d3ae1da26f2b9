/**
 * The oracle for objects. It knows docs/features/replication-conflicts.md, what clients did, and the lifecycle rules of
 * each site. It sees the sites as a client does, through listings and reads.
 */
import { expect } from "bun:test";
import { type Deployment, type ListedVersion, TIER } from "./deployment.ts";

/** A longer body is stored in shards, goes to the tier, and does not match `expireShort`. */
export const SHORT_BYTES = 100;
const DAY_MS = 86_400_000;
/** An hour, less what the clocks may differ. */
const MARKER_KEPT_MS = 3_590_000;

const rule = (filter: string, name: string, action: string): string =>
  `<Filter>${filter}</Filter><${name}>${action}</${name}>`;

export const LIFECYCLE_RULES = {
  expireShort: rule(
    `<ObjectSizeLessThan>${SHORT_BYTES}</ObjectSizeLessThan>`,
    "Expiration",
    "<Date>2020-01-01T00:00:00Z</Date>",
  ),
  expireDaily: rule("<Prefix>daily</Prefix>", "Expiration", "<Days>1</Days>"),
  loneMarkers: rule("", "Expiration", "<ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"),
  keepOne: rule("", "NoncurrentVersionExpiration", "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>"),
  keepADay: rule("", "NoncurrentVersionExpiration", "<NoncurrentDays>1</NoncurrentDays>"),
  toTier: rule(
    `<ObjectSizeGreaterThan>${SHORT_BYTES}</ObjectSizeGreaterThan>`,
    "Transition",
    `<Days>0</Days><StorageClass>${TIER}</StorageClass>`,
  ),
} as const;
export type RuleName = keyof typeof LIFECYCLE_RULES;

/** A version or delete marker that a client has made. */
export interface Write {
  readonly key: string;
  readonly versionId: string;
  /** Null for a delete marker. */
  readonly body: string | null;
  readonly site: Deployment;
  readonly timeNs: bigint;
  /** Where a client has deleted it by its id. */
  purgedAt: Deployment | null;
  /** A lock can delay its purge, for any time. */
  wasLocked: boolean;
  /** A client has lifted its legal hold on some site. That may overtake any other change of the hold. */
  wasReleased: boolean;
  wasTagged: boolean;
  /** It, or its purge, may have been lost with a site. Then nothing is promised about it. */
  isUncertain: boolean;
  /** Sites that can get it only as a copy from one that still has it. */
  readonly missedBy: Set<Deployment>;
}

/** What the oracle knows of one site. */
class Knowledge {
  /** All that it has ever had. */
  readonly rules = new Set<RuleName>();
  /** The clients' versions and markers that it has listed. */
  readonly listed = new Set<Write>();
  /** Those that it has stopped listing after their purge. */
  readonly purged = new Set<Write>();
  /** The versions that clients have put under legal hold here. */
  readonly held = new Set<Write>();
  /** The ends of the COMPLIANCE retentions that clients have set here, in ms since 1970. */
  readonly retainedUntilMs = new Map<Write, number>();
}

export class Promises {
  readonly writes: Write[] = [];
  /** An archive that retains for a day the replicas that bring no retention. */
  immutable: Deployment | null = null;
  /** The number of writes at the last time when the bucket was not replicated. */
  private sharedSince = 0;
  private readonly sites = new Map<Deployment, Knowledge>();
  /** For each marker that no client made, the site that has listed it. */
  private readonly expiryMarkers = new Map<string, Deployment>();

  /** All that were written, oldest first. */
  get keys(): string[] {
    return [...new Set(this.writes.map(({ key }) => key))];
  }

  // ---- what clients and operators did

  wrote(made: Pick<Write, "key" | "versionId" | "body" | "site" | "timeNs">): Write {
    const history = { purgedAt: null, wasLocked: false, wasReleased: false, wasTagged: false };
    const write = { ...made, ...history, isUncertain: false, missedBy: new Set<Deployment>() };
    this.writes.push(write);
    this.of(made.site).listed.add(write);
    return write;
  }

  /** Undefined for a marker of lifecycle. */
  find(versionId: string): Write | undefined {
    return this.writes.find((write) => write.versionId === versionId);
  }

  setRules(site: Deployment, rules: readonly RuleName[]): void {
    for (const name of rules) this.of(site).rules.add(name);
  }

  held(site: Deployment, write: Write): void {
    this.of(site).held.add(write);
  }

  retained(site: Deployment, write: Write, untilMs: number): void {
    this.of(site).retainedUntilMs.set(write, untilMs);
  }

  /**
   * The site has removed the bucket, so no version that it has seen may return. Returns the others, which bring the
   * bucket back if they still exist.
   */
  removedBucket(site: Deployment): Write[] {
    const { listed } = this.of(site);
    const versions = this.writes.filter(({ body }) => body !== null);
    for (const write of versions) if (listed.has(write)) write.purgedAt ??= site;
    const unseen = versions.filter((write) => write.isUncertain || write.wasLocked || !listed.has(write));

    // A marker goes with the bucket, unless its site has a version for it to hide.
    for (const marker of this.writes.filter(({ body }) => body === null)) {
      const below = unseen.filter(({ key, timeNs }) => key === marker.key && timeNs < marker.timeNs);
      const isOwn = (write: Write): boolean => write.site === marker.site && write.purgedAt === null;
      if (!below.some((write) => isOwn(write) && !this.mayLack(write.site, write))) marker.isUncertain = true;
    }
    listed.clear();
    return unseen;
  }

  /** The group has ended. Its last site need not keep markers, because no other one can send it a version. */
  leftAlone(): void {
    this.sharedSince = this.writes.length;
  }

  /** The site is new, or back from a backup: it has not seen what happened so far. */
  forgot(site: Deployment): void {
    this.of(site).listed.clear();
    this.of(site).purged.clear();
    this.of(site).held.clear();
    this.of(site).retainedUntilMs.clear();
    for (const write of this.writes) write.missedBy.add(site);
  }

  /** What the site has not sent is gone. `survivors` has the listings of the other sites of the group. */
  lost(site: Deployment, survivors: ReadonlyMap<Deployment, readonly ListedVersion[]>): void {
    for (const write of this.writes) {
      const lacking = [...survivors].filter(([, listing]) => !has(listing, write)).map(([survivor]) => survivor);
      // The site may also have been the one that was to pass on an older write, to a site that joined later.
      if (write.site === site || write.missedBy.size > 0) {
        for (const survivor of lacking) write.missedBy.add(survivor);
        if (lacking.length === survivors.size) write.isUncertain = true;
      }
      if (write.purgedAt === site) write.isUncertain ||= !this.isPurgedAt(write, [...survivors.keys()]);
    }
  }

  private isPurgedAt(write: Write, sites: readonly Deployment[]): boolean {
    return sites.every((site) => this.of(site).purged.has(write));
  }

  // ---- what holds at any time

  /** Returns the site's listing. */
  async checkAlways(site: Deployment, isArchive = false): Promise<readonly ListedVersion[]> {
    const listing = (await site.list()) ?? [];
    const known = this.of(site);

    for (const entry of listing) {
      const write = this.find(entry.versionId);
      if (write === undefined) this.checkExpiryMarker(site, entry);
      else known.listed.add(write);
    }

    for (const write of known.listed) {
      if (write.purgedAt === null || write.isUncertain || write.wasLocked) continue;

      // An archive may never be sent the purge. What its own rules have removed, a new source can then send again.
      const showsPurge = !isArchive || !this.mayRemove(site, write);
      if (has(listing, write))
        expect(known.purged.has(write), `${site.name} lists ${describe(write)} again after its purge`).toBe(false);
      else if (showsPurge) known.purged.add(write);
    }

    for (const write of known.listed)
      if (this.mustKeep(site, write)) expect(has(listing, write), `${site.name} keeps ${describe(write)}`).toBe(true);

    for (const key of this.keys.slice(-2)) await this.checkStaysDeleted(site, key, [...known.listed]);
    return listing;
  }

  /** A marker stays for an hour, and a version while it is locked. */
  private mustKeep(site: Deployment, write: Write): boolean {
    if (write.body === null) {
      const isShared = this.writes.indexOf(write) >= this.sharedSince;
      return isShared && write.purgedAt === null && !write.isUncertain && ageMs(site, write) < MARKER_KEPT_MS;
    }
    if (site === this.immutable && !write.wasLocked) return ageMs(site, write) < DAY_MS - 10_000;

    const { held, retainedUntilMs } = this.of(site);
    return (held.has(write) && !write.wasReleased) || site.clock.nowMs() + 2_000 < (retainedUntilMs.get(write) ?? 0);
  }

  private checkExpiryMarker(site: Deployment, { versionId, isMarker }: ListedVersion): void {
    expect(isMarker, `${site.name} lists the version ${versionId}, which no client wrote to this bucket`).toBe(true);

    const maker = this.expiryMarkers.getOrInsert(versionId, site);
    expect(maker.name, `lifecycle's marker ${versionId} stays on its site`).toBe(site.name);
  }

  /** No read returns a version that one of these markers hides. */
  private async checkStaysDeleted(site: Deployment, key: string, writes: readonly Write[]): Promise<void> {
    const markers = writes.filter((write) => write.key === key && this.hidesForGood(write));
    if (markers.length === 0) return;

    const body = await site.read(key);
    const served = this.writes.find((write) => body !== null && write.body === body);
    for (const marker of markers)
      if (served !== undefined && served.timeNs < marker.timeNs)
        throw new Error(`${site.name} serves ${describe(served)}, which ${describe(marker)} has deleted`);
  }

  private hidesForGood(write: Write): boolean {
    if (write.body !== null || write.purgedAt !== null || write.isUncertain) return false;

    // A noncurrent marker can expire, and a client can then delete what replaced it. That is so on a single site too.
    const sites = [...this.sites.keys()];
    return !sites.some((site) => this.mayRemoveAsNoncurrent(site, write));
  }

  // ---- what holds when all sites are in sync

  /** `writes`: those that the site is meant to get. */
  async checkAtRest(site: Deployment, writes: readonly Write[]): Promise<void> {
    const listing = await this.checkAlways(site);

    for (const write of writes.filter(({ isUncertain }) => !isUncertain)) {
      if (write.purgedAt !== null)
        expect(has(listing, write), `${site.name} has purged ${describe(write)}`).toBe(false);
      else if (!has(listing, write))
        expect(this.mayLack(site, write), `${site.name} has ${describe(write)}, or a rule removed it`).toBe(true);
      else if (write.body !== null) await this.checkContent(site, write);
    }

    for (const key of this.keys) {
      const received = writes.filter((write) => !(write.missedBy.has(site) && this.mayLack(site, write)));
      await this.checkStaysDeleted(site, key, received);
      await this.checkCurrent(site, key, listing);
    }
  }

  private async checkContent(site: Deployment, write: Write): Promise<void> {
    const body = await site.read(write.key, write.versionId);
    // A rule may have removed it since the listing.
    if (body === null && this.mayRemove(site, write)) return;
    expect(body === write.body, `${site.name} has ${describe(write)} intact`).toBe(true);
  }

  /** Tags and locks are the same on all sites. One whose lifecycle has removed a version may get an older copy. */
  async checkSameSettings(sites: readonly Deployment[]): Promise<void> {
    for (const write of this.writes.filter(({ purgedAt, isUncertain }) => purgedAt === null && !isUncertain)) {
      const names = [...(write.wasTagged ? ["tagging"] : []), ...(write.wasLocked ? ["legal-hold", "retention"] : [])];
      for (const name of names) {
        const values = new Set<string>();
        for (const site of sites)
          if (!this.mayLack(site, write)) values.add(await site.setting(name, write.key, write.versionId));
        expect([...values].slice(1), `all sites have the same ${name} of ${describe(write)}`).toEqual([]);
      }
    }
  }

  /** The newest version is served, unless the site's rules expire it, or a newer one that a client has purged since. */
  private async checkCurrent(site: Deployment, key: string, listing: readonly ListedVersion[]): Promise<void> {
    const newest = listing.flatMap((entry) => (entry.key === key ? (this.find(entry.versionId) ?? []) : []))[0];
    if (newest === undefined || newest.body === null) return;
    if ([newest, ...this.successorsOf(newest)].some((write) => this.mayExpire(site, write))) return;

    expect((await site.read(key)) === newest.body, `${site.name} serves ${describe(newest)}`).toBe(true);
  }

  // ---- what lifecycle may do

  private mayLack(site: Deployment, write: Write): boolean {
    const holders = write.missedBy.has(site) ? [...this.sites.keys()] : [site];
    return holders.some((holder) => this.mayRemove(holder, write));
  }

  private mayRemove(site: Deployment, write: Write): boolean {
    const { rules } = this.of(site);
    const mayGoAlone = rules.has("loneMarkers") || this.isDueDaily(site, write);
    return (write.body === null && mayGoAlone) || this.mayRemoveAsNoncurrent(site, write);
  }

  private mayRemoveAsNoncurrent(site: Deployment, write: Write): boolean {
    const { rules } = this.of(site);
    const newer = this.successorsOf(write);
    // Lifecycle's marker for an older version can be newer than a client's marker that was still on its way.
    const older = this.writes.filter(({ key, timeNs }) => key === write.key && timeNs < write.timeNs);
    const expirable = write.body === null && write.site !== site ? older : [write];
    if (newer.length === 0 && !expirable.some((version) => this.mayExpire(site, version))) return false;

    return (rules.has("keepOne") && newer.length > 0) || (rules.has("keepADay") && isADayOld(site, write));
  }

  private mayExpire(site: Deployment, write: Write): boolean {
    if (write.body === null) return false;
    return (this.of(site).rules.has("expireShort") && write.body.length < SHORT_BYTES) || this.isDueDaily(site, write);
  }

  private isDueDaily(site: Deployment, write: Write): boolean {
    return this.of(site).rules.has("expireDaily") && write.key.startsWith("daily") && isADayOld(site, write);
  }

  private successorsOf({ key, timeNs }: Write): Write[] {
    return this.writes.filter((write) => write.key === key && write.timeNs > timeNs);
  }

  private of(site: Deployment): Knowledge {
    return this.sites.getOrInsertComputed(site, () => new Knowledge());
  }
}

export function has(listing: readonly ListedVersion[], { versionId }: Write): boolean {
  return listing.some((entry) => entry.versionId === versionId);
}

export function describe({ key, versionId, body }: Write): string {
  return `${body === null ? "the marker" : "the version"} ${key}?${versionId.slice(0, 8)}`;
}

function ageMs(site: Deployment, { timeNs }: Write): number {
  return site.clock.nowMs() - Number(timeNs / 1_000_000n);
}

function isADayOld(site: Deployment, write: Write): boolean {
  return ageMs(site, write) >= DAY_MS;
}
